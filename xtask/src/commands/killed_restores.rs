//! `cargo xtask campaign killed-restores`: kills `etcd restore` after each of its mutations, and checks that running it again completes
//! the restore. A killed `etcd snapshot save` must leave no snapshot.

use std::process::ExitCode;
use std::time::Duration;

use dev::cluster::{ClusterSpec, ControlPlaneJoins, Kubeadm};
use dev::machine::{Machine, Output};
use lab::cluster::TestCluster as _;

use super::{BUILD, Ground, VERSION, build, expect};
use crate::arguments::{Arguments, Flag};
use crate::error::Error;
use crate::fixture::{eventually, prepared_machines, shell};

const EVERY: Flag =
    Flag { name: "--every", value: Some("N"), help: "kill a run at each N-th of its mutations (default: 1)" };
pub const FLAGS: &[Flag] = &[VERSION, EVERY, BUILD];

const CLUSTER: &str = "killed-restores";
const PROGRAM: &str = "/usr/local/bin/kubewright";
const STEP_TIMEOUT: Duration = Duration::from_secs(600);
const SNAPSHOT: &str = "/root/kept.db";
const TRACE: &str = "/root/trace";
/// The exit status that shells report for SIGKILL.
const KILLED: i32 = 128 + 9;
/// Stores 300 MB, so that a snapshot takes long enough to be killed halfway.
const FILL: &str = "head -c 1000000 /dev/urandom >/root/value && cd /etc/kubernetes/pki/etcd && for number in $(seq 300); do \
                    etcdctl --endpoints https://127.0.0.1:2379 --cacert ca.crt --cert healthcheck-client.crt \
                    --key healthcheck-client.key put fill/$number </root/value >/dev/null || exit; done";
/// Kills a run halfway, and lists the snapshot if it exists under its final name.
const KILL_SAVE: &str = "cd /root; kubewright etcd snapshot save killed.db & while ! ls .killed.db* 2>/dev/null >&2; do :; done; \
                         kill -9 $!; ls killed.db 2>/dev/null; true";

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let every = arguments.count(EVERY.name, 1_usize)?;
    let Ground { progress, lab, set } = Ground::prepare(&arguments)?;
    let program = build::chosen_with(&arguments, &["failpoints"])?;
    let spec =
        ClusterSpec { workers: 0, ..ClusterSpec::new(CLUSTER.parse()?, Kubeadm::Program(program.clone())) };
    let cluster = prepared_machines(&lab, &set, &spec)?;
    let machine = cluster.first()?;
    machine.copy_in(&program, PROGRAM, 0o755)?;
    cluster.bootstrap(ControlPlaneJoins::OneByOne, &mut |_: &str| {})?;
    cluster.wait_for_nodes(STEP_TIMEOUT)?;

    cluster.kubectl(&["create", "configmap", "kept"])?;
    shell(machine, &format!("{PROGRAM} etcd snapshot save {SNAPSHOT}"))?;
    let unbroken = restore(machine, None)?;
    expect("a snapshot is restored", unbroken.success(), &unbroken.both())?;
    let trace = shell(machine, &format!("cat {TRACE}"))?;
    expect("the restore has recorded its changes", !trace.is_empty(), "an empty trace")?;
    eventually(STEP_TIMEOUT, || Ok(cluster.kubectl(&["get", "configmap", "kept"])?))?;
    for (number, mutation) in (1..).zip(trace.lines()).step_by(every) {
        cluster.kubectl(&["delete", "configmap", "kept"])?;
        let killed = restore(machine, Some(number))?;
        expect("the run is killed", killed.status == KILLED, &killed.both())?;
        let again = restore(machine, None)?;
        expect("the same command again restores it", again.success(), &again.both())?;
        eventually(STEP_TIMEOUT, || Ok(cluster.kubectl(&["get", "configmap", "kept"])?))?;
        progress.tell(&format!("killed after {}: restored", mutation.replace('\t', " ")));
    }

    shell(machine, FILL)?;
    let left = shell(machine, KILL_SAVE)?;
    expect("a killed run leaves no snapshot under its name", left.trim().is_empty(), &left)?;
    Ok(ExitCode::SUCCESS)
}

fn restore(machine: &Machine, kill_after: Option<usize>) -> Result<Output, Error> {
    let command = machine.command(&[PROGRAM, "etcd", "restore", SNAPSHOT, "--yes", "--force"]);
    let command = command.env("KUBEWRIGHT_TRACE", TRACE).timeout(STEP_TIMEOUT);
    Ok(match kill_after {
        Some(number) => command.env("KUBEWRIGHT_KILL", &format!("after:{number}")).run()?,
        None => command.run()?,
    })
}
