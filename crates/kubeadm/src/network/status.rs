//! The status of a cluster's network: the plugin, each node, and DNS.

use std::collections::HashMap;

use cluster::artifacts::addons::windows::FLANNEL_WINDOWS;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, ObjectPath};
use serde_json::Value;

use super::agent::Agent;
use super::evidence::{add_last_words, warning_about_dns};
use super::known::{CALICO, CILIUM};
use super::placement::{Placement, placement};
use crate::observed::node_object::{
    condition, internal_addresses, is_ready, is_uninitialized, tolerates_uninitialized,
};

/// The logs of at most this many failing Pods of the plugin are read.
const LOGS_READ: usize = 10;

/// The network of a cluster.
#[derive(Clone, Debug, PartialEq)]
pub struct NetworkStatus {
    pub plugin: Option<Plugin>,
    pub nodes: Vec<NodeStatus>,
    /// None where the cluster has no CoreDNS.
    pub dns: Option<Dns>,
}

/// The network plugin of a cluster.
#[derive(Clone, Debug, PartialEq)]
pub struct Plugin {
    pub title: String,
    pub version: Option<String>,
    /// The DaemonSet, as `namespace/name`.
    pub daemon_set: String,
    /// The Helm release or the operator that manages the plugin.
    pub manager: Option<String>,
    /// The numbers of desired, up-to-date and available Pods.
    pub wanted: u64,
    pub updated: u64,
    pub available: u64,
    /// The DaemonSet controller has not observed the latest change yet.
    pub is_new: bool,
    /// Grows with each change of the DaemonSet.
    pub generation: u64,
}

impl Plugin {
    /// Whether it can give Pods their addresses without the ranges of the Nodes.
    pub fn can_choose_addresses(&self) -> bool {
        [CALICO.title, CILIUM.title].contains(&self.title.as_str())
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct NodeStatus {
    pub name: String,
    pub architecture: String,
    pub kubelet: Kubelet,
    pub agent: AgentPod,
    pub initialization: Initialization,
}

/// Whether a node waits for a cloud controller manager, and what cannot run there meanwhile.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Initialization {
    /// The node is initialized, or needs no such controller.
    Done,
    /// Only Pods that tolerate the node's taint can run, and those of the plugin do.
    BlocksWorkloads,
    /// The plugin does not tolerate the taint, or the node lacks its address or its Pod range, which the controller may provide.
    BlocksPlugin,
}

/// What the cluster knows of a kubelet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kubelet {
    Ready,
    NotReady(String),
    /// The kubelet has stopped reporting; the machine may be off.
    Lost,
}

/// The Pod of the network plugin on a node.
#[derive(Clone, Debug, PartialEq)]
pub enum AgentPod {
    Ready,
    /// The Pod is not ready, for this reason.
    NotReady(String),
    Missing,
    /// The plugin has no image for the node's architecture.
    OtherArchitecture,
    /// The DaemonSet does not select this node, for another reason.
    NotMeant,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Dns {
    /// The CoreDNS Deployment is available.
    pub is_available: bool,
    pub ready: u64,
    pub wanted: u64,
    /// The latest warning event, if the Deployment is not available.
    pub warning: Option<String>,
}

impl NetworkStatus {
    /// The first reason why the Pod network or DNS does not work yet. Lost nodes are ignored.
    pub fn obstacle(&self) -> Option<String> {
        self.obstacle_of_runnable().or_else(|| self.awaiting_cloud())
    }

    /// Says what cannot run until a cloud controller manager has initialized nodes.
    pub fn awaiting_cloud(&self) -> Option<String> {
        let plugin = self.plugin.as_ref().filter(|_| self.live_nodes().any(NodeStatus::plugin_awaits_cloud));
        let dns = self.dns.as_ref().filter(|dns| !dns.is_available && self.dns_awaits_cloud());
        let blocked: Vec<&str> =
            plugin.map(|it| it.title.as_str()).into_iter().chain(dns.map(|_| "CoreDNS")).collect();
        let nodes = self.live_nodes().filter(|node| node.initialization != Initialization::Done);
        let names: Vec<&str> = nodes.map(|node| node.name.as_str()).collect();
        (!blocked.is_empty()).then(|| {
            let (blocked, names) = (blocked.join(" and "), shortened(&names.join(", ")));
            format!("{blocked} cannot start until a cloud controller manager has initialized {names}")
        })
    }

