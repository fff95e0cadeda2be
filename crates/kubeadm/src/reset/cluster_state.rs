//! What a node reads from the cluster before it leaves: the configuration, and the address of its own API server.
//!
//! If any of this cannot be read, the cluster counts as unknown, and the reset continues with what it finds on the host.
//! Corresponds to upstream's `FetchInitConfigurationFromCluster`.

use std::path::Path;
use std::time::Duration;

use cluster::api::StoredConfiguration;
use cluster::api::internal::{ApiEndpoint, ClusterConfiguration, Timeouts};
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::kube::{ApiError, Client, Connection, Deadline, ObjectPath, Poll};
use host::Diagnostic;
use serde_json::Value;
use thiserror::Error;

use super::warning;
use crate::Context;
use crate::config::load::{self, LoadError};
use crate::context::event::Notice;
use crate::observed::this_node::{self, EndpointError};

/// The timeout for reading the configuration. It is short, because a reset must also work without the cluster.
const CONFIGURATION_TIMEOUT: Duration = Duration::from_millis(350);

/// The cluster as this node sees it.
pub(super) struct ClusterState {
    pub config: ClusterConfiguration,
    /// The advertised address of this node's API server and etcd member; `None` on a worker node.
    pub local: Option<ApiEndpoint>,
    pub client: Client,
    pub timeouts: Timeouts,
}

/// Why the cluster is unknown, in kubeadm's words.
#[derive(Debug, Error)]
enum StateError {
    #[error("failed to get config map")]
    ConfigMap(#[source] ApiError),
    #[error(
        "unexpected error when reading kubeadm-config ConfigMap: ClusterConfiguration key value pair missing"
    )]
    Entry,
    #[error(transparent)]
    Load(#[from] LoadError),
    #[error("failed to get node registration: failed to get corresponding node")]
    Node(#[source] ApiError),
    #[error(
        "failed to getAPIEndpoint: could not retrieve API endpoints for node {node:?} using pod annotations"
    )]
    Endpoint {
        node: String,
        #[source]
        source: EndpointError,
    },
}

impl host::Explain for StateError {
    fn code(&self) -> host::Code {
        host::Code("reset.cluster-unknown")
    }
}

/// Reads the cluster's state. Returns `None` without credentials, or after a warning if reading fails.
pub(super) async fn observe(
    context: Context<'_>,
    kubeconfig: &Path,
    timeouts: &Timeouts,
) -> Option<ClusterState> {
    let client = client(context, kubeconfig).await?;
    // DIFFERS: a dry run queries the cluster as a real run does, and prints no API calls. kubeadm prints them, and shows a
    // made-up configuration if the cluster does not respond.
    context.tell(Notice::ReadingConfiguration { phase: "reset" }.into());
    context.tell(Notice::ReadingConfigurationHint { phase: "reset" }.into());
    match ask(context, client, timeouts).await {
        Ok(state) => Some(state),
        Err(e) => {
            let reason = Diagnostic::of(&e).one_line();
            let message = format!("Unable to fetch the kubeadm-config ConfigMap from cluster: {reason}");
            context.tell(warning("reset.go:141", message).into());
            None
        }
    }
}

/// A client, if the kubeconfig is usable. Otherwise the reset continues without a message, as kubeadm does.
pub(super) async fn client(context: Context<'_>, kubeconfig: &Path) -> Option<Client> {
    let text = context.host.read_text(kubeconfig).ok()??;
    Kubeconfig::parse(&text).ok()?;
    Client::from_kubeconfig(&text, &Connection::default()).await.ok()
}

async fn ask(context: Context<'_>, client: Client, timeouts: &Timeouts) -> Result<ClusterState, StateError> {
    let path = ObjectPath::collection("v1", "ConfigMap", "kube-system");
    let path = path.map_err(|e| StateError::ConfigMap(e.into()))?.named("kubeadm-config");
    let deadline = Deadline::after(CONFIGURATION_TIMEOUT);
    let found = Poll::local().retry(deadline, async || client.get(&path).await).await;
    let found = found.map_err(StateError::ConfigMap)?;
    let cluster = found.pointer("/data/ClusterConfiguration").and_then(Value::as_str);
    let cluster = cluster.ok_or(StateError::Entry)?.to_owned();
    let stored = StoredConfiguration { cluster, ..StoredConfiguration::default() };
    let config = load::stored(context, &stored, &mut Vec::new())?.cluster;
    let node = this_node::name(context).await;
    let path = ObjectPath::collection("v1", "Node", "").map_err(|e| StateError::Node(e.into()))?;
    let found = client.get(&path.named(&node)).await.map_err(StateError::Node)?;
    // The socket is known already. This call only prints the warnings that kubeadm prints at this point.
    this_node::cri_socket(context, &node, &found);
    let local = if this_node::has_control_plane(context.host) {
        let endpoint = this_node::api_endpoint(&client, &node, timeouts.kubernetes_api_call).await;
        Some(endpoint.map_err(|source| StateError::Endpoint { node, source })?)
    } else {
        None
    };
    Ok(ClusterState { config, local, client, timeouts: timeouts.clone() })
}
