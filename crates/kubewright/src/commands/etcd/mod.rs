//! `etcd`: status, snapshots and repair.

mod alarm;
mod backup;
mod create;
mod restore;
mod snapshot;
pub(super) mod status;

use host::{Code, Explain};
use kubeadm::observed::etcd::access::EtcdPurpose;
use lifecycle::etcd::defrag::{History, defragment};
use serde_json::json;

use super::{Command, Failure, wait};
use crate::cli::names;

/// Dispatches the subcommands of `etcd`.
pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    match command.invocation.command.as_slice() {
        ["etcd", "create"] => create::run(command),
        ["etcd", "upgrade"] => create::run_upgrade(command),
        ["etcd", "status"] => status::run(command),
        ["etcd", "snapshot", verb] => snapshot::run(command, verb),
        ["etcd", "drill"] => backup::run_drill(command),
        #[cfg(target_os = "linux")]
        ["etcd", "sandbox"] => wait(lifecycle::sandbox::run_inside(command.context, std::io::stdin()))
            .map(|it| crate::render::print(&json!(it).to_string())),
        ["etcd", "restore"] => restore::run(command),
        ["etcd", "recover"] => restore::run_recover(command),
        ["etcd", "rejoin"] => restore::run_rejoin(command),
        ["etcd", "reconcile"] => restore::run_reconcile(command),
        ["etcd", "defrag"] => run_defrag(command),
        ["etcd", "alarm", "list"] => alarm::run_list(command),
        ["etcd", "alarm", "disarm"] => alarm::run_disarm(command),
        other => Err(Failure::unfinished(&other.join(" "))),
    }
}

fn run_defrag(command: &Command<'_>) -> Result<(), Failure> {
    let compact = command.invocation.flags.bool(names::COMPACT);
    let history = if compact { History::Compacted } else { History::Kept };
    wait(defragment(command.context, purpose(command), history))?.map_err(|e| failure(command, &e))?;
    command.report("", json!({ "result": "done" }));
    Ok(())
}

/// The etcd that a command with the flag `--events` works on.
fn purpose(command: &Command<'_>) -> EtcdPurpose {
    if command.invocation.flags.bool(names::EVENTS) { EtcdPurpose::Events } else { EtcdPurpose::Main }
}

/// The failure of a command with the flag `--events`. The help of etcd's errors is written for the main etcd.
fn failure(command: &Command<'_>, error: &dyn Explain) -> Failure {
    let mut failure = Failure::of(error);
    if let Some(help) = &mut failure.diagnostic.help
        && purpose(command) == EtcdPurpose::Events
        && failure.diagnostic.code != Code("etcd.endpoint")
    {
        help.push_str("\nThis is the etcd for events: its members run on separate hosts, and `kubewright etcd` needs --events");
    }
    failure
}