    fn live_nodes(&self) -> impl Iterator<Item = &NodeStatus> {
        self.nodes.iter().filter(|node| node.kubelet != Kubelet::Lost)
    }

    /// CoreDNS does not tolerate the taint, so it needs one initialized node.
    fn dns_awaits_cloud(&self) -> bool {
        self.live_nodes().next().is_some()
            && self.live_nodes().all(|node| node.initialization != Initialization::Done)
    }

    /// Like [`Self::obstacle`], without what [`Self::awaiting_cloud`] names.
    pub(super) fn obstacle_of_runnable(&self) -> Option<String> {
        let Some(plugin) = &self.plugin else { return Some("the cluster has no network plugin".into()) };
        let title = &plugin.title;
        if plugin.is_new {
            return Some(format!("{title} is about to be started"));
        }
        let nodes = || self.live_nodes().filter(|node| !node.plugin_awaits_cloud());
        for NodeStatus { name, agent, .. } in nodes() {
            match agent {
                AgentPod::NotReady(reason) => {
                    return Some(format!("{title} is not ready on {name}: {reason}"));
                }
                AgentPod::Missing => return Some(format!("{title} is not on {name} yet")),
                AgentPod::Ready | AgentPod::OtherArchitecture | AgentPod::NotMeant => {}
            }
        }
        let left_out = self.nodes.len() - nodes().count();
        if plugin.updated + (left_out as u64) < plugin.wanted {
            return Some(format!("{title} is updated on {} of {} nodes", plugin.updated, plugin.wanted));
        }
        for NodeStatus { name, kubelet, agent, .. } in nodes() {
            if let (Kubelet::NotReady(reason), AgentPod::Ready) = (kubelet, agent) {
                return Some(format!("node {name} is not Ready: {reason}"));
            }
        }
        let dns = self.dns.as_ref().filter(|dns| !dns.is_available && !self.dns_awaits_cloud())?;
        let warning =
            dns.warning.as_ref().map(|warning| format!(": {}", shortened(warning))).unwrap_or_default();
        Some(format!("{} of {} CoreDNS Pods are ready{warning}", dns.ready, dns.wanted))
    }
}

impl NodeStatus {
    fn plugin_awaits_cloud(&self) -> bool {
        self.initialization == Initialization::BlocksPlugin
            && matches!(self.agent, AgentPod::Missing | AgentPod::NotReady(_))
    }
}

impl Initialization {
    fn of(node: &Value, agent: Option<Agent<'_>>) -> Self {
        if !is_uninitialized(node) {
            return Self::Done;
        }
        let is_complete = !internal_addresses(node).is_empty() && node["spec"]["podCIDR"].is_string();
        if is_complete && agent.is_none_or(|agent| tolerates_uninitialized(agent.pod())) {
            Self::BlocksWorkloads
        } else {
            Self::BlocksPlugin
        }
    }
}

/// Cuts the middle out of a long error chain of a runtime. The beginning says what failed, and the end says why.
fn shortened(reason: &str) -> String {
    const KEPT: usize = 80;
    let length = reason.chars().count();
    if length <= 2 * KEPT {
        return reason.to_owned();
    }
    let begin: String = reason.chars().take(KEPT).collect();
    let end: String = reason.chars().skip(length - KEPT).collect();
    format!("{begin} ... {end}")
}

/// All DaemonSets of network plugins in the cluster. More than one is a misconfiguration.
pub async fn agents(client: &Client) -> Result<Vec<Value>, ApiError> {
    let mut found = daemon_sets(client).await?;
    found.retain(|daemon_set| Agent::of(daemon_set).is_some());
    Ok(found)
}

async fn daemon_sets(client: &Client) -> Result<Vec<Value>, ApiError> {
    client.list(&ObjectPath::collection("apps/v1", "DaemonSet", "")?, None).await
}

/// The DaemonSet of the plugin, then the one that does its work on Windows nodes, as far as they exist.
fn with_windows(daemon_sets: &[Value]) -> Vec<Agent<'_>> {
    let Some(agent) = daemon_sets.iter().find_map(Agent::of) else { return Vec::new() };
    let all = daemon_sets.iter().map(Agent::of_windows);
    let for_windows = all.filter(|it| it.name() == FLANNEL_WINDOWS && it.namespace() == agent.namespace());
    [agent].into_iter().chain(for_windows).collect()
}

