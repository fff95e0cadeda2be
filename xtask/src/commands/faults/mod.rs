//! `cargo xtask campaign faults`: injects faults at the worst moments of `join`, and runs commands while etcd members are down.

mod cases;
mod members;
mod refusals;

use std::process::ExitCode;
use std::thread;
use std::time::{Duration, Instant};

use dev::cluster::kubeadm_config::{PATH, add_fields};
use dev::cluster::{Cluster, ClusterError, ClusterSpec, EtcdMember, KUBEWRIGHT, Kubeadm};
use dev::machine::{Machine, Output, Stage as Reached};

use super::build;
use super::test::expect;
use super::{Ground, VERSION};
use crate::arguments::{Arguments, Flag};
use crate::documents::results::{WRITE, publish};
use crate::error::Error;
use crate::fixture::{Removal, install};
use crate::story::Story;
use cases::{End, FAULTS, Fault, Place};

pub const FLAGS: &[Flag] = &[
    VERSION,
    Flag { name: "--only", value: Some("NAME"), help: "only the faults whose names contain this" },
    WRITE,
    Flag {
        name: "--program",
        value: Some("FILE"),
        help: "try this build of the program, with its feature failpoints (default: make one)",
    },
];

const CLUSTER: &str = "faults";
const STEP_TIMEOUT: Duration = Duration::from_secs(600);
const TRACE: &str = "/root/trace";
/// This file exists while a run is paused.
const PAUSED: &str = "/root/trace.paused";
const ADMINISTRATOR: &str = "export KUBECONFIG=/etc/kubernetes/admin.conf ETCDCTL_ENDPOINTS=https://127.0.0.1:2379 \
    ETCDCTL_CACERT=/etc/kubernetes/pki/etcd/ca.crt ETCDCTL_CERT=/etc/kubernetes/pki/etcd/server.crt ETCDCTL_KEY=/etc/kubernetes/pki/etcd/server.key";
/// Short timeouts, so that a failure does not take minutes.
const LIMITS: &str = "timeouts:\n  etcdAPICall: 40s\n  discovery: 60s\n  tlsBootstrap: 60s\n";

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let mut names = FAULTS.iter().map(|fault| fault.name).chain([refusals::NAME, members::NAME]);
    arguments.check_only(|only| names.any(|name| name.contains(only)))?;
    let Ground { progress, lab, set } = Ground::prepare(&arguments)?;
    let version = &set.version;
    let program = match arguments.text("--program") {
        Some(path) => path.into(),
        None => build::for_this_machine(&["failpoints"])?,
    };
    let spec = ClusterSpec {
        control_planes: 3,
        ..ClusterSpec::new(CLUSTER.parse()?, Kubeadm::Program(program.clone()))
    };
    let up = || -> Result<Stage<'_>, Error> {
        let cluster = Cluster::up(&lab, &set, &spec, &mut |_: &str| {})?;
        install(&cluster, &program)?;
        Ok(Stage { cluster })
    };
    lab.down(&spec.name)?;
    let _removal = Removal::of(&lab, &spec.name);
    let stage = up()?;
    stage.cluster.init()?;
    stage.reached(stage.cluster.first()?)?;

    let only = arguments.text("--only").unwrap_or_default();
    let mut joins = Story::begin(&progress);
    for fault in FAULTS.iter().filter(|fault| fault.name.contains(only)) {
        joins.tell(fault.name, &meet(&stage, fault)?);
    }
    if refusals::NAME.contains(only) {
        joins.tell(refusals::NAME, &refusals::meet(&stage)?);
    }
    let mut members = Story::begin(&progress);
    if members::NAME.contains(only) {
        members::meet(stage, &up, &mut members)?;
    }
    let body = format!(
        "A node joins a cluster of {version}, and at one step of `join` something fails. Afterwards all etcd members are healthy and vote, and no \
         learner is left.\n\n| fault | result |\n|---|---|\n{}\n### While etcd members are down\n\nA control plane of three nodes.\n\n\
         | fault | result |\n|---|---|\n{}",
        joins.rows(),
        members.rows()
    );
    publish(&arguments, "faults", "Faults while nodes join", &body)?;
    Ok(ExitCode::SUCCESS)
}

/// The campaign's machines. The first is a control-plane node.
pub struct Stage<'a> {
    cluster: Cluster<'a>,
}

