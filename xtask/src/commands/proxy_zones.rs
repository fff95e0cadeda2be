//! `cargo xtask campaign proxy-zones`: a worker's proxy prefers the API server of its zone, and leaves it when it fails.
//! The campaign also measures what the checks of 1000 proxies cost an API server, and lets the cluster grow.

use std::process::ExitCode;
use std::thread::sleep;
use std::time::{Duration, Instant};

use dev::cluster::{Cluster, ClusterSpec, KUBEWRIGHT, Kubeadm};
use dev::machine::Machine;
use lab::cluster::TestCluster as _;
use serde_json::{Value, json};

use super::test::expect;
use super::{BUILD, Ground, VERSION, build, proxied};
use crate::arguments::{Arguments, Flag};
use crate::documents::results::{MISSED, WRITE, publish};
use crate::error::Error;
use crate::fixture::{eventually, prepared_machines};
use crate::story::Story;

pub const FLAGS: &[Flag] = &[VERSION, WRITE, BUILD];

const CLUSTER: &str = "proxy-zones";
const STEP_TIMEOUT: Duration = Duration::from_secs(60);
/// The number of proxies whose checks are played, and the interval in seconds that fits so many nodes.
const PROXIES: u32 = 1000;
const INTERVAL: u32 = 10;
/// The most that their checks may cost an API server at that interval, in percent of a processor.
const COST_AIM: f64 = 10.0;
/// The number of connections that carry the checks, and the seconds for which they do.
const LOOPS: u32 = 10;
const LOAD_SECONDS: u32 = 20;

/// Prints the names in the certificate of the API server that a new connection through the proxy reaches.
const CERTIFICATE: &str = "timeout 5 openssl s_client -connect 127.0.0.1:7443 </dev/null 2>/dev/null | \
                           openssl x509 -noout -ext subjectAltName";
/// Ends when the proxy closes an idle connection.
const IDLE_CLIENT: &str = "timeout 25 cat </dev/tcp/127.0.0.1/7443";
/// Sends the proxy's request over persistent connections, and prints how many responses said "ready". curl does not send
/// the fragment that numbers the requests.
const CHECKS: &str = r#"
for loop in $(seq "$loops"); do
    timeout "$seconds" curl --silent --http1.1 --cacert /etc/kubernetes/pki/ca.crt --rate "$rate/s" --no-buffer \
        "https://$server:6443/readyz?exclude=etcd-override-0&exclude=etcd-override-readiness-0#[1-$((rate * seconds))]" &
done | grep --only-matching ok | wc -l
"#;
/// Prints the processor time of the API server, in hundredths of a second.
const PROCESSOR_TIME: &str = "set -- $(cat /proc/$(pidof kube-apiserver)/stat); echo $((${14} + ${15}))";

/// The machines of the campaign.
struct Zones<'a> {
    /// The control-plane node of zone a. It is the first in the proxy's list.
    far: &'a Machine,
    /// The control-plane node of zone b, which is the worker's.
    near: &'a Machine,
    worker: &'a Machine,
}

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let Ground { progress, lab, set } = Ground::prepare(&arguments)?;
    let program = build::chosen(&arguments)?;
    let spec = ClusterSpec {
        control_planes: 2,
        ..ClusterSpec::new(CLUSTER.parse()?, Kubeadm::Program(program.clone()))
    };
    let cluster = prepared_machines(&lab, &set, &spec)?;
    proxied::bootstrap(&cluster, &program)?;
    let (near, worker) = (cluster.machine("cp2")?, cluster.machine("w1")?);
    let zones = Zones { far: cluster.first()?, near: &near, worker: &worker };
    let mut story = Story::begin(&progress);
    zones.prefer(&mut story)?;
    zones.hang(&mut story)?;
    zones.measure(&mut story)?;
    zones.grow(&cluster, &mut story)?;
    zones.kill(&mut story)?;
    let body = format!(
        "A cluster of {} has a control-plane node in each of two zones, and a worker whose proxy checks every {INTERVAL} s. {LOOPS} persistent \
         connections carry the checks of {PROXIES} proxies for {LOAD_SECONDS} s. Their cost is the API server's processor time beyond its idle use, \
         scaled to the full rate.\n\n| what happens | result |\n|---|---|\n{}",
        set.version,
        story.rows()
    );
    publish(&arguments, "proxy-zones", &body, true)
}

