//! `undo`: undoes the last operation on this host.

use host::Code;
use kubeadm::plan::RunState;

use super::{Command, Failure, reset, upgrade};
use crate::cli::names;

/// Rolls back an interrupted upgrade, or else undoes `init` or `join`.
pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    let latest = kubeadm::upgrade::latest(command.context)
        .map_err(|e| Failure::plain(Code("record.unusable"), host::diagnostic::one_line(&e), None))?;
    match latest {
        None => reset::run(command),
        Some((version, RunState::Unfinished)) if command.invocation.flags.bool(names::DRY_RUN) => {
            command.report(
                &format!("Would roll back the upgrade to {version}.\n"),
                serde_json::json!({ "result": "dry-run" }),
            );
            Ok(())
        }
        Some((_, RunState::Unfinished)) => upgrade::abort(command),
        // After an upgrade or an attempt at one, the user does not mean to remove this host from its cluster.
        Some((version, _)) => Err(Failure::refused(
            Code("upgrade.no-return"),
            format!(
                "nothing to undo: the last operation was the upgrade to {version}, which has completed or was rolled back"
            ),
            "to remove this host from its cluster: kubewright reset",
        )),
    }
}
