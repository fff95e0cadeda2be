//! Reads the state of this node and its cluster. Nothing here makes changes.

pub mod administrator_flags;
pub(crate) mod before;
pub mod certificates;
pub mod control_plane_nodes;
pub mod distribution;
pub mod encryption;
pub mod etcd;
pub mod evidence;
pub mod facts;
pub mod kubelet_service;
pub mod kubelet_settings;
pub mod lifelines;
pub mod manifest;
pub mod manifest_notes;
pub mod metrics;
pub mod node_limit;
pub mod node_object;
pub mod pod_volumes;
pub mod private_place;
pub mod restored;
pub mod self_hosted;
pub mod service;
pub mod shutdown_delay;
pub mod stacked_etcd;
pub mod this_node;
pub mod windows_kubelet;