/// The DaemonSet that selects a node, or else that of the plugin.
fn responsible<'a>(agents: &[Agent<'a>], node: &Value) -> Option<Agent<'a>> {
    let for_windows = agents.get(1).filter(|agent| placement(agent.pod(), node) == Placement::Meant);
    for_windows.or(agents.first()).copied()
}

/// Reads the status of the plugin, the nodes and DNS.
pub async fn observe(client: &Client) -> Result<NetworkStatus, ApiError> {
    observe_with(client, &mut |_| {}).await
}

/// Reads the status, and shows each Node to `visit`, so that a caller need not read them all a second time.
pub async fn observe_with(client: &Client, visit: &mut dyn FnMut(&Value)) -> Result<NetworkStatus, ApiError> {
    let found = daemon_sets(client).await?;
    let agents = with_windows(&found);
    let nodes = ObjectPath::collection("v1", "Node", "")?;
    let nodes = client.summarize(&nodes, None, |node| {
        visit(&node);
        [of_node(&node, responsible(&agents, &node))]
    });
    let (nodes, pods) = tokio::try_join!(nodes, pods(client, &agents))?;
    let dns = ObjectPath::collection("apps/v1", "Deployment", KUBE_SYSTEM)?.named("coredns");
    let mut dns = client.find(&dns).await?.as_ref().map(of_dns);
    if let Some(dns) = dns.as_mut().filter(|dns| !dns.is_available) {
        dns.warning = warning_about_dns(client).await?;
    }
    Ok(NetworkStatus { plugin: agents.first().copied().map(plugin), nodes: with_pods(nodes, pods), dns })
}

