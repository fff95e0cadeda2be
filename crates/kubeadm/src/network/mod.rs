//! The Pod network of a cluster: installs a plugin on all nodes, and reports its status.
//!
//! kubeadm leaves this to the administrator. Kubewright validates a manifest, sets the cluster's Pod CIDR in it, applies it
//! with server-side apply, and waits until the plugin and DNS are ready. A cluster has one network: a second one is
//! refused.

mod agent;
mod apply;
mod configurations;
mod enforcement;
mod error;
mod evidence;
mod fit;
mod known;
mod manifest;
mod namespaces;
mod objects;
mod packets;
mod placement;
mod policies;
mod published;
mod ranges;
mod source;
mod status;
mod traffic;
mod variant;
mod windows;
pub mod windows_start;

use std::path::Path;
use std::time::Duration;

use cluster::api::internal::{ClusterConfiguration, Timeouts};
use cluster::kube::{ApiError, Client, Connection, Deadline, Patience, Poll};

use crate::actions::cluster::stalled_rollout::continue_rollout;
use crate::config::load;
use crate::config::stored_config::StoredMaps;
use crate::{Context, Event};

pub use agent::{HELM_RELEASE, is_plugin};
pub use apply::{Applied, ApplyRequest, Change, apply, require};
pub use configurations::{first as configuration, is_set_up};
pub use enforcement::UnenforcedPolicies;
pub use error::NetworkError;
pub use known::CHOICES;
pub(crate) use namespaces::namespaces;
pub use placement::DaemonPlacement;
pub(crate) use placement::{Placement, placement};
pub use policies::NetworkPolicies;
pub use ranges::choose as choose_range;
pub use source::{BUNDLED_MANIFESTS, Source};
pub use status::{
    AgentPod, Dns, Initialization, Kubelet, NetworkStatus, NodeStatus, Plugin, agents, has_failed, observe,
    observe_with, reason as trouble,
};
pub use traffic::Traffic;
pub use variant::{follow_endpoint, running_choice};
pub(crate) use windows::find as find_daemon_set;
pub use windows::{WindowsRequest, other_transport, serves_windows};

/// What `network status` shows.
#[derive(Clone, Debug, PartialEq)]
pub struct NetworkReport {
    pub status: NetworkStatus,
    /// The cluster's Pod CIDRs; empty if there are none.
    pub range: String,
    /// The DaemonSets of Flannel and kube-proxy for Windows nodes.
    pub for_windows: Vec<Plugin>,
    /// Which nodes respond through the Pod network.
    pub traffic: Traffic,
}

impl NetworkReport {
    /// The first reason why the Pod network or DNS does not work.
    pub fn obstacle(&self) -> Option<String> {
        self.status.obstacle().or_else(|| self.traffic.obstacle())
    }
}

/// Returns the status of the cluster's network. Waits up to `patience` for the network to work.
pub async fn status(
    context: Context<'_>,
    kubeconfig: &Path,
    patience: Duration,
) -> Result<NetworkReport, NetworkError> {
    let client = open(context, kubeconfig).await?;
    let range = cluster_configuration(context, &client).await?.networking.pod_subnet;
    let deadline = Deadline::after(patience);
    let found = if patience.is_zero() {
        status::observe(&client).await?
    } else {
        wait(context, &client, "the network", patience, Rollout::Watched, NetworkStatus::obstacle).await?
    };
    let mut for_windows = Vec::new();
    if let Some((namespace, _)) = found.plugin.as_ref().and_then(|plugin| plugin.daemon_set.split_once('/')) {
        let installed = windows::Installed::observe(&client, namespace).await?;
        for_windows.extend(installed.all().map(agent::Agent::of_windows).map(status::plugin));
    }
    let network = if cfg!(target_os = "macos") { None } else { Some(context.host.network()?) };
    let (mut traffic, mut poll) = (Traffic::observe(network.as_ref(), &client).await?, Poll::patient());
    while !traffic.blocked.is_empty() && !patience.is_zero() && poll.pause(deadline).await {
        traffic = Traffic::observe(network.as_ref(), &client).await?;
    }
    Ok(NetworkReport { status: found, range, for_windows, traffic })
}

async fn open(context: Context<'_>, path: &Path) -> Result<Client, NetworkError> {
    Ok(Client::open(context.host, path, &Connection::default()).await?)
}

/// The configuration that the cluster stores.
async fn cluster_configuration(
    context: Context<'_>,
    client: &Client,
) -> Result<ClusterConfiguration, NetworkError> {
    let (mut warnings, limit) = (Vec::new(), Timeouts::default().kubernetes_api_call);
    let stored = StoredMaps::read(client, limit, &context.reporter, &mut warnings).await?.configuration()?;
    Ok(load::stored(context, &stored, &mut warnings)?.cluster)
}

/// The part of a command in the update of the plugin's Pods.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Rollout {
    Watched,
    /// The command has applied the manifest, and continues the update if lost nodes stall it.
    Driven,
}

async fn observe_rollout(client: &Client, rollout: Rollout) -> Result<NetworkStatus, ApiError> {
    let found = status::observe(client).await?;
    if rollout == Rollout::Driven && found.nodes.iter().any(|node| node.kubelet == Kubelet::Lost) {
        for daemon_set in agents(client).await? {
            continue_rollout(client, &daemon_set).await?;
        }
    }
    Ok(found)
}

/// Waits until the plugin, the nodes and DNS are ready, as far as they can be without a cloud controller manager. That controller is
/// installed after the network, which it may need.
async fn wait_for_plugin(
    context: Context<'_>,
    client: &Client,
    title: &str,
    limit: Duration,
    rollout: Rollout,
) -> Result<NetworkStatus, NetworkError> {
    let status = wait(context, client, title, limit, rollout, NetworkStatus::obstacle_of_runnable).await?;
    if let Some(reason) = status.awaiting_cloud() {
        context.tell(Event::warning(reason));
    }
    Ok(status)
}

/// Waits until `obstacle_of` finds nothing.
async fn wait(
    context: Context<'_>,
    client: &Client,
    awaited: &str,
    limit: Duration,
    rollout: Rollout,
    obstacle_of: fn(&NetworkStatus) -> Option<String>,
) -> Result<NetworkStatus, NetworkError> {
    let deadline = Deadline::after(limit).told_to(&context.reporter);
    let mut patience = Patience::with(awaited, deadline, Poll::patient());
    loop {
        let obstacle = match patience.attempt(observe_rollout(client, rollout)).await {
            Ok(status) => match obstacle_of(&status) {
                Some(obstacle) => obstacle,
                None => return Ok(status),
            },
            Err(e) => e.cause(),
        };
        if !patience.pause(&obstacle, &obstacle).await {
            return Err(NetworkError::NotReady { limit, obstacle });
        }
    }
}
