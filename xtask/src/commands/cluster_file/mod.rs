//! The campaigns that run `kubewright cluster` from this host.

pub mod changes;
pub mod killed_applies;
pub mod multi_version_upgrade;
pub mod separate_clusters;
pub mod trial;

const READY: &str = "kubectl wait --for=condition=Ready node --all --timeout=300s";
