//! The servers that a node's kubeconfigs point to.

use std::path::Path;

use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::layout::{ADMIN_KUBECONFIG, KUBELET_KUBECONFIG};
use kubeadm::Context;

use super::endpoint_host::read;

/// The `host:port` at which this node reaches its cluster. `admin.conf` comes first, because the kubelet of a
/// control-plane node may use the local API server.
pub(crate) fn reaches(context: Context<'_>) -> Option<String> {
    let mut found = [ADMIN_KUBECONFIG, KUBELET_KUBECONFIG].into_iter();
    found.find_map(|path| server(&read(context, Path::new(path)).ok()?))
}

/// The `host:port` of the current cluster in a kubeconfig.
pub(super) fn server(kubeconfig: &Kubeconfig) -> Option<String> {
    kubeconfig.current_server()?.strip_prefix("https://").map(str::to_owned)
}
