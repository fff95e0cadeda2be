//! The half of an attempt that needs the API server: it says what the node is to probe.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, ObjectPath};
use kubeadm::network::{Kubelet, NetworkPolicies};
use kubeadm::observed::node_object::is_control_plane;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::daemon_sets::{DaemonSets, NodeDaemon};
use super::trial_pod::{PodPlacement, RunningPod, TrialPod};
use super::{FunctionOutcome, UNCHECKED_ANNOTATION};

/// What a node needs to know of its cluster for one attempt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FunctionTargets {
    /// The address of the Service `kubernetes`.
    pub(super) api_service: Option<SocketAddr>,
    /// The `podCIDRs` of the Node.
    pub(super) pod_ranges: Vec<String>,
    /// The reason why the Node is not `Ready`, as in a cluster without a Pod network.
    pub(super) unreadiness: Option<String>,
    pub(super) policy: PolicyOfSystem,
    /// The Pod, or why it does not run; `None` in a check without one.
    pub(super) pod: Option<Result<RunningPod, FunctionOutcome>>,
    /// Whether the admission webhooks respond; `None` in a check without a Pod.
    pub(super) webhooks: Option<FunctionOutcome>,
    /// The DaemonSets that should run on the node.
    #[serde(default)]
    pub(super) daemons: Vec<NodeDaemon>,
    /// Whether the node has not passed a check since its last change. A check with a Pod is that check, and ignores this.
    #[serde(default)]
    pub(super) is_unchecked: bool,
}

/// Whether a network policy may apply to cluster DNS, or to the Pod of the check. Both are in `kube-system`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum PolicyOfSystem {
    None,
    Named(String),
    /// The credentials may not list policies, as those of a kubelet.
    Unreadable,
}

impl FunctionTargets {
    /// Reads the targets for a node, and creates the Pod if it does not exist. Without a Pod, the rights of that node's kubelet are enough.
    pub async fn observe(client: &Client, node: &str, pod: Option<&TrialPod>) -> Result<Self, ApiError> {
        let shared = SharedTargets::observe(client, Some(node)).await?;
        let object = client.get(&ObjectPath::collection("v1", "Node", "")?.named(node)).await?;
        let mut targets = shared.of_node(&object);
        if let Some(pod) = pod {
            let placement = if is_control_plane(&object) {
                PodPlacement::Scheduled(node)
            } else {
                PodPlacement::Bound(node)
            };
            targets.is_unchecked = false;
            targets.webhooks = pod.check_webhooks(client, node).await?;
            targets.pod = Some(match targets.unready() {
                Some(outcome) => Err(outcome),
                None => pod.ensure(client, placement).await?,
            });
        }
        Ok(targets)
    }

    /// Reads the targets of all nodes for a check without a Pod, with the same few lists as for one node.
    pub(super) async fn observe_all(client: &Client) -> Result<BTreeMap<String, Self>, ApiError> {
        let shared = SharedTargets::observe(client, None).await?;
        let named =
            |node: Value| Some((node["metadata"]["name"].as_str()?.to_owned(), shared.of_node(&node)));
        Ok(client
            .summarize(&ObjectPath::collection("v1", "Node", "")?, None, named)
            .await?
            .into_iter()
            .collect())
    }

    /// The outcome of what cannot be tried on a node that is not `Ready`.
    pub(super) fn unready(&self) -> Option<FunctionOutcome> {
        self.unreadiness
            .as_ref()
            .map(|reason| FunctionOutcome::Unknown(format!("the node is not Ready: {reason}")))
    }
}

/// What is read once, however many nodes are checked.
struct SharedTargets {
    api_service: Option<SocketAddr>,
    policy: PolicyOfSystem,
    daemon_sets: DaemonSets,
}

impl SharedTargets {
    async fn observe(client: &Client, node: Option<&str>) -> Result<Self, ApiError> {
        let service =
            client.get(&ObjectPath::collection("v1", "Service", "default")?.named("kubernetes")).await?;
        let policy = match guarding_policy(client).await {
            Ok(policy) => policy.map_or(PolicyOfSystem::None, PolicyOfSystem::Named),
            Err(e) if e.is_forbidden() => PolicyOfSystem::Unreadable,
            Err(e) => return Err(e),
        };
        Ok(Self {
            api_service: address_of(&service),
            policy,
            daemon_sets: DaemonSets::observe(client, node).await?,
        })
    }

    fn of_node(&self, node: &Value) -> FunctionTargets {
        let ranges = node["spec"]["podCIDRs"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let (unreadiness, daemons) = match Kubelet::of(node) {
            Kubelet::Ready => (None, self.daemon_sets.on(node)),
            Kubelet::NotReady(reason) => (Some(reason), self.daemon_sets.on(node)),
            // Nobody reports the state of its Pods.
            Kubelet::Lost => (Some("its kubelet has stopped reporting".into()), Vec::new()),
        };
        FunctionTargets {
            api_service: self.api_service,
            pod_ranges: ranges.map(str::to_owned).collect(),
            unreadiness,
            policy: self.policy.clone(),
            pod: None,
            webhooks: None,
            daemons,
            is_unchecked: node["metadata"]["annotations"][UNCHECKED_ANNOTATION].is_string(),
        }
    }
}

/// A policy that may apply to cluster DNS, or to the Pod of a check.
async fn guarding_policy(client: &Client) -> Result<Option<String>, ApiError> {
    let policies = NetworkPolicies::observe(client, KUBE_SYSTEM).await?;
    let pods = ObjectPath::collection("v1", "Pod", KUBE_SYSTEM)?;
    let mut pods = client.sample(&pods, Some("labelSelector=k8s-app=kube-dns")).await?;
    pods.push(json!({ "metadata": { "namespace": KUBE_SYSTEM } }));
    Ok(pods.iter().find_map(|pod| policies.guarding(&pod["metadata"])).map(str::to_owned))
}

fn address_of(service: &Value) -> Option<SocketAddr> {
    let port = u16::try_from(service["spec"]["ports"][0]["port"].as_u64()?).ok()?;
    Some(SocketAddr::new(service["spec"]["clusterIP"].as_str()?.parse().ok()?, port))
}
