//! What a cluster needs in its life besides kubeadm: machines that are ready for it, diagnosis, backups, one address for all control planes.
//!
//! Built from the operations of `kubeadm`, which knows nothing of this crate.

#![allow(missing_docs, reason = "not published: a comment is there where a name does not say it")]

pub mod doctor;
pub mod encryption;
pub mod endpoint;
pub mod etcd;
pub mod hard_way;
pub mod kubelet_serving;
pub mod node;
pub mod renewal;
pub mod rotation;
pub mod selfhosting;
pub mod status;
pub mod zones;
