//! `cargo xtask campaign events-etcd`: keeps a cluster's events in an etcd on three separate machines, loses that etcd, renews its
//! certificates, and replaces its CA.

use std::process::ExitCode;
use std::thread::sleep;
use std::time::{Duration, Instant};

use dev::cluster::kubeadm_config::{PATH, add_fields};
use dev::cluster::{Cluster, ClusterError, ClusterSpec, KUBEWRIGHT, Kubeadm, Role};
use dev::machine::{ExecError, Machine, Output};
use serde_json::Value;

use super::test::expect;
use super::{BUILD, Ground, VERSION, build};
use crate::arguments::{Arguments, Flag};
use crate::documents::results::{WRITE, publish};
use crate::error::Error;
use crate::fixture::{eventually, install, prepared_machines};
use crate::story::Story;

pub const FLAGS: &[Flag] = &[VERSION, MINUTES, WRITE, BUILD];

const MINUTES: Flag =
    Flag { name: "--minutes", value: Some("N"), help: "how long the etcd for events is lost (default: 10)" };

const CLUSTER: &str = "events-etcd";
const STEP_TIMEOUT: Duration = Duration::from_secs(900);
/// How long a member or an API server may take to come back.
const RETURN_TIMEOUT: Duration = Duration::from_secs(240);
/// The interval between two requests while the etcd for events is lost.
const LOSS_INTERVAL: Duration = Duration::from_secs(10);
/// A restarted API server waits 20 s for an etcd before it exits.
const START_ATTEMPT: Duration = Duration::from_secs(45);

const MANIFEST: &str = "/etc/kubernetes/manifests/kube-apiserver.yaml";
const ETCD_CA: &str = "/etc/kubernetes/pki/etcd/ca.crt";
const MAIN_ETCD: &str = "https://127.0.0.1:2379";
const READY: &str = "kubectl get --raw '/readyz?exclude=etcd-override-0&exclude=etcd-override-readiness-0'";
const ALL_MEMBERS_WORK: &str = "kubewright etcd status --events";
/// Prints whether each node and the API server's Pod are Ready, and since when.
const READINESS: &str = r#"
ready='{range .items[*]}{range .status.conditions[?(@.type=="Ready")]}{.status} {.lastTransitionTime} {end}{end}'
kubectl get nodes -o jsonpath="$ready" && kubectl -n kube-system get pods -l component=kube-apiserver -o jsonpath="$ready"
"#;
/// Rewrites the notes on the hosts as if their certificates had one of 365 days left.
const AGE_NOTES: &str = r#"
at() { date -u -d "$1" +%Y-%m-%dT%H:%M:%SZ; }
sed -i -e "s/\"notBefore\": \".*\"/\"notBefore\": \"$(at '-364 days')\"/" -e "s/\"notAfter\": \".*\"/\"notAfter\": \"$(at '+1 day')\"/" \
    /etc/kubernetes/pki/etcd/events-hosts.json
"#;

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let minutes: u64 = arguments.number(MINUTES.name, 10)?;
    let Ground { progress, lab, set } = Ground::prepare(&arguments)?;
    let program = build::chosen(&arguments)?;
    let spec = ClusterSpec {
        etcd_hosts: 3,
        ..ClusterSpec::new(CLUSTER.parse()?, Kubeadm::Program(program.clone()))
    };
    let cluster = prepared_machines(&lab, &set, &spec)?;
    install(&cluster, &program)?;
    let mut stage = Stage {
        cluster: &cluster,
        node: cluster.first()?,
        members: cluster.machines_of(Role::Etcd).collect(),
        story: Story::begin(&progress),
        missed: Vec::new(),
    };
    stage.create()?;
    stage.chapter("everyday commands", Stage::use_daily);
    stage.chapter("a member reboots", Stage::reboot);
    stage.chapter("all members are lost", |stage| stage.lose(minutes));
    stage.chapter("the API server restarts meanwhile", Stage::repair);
    stage.chapter("the members come back", Stage::come_back);
    stage.chapter("renewal", Stage::renew);
    stage.chapter("rotation", Stage::rotate);
    let Stage { story, missed, .. } = stage;
    let body = format!(
        "A cluster of {} with one control-plane node and one worker stores its events in an etcd on three further machines, which \
         `kubewright etcd create --events` has set up.\n\n| what happens | result |\n|---|---|\n{}",
        set.version,
        story.rows()
    );
    publish(&arguments, "events-etcd", "An etcd for events", &body)?;
    expect("every expectation holds", missed.is_empty(), &missed.join("\n"))?;
    Ok(ExitCode::SUCCESS)
}

