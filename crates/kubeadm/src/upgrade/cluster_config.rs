//! Fetches the configuration of the cluster to upgrade, including this node's part.
//!
//! Corresponds to upstream's `FetchInitConfigurationFromCluster`.

use std::path::{Path, PathBuf};

use cluster::api::internal::{InitConfiguration, Timeouts};
use cluster::artifacts::layout;
use cluster::kube::{Client, ConnectError, Connection, ObjectPath};
use serde_json::Value;

use super::error::{ClusterError, UpgradeError};
use crate::Context;
use crate::config::load;
use crate::config::stored_config::StoredMaps;
use crate::context::event::Notice;
use crate::observed::this_node;

/// The kubeconfig to use: the one that the user named, else `admin.conf`, or `kubelet.conf` on a worker node.
pub(super) fn kubeconfig(context: Context<'_>, named: Option<&Path>) -> PathBuf {
    match named {
        Some(path) => path.to_owned(),
        None if this_node::has_control_plane(context.host) => layout::ADMIN_KUBECONFIG.into(),
        None => layout::KUBELET_KUBECONFIG.into(),
    }
}

pub(super) async fn connect(context: Context<'_>, kubeconfig: &Path) -> Result<Client, UpgradeError> {
    Client::open(context.host, kubeconfig, &Connection::default()).await.map_err(|error| {
        let reason = match error {
            ConnectError::Host(error) => return error.into(),
            ConnectError::Missing { .. } => format!("failed to load admin kubeconfig: {error}"),
            _ => host::Diagnostic::of(&error).one_line(),
        };
        UpgradeError::Client { kubeconfig: kubeconfig.to_owned(), reason }
    })
}

/// The configuration that the cluster stores, with this node's part filled in.
pub(super) struct Fetched {
    pub config: InitConfiguration,
    /// Whether the cluster stores a kube-proxy configuration.
    pub has_kube_proxy: bool,
}

/// Reads the cluster's configuration and this node's settings. `phase` is the prefix of the progress lines.
pub(super) async fn fetch(
    context: Context<'_>,
    client: &Client,
    timeouts: &Timeouts,
    phase: &'static str,
) -> Result<Fetched, ClusterError> {
    context.tell(Notice::ReadingConfiguration { phase }.into());
    context.tell(Notice::ReadingConfigurationHint { phase }.into());
    let limit = timeouts.kubernetes_api_call;
    let mut warnings = Vec::new();
    let maps = StoredMaps::read(client, limit, &context.reporter, &mut warnings).await;
    let loaded = maps
        .and_then(|maps| maps.configuration())
        .map_err(ClusterError::from)
        .and_then(|stored| Ok((load::stored(context, &stored, &mut warnings)?, stored.kube_proxy.is_some())));
    context.warn(warnings);
    let (mut config, has_kube_proxy) = loaded?;
    let name = this_node::name(context).await;
    let failed = |source| ClusterError::Node { source };
    let path = ObjectPath::collection("v1", "Node", "").map_err(|e| failed(e.into()))?;
    let node = client.get(&path.named(&name)).await.map_err(failed)?;
    let registration = &mut config.node_registration;
    registration.cri_socket = this_node::cri_socket(context, &name, &node);
    let taints = node.pointer("/spec/taints").cloned().unwrap_or(Value::Array(Vec::new()));
    registration.taints = serde_json::from_value(taints).ok();
    registration.name = name;
    if this_node::has_control_plane(context.host) {
        let node = &config.node_registration.name;
        let endpoint = this_node::api_endpoint(client, node, limit).await;
        config.local_api_endpoint =
            endpoint.map_err(|source| ClusterError::Endpoint { node: node.clone(), source })?;
    }
    config.timeouts = timeouts.clone();
    Ok(Fetched { config, has_kube_proxy })
}
