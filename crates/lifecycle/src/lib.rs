//! Cluster operations beyond kubeadm's: preparing machines, diagnosis, backups, a shared control-plane endpoint, and
//! more.
//!
//! Built on the operations of the `kubeadm` crate, which does not depend on this one.

#![allow(missing_docs, reason = "not published: a comment is there where a name does not say it")]

pub mod addons;
pub mod agent;
pub mod backup;
pub mod capacity;
pub mod closing_check;
pub mod doctor;
pub mod drift;
pub mod encryption;
pub mod endpoint;
pub mod etcd;
pub mod function_check;
pub mod kubelet_serving;
pub mod machine;
pub mod maintenance;
pub mod node;
pub mod protocol;
pub mod readdress;
pub mod reconcile;
pub mod rehearsal;
pub mod renewal;
pub mod repair;
pub mod restore;
pub mod rotation;
pub mod sandbox;
pub mod settings;
pub mod status;
#[cfg(test)]
mod testbed;