/// The plugin's Pods, by the name of their node.
async fn pods(client: &Client, agents: &[Agent<'_>]) -> Result<HashMap<String, AgentPod>, ApiError> {
    let (mut pods, mut failing) = (HashMap::new(), Vec::new());
    let Some(agent) = agents.first() else { return Ok(pods) };
    let state_of = |pod: &Value| agents.iter().find_map(|agent| of_pod(pod, *agent));
    let visit = |pod: Value| {
        if let Some((node, state)) = state_of(&pod) {
            if state != AgentPod::Ready && failing.len() < LOGS_READ {
                failing.push(pod);
            } else {
                pods.insert(node, state);
            }
        }
    };
    client.scan(&ObjectPath::collection("v1", "Pod", agent.namespace())?, None, visit).await?;
    for mut pod in failing {
        add_last_words(client, &mut pod).await;
        pods.extend(state_of(&pod));
    }
    Ok(pods)
}

pub(super) fn plugin(agent: Agent<'_>) -> Plugin {
    let object = agent.object();
    let status = |field: &str| object["status"][field].as_u64().unwrap_or_default();
    Plugin {
        title: agent.title(),
        version: agent.version().map(str::to_owned),
        daemon_set: agent.path(),
        manager: agent.manager(),
        wanted: status("desiredNumberScheduled"),
        updated: status("updatedNumberScheduled"),
        available: status("numberAvailable"),
        generation: object["metadata"]["generation"].as_u64().unwrap_or_default(),
        is_new: object["metadata"]["generation"].as_u64() > Some(status("observedGeneration")),
    }
}

/// The node and the state of a Pod, if it belongs to the plugin.
fn of_pod(pod: &Value, agent: Agent<'_>) -> Option<(String, AgentPod)> {
    let mut owners = pod["metadata"]["ownerReferences"].as_array().into_iter().flatten();
    owners.find(|owner| owner["uid"] == agent.object()["metadata"]["uid"])?;
    let state = if is_ready(pod) { AgentPod::Ready } else { AgentPod::NotReady(reason(pod)) };
    Some((pod["spec"]["nodeName"].as_str()?.to_owned(), state))
}

fn with_pods(mut nodes: Vec<NodeStatus>, mut pods: HashMap<String, AgentPod>) -> Vec<NodeStatus> {
    for node in &mut nodes {
        if let Some(pod) = pods.remove(&node.name) {
            node.agent = pod;
        }
    }
    nodes
}

/// The status of a node that has no Pod of the plugin.
fn of_node(node: &Value, agent: Option<Agent<'_>>) -> NodeStatus {
    let name = node["metadata"]["name"].as_str().unwrap_or_default();
    let state = match agent.map(|agent| placement(agent.pod(), node)) {
        None | Some(Placement::Meant) => AgentPod::Missing,
        Some(Placement::OtherArchitecture) => AgentPod::OtherArchitecture,
        Some(Placement::NotMeant) => AgentPod::NotMeant,
    };
    let architecture = node["status"]["nodeInfo"]["architecture"].as_str().unwrap_or_default();
    NodeStatus {
        name: name.to_owned(),
        architecture: architecture.to_owned(),
        kubelet: Kubelet::of(node),
        agent: state,
        initialization: Initialization::of(node, agent),
    }
}

impl Kubelet {
    /// The kubelet's state, from the Node's `Ready` condition.
    pub fn of(node: &Value) -> Self {
        let ready = condition(node, "Ready");
        match ready.and_then(|it| it["status"].as_str()) {
            Some("True") => Self::Ready,
            Some("Unknown") => Self::Lost,
            _ => {
                let told = ready.and_then(|it| it["message"].as_str()).filter(|told| !told.is_empty());
                Self::NotReady(told.unwrap_or("its kubelet has not reported yet").to_owned())
            }
        }
    }
}

fn of_dns(deployment: &Value) -> Dns {
    Dns {
        is_available: condition(deployment, "Available").is_some_and(|it| it["status"] == "True"),
        ready: deployment["status"]["readyReplicas"].as_u64().unwrap_or_default(),
        wanted: deployment["spec"]["replicas"].as_u64().unwrap_or(1),
        warning: None,
    }
}

/// The waiting reasons that are normal for a starting Pod.
const BEGINNING: [&str; 2] = ["PodInitializing", "ContainerCreating"];

/// Whether a container of a Pod has restarted or cannot start.
pub fn has_failed(pod: &Value) -> bool {
    let containers = pod["status"]["containerStatuses"].as_array();
    containers.into_iter().flatten().any(|container| {
        let reason = container["state"]["waiting"]["reason"].as_str();
        container["restartCount"].as_u64() > Some(0)
            || reason.is_some_and(|reason| !BEGINNING.contains(&reason))
    })
}

/// Why a Pod is not ready, from the status of its first container that is not running.
pub fn reason(pod: &Value) -> String {
    let status = &pod["status"];
    // The kubelet has evicted the Pod, for example because the disk is full.
    if let Some(message) = status["message"].as_str().filter(|_| status["phase"] == "Failed") {
        return message.trim().to_owned();
    }
    let lists = [&status["initContainerStatuses"], &status["containerStatuses"]];
    let containers = lists.into_iter().filter_map(Value::as_array).flatten();
    let told = containers.filter(|container| container["ready"] != true).find_map(|container| {
        let waiting = &container["state"]["waiting"];
        let ended = &container["lastState"]["terminated"];
        let reason = waiting["reason"].as_str().filter(|reason| !BEGINNING.contains(reason));
        // The termination message says more than the fact that the container is restarting.
        let reason = reason.or(ended.is_object().then_some("restarted"))?;
        let message = ended["message"].as_str().or(waiting["message"].as_str());
        Some(message.map_or_else(|| reason.to_owned(), |message| format!("{reason}: {}", message.trim())))
    });
    let scheduled = condition(pod, "PodScheduled").and_then(|it| it["message"].as_str());
    told.or_else(|| scheduled.map(str::to_owned)).unwrap_or_else(|| "its Pod is starting".to_owned())
}

#[cfg(test)]
mod tests;