struct Stage<'a> {
    cluster: &'a Cluster<'a>,
    /// The control-plane node.
    node: &'a Machine,
    members: Vec<&'a Machine>,
    story: Story<'a>,
    /// The expectations that did not hold. A run is expensive, so it continues, and fails at its end.
    missed: Vec<String>,
}

impl Stage<'_> {
    /// Creates the etcd, and then the cluster, so that no event is ever stored in the main etcd.
    fn create(&mut self) -> Result<(), Error> {
        let (cluster, config) = (self.cluster, self.cluster.init_config()?);
        cluster.let_in(self.node)?;
        self.node.write_file(PATH, config.as_bytes(), 0o600)?;
        let create = format!("kubewright etcd create --events --config {PATH} {}", self.hosts());
        self.refuses("`etcd create --events` without the etcd CA", &create, "etcd.ca")?;
        let begin = Instant::now();
        let created = self.succeed(&format!(
            "kubewright init phase certs etcd-ca --config {PATH} >&2 && {create} -o json"
        ))?;
        self.story.tell("`etcd create --events`: three members vote after", &seconds(begin));
        let fields = format!("apiServer: {}\n", report(&created)["apiServer"]);
        self.node.write_file(PATH, add_fields(&config, "ClusterConfiguration", &fields).as_bytes(), 0o600)?;
        self.succeed(&format!("kubewright init --config {PATH}"))?;
        let ticket = cluster.join_ticket(false)?;
        for worker in cluster.machines_of(Role::Worker) {
            cluster.join(worker, &ticket)?;
        }
        cluster.wait_for_nodes(STEP_TIMEOUT)?;
        Ok(cluster.wait_for_pods(&["--namespace", "kube-system"], STEP_TIMEOUT)?)
    }

    fn use_daily(&mut self) -> Result<(), Error> {
        let is_event = |key: &&str| key.starts_with("/registry/events/");
        let main = self.keys(MAIN_ETCD)?.split_whitespace().filter(is_event).count();
        let keys = self.keys(&self.endpoints())?;
        let second = keys.split_whitespace().filter(is_event).count();
        let others = keys.split_whitespace().count() - second;
        let seen = format!("{main} in the main etcd, {second} in the second, which has {others} other keys");
        self.check("events are only in the second etcd", main == 0 && second > 0 && others == 0, &seen);
        let status = document(&self.succeed("kubewright etcd status --events -o json")?);
        let names: Vec<&str> = texts(&status["members"], "name");
        self.check(
            "`etcd status --events` shows its members",
            names == ["etcd1", "etcd2", "etcd3"],
            &names.join(", "),
        );
        self.works(
            "`etcd snapshot save --events`",
            "kubewright etcd snapshot save --events /root/events.db",
        )?;
        let snapshot = document(&self.succeed("kubewright etcd snapshot verify /root/events.db -o json")?);
        let members = &snapshot["members"];
        self.check("the snapshot is of that etcd", members[0] == "etcd1", &format!("members {members}"));
        self.refuses(
            "`etcd restore` of it into the main etcd",
            "kubewright etcd restore /root/events.db",
            "etcd.snapshot-foreign",
        )?;
        self.works(
            "`defrag`, `alarm list` and `alarm disarm` with `--events`",
            "kubewright etcd defrag --events && kubewright etcd alarm list --events && kubewright etcd alarm disarm --events",
        )?;
        let upgrade = format!("kubewright etcd upgrade --config {PATH} {}", self.hosts());
        self.works("`etcd upgrade` to the same version", &upgrade)
    }

    fn reboot(&mut self) -> Result<(), Error> {
        let Some(member) = self.members.first().copied() else { return Err(Error::MissingMachine) };
        member.kill().map_err(ExecError::from)?;
        self.stores_an_event("while a member is off")?;
        self.diagnosed("while a member is off", "doctor.etcd-for-events-failing")?;
        self.start_members()
    }

    fn lose(&mut self, minutes: u64) -> Result<(), Error> {
        let (process, readiness) = (processes(self.node, "kube-apiserver")?, self.succeed(READINESS)?.text());
        for member in &self.members {
            member.kill().map_err(ExecError::from)?;
        }
        let (begin, mut looks, mut others) = (Instant::now(), 0_usize, 0_usize);
        while begin.elapsed().as_secs() < minutes * 60 {
            sleep(LOSS_INTERVAL);
            looks += 1;
            others += usize::from(shell(self.node, READINESS)?.text() != readiness);
        }
        let what = format!("all members are off for {minutes} min");
        let is_ready = others == 0 && readiness.matches("True").count() == 3;
        let seen = format!("in {} of {looks} checks, without a transition", looks - others);
        self.check(&format!("{what}: both nodes and the API server are Ready"), is_ready, &seen);
        let now = processes(self.node, "kube-apiserver")?;
        let seen = format!("started at {process} before, and at {now} after");
        self.check(
            &format!("{what}: the API server keeps running"),
            !now.is_empty() && now == process,
            &seen,
        );
        self.diagnosed("meanwhile", "doctor.etcd-for-events-lost")?;
        self.refuses(
            "`certs rotate-ca start` meanwhile",
            "kubewright certs rotate-ca start --yes",
            "etcd.events-lost",
        )
    }

    fn repair(&mut self) -> Result<(), Error> {
        self.succeed(&format!(
            "cp {MANIFEST} /root/manifest-before && kill -9 $(ps -o pid= -C kube-apiserver)"
        ))?;
        sleep(START_ATTEMPT);
        let is_back = shell(self.node, READY)?.success();
        self.check(
            "an API server that is killed meanwhile cannot start",
            !is_back,
            &format!("ready after 45 s: {is_back}"),
        );
        self.diagnosed("with the API server down", "doctor.etcd-for-events-lost")?;
        let begin = Instant::now();
        // `doctor` also fails if other components are still starting, so only the API server counts.
        let fixed = shell(self.node, "kubewright doctor --fix --yes")?;
        expect("`doctor --fix` brings the API server back", self.comes_true(READY), &fixed.both())?;
        self.story.tell("`doctor --fix` has brought the API server back after", &seconds(begin));
        self.refuses(
            "`doctor undo` while the members are off",
            "kubewright doctor undo --yes",
            "etcd.events-lost",
        )
    }

    fn come_back(&mut self) -> Result<(), Error> {
        self.start_members()?;
        self.works(
            "`doctor undo` restores the manifest",
            &format!("kubewright doctor undo --yes && cmp {MANIFEST} /root/manifest-before"),
        )?;
        let runs = format!("ps -o args= -ww -C kube-apiserver | grep -q etcd-servers-overrides && {READY}");
        expect("the API server runs with the override again", self.comes_true(&runs), "it does not")?;
        self.stores_an_event("after `doctor undo`")
    }

    fn renew(&mut self) -> Result<(), Error> {
        let (serials, started) = (self.serials()?, self.started()?);
        self.succeed(AGE_NOTES)?;
        let unit = "kubewright-certs-renewal.service";
        let timer = format!("systemctl start {unit} || {{ journalctl --unit {unit} --lines 20; false; }}");
        self.works("the service of the renewal timer, with certificates that are noted as due", &timer)?;
        let renewed = self.serials()?.iter().zip(&serials).filter(|(now, before)| now != before).count();
        let restarted = self.started()?.iter().zip(&started).filter(|(now, before)| now != before).count();
        let seen = format!("{renewed} do; {restarted} restarted");
        self.check(
            "all members serve new certificates without a restart",
            renewed == 3 && restarted == 0,
            &seen,
        );
        self.works("`etcd status --events` afterwards", ALL_MEMBERS_WORK)
    }

    fn rotate(&mut self) -> Result<(), Error> {
        const FINISH: &str =
            "kubewright certs rotate-ca finish --yes --trial=0s --restart-workloads --accept-loss";
        const NOTES: &str = "/etc/kubernetes/pki/etcd/events-hosts.json";
        let (cluster, old_ca) = (self.cluster, self.node.read_file(ETCD_CA)?);
        self.succeed(&format!(
            "mv {NOTES} /root/ && rm -rf /root/old-pki && cp -r /etc/kubernetes/pki /root/old-pki"
        ))?;
        self.refuses(
            "`certs rotate-ca start` without the notes on the hosts",
            "kubewright certs rotate-ca start --yes",
            "rotation.etcd-hosts",
        )?;
        let again =
            format!("kubewright etcd create --events --config {PATH} {} && test -e {NOTES}", self.hosts());
        self.works("`etcd create --events` notes them again", &again)?;
        let begin = Instant::now();
        self.succeed("kubewright certs rotate-ca start --yes")?;
        for worker in cluster.machines_of(Role::Worker) {
            worker
                .command(&[KUBEWRIGHT, "certs", "rotate-ca", "continue"])
                .timeout(STEP_TIMEOUT)
                .succeed()?;
        }
        self.story.tell("`certs rotate-ca start`, and `continue` on the worker", &seconds(begin));
        self.stores_an_event("during the rotation")?;
        if let Some(member) = self.members.last() {
            member.kill().map_err(ExecError::from)?;
        }
        self.refuses("`finish` while a member is off", FINISH, "rotation.etcd-hosts")?;
        self.start_members()?;
        let begin = Instant::now();
        let state = report(&self.succeed(&format!("{FINISH} -o json"))?)["state"].clone();
        self.check(
            "`finish` ends the rotation",
            state == "finished",
            &format!("{state} after {}", seconds(begin)),
        );
        let (new_ca, mut alike) = (self.node.read_file(ETCD_CA)?, 0_usize);
        for member in &self.members {
            alike += usize::from(member.read_file(ETCD_CA)? == new_ca);
        }
        self.check(
            "all members have the new CA alone",
            new_ca != old_ca && alike == 3,
            &format!("{alike} do"),
        );
        let with_old = format!(
            "etcdctl --endpoints {} --cacert {ETCD_CA} --cert /root/old-pki/apiserver-etcd-client.crt \
             --key /root/old-pki/apiserver-etcd-client.key member list",
            self.endpoints()
        );
        let is_accepted = shell(self.node, &with_old)?.success();
        self.check(
            "they refuse the old client certificate",
            !is_accepted,
            &format!("accepted: {is_accepted}"),
        );
        self.works("`etcd status --events` at the end", ALL_MEMBERS_WORK)?;
        self.stores_an_event("after the rotation")?;
        Ok(cluster.wait_for_nodes(RETURN_TIMEOUT)?)
    }

    /// Runs a part of the story. If it breaks off, the next part is tried all the same.
    fn chapter(&mut self, title: &str, chapter: impl FnOnce(&mut Self) -> Result<(), Error>) {
        if let Err(error) = chapter(self) {
            self.check(title, false, &dev::causes::in_lines(&error));
        }
    }

    /// Adds a row, and notes if the fact does not hold.
    fn check(&mut self, fact: &str, holds: bool, seen: &str) {
        let seen = seen.split_whitespace().collect::<Vec<_>>().join(" ").replace('|', "/");
        self.story.tell(fact, &if holds { seen.clone() } else { format!("**FAILED**: {seen}") });
        self.missed.extend((!holds).then(|| format!("{fact}: {seen}")));
    }

    fn works(&mut self, what: &str, script: &str) -> Result<(), Error> {
        let output = shell(self.node, script)?;
        self.check(
            what,
            output.success(),
            &if output.success() { "works".to_owned() } else { output.both() },
        );
        Ok(())
    }

    fn refuses(&mut self, what: &str, command: &str, code: &str) -> Result<(), Error> {
        let output = shell(self.node, &format!("{command} -o json"))?;
        let holds = report(&output)["error"]["code"] == code;
        self.check(what, holds, &if holds { format!("refused with `{code}`") } else { output.both() });
        Ok(())
    }

    /// Checks that `doctor` reports this code as a root cause.
    fn diagnosed(&mut self, when: &str, code: &str) -> Result<(), Error> {
        let diagnosis = document(&shell(self.node, "kubewright doctor -o json")?);
        let codes = texts(&diagnosis["causes"], "code");
        self.check(&format!("`doctor` {when}"), codes.contains(&code), &codes.join(", "));
        Ok(())
    }

    /// Checks that a new event arrives in the second etcd.
    fn stores_an_event(&mut self, when: &str) -> Result<(), Error> {
        let script = format!(
            r#"name=probe-$(date +%s%N)
echo '{{"apiVersion": "v1", "kind": "Event", "metadata": {{"name": "'$name'"}}, "involvedObject": {{"namespace": "default"}}}}' |
    kubectl --request-timeout=20s create --validate=false -f - && {} get --keys-only /registry/events/default/$name | grep -q ."#,
            etcdctl(&self.endpoints())
        );
        let begin = Instant::now();
        let holds = self.comes_true(&script);
        self.check(
            &format!("an event is stored in the second etcd {when}"),
            holds,
            &format!("after {}", seconds(begin)),
        );
        Ok(())
    }

    /// Starts the members that are off, and waits until all are healthy.
    fn start_members(&mut self) -> Result<(), Error> {
        let begin = Instant::now();
        let mut names = Vec::new();
        for member in &self.members {
            if !member.is_running()? {
                self.cluster.claim().start(member).map_err(ClusterError::from)?;
                names.push(member.name());
            }
        }
        let holds = self.comes_true(&format!("{} endpoint health", etcdctl(&self.endpoints())));
        self.check(
            &format!("all members are healthy after a boot of {}", names.join(", ")),
            holds,
            &format!("after {}", seconds(begin)),
        );
        Ok(())
    }

    /// Whether a script succeeds in time.
    fn comes_true(&self, script: &str) -> bool {
        eventually(RETURN_TIMEOUT, || self.succeed(script)).is_ok()
    }

    /// Runs a script on the control-plane node, which has to succeed.
    fn succeed(&self, script: &str) -> Result<Output, Error> {
        let output = shell(self.node, script)?;
        expect(&format!("`{}` succeeds", script.trim()), output.success(), &output.both())?;
        Ok(output)
    }

    /// The keys of all objects in an etcd.
    fn keys(&self, endpoints: &str) -> Result<String, Error> {
        Ok(self.succeed(&format!("{} get --prefix --keys-only /registry/", etcdctl(endpoints)))?.text())
    }

    /// The serial number of the certificate that each member serves.
    fn serials(&self) -> Result<Vec<String>, Error> {
        let serial = |member: &&Machine| -> Result<String, Error> {
            let address = member.addresses().v4;
            let script = format!(
                "openssl s_client -connect {address}:2379 </dev/null 2>/dev/null | openssl x509 -noout -serial"
            );
            Ok(self.succeed(&script)?.text())
        };
        self.members.iter().map(serial).collect()
    }

    /// When each member was started.
    fn started(&self) -> Result<Vec<String>, Error> {
        self.members.iter().map(|member| processes(member, "etcd")).collect()
    }

    /// The members as `NAME=ADDRESS`.
    fn hosts(&self) -> String {
        let hosts = self.members.iter().map(|member| format!("{}={}", member.name(), member.addresses().v4));
        hosts.collect::<Vec<_>>().join(" ")
    }

    fn endpoints(&self) -> String {
        let urls = self.members.iter().map(|member| format!("https://{}:2379", member.addresses().v4));
        urls.collect::<Vec<_>>().join(",")
    }
}

