//! The settings of a cluster file: comparing them with a node and its cluster, and applying them.

pub mod features;
pub mod former_objects;
mod known_nodes;
pub mod labels_and_taints;
pub mod own_settings;
pub mod requests;
pub mod shared_settings;

pub use known_nodes::KnownNode;
