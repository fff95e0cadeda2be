//! Maintenance of a running cluster's etcd: status, snapshots and disaster recovery.
//!
//! The commands run on a control-plane node with its API server's etcd credentials, so they work even if no API server responds.

pub mod create;
mod create_error;
pub(crate) mod disk_thresholds;
mod events;
mod failing_member;
pub(crate) mod hosts;
pub mod known_members;
pub mod preparation;
pub mod recover;
pub mod rejoin;
pub mod requests;
pub mod restore;
pub mod restore_notes;
mod returned;
pub mod snapshot;
mod standstill;
mod stopped_member;
pub mod survivor;
pub mod upgrade;
pub(crate) mod utility;

pub use create_error::CreateError;
