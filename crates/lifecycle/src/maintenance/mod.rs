//! Changes to the system of a running node, for which the node is drained.

mod cgroup_driver;
pub mod patch;
mod patch_obstacles;
pub mod requests;
pub mod runtime_upgrade;

pub use cgroup_driver::{MigrateRequest, Migration, migrate_cgroup_driver};
