//! `cargo xtask campaign certificates-renew`: checks that certificates with a lifetime of minutes stay valid without manual
//! action, even if a node is off for longer than their lifetime, or no API server runs.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;
use std::thread;
use std::time::{Duration, Instant};

use dev::cluster::kubeadm_config::add_fields;
use dev::cluster::{Cluster, ClusterError, ClusterSpec, KUBEWRIGHT, Kubeadm, Role};
use dev::machine::Machine;

use super::test::expect;
use super::{BUILD, Ground, VERSION, build};
use crate::arguments::{Arguments, Flag};
use crate::documents::results::{WRITE, publish};
use crate::error::Error;
use crate::fixture::{eventually, install, prepared_machines, shell};
use crate::story::Story;

pub const FLAGS: &[Flag] = &[
    VERSION,
    Flag { name: "--short", value: None, help: "about 10 minutes, with certificates that live for four" },
    WRITE,
    BUILD,
];

const CLUSTER: &str = "certificates-renew";
const STEP_TIMEOUT: Duration = Duration::from_secs(600);
/// The interval between two checks of all nodes.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
const MANIFEST: &str = "/etc/kubernetes/manifests/kube-apiserver.yaml";
const ASIDE: &str = "/root/kube-apiserver.yaml";

/// Prints a node's expired certificates, and then the serial number of its API server's serving certificate.
const LOOK: &str = r#"
cd /etc/kubernetes
for file in pki/*.crt pki/etcd/*.crt; do
    openssl x509 -checkend 0 -noout -in "$file" >/dev/null || echo "expired $file"
done
for file in admin.conf controller-manager.conf scheduler.conf; do
    sed -n 's/.*client-certificate-data: //p' "$file" | base64 -d | openssl x509 -checkend 0 -noout >/dev/null || echo "expired $file"
done
openssl x509 -serial -noout -in pki/apiserver.crt
"#;
/// Prints the start times of the processes that must not restart.
const STARTED: &str = "ps -o lstart= -C kube-apiserver,etcd";

/// The durations of the scenario.
struct Times {
    /// How long certificates are valid.
    life: Duration,
    /// The interval of the renewal timer.
    every: Duration,
    /// The initial period without a fault.
    quiet: Duration,
    /// The period in which one node is off.
    off: Duration,
    /// The period after that node has returned.
    between: Duration,
    /// The period without an API server.
    away: Duration,
    /// The final period without a fault.
    after: Duration,
}

const LONG: Times = Times {
    life: Duration::from_secs(20 * 60),
    every: Duration::from_secs(60),
    quiet: Duration::from_secs(20 * 60),
    off: Duration::from_secs(30 * 60),
    between: Duration::from_secs(10 * 60),
    away: Duration::from_secs(10 * 60),
    after: Duration::from_secs(20 * 60),
};
const SHORT: Times = Times {
    life: Duration::from_secs(240),
    every: Duration::from_secs(15),
    quiet: Duration::from_secs(60),
    off: Duration::from_secs(270),
    between: Duration::from_secs(30),
    away: Duration::from_secs(90),
    after: Duration::from_secs(60),
};

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let Ground { progress, lab, set } = Ground::prepare(&arguments)?;
    let version = &set.version;
    let program = build::chosen(&arguments)?;
    let times = if arguments.has("--short") { SHORT } else { LONG };
    let spec = ClusterSpec {
        control_planes: 3,
        workers: 1,
        ..ClusterSpec::new(CLUSTER.parse()?, Kubeadm::Program(program.clone()))
    };
    let cluster = prepared_machines(&lab, &set, &spec)?;
    install(&cluster, &program)?;
    let mut story = Story::begin(&progress);
    make(&cluster, &times)?;
    let begin = Instant::now();
    let mut watch = Watch::default();
    live(&cluster, &times, &mut watch, &mut story)?;
    check_end(&cluster, &times, begin.elapsed(), &watch, &mut story)?;
    let body = format!(
        "kubeadm's commands make a cluster of {version} with three control-plane nodes and a worker, whose certificates are valid for {}. `kubewright \
         certs renew schedule --every {}s` runs once on each control-plane node. From then on nobody does anything for the certificates. At \
         each look, every two seconds, those of all running nodes were valid, and an administrator with a copy of `admin.conf` got an \
         answer.\n\n| what happens | result |\n|---|---|\n{}",
        minutes(times.life),
        times.every.as_secs(),
        story.rows()
    );
    publish(&arguments, "certificates-renew", "Certificates that renew themselves", &body)?;
    Ok(ExitCode::SUCCESS)
}

/// Creates a cluster with kubeadm's commands, and schedules renewal on each control-plane node.
fn make(cluster: &Cluster<'_>, times: &Times) -> Result<(), Error> {
    let period = format!("certificateValidityPeriod: {}s\n", times.life.as_secs());
    cluster.init_with(&add_fields(&cluster.init_config()?, "ClusterConfiguration", &period))?;
    let first = cluster.first()?;
    schedule(first, times)?;
    first
        .command(&["sh", "-c", "mkdir -p /root/.kube && cp /etc/kubernetes/admin.conf /root/.kube/config"])
        .succeed()?;
    let ticket = cluster.join_ticket(true)?;
    for machine in cluster.machines().iter().filter(|machine| machine.name() != first.name()) {
        cluster.join(machine, &ticket)?;
        if Role::of(&machine.identity().name) == Role::ControlPlane {
            schedule(machine, times)?;
        }
    }
    Ok(cluster.wait_for_nodes(STEP_TIMEOUT)?)
}

fn schedule(machine: &Machine, times: &Times) -> Result<(), Error> {
    let every = format!("--every={}s", times.every.as_secs());
    machine.command(&[KUBEWRIGHT, "certs", "renew", "schedule", &every]).succeed()?;
    Ok(())
}

/// The observations so far.
#[derive(Default)]
struct Watch {
    /// The serial numbers of API servers' certificates, by node.
    serials: BTreeMap<String, BTreeSet<String>>,
    /// The number of the administrator's requests.
    requests: usize,
}

impl Watch {
    /// Checks repeatedly that all certificates are valid and, if `asks` is set, that the administrator on that machine gets
    /// a response.
    fn look_for(
        &mut self,
        duration: Duration,
        machines: &[&Machine],
        asks: Option<&Machine>,
    ) -> Result<(), Error> {
        let begin = Instant::now();
        while begin.elapsed() < duration {
            for machine in machines {
                let seen = machine.command(&["sh", "-c", LOOK]).succeed()?.text();
                let expired: Vec<&str> = seen.lines().filter(|line| line.starts_with("expired ")).collect();
                let fact = format!("the certificates of {} are valid", machine.name());
                expect(&fact, expired.is_empty(), &expired.join(", "))?;
                let serial = seen.lines().last().unwrap_or_default().to_owned();
                self.serials.entry(machine.name().to_owned()).or_default().insert(serial);
            }
            if let Some(machine) = asks {
                let asked = ["kubectl", "--kubeconfig", "/root/.kube/config", "get", "nodes"];
                let answer = machine.command(&asked).run()?;
                expect("the administrator gets an answer", answer.success(), &answer.both())?;
                self.requests += 1;
            }
            thread::sleep(CHECK_INTERVAL);
        }
        Ok(())
    }
}

/// Runs the scenario, which takes ninety minutes without `--short`.
fn live(cluster: &Cluster<'_>, times: &Times, watch: &mut Watch, story: &mut Story<'_>) -> Result<(), Error> {
    let all: Vec<&Machine> = cluster.machines_of(Role::ControlPlane).collect();
    let first = cluster.first()?;
    let [others @ .., last] = all.as_slice() else { return Err(Error::MissingMachine) };
    let started = processes(first)?;
    watch.look_for(times.quiet, &all, Some(first))?;
    story.tell("nothing, for", &minutes(times.quiet));

    last.kill().map_err(dev::machine::ExecError::from)?;
    watch.look_for(times.off, others, Some(first))?;
    let begin = Instant::now();
    cluster.claim().start(last).map_err(ClusterError::from)?;
    wait_until_valid(last)?;
    cluster.wait_for_nodes(STEP_TIMEOUT)?;
    let back = format!(
        "{:.0} s after its start it had new certificates and was Ready",
        begin.elapsed().as_secs_f64()
    );
    story.tell(&format!("{} is off for {}", last.name(), minutes(times.off)), &back);
    watch.look_for(times.between, &all, Some(first))?;
    let now = processes(first)?;
    expect("no API server and no etcd member has restarted", now == started, &format!("{started}{now}"))?;

    all.iter().try_for_each(|machine| put(machine, MANIFEST, ASIDE))?;
    watch.look_for(times.away, &all, None)?;
    all.iter().try_for_each(|machine| put(machine, ASIDE, MANIFEST))?;
    let begin = Instant::now();
    wait_for_api_server(first)?;
    cluster.wait_for_nodes(STEP_TIMEOUT)?;
    let back = format!("{:.0} s later all nodes were Ready", begin.elapsed().as_secs_f64());
    story.tell(&format!("no API server for {}", minutes(times.away)), &back);
    watch.look_for(times.after, &all, Some(first))
}

/// Checks that certificates were renewed as often as necessary, and that the components use the new ones.
fn check_end(
    cluster: &Cluster<'_>,
    times: &Times,
    lived: Duration,
    watch: &Watch,
    story: &mut Story<'_>,
) -> Result<(), Error> {
    let first = cluster.first()?;
    let generations = watch.serials.get(first.name()).map_or(0, BTreeSet::len);
    // Certificates are renewed after two thirds of their lifetime.
    let most = 2 + usize::try_from(lived.as_secs() * 3 / (times.life.as_secs() * 2)).unwrap_or_default();
    let fact = format!("there are 3 to {most} generations");
    expect(&fact, (3..=most).contains(&generations), &generations.to_string())?;
    story.tell(&format!("generations of certificates in {}", minutes(lived)), &generations.to_string());
    story.tell("requests of the administrator, all of them answered", &watch.requests.to_string());
    // The scheduler and the controller manager work only with valid certificates.
    for name in ["kube-scheduler", "kube-controller-manager"] {
        let path = "--output=jsonpath={.spec.renewTime}";
        let renewed = || cluster.kubectl(&["get", "lease", name, "--namespace", "kube-system", path]);
        let before = renewed()?.text();
        thread::sleep(Duration::from_secs(15));
        expect(&format!("{name} renews its Lease"), renewed()?.text() != before, &before)?;
    }
    Ok(())
}

fn processes(machine: &Machine) -> Result<String, Error> {
    Ok(machine.command(&["sh", "-c", STARTED]).succeed()?.text())
}

fn put(machine: &Machine, from: &str, to: &str) -> Result<(), Error> {
    machine.command(&["mv", from, to]).succeed()?;
    Ok(())
}

/// Waits until the timer of a machine that was off has renewed everything.
fn wait_until_valid(machine: &Machine) -> Result<(), Error> {
    eventually(STEP_TIMEOUT, || {
        let seen = shell(machine, LOOK)?;
        expect("the timer renews what has expired", !seen.contains("expired "), &seen)
    })
}

fn wait_for_api_server(machine: &Machine) -> Result<(), Error> {
    eventually(STEP_TIMEOUT, || shell(machine, "kubectl --kubeconfig /root/.kube/config get --raw /readyz"))
        .map(drop)
}

fn minutes(duration: Duration) -> String {
    match duration.as_secs() {
        seconds if seconds < 600 => format!("{seconds} s"),
        seconds => format!("{} min", seconds / 60),
    }
}
