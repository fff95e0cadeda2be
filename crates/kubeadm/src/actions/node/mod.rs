//! Nodes: labels and taints, draining, Pods and the container runtime.

pub mod change;
pub mod containerd;
mod crio;
pub mod docker;
pub mod drain;
pub mod driver_elsewhere;
pub mod known_runtime;
pub(crate) mod mark;
pub mod pod_stop;
pub mod runtime_restart;
pub mod sandboxes;
pub mod settled_notes;
