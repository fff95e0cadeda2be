//! Operations on one machine, before and after it becomes a node.

pub mod addon_sizes;
mod cgroup_driver;
pub mod check;
pub mod drift;
mod error;
pub mod facts;
pub mod features;
pub mod host_lock;
mod known;
pub mod labels_and_taints;
pub mod lost;
pub mod manifests;
pub mod own_settings;
pub mod patch;
pub mod prepare;
pub mod reach;
pub mod readdress;
mod remove;
pub mod runtime_upgrade;
pub mod shared_settings;
mod standstill;

pub use cgroup_driver::{MigrateRequest, Migration, migrate_cgroup_driver};
pub use error::NodeError;
pub use known::{KnownNode, known_nodes};
pub use remove::{DrainRequest, Removal, RemoveRequest, drain_node, remove_node, uncordon_node};
