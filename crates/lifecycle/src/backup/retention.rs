//! Decides whether backups may be deleted, and which. Only [`DeletionPermit::delete`] has side effects.

use std::collections::BTreeSet;

use jiff::Timestamp;
use kubeadm::situation::BackupPolicy;
use storage::{Deletion, Object, StorageError, Target};
use thiserror::Error;

use super::folder::{Finding, is_ahead};
use super::proof::ProvenBackup;
use super::{Copy, Folder};

/// Why no backup may be deleted.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum Doubt {
    #[error("the new backup is of another cluster than the schedule, so the cluster may have lost its data")]
    OtherCluster,
    #[error("the new backup has another key than the schedule")]
    OtherKey,
    #[error("no API server says which key the cluster's backups should have")]
    PolicyUnknown,
    #[error("this node's schedule has another key or another cluster than a later one on another node")]
    Superseded,
    #[error("another instance of this cluster sends backups to the same folder")]
    OtherOwner,
    #[error("a backup has failed its drill, and none has passed one")]
    FailedDrill,
}

/// The right to delete backups. It proves that one backup is left that restores the cluster of the schedule with its key.
#[derive(Debug)]
pub(super) struct DeletionPermit<'a> {
    proven: &'a ProvenBackup,
    folder: &'a Folder,
    keep: usize,
}

/// Why backups are deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// A new backup has arrived.
    Retention,
    /// The disk has no room for a new one.
    Room,
}

/// How many of the backups with the key of `good` can stay if `shortfall` bytes have to become free. `None` if that would take
/// `good`, or leave fewer than `least`.
pub(super) fn keep_for_room(folder: &Folder, good: &Copy, least: usize, shortfall: u64) -> Option<usize> {
    let own: Vec<&Copy> = folder.copies.iter().filter(|copy| copy.key == good.key).collect();
    let passed = own.iter().rfind(|copy| folder.has_passed(copy) == Some(true));
    let mut freed = 0;
    let gone = own.iter().take_while(|copy| **copy != good).position(|copy| {
        freed += if Some(copy) == passed { 0 } else { copy.object.size };
        freed >= shortfall
    })?;
    Some(own.len() - gone - 1).filter(|keep| *keep >= least)
}

/// What a node knows when it wants to delete.
#[derive(Clone, Copy)]
pub(super) struct Evidence<'a> {
    /// The policy of this node's schedule.
    pub own: &'a BackupPolicy,
    /// The policy of the cluster; `None` if it could not be read.
    pub of_cluster: Option<&'a BackupPolicy>,
    /// The owner that the folder must have.
    pub owner: Option<&'a str>,
    /// The folder, as it was listed after the backup had arrived.
    pub folder: &'a Folder,
}

impl<'a> DeletionPermit<'a> {
    pub fn grant(proven: &'a ProvenBackup, evidence: Evidence<'a>) -> Result<Self, Doubt> {
        let Evidence { own, of_cluster, owner, folder } = evidence;
        if own.cluster.as_ref() != Some(&proven.copy().object.folder)
            || !folder.copies.contains(proven.copy())
        {
            return Err(Doubt::OtherCluster);
        }
        if own.key_fingerprint.as_deref() != Some(proven.key_fingerprint()) {
            return Err(Doubt::OtherKey);
        }
        let of_cluster = of_cluster.ok_or(Doubt::PolicyUnknown)?;
        if (&of_cluster.cluster, &of_cluster.key_fingerprint) != (&own.cluster, &own.key_fingerprint) {
            return Err(Doubt::Superseded);
        }
        if folder.owner() != owner {
            return Err(Doubt::OtherOwner);
        }
        // While the nodes get a new number one by one, none deletes what another would keep.
        let keep = if of_cluster.to == own.to { own.keep.max(of_cluster.keep) } else { own.keep };
        Ok(Self { proven, folder, keep: keep.max(1) })
    }

    /// The backups that retention deletes, of those that have the key of the schedule: all but the newest, the proven one, the
    /// newest that has passed a drill, and the newest that is not known to be unusable.
    /// A backup from the future counts as the oldest. `opened_states` says which backups of
    /// version 1 have this key.
    pub fn outdated(
        &self,
        opened_states: &BTreeSet<String>,
        purpose: Purpose,
        now: Timestamp,
    ) -> Result<Vec<&'a Copy>, Doubt> {
        let Self { proven, folder, keep } = *self;
        let has_key = |copy: &&Copy| match &copy.key {
            Some(key) => key == proven.key_fingerprint(),
            None => opened_states.contains(&copy.state),
        };
        let mut copies: Vec<&Copy> = folder.copies.iter().filter(has_key).collect();
        copies.sort_by_key(|copy| !is_ahead(copy.time, now));
        let passed = copies.iter().copied().rfind(|copy| folder.has_passed(copy) == Some(true));
        let has_failed = copies.iter().any(|copy| folder.finding(copy) == Some(Finding::Failed));
        let usable = copies.iter().copied().rfind(|copy| folder.finding(copy) != Some(Finding::Unusable));
        // Each restore adds two backups, just when the administrator may have to go further back.
        let is_restored = copies.iter().rev().take(keep).any(|copy| folder.is_discarded(copy));
        let keep = if is_restored && purpose == Purpose::Retention { keep.saturating_mul(2) } else { keep };
        copies.truncate(copies.len().saturating_sub(keep));
        copies.retain(|copy| *copy != proven.copy() && Some(*copy) != passed && Some(*copy) != usable);
        // What fails a drill may be in all recent backups, so an older one may be the last that restores.
        if has_failed && passed.is_none() && !copies.is_empty() {
            Err(Doubt::FailedDrill)
        } else {
            Ok(copies)
        }
    }

    /// Deletes backups, and the marks of this folder that say nothing any more. The proven backup always stays.
    pub async fn delete(
        &self,
        target: &Target<'_>,
        copies: &[&Copy],
        now: Timestamp,
    ) -> Result<Deletion, StorageError> {
        let copies: Vec<&Copy> = copies.iter().copied().filter(|copy| *copy != self.proven.copy()).collect();
        let objects: Vec<&Object> =
            copies.iter().map(|copy| &copy.object).chain(self.folder.outdated_marks(&copies, now)).collect();
        target.delete(&objects).await
    }
}

#[cfg(test)]
mod tests;
