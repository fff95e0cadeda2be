//! Finds operations on this machine that a crash or an error interrupted.

use kubeadm::Context;
use kubeadm::plan::{Record, RunState};

/// The operations that keep a record, and that resume when the same command is run again.
const RECORDED: [&str; 4] = ["init", "join", "upgrade", "cgroup-driver"];

/// An operation that started and did not finish.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operation {
    pub name: &'static str,
    /// The start time, as stored in the record.
    pub began: String,
}

/// Lists the unfinished operations. An unreadable record is skipped, and left to the command that owns it.
pub(crate) fn unfinished(context: Context<'_>) -> Vec<Operation> {
    let look = |name: &'static str| {
        let fold = Record::of(context.state_directory, name).load(context.host).ok()?;
        (fold.state == RunState::Unfinished)
            .then(|| Operation { name, began: fold.began.unwrap_or_default() })
    };
    RECORDED.into_iter().filter_map(look).collect()
}
