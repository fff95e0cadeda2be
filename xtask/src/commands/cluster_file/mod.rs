//! `cargo xtask campaign cluster-file`: creates a cluster from one file on machines with only Debian and an SSH server, and changes it.

pub mod changes;
pub mod drift;
pub mod kills;
pub mod neighbours;
pub mod rotation;
pub mod three_hosts;
pub mod trial;
pub mod upgrade;

use std::process::{Command, ExitCode, Stdio};
use std::time::Duration;
use std::{fs, thread};

use dev::components;

use super::packages::answer;
use super::test::expect;
use super::{BUILD, DEFAULT_VERSION, build, open_lab};
use crate::arguments::{Arguments, Flag};
use crate::error::Error;
use crate::fixture::ensure_bundle;
use crate::progress::Progress;
use trial::{ClusterSpec, Listed, Trial};

const CONTROL_PLANES: Flag = Flag {
    name: "--control-planes",
    value: Some("N"),
    help: "how many control-plane nodes there are (default: 3)",
};
const WORKERS: Flag =
    Flag { name: "--workers", value: Some("N"), help: "how many workers there are (default: 4)" };
const NAME: Flag =
    Flag { name: "--name", value: Some("NAME"), help: "name of the test cluster (default: cluster-file)" };
const ROUTES: Flag = Flag {
    name: "--routes",
    value: None,
    help: "let the machines have routes for Pods, instead of Flannel, which has to be compiled first",
};
pub const FLAGS: &[Flag] = &[BUILD, CONTROL_PLANES, WORKERS, NAME, ROUTES];

const READY: &str = "kubectl wait --for=condition=Ready node --all --timeout=300s";
const NODES: &str = "kubectl get nodes";
const CLEAN: &str = "/var/lib/kubewright/fleet/kubewright-* reset --force";
/// The number of rounds in which two runs start at the same moment.
const RIVALS: usize = 50;

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let progress = Progress::begin();
    let control_planes = arguments.number(CONTROL_PLANES.name, 3_usize)?;
    let workers = arguments.number(WORKERS.name, 4_usize)?;
    let lab = open_lab()?;
    let set = components::ensure(&lab.dirs().cache, DEFAULT_VERSION, &mut &progress)?;
    let network = (!arguments.has(ROUTES.name)).then_some("flannel");
    let program = build::chosen(&arguments)?;
    let name = arguments.text(NAME.name).unwrap_or("cluster-file");
    let flags = network.map_or(Vec::new(), |network| vec!["--network", network]);
    let bundle = ensure_bundle(&program, &set.version, &flags)?;
    let wanted = ClusterSpec { version: set.version.clone(), bundle, network, ..ClusterSpec::default() };
    let trial =
        Trial::begin(&lab, &set.rootfs, &progress, (program, wanted), (name, control_planes, workers))?;
    let machines = &trial.machines;
    trial.describe(|_| Listed::Present)?;
    trial.apply("all hosts become a cluster", "install Kubernetes from the bundle")?;
    trial.on_first("all nodes are Ready", READY)?;
    trial.nothing_to_do()?;
    judge_zones(&trial, control_planes)?;
    if machines.len() > 2 {
        rival(&trial)?;
    }
    describe_again(&trial)?;
    if workers > 1 {
        let last = machines.last().map(|machine| machine.name().to_string()).unwrap_or_default();
        trial.describe(|name| if name == last { Listed::Not } else { Listed::Present })?;
        trial.apply(
            "a host that is not in the file is told of, and stays",
            &format!("does not name: {last}"),
        )?;
        trial.describe(|name| if name == last { Listed::Absent } else { Listed::Present })?;
        trial.apply("a host that is absent leaves", "leave the cluster")?;
        let nodes = trial.on_first("its node is gone", NODES)?;
        expect("the node is gone", !nodes.contains(&last), &nodes)?;
        trial.describe(|_| Listed::Present)?;
        interrupt(&trial)?;
        trial.apply("a run that was killed goes on", "")?;
        trial.on_first("all nodes are Ready again", READY)?;
        trial.nothing_to_do()?;
        if let Some(machine) = machines.last() {
            // This imitates a removal that was killed after it had cleaned the host.
            machine.command(&["sh", "-c", CLEAN]).timeout(Duration::from_secs(120)).succeed()?;
        }
        trial.describe(|name| if name == last { Listed::Absent } else { Listed::Present })?;
        trial.apply("a removal that was killed is finished", "finish leaving the cluster")?;
        let nodes = trial.on_first("its node is gone", NODES)?;
        expect("the node is gone", !nodes.contains(&last), &nodes)?;
        trial.nothing_to_do()?;
    }
    trial.end()?;

    Ok(ExitCode::SUCCESS)
}

