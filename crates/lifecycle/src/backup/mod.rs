//! Backups of a cluster: sending, keeping, fetching, and proving them in drills.
//!
//! A node has up to two schedules, with the same format, retention and timer: a local one, which is on by default, and a remote one.
//! A local schedule is the node's own affair, so it has no outbox, no Lease, no owner, and no policy in the cluster.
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

mod before;
mod catalog;
mod cluster_key;
mod delete;
mod directories;
mod drill;
mod error;
mod folder;
mod inventory;
pub mod local;
mod membership;
mod notes;
mod observe;
mod on_node;
mod outbox;
mod proof;
pub mod requests;
mod retention;
mod schedule;
mod send;
mod sender;
mod settings;
mod snapshot_timer;
#[cfg(test)]
mod tests;
mod timers;
mod unnamed_keys;
mod unschedule;

pub use before::{BackupBefore, Irreversible, before};
pub use catalog::{Catalog, fetch};
pub use cluster_key::{first_that_opens, key_for, key_in};
pub use delete::{Unwanted, delete};
pub use directories::add as note_backup;
pub use drill::{Drill, drill_backup, drill_file};
pub use error::BackupError;
pub use folder::{Copy, Folder};
pub use inventory::Inventory;
pub use membership::{RestoreKind, after_join, after_restore, is_advice_to_schedule};
pub use observe::{Copies, DataLoss, observe};
pub use on_node::LocalBackup;
pub use outbox::WaitingBackup;
pub use proof::Flaw;
pub use retention::Doubt;
pub use schedule::{Consent, KEY_CHANGE_CONSEQUENCES, ProvenSchedule, Scheduled, prove};
pub(crate) use send::SENDING;
pub use send::{Occasion, Sent, send};
pub use sender::Ownership;
pub use settings::{DEFAULT_DRILL_INTERVAL, Destination, Location, Place, Schedule, Settings};
pub use snapshot_timer::convert as convert_snapshot_timer;
pub use timers::{are_installed, hasten};
pub use unschedule::end;

pub use crate::etcd::snapshot::cluster_uid;