impl Zones<'_> {
    /// Gives the worker's proxy its zones.
    fn prefer(&self, story: &mut Story<'_>) -> Result<(), Error> {
        let (far, near) =
            (format!("{}=a", self.far.addresses().v4), format!("{}=b", self.near.addresses().v4));
        let every = format!("{INTERVAL}s");
        proxy(self.worker, &["start", &far, &near, "--zone", "b", "--check-every", &every])?;
        proxy(self.worker, &["refresh"])?;
        let status = self.status()?;
        let zones = [&status["zone"], &status["servers"][0]["zone"], &status["servers"][1]["zone"]];
        let is_kept = zones.map(Value::as_str) == [Some("b"), Some("a"), Some("b")];
        expect("the refreshed list keeps the zones", is_kept, &status.to_string())?;
        self.all_reach(self.near)?;
        story.tell("both API servers are ready", "10 of 10 connections stay in the worker's zone");
        Ok(())
    }

    /// Suspends the API server of the worker's zone. Its machine still accepts connections, so only a check can find it.
    fn hang(&self, story: &mut Story<'_>) -> Result<(), Error> {
        let mut client = self.worker.command(&["bash", "-c", IDLE_CLIENT]).spawn()?;
        sleep(Duration::from_secs(1));
        signal(self.near, "STOP")?;
        let begin = Instant::now();
        let status = client.wait().ok();
        let left = begin.elapsed().as_secs_f64();
        expect("the proxy closes connections to the hung server", status == Some(0), &format!("{status:?}"))?;
        story.tell(
            "the API server of the zone hangs: its connections are closed after",
            &against(left, f64::from(INTERVAL + 3), "s"),
        );
        self.all_reach(self.far)?;
        story.tell("meanwhile", "10 of 10 connections go to the other zone");
        signal(self.near, "CONT")?;
        let begin = Instant::now();
        eventually(STEP_TIMEOUT, || {
            expect("connections return to the zone", self.reaches(self.near)?, "they go elsewhere")
        })?;
        let back = format!("{:.1} s", begin.elapsed().as_secs_f64());
        story.tell("the API server runs again: new connections return to it after", &back);
        Ok(())
    }

    /// Plays the checks of many proxies from the other control-plane machine.
    fn measure(&self, story: &mut Story<'_>) -> Result<(), Error> {
        let used = || number(&self.far.command(&["sh", "-c", PROCESSOR_TIME]).succeed()?.text());
        let (before, begin) = (used()?, Instant::now());
        sleep(Duration::from_secs(10));
        let idle = (used()? - before) / begin.elapsed().as_secs_f64();
        story.tell("an idle API server uses", &format!("{idle:.1} % of a processor"));
        for every in [1, INTERVAL] {
            let command = self.near.command(&["sh", "-c", CHECKS]).timeout(STEP_TIMEOUT);
            let command = command
                .env("server", &self.far.addresses().v4.to_string())
                .env("loops", &LOOPS.to_string())
                .env("seconds", &LOAD_SECONDS.to_string())
                .env("rate", &(PROXIES / every / LOOPS).to_string());
            let (before, begin) = (used()?, Instant::now());
            let checks = number(&command.succeed()?.text())?;
            let spent = used()? - before - idle * begin.elapsed().as_secs_f64();
            expect("the API server responds to checks", checks > 0.0, "no response")?;
            let cost = spent / checks * f64::from(PROXIES / every);
            let unit = "% of a processor";
            let cost =
                if every == INTERVAL { against(cost, COST_AIM, unit) } else { format!("{cost:.1} {unit}") };
            story.tell(
                &format!("{PROXIES} proxies check every {every} s"),
                &format!("{cost}; {checks} checks"),
            );
        }
        Ok(())
    }

    /// Adds Nodes that have no machine and no address.
    fn grow(&self, cluster: &Cluster<'_>, story: &mut Story<'_>) -> Result<(), Error> {
        let node = |number: u32| json!({ "apiVersion": "v1", "kind": "Node", "metadata": { "name": format!("absent-{number}") } });
        let nodes: Vec<Value> = (0..100).map(node).collect();
        cluster.apply(&json!({ "apiVersion": "v1", "kind": "List", "items": nodes }).to_string())?;
        proxy(self.far, &["refresh"])?;
        for (every, seconds, is_adaptive) in [("0s", 2, true), ("60s", 60, false)] {
            proxy(self.worker, &["start", "--check-every", every])?;
            proxy(self.worker, &["refresh"])?;
            let checks = self.status()?["checks"].take();
            let wanted = json!({ "everySeconds": seconds, "adaptive": is_adaptive });
            expect(&format!("--check-every {every} gives {wanted}"), checks == wanted, &checks.to_string())?;
        }
        story.tell(
            "the cluster grows to 103 Nodes",
            "the worker checks every 2 s, unless an interval was chosen",
        );
        Ok(())
    }

    /// Kills the API server of the worker's zone, while checks are a minute apart.
    fn kill(&self, story: &mut Story<'_>) -> Result<(), Error> {
        self.all_reach(self.near)?;
        signal(self.near, "KILL")?;
        // The kernel closes the server's socket a moment after the signal.
        sleep(Duration::from_millis(500));
        self.all_reach(self.far)?;
        story.tell(
            "the API server of the zone is killed, with checks every 60 s",
            "0.5 s later, 10 of 10 connections go to the other zone",
        );
        Ok(())
    }

    /// Whether a new connection through the worker's proxy reaches the API server of a machine.
    fn reaches(&self, server: &Machine) -> Result<bool, Error> {
        let names = self.worker.command(&["sh", "-c", CERTIFICATE]).run()?.text();
        let wanted = format!("DNS:{}", server.name());
        Ok(names.split([',', '\n']).any(|name| name.trim() == wanted))
    }

    fn all_reach(&self, server: &Machine) -> Result<(), Error> {
        let fact = format!("connections go to {}", server.name());
        for number in 1..=10 {
            expect(&fact, self.reaches(server)?, &format!("connection {number} did not"))?;
        }
        Ok(())
    }

    fn status(&self) -> Result<Value, Error> {
        let text = proxy(self.worker, &["status", "--output", "json"])?;
        serde_json::from_str(&text)
            .map_err(|_| Error::Scenario { fact: "a status in JSON".into(), found: text.clone() })
    }
}

/// Runs a subcommand of `endpoint proxy`, and returns its output.
fn proxy(machine: &Machine, words: &[&str]) -> Result<String, Error> {
    let command = [&[KUBEWRIGHT, "endpoint", "proxy"], words].concat();
    Ok(machine.command(&command).timeout(STEP_TIMEOUT).succeed()?.text())
}

fn signal(machine: &Machine, name: &str) -> Result<(), Error> {
    machine.command(&["sh", "-c", &format!("kill -{name} $(pidof kube-apiserver)")]).succeed()?;
    Ok(())
}

fn number(text: &str) -> Result<f64, Error> {
    text.trim().parse().map_err(|_| Error::Scenario { fact: "a number".into(), found: text.to_owned() })
}

/// A measured value beside its aim. A missed aim is recorded, and does not end the campaign.
fn against(value: f64, aim: f64, unit: &str) -> String {
    let missed = if value > aim { format!(", {MISSED}") } else { String::new() };
    format!("{value:.1} {unit} (aim: at most {aim}{missed})")
}