/// Checks that `zone status` calls only the first zone indispensable: the endpoint is the address of its node. The check is
/// repeated, because on a busy machine etcd members may at first respond too slowly to count as healthy.
fn judge_zones(trial: &Trial<'_>, control_planes: usize) -> Result<(), Error> {
    let expected = if control_planes == 3 { "false true true" } else { "false" };
    let look = format!(
        "for i in $(seq 30); do
            found=$(kubewright zone status --kubeconfig /etc/kubernetes/admin.conf -o jsonpath='{{.ifLost[*].controlPlane}}')
            case \"$found\" in \"{expected}\"*) break;; esac
            sleep 5
        done
        echo \"$found\""
    );
    let found = trial.on_first("the loss of each zone is foretold", &look)?;
    expect("only the zone of the endpoint is indispensable", found.trim().starts_with(expected), &found)
}

/// Generates a cluster file from the running cluster.
fn describe_again(trial: &Trial<'_>) -> Result<(), Error> {
    let Some(first) = trial.machines.first() else { return Err(Error::MissingMachine) };
    let place = trial.place.display();
    let file = trial.place.join("adopted.yaml");
    let mut command = Command::new(&trial.program);
    command
        .args(["cluster", "init", "--from-host", &format!("root@{}", first.addresses().v4)])
        .arg(format!("--key={place}/key"))
        .arg(format!("--ssh-option=UserKnownHostsFile={place}/known"))
        .arg(&file);
    answer(&mut command)?;
    let planned = answer(Command::new(&trial.program).args(["cluster", "plan"]).arg(&file))?;
    trial.progress.tell("a file was made from the running cluster");
    expect("the file says what there is", planned.starts_with("All hosts are what the file says."), &planned)
}

/// Repeatedly starts two runs that set a label at the same moment. Exactly one of them must make the change.
fn rival(trial: &Trial<'_>) -> Result<(), Error> {
    let described = fs::read_to_string(trial.file());
    let described = described.map_err(|source| Error::File { path: trial.file(), source })?;
    for round in 1..=RIVALS {
        let text = described.replace("disk: ssd", &format!("disk: d{round}"));
        fs::write(trial.file(), text).map_err(|source| Error::File { path: trial.file(), source })?;
        let run = || {
            let output = trial.command().stdin(Stdio::null()).output();
            output.map_err(|source| Error::File { path: trial.program.clone(), source })
        };
        let (first, second) = thread::scope(|scope| {
            let first = scope.spawn(run);
            (run(), first.join())
        });
        let outputs = first.into_iter().chain(second.into_iter().flatten());
        let told: Vec<String> =
            outputs.map(|output| String::from_utf8_lossy(&output.stdout).into_owned()).collect();
        let works = told.iter().filter(|told| told.contains(", after ")).count();
        expect("exactly one of two runs works", works == 1 && told.len() == 2, &told.join("\n"))?;
    }
    trial.progress.tell(&format!("two runs at once, {RIVALS} times: always exactly one worked"));
    Ok(())
}

/// Starts a run, and kills it while a host joins.
fn interrupt(trial: &Trial<'_>) -> Result<(), Error> {
    let failed = |source| Error::File { path: trial.program.clone(), source };
    let mut run = trial.command().stdout(Stdio::null()).spawn().map_err(failed)?;
    thread::sleep(Duration::from_secs(6));
    run.kill().and_then(|()| run.wait()).map_err(failed)?;
    trial.progress.tell("a run was killed while a host joined");
    Ok(())
}
