//! Objects in the cluster.

pub mod api;
pub(crate) mod bootstrap_tokens;
pub mod change;
pub mod cluster_info;
pub(crate) mod coredns;
pub(crate) mod download_certs;
pub(crate) mod first_leases;
mod kube_proxy;
pub mod kubelet_access;
pub mod stalled_rollout;
pub(crate) mod upload_certs;
pub mod workload_hold;
