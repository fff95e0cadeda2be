//! The single actions on files, certificates, components, objects and etcd members. Plans decide which of them run, and
//! when.

pub mod act;
pub mod bundled;
pub mod certificates;
pub mod cluster;
pub mod components;
pub mod error;
pub mod etcd;
pub mod host;
pub mod kubelet;
pub mod node;
pub mod packages;
pub(crate) mod rehearsal;
pub mod remote;
pub mod unit;
