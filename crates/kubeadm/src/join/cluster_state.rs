//! What a joining node reads from the cluster: the configuration, and whether its name is free.
//!
//! Corresponds to upstream's `FetchInitConfigurationFromCluster`.

use cluster::api::internal::{InitConfiguration, JoinConfiguration};
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::kube::{ApiError, Client, ConnectError, Deadline, ObjectPath, Poll};
use host::diagnostic::ExitStatus;
use host::{Code, Explain};
use thiserror::Error;

use crate::Context;
use crate::actions::kubelet::tls_bootstrap::JOIN_CONNECTION;
use crate::actions::rehearsal;
use crate::config::load::{self, LoadError};
use crate::config::newer_cluster;
use crate::config::stored_config::{StoredError, StoredMaps};
use crate::context::event::Notice;
use crate::observed::node_object::is_ready;

/// The help for clusters of older releases, which do not grant joining nodes this permission.
const GRANT: &str = "joining nodes may not read Nodes in this cluster; on a control-plane node, `kubeadm init phase bootstrap-token` \
                     of this version lets them";

/// Why the cluster's configuration cannot be read, or the node's name cannot be used.
#[derive(Debug, Error)]
pub enum ClusterStateError {
    #[error("unable to access the cluster")]
    Connect(#[from] ConnectError),
    #[error("unable to fetch the kubeadm-config ConfigMap")]
    Stored(#[from] StoredError),
    /// The API server did not say whether a Node of this name exists.
    #[error("unable to fetch the kubeadm-config ConfigMap: failed to get Node {name:?}")]
    Node { name: String, source: ApiError },
    /// The stored configuration is invalid.
    #[error(transparent)]
    Load(#[from] LoadError),
    /// Another node has this name and is Ready.
    #[error(
        "a Node with name {name:?} and status \"Ready\" already exists in the cluster. You must delete the existing \
         Node or change the name of this new joining Node"
    )]
    NameTaken { name: String },
}

impl Explain for ClusterStateError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Connect(e) => e,
            Self::Stored(e) => e,
            Self::Node { source, .. } => source,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        match self {
            Self::Load(e) => e.code(),
            Self::NameTaken { .. } => Code("join.name-taken"),
            Self::Connect(_) | Self::Stored(_) | Self::Node { .. } => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::Node { source, .. } if source.is_forbidden() => Some(GRANT.into()),
            Self::Load(e) => e.help(),
            Self::NameTaken { name } => Some(format!(
                "if the machine of that Node is gone, delete the Node: kubectl delete node {name}; otherwise join \
                 with another name: --node-name OTHER"
            )),
            _ => self.inner()?.help(),
        }
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::NameTaken { .. } => ExitStatus::Unsafe,
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}

/// Reads the cluster's configuration, with this node's part filled in. Uses the client that discovery has `connected`, if any, and
/// returns the client, because each further connection would cost the API server a TLS handshake.
pub async fn fetch(
    context: Context<'_>,
    bootstrap: &Kubeconfig,
    connected: Option<Client>,
    join: &JoinConfiguration,
) -> Result<(InitConfiguration, Client), ClusterStateError> {
    context.tell(Notice::ReadingConfiguration { phase: "preflight" }.into());
    context.tell(Notice::ReadingConfigurationHint { phase: "preflight" }.into());
    let client = match connected {
        Some(client) => client,
        None => Client::from_kubeconfig(&bootstrap.render(), &JOIN_CONNECTION).await?,
    };
    let mut warnings = Vec::new();
    let limit = join.timeouts.kubernetes_api_call;
    let maps = StoredMaps::read(&client, limit, &context.reporter, &mut warnings).await?;
    if join.dry_run {
        // kubeadm reads through its dry-run client, which prints each object that it gets.
        maps.all().for_each(|found| context.tell(rehearsal::found(found).into()));
    }
    let configuration = maps.configuration()?;
    let loaded = load::stored(context, &configuration, &mut warnings);
    context.warn(warnings);
    let mut config = loaded?;
    newer_cluster::refuse(context, &config.cluster.kubernetes_version).map_err(LoadError::from)?;
    config.node_registration = join.node_registration.clone();
    config.timeouts = join.timeouts.clone();
    config.dry_run = join.dry_run;
    if let Some(node) = &join.control_plane {
        config.local_api_endpoint = node.local_api_endpoint.clone();
    }
    config.patches_directory.clone_from(&join.patches_directory);
    Ok((config, client))
}

/// Fails if a Ready node has the name: two kubelets with one name would fight over its Pods.
pub async fn check_name(
    client: &Client,
    name: &str,
    deadline: Deadline<'_>,
) -> Result<(), ClusterStateError> {
    let failed = |source| ClusterStateError::Node { name: name.to_owned(), source };
    let path = ObjectPath::collection("v1", "Node", "").map_err(|e| failed(e.into()))?.named(name);
    // A server that is busy with many joins may not respond at first.
    let settles = |e: &ApiError| e.is_final() || e.is_unauthorized() || e.is_forbidden();
    let found =
        client.persist(deadline, Poll::shared(), settles, async |client| client.find(&path).await).await;
    let Some(node) = found.map_err(failed)? else { return Ok(()) };
    if is_ready(&node) { Err(ClusterStateError::NameTaken { name: name.to_owned() }) } else { Ok(()) }
}
