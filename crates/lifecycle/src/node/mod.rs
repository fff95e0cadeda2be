//! What is done to one machine: before it is a node, and while it is one.

mod cgroup_driver;
pub mod check;
mod error;
pub mod facts;
mod known;
pub mod marks;
pub mod own_settings;
mod packages;
pub mod prepare;
pub mod reach;
mod remove;
pub mod settled;
pub mod shared_settings;
pub mod turn;
pub(crate) mod unfinished;

pub use cgroup_driver::{MigrateRequest, Migration, migrate_cgroup_driver};
pub use error::NodeError;
pub use known::{KnownNode, known_nodes};
pub use remove::{DrainRequest, Removal, RemoveRequest, drain_node, remove_node, uncordon_node};
