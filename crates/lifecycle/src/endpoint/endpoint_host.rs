//! The control-plane node on which the control-plane endpoint is being changed.

use std::path::Path;

use cluster::api::endpoint::local_url;
use cluster::api::internal::{ApiEndpoint, ClusterConfiguration, Timeouts};
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::layout::ADMIN_KUBECONFIG;
use cluster::artifacts::static_pod::Component;
use cluster::kube::{Client, Connection};
use kubeadm::Context;
use kubeadm::config::load;
use kubeadm::config::stored_config::StoredMaps;
use kubeadm::observed::this_node::{ThisNode, api_server_endpoint};

use super::EndpointError;

/// A control-plane node, and the cluster's stored configuration.
pub(super) struct EndpointHost<'a> {
    pub context: Context<'a>,
    pub kubeconfig: Kubeconfig,
    /// A client for this node's own API server, which works whether or not the endpoint leads to it.
    pub client: Client,
    pub cluster: ClusterConfiguration,
    pub node: String,
    pub local: ApiEndpoint,
}

impl<'a> EndpointHost<'a> {
    pub async fn observe(context: Context<'a>) -> Result<Self, EndpointError> {
        let kubeconfig = read(context, Path::new(ADMIN_KUBECONFIG))?;
        let manifest = || EndpointError::NoNode { path: Component::KubeApiServer.manifest().into() };
        let local = api_server_endpoint(context.host).ok_or_else(manifest)?;
        let server = local_url(&local);
        let connection = Connection { server: Some(&server), ..Connection::default() };
        let client = Client::from_kubeconfig(&kubeconfig.render(), &connection).await?;
        let (mut warnings, limit) = (Vec::new(), Timeouts::default().kubernetes_api_call);
        let stored =
            StoredMaps::read(&client, limit, &context.reporter, &mut warnings).await?.configuration()?;
        let config = load::stored(context, &stored, &mut warnings)?;
        let node = ThisNode::observe(context.host, &config).name;
        Ok(Self { context, kubeconfig, client, cluster: config.cluster, node, local })
    }
}

/// Reads a kubeconfig of this node.
pub(super) fn read(context: Context<'_>, path: &Path) -> Result<Kubeconfig, EndpointError> {
    let text = context.host.read_text(path)?.ok_or_else(|| EndpointError::NoNode { path: path.into() })?;
    Kubeconfig::parse(&text)
        .map_err(|e| EndpointError::Kubeconfig { path: path.into(), reason: e.to_string() })
}
