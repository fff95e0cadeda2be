//! `etcd`: status, snapshots and repair.

mod alarm;
mod backup;
mod backup_list;
mod create;
mod restore;
mod schedule;
mod snapshot;
pub(super) mod status;

use host::{Code, Explain};
use kubeadm::actions::etcd::defrag::{History, defragment};
use kubeadm::observed::etcd::access::EtcdPurpose;
use serde_json::json;

use super::{Command, Failure, wait};
use crate::cli::names;
use crate::cli::task::Etcd;

/// Dispatches the subcommands of `etcd`.
pub fn run(command: &Command<'_>, task: Etcd) -> Result<(), Failure> {
    match task {
        Etcd::Create => create::run(command),
        Etcd::Upgrade => create::run_upgrade(command),
        Etcd::Status => status::run(command),
        Etcd::SnapshotSave => snapshot::run_save(command),
        Etcd::SnapshotSend => backup::run_send(command),
        Etcd::SnapshotList => backup_list::run(command),
        Etcd::SnapshotGet => backup::run_get(command),
        Etcd::SnapshotVerify => snapshot::run_verify(command),
        Etcd::SnapshotDecrypt => snapshot::run_decrypt(command),
        Etcd::SnapshotSchedule => schedule::run(command),
        Etcd::SnapshotUnschedule => schedule::run_unschedule(command),
        Etcd::SnapshotDelete => backup::run_delete(command),
        Etcd::Drill => backup::run_drill(command),
        #[cfg(target_os = "linux")]
        Etcd::Sandbox => wait(lifecycle::sandbox::run_inside(command.context, std::io::stdin()))
            .map(|it| crate::render::print(&json!(it).to_string())),
        #[cfg(not(target_os = "linux"))]
        Etcd::Sandbox => Err(super::system::needs_linux("etcd sandbox")),
        Etcd::Restore => restore::run(command),
        Etcd::Recover => restore::run_recover(command),
        Etcd::Rejoin => restore::run_rejoin(command),
        Etcd::Reconcile => restore::run_reconcile(command),
        Etcd::Defrag => run_defrag(command),
        Etcd::AlarmList => alarm::run_list(command),
        Etcd::AlarmDisarm => alarm::run_disarm(command),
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