/// Runs a script as the cluster's administrator.
fn shell(machine: &Machine, script: &str) -> Result<Output, Error> {
    let command = machine.command(&["bash", "-c", script]).timeout(STEP_TIMEOUT);
    Ok(command.env("HOME", "/root").env("KUBECONFIG", "/etc/kubernetes/admin.conf").run()?)
}

/// The beginning of an `etcdctl` command with the API server's credentials.
fn etcdctl(endpoints: &str) -> String {
    let pair = "/etc/kubernetes/pki/apiserver-etcd-client";
    format!("etcdctl --endpoints {endpoints} --cacert {ETCD_CA} --cert {pair}.crt --key {pair}.key")
}

/// The start times of a machine's processes with this name.
fn processes(machine: &Machine, name: &str) -> Result<String, Error> {
    Ok(machine.exec(&["ps", "-o", "lstart=", "-C", name])?.text().trim().to_owned())
}

fn document(output: &Output) -> Value {
    serde_json::from_slice(&output.stdout).unwrap_or_default()
}

/// The report in the last event of a run.
fn report(output: &Output) -> Value {
    let last: Option<Value> = output.text().lines().last().and_then(|line| serde_json::from_str(line).ok());
    last.and_then(|event| event.get("report").cloned()).unwrap_or_default()
}

/// A field of each object in a list.
fn texts<'v>(list: &'v Value, field: &str) -> Vec<&'v str> {
    list.as_array().into_iter().flatten().filter_map(|item| item[field].as_str()).collect()
}

fn seconds(begin: Instant) -> String {
    format!("{:.0} s", begin.elapsed().as_secs_f64())
}
