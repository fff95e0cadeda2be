//! The default ports of a node's components.

pub const API_SERVER_PORT: u16 = 6443;
/// The kubelet's API, which the API server connects to.
pub const KUBELET_PORT: u16 = 10250;
/// The kubelet's `/healthz`, on loopback only.
pub const KUBELET_HEALTH_PORT: u16 = 10248;
pub const CONTROLLER_MANAGER_PORT: u16 = 10257;
pub const SCHEDULER_PORT: u16 = 10259;
pub const ETCD_CLIENT_PORT: u16 = 2379;
pub const ETCD_PEER_PORT: u16 = 2380;
/// etcd's health and metrics, on loopback only.
pub const ETCD_METRICS_PORT: u16 = 2381;

/// The default port of Kubewright's proxy. The API server's own port is taken on control-plane nodes.
pub const PROXY_PORT: u16 = 7443;
