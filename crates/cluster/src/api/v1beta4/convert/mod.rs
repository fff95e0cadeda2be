//! Conversion between the `v1beta4` types and the internal types, one file per kind.
//!
//! Invalid values have no internal form, so converting them fails with the same findings as validation.
//! Everything else converts both ways. Converting back gives what kubeadm stores and prints.

mod cluster;
mod init;
mod join;
mod reset;
mod shared;
mod upgrade;

pub use cluster::cluster_to_internal;
