//! What `cluster restore` needs of the program that runs it, beyond what `cluster apply` needs.

use super::{Course, Remains, RestoreSource, RestoreWish};
use crate::connection::hosts::Fleet;
use crate::file::ClusterFile;
use crate::operations::apply::Operator;

/// The operator's side of a restore: the way to the backups, and the prompts. It decides nothing.
pub trait RestoreOperator: Operator {
    /// A verified backup on this machine. A downloaded file is removed with it.
    type Backup: AsRef<RestoreSource>;

    /// Fetches the backup that the wish or an interrupted run names, or else the cluster's newest.
    fn fetch(
        &self,
        nodes: &Fleet<'_>,
        remains: &Remains,
        wish: &RestoreWish,
    ) -> Result<Self::Backup, Self::Error>;

    /// Asks whether the cluster continues from the data of a host, which is newer than the backup.
    fn prefers_survivor(&self, host: &str, revision: u64, backup_revision: u64) -> Result<bool, Self::Error>;

    /// Says what a restore discards, and fails unless the user agrees.
    fn confirm_restore(&self, proposal: &Proposal<'_, Self::Backup>) -> Result<(), Self::Error>;

    /// Whether the user has agreed in advance, so that no prompt stays open.
    fn is_agreed(&self) -> bool;

    /// Begins the output of work on these hosts that shows no plan.
    fn begin(&self, file: &ClusterFile) -> Self::Story;

    /// Adds a line to the help of an error.
    fn advise(error: Self::Error, advice: &str) -> Self::Error;
}

/// The restore that the user is asked to agree to.
pub struct Proposal<'a, B> {
    /// The file, without the hosts that are declared gone.
    pub file: &'a ClusterFile,
    /// What the user has asked for.
    pub wish: &'a RestoreWish,
    /// What is left of the cluster.
    pub remains: &'a Remains,
    /// The backup, if the course needs one.
    pub backup: Option<&'a B>,
    /// What was decided.
    pub course: &'a Course,
    /// The hosts that are declared gone.
    pub gone: &'a [String],
}