impl Stage<'_> {
    /// Records a machine as a node, so that it is kept when the others are recreated.
    fn reached(&self, machine: &Machine) -> Result<(), Error> {
        Ok(self.cluster.claim().reached(machine, Reached::Member).map_err(ClusterError::from)?)
    }

    /// Writes a machine's join configuration.
    fn prepare(&self, machine: &Machine) -> Result<(), Error> {
        let ticket = self.cluster.join_ticket(true)?;
        let discovery = self.cluster.discovery_by(&ticket)?;
        self.cluster.write_join_config(machine, discovery, ticket.certificate_key.as_deref())?;
        let config = String::from_utf8_lossy(&machine.read_file(PATH)?).into_owned();
        machine.write_file(PATH, add_fields(&config, "JoinConfiguration", LIMITS).as_bytes(), 0o600)?;
        Ok(())
    }

    fn join(&self, machine: &Machine) -> Result<Output, Error> {
        Ok(machine.command(&[KUBEWRIGHT, "join", "--config", PATH]).timeout(STEP_TIMEOUT).run()?)
    }

    /// Runs `join`, and calls `deed` before the step or mutation whose name contains `before`.
    fn join_and(
        &self,
        machine: &Machine,
        before: &str,
        deed: impl FnOnce() -> Result<(), Error>,
    ) -> Result<Output, Error> {
        let command = machine.command(&[KUBEWRIGHT, "join", "--config", PATH]);
        let command =
            command.env("KUBEWRIGHT_TRACE", TRACE).env("KUBEWRIGHT_PAUSE", before).timeout(STEP_TIMEOUT);
        thread::scope(|scope| {
            let join = scope.spawn(|| command.run());
            while !join.is_finished() && !machine.command(&["test", "-e", PAUSED]).run()?.success() {
                thread::sleep(Duration::from_millis(100));
            }
            let has_waited = !join.is_finished();
            let done = if has_waited { deed() } else { Ok(()) };
            machine.command(&["rm", "--force", PAUSED]).succeed()?;
            let output = join.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
            expect(&format!("join comes to {before:?}"), has_waited, &output.both())?;
            done.map(|()| output)
        })
    }

    /// Runs a shell command on the first machine, as its administrator.
    fn shell(&self, line: &str) -> Result<Output, Error> {
        let line = format!("{ADMINISTRATOR}\n{line}");
        Ok(self.cluster.first()?.command(&["sh", "-c", &line]).timeout(STEP_TIMEOUT).succeed()?)
    }

    /// Checks that etcd has exactly `wanted` members, and that all of them vote and are healthy.
    fn check_members(&self, wanted: usize) -> Result<(), Error> {
        let members = self.cluster.etcd_members()?;
        let all_vote = members.len() == wanted && members.iter().all(EtcdMember::votes);
        expect(&format!("{wanted} members, and all vote"), all_vote, &format!("{members:?}"))?;
        self.shell("etcdctl endpoint health --cluster >&2").map(drop)
    }
}

/// Joins a machine while a fault is injected, and resets it afterwards.
fn meet(stage: &Stage<'_>, fault: &Fault) -> Result<String, Error> {
    let machine = stage.cluster.machine(fault.machine)?;
    stage.prepare(&machine)?;
    let run = |line: &str| match fault.place {
        Place::First => stage.shell(line).map(drop),
        Place::Joining => {
            Ok(machine.command(&["bash", "-c", line]).timeout(STEP_TIMEOUT).succeed().map(drop)?)
        }
    };
    let begin = Instant::now();
    let output = stage.join_and(&machine, fault.before, || run(fault.inject))?;
    let took = begin.elapsed().as_secs_f64();
    let text = output.both();
    let seen = match &fault.end {
        End::Joined => {
            expect(fault.name, output.success(), &text)?;
            format!("joined after {took:.1} s")
        }
        End::Failed { says, repair } => {
            let told = says.iter().all(|words| text.contains(words));
            expect(fault.name, !output.success() && told, &text)?;
            run(repair)?;
            stage.prepare(&machine)?;
            let again = stage.join(&machine)?;
            expect("the same command again ends well", again.success(), &again.both())?;
            let error = text.lines().find(|line| line.starts_with("error")).unwrap_or_default();
            format!("after {took:.1} s: `{error}` After the repair the same command succeeded")
        }
    };
    let is_worker = fault.machine.starts_with('w');
    stage.check_members(if is_worker { 1 } else { 2 })?;
    let requests = stage.shell("kubectl get certificatesigningrequests --output name | wc -l")?.text();
    let requests: usize = requests.trim().parse().unwrap_or(usize::MAX);
    expect("the node has asked for its certificate twice at most", requests <= 2, &requests.to_string())?;
    stage.shell("kubectl delete certificatesigningrequests --all")?;
    stage.cluster.reset(&machine)?;
    Ok(seen)
}
