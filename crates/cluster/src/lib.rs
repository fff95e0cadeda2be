//! What a Kubernetes cluster made by kubeadm consists of.
//!
//! - [`release`]: the releases of kubeadm, and how they differ.
//! - [`api`]: the configuration API, pure.
//! - [`artifacts`]: configuration to bytes and objects, pure.
//! - [`ports`]: where components listen. Paths are in [`artifacts::layout`], labels in [`artifacts::node_labels`].
//! - [`kube`]: the client of the API server.
//! - [`etcd`]: the client of a stacked etcd.
//!
//! Nothing here decides *when* something happens: the crates `kubeadm` and `lifecycle` do.

#![allow(missing_docs, reason = "not published: a comment is there where a name does not say it")]

pub mod api;
pub mod artifacts;
pub mod etcd;
pub mod kube;
pub mod ports;
pub mod release;
mod tls;
