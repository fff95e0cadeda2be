//! `etcd`: status, snapshots and repair.

mod alarm;
mod create;
mod restore;
mod snapshot;
mod status;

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
        ["etcd", "restore"] => restore::run(command),
        ["etcd", "recover"] => restore::run_recover(command),
        ["etcd", "rejoin"] => restore::run_rejoin(command),
        ["etcd", "defrag"] => run_defrag(command),
        ["etcd", "alarm", "list"] => alarm::run_list(command),
        ["etcd", "alarm", "disarm"] => alarm::run_disarm(command),
        other => Err(Failure::unfinished(&other.join(" "))),
    }
}

fn run_defrag(command: &Command<'_>) -> Result<(), Failure> {
    let compact = command.invocation.flags.bool(names::COMPACT);
    let history = if compact { History::Compacted } else { History::Kept };
    wait(defragment(command.context, history))?.map_err(|e| Failure::of(&e))?;
    command.report("", json!({ "result": "done" }));
    Ok(())
}
