//! Operations on this machine that a crash or an error has ended halfway.

use kubeadm::Context;
use kubeadm::plan::{Record, RunState};

/// The operations that keep a record, and that the same command finishes.
const RECORDED: [&str; 4] = ["init", "join", "upgrade", "cgroup-driver"];

/// An operation that was begun.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operation {
    pub name: &'static str,
    /// When, as the record has it.
    pub began: String,
}

/// Lists them. A record that cannot be read is left to the command that keeps it.
pub(crate) fn unfinished(context: Context<'_>) -> Vec<Operation> {
    let look = |name: &'static str| {
        let fold = Record::of(context.state_directory, name).load(context.host).ok()?;
        (fold.state == RunState::Unfinished)
            .then(|| Operation { name, began: fold.began.unwrap_or_default() })
    };
    RECORDED.into_iter().filter_map(look).collect()
}
