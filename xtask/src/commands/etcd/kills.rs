//! Kills `etcd restore` after each of its mutations, and checks that running it again completes the restore.

use dev::machine::{Machine, Output};

use super::{PROGRAM, STEP_TIMEOUT, Stand};
use crate::commands::test::expect;
use crate::error::Error;
use crate::fixture::eventually;

const SNAPSHOT: &str = "/root/kept.db";
const TRACE: &str = "/root/trace";
/// The exit status that shells report for SIGKILL.
const KILLED: i32 = 128 + 9;

pub fn run(stand: &Stand<'_>, every: usize) -> Result<(), Error> {
    let cluster = stand.cluster()?;
    let machine = cluster.first()?;
    cluster.kubectl(&["create", "configmap", "kept"])?;
    stand.step(machine, &["etcd", "snapshot", "save", SNAPSHOT])?;
    let unbroken = restore(machine, None)?;
    expect("a snapshot is restored", unbroken.success(), &unbroken.both())?;
    let trace = String::from_utf8_lossy(&machine.read_file(TRACE)?).into_owned();
    expect("the restore has recorded its changes", !trace.is_empty(), "an empty trace")?;
    eventually(STEP_TIMEOUT, || Ok(cluster.kubectl(&["get", "configmap", "kept"])?))?;
    for (number, mutation) in (1..).zip(trace.lines()).step_by(every) {
        cluster.kubectl(&["delete", "configmap", "kept"])?;
        let killed = restore(machine, Some(number))?;
        expect("the run is killed", killed.status == KILLED, &killed.both())?;
        let again = restore(machine, None)?;
        expect("the same command again restores it", again.success(), &again.both())?;
        eventually(STEP_TIMEOUT, || Ok(cluster.kubectl(&["get", "configmap", "kept"])?))?;
        stand.progress.tell(&format!("killed after {}: restored", mutation.replace('\t', " ")));
    }
    Ok(())
}

fn restore(machine: &Machine, kill_after: Option<usize>) -> Result<Output, Error> {
    let command = machine.command(&[PROGRAM, "etcd", "restore", SNAPSHOT, "--yes", "--force"]);
    let command = command.env("KUBEWRIGHT_TRACE", TRACE).timeout(STEP_TIMEOUT);
    Ok(match kill_after {
        Some(number) => command.env("KUBEWRIGHT_KILL", &format!("after:{number}")).run()?,
        None => command.run()?,
    })
}
