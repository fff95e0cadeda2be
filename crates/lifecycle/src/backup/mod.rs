//! Backups of a cluster away from its nodes: sending, keeping, fetching, and proving them in drills.
//!
//! Every control-plane node has the timers, and asks the target what is due. So no node is special, and a dead one stops nothing.
//! Doubt stops deleting, not sending: only a `DeletionPermit` deletes a backup.
//!
//! - A backup is taken, put at the target and read back. It is a `ProvenBackup` once a restore on an empty host can be planned from
//!   it. Drills and retention ask `etcd/restore/empty_host.rs` for that plan, and have no checks of their own.
//! - A permit needs a proven backup whose cluster and key are those of the node's schedule and of the cluster's policy. It covers
//!   only backups with that key (`retention.rs`).
//! - Each sending node stores the policy, and copies it into a ConfigMap unless that has a later decision
//!   (`kubeadm::situation::backups`). No node takes a target from the ConfigMap.
//! - The names at the target say what a folder holds (`folder.rs`), so one listing answers every question, without the key.

mod catalog;
mod delete;
mod drill;
mod error;
mod folder;
mod inventory;
mod membership;
mod notes;
mod observe;
mod outbox;
mod proof;
pub mod requests;
mod retention;
mod schedule;
mod send;
mod sender;
mod settings;
#[cfg(test)]
mod tests;
mod timers;
mod unnamed_keys;
mod unschedule;

use kubeadm::Context;
use kubeadm::observed::etcd::access::EtcdPurpose;

use crate::etcd::snapshot::own_cluster;

pub use catalog::{Catalog, fetch};
pub use delete::{Unwanted, delete};
pub use drill::{Drill, drill_backup, drill_file};
pub use error::BackupError;
pub use folder::{Copy, Folder};
pub use inventory::Inventory;
pub use membership::{RestoreKind, after_join, after_restore};
pub use observe::{Copies, DataLoss, observe};
pub use outbox::WaitingBackup;
pub use proof::Flaw;
pub use retention::Doubt;
pub use schedule::{Consent, KEY_CHANGE_CONSEQUENCES, Scheduled, begin};
pub(crate) use send::SENDING;
pub use send::{Occasion, Sent, send};
pub use sender::Ownership;
pub use settings::{Destination, Place, Schedule, Settings};
pub use timers::{are_installed, hasten};
pub use unschedule::end;

/// The UID of this node's cluster.
pub async fn cluster_uid(context: Context<'_>) -> Option<String> {
    own_cluster(context, EtcdPurpose::Main).await
}
