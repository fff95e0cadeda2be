//! The campaigns that run `kubewright cluster` from this host.

pub mod changes;
pub mod kills;
pub mod neighbours;
pub mod trial;
pub mod upgrade;

const READY: &str = "kubectl wait --for=condition=Ready node --all --timeout=300s";
