//! The requests about Node objects.

use std::collections::btree_map::Entry;
use std::time::Duration;

use cluster::kube::{ApiError, Deadline, ObjectPath};
use host::failed_reads::AfterFailedRead;
use kubeadm::actions::node::drain::forecast::{DrainForecast, PlannedDrains, foresee};
use kubeadm::actions::node::drain::{
    Drain, DrainCaller, DrainState, Losses, RunningDrain, TEMPORARY, close, closed_for, is_down, leftovers,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{NodeError, RemoveRequest, administrator, remove_node, uncordon_node};
use crate::protocol::{Agent, Refusal, Request, SHORT_TIMEOUT};

/// Says what would block the drains of a run, or be lost by them.
#[derive(Serialize, Deserialize)]
pub struct ForeseeDrains(pub PlannedDrains);

impl Request for ForeseeDrains {
    type Answer = DrainForecast;
    const NAME: &str = "foreseeDrains";
    const DOING: &str = "looking at Pods, budgets and volumes";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let client = administrator(agent.context, None).await?;
        let failed = |source| NodeError::Api { context: "cannot list them".into(), source };
        Ok(foresee(&client, &self.0).await.map_err(failed)?)
    }
}

/// Makes one round of a node's drain. Repeat it until the node is drained, or send [`AbandonDrain`]. The agent abandons the drain
/// itself if its session ends first.
#[derive(Serialize, Deserialize)]
pub struct DrainNode {
    /// The name of the node.
    pub node: String,
    /// What may be lost.
    pub losses: Losses,
    /// How long after the first round the drain fails.
    pub timeout: Duration,
}

impl Request for DrainNode {
    type Answer = DrainState;
    const NAME: &str = "drainNode";
    const DOING: &str = "draining a node";
    const TIMEOUT: Duration = SHORT_TIMEOUT;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let (Self { node, losses, timeout }, context) = (self, agent.context);
        let drain = match agent.drains.entry(node.clone()) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                let client = administrator(context, None).await?;
                let wanted = Drain { node: node.clone(), reason: Some(TEMPORARY), losses, limit: timeout };
                entry.insert(RunningDrain::new(context, client, wanted, DrainCaller::ClusterFile))
            }
        };
        let state = drain.round(context).await?;
        if matches!(state, DrainState::Drained(_)) {
            agent.drains.remove(&node);
        }
        Ok(state)
    }
}

/// Ends a drain that has not completed, and undoes its cordon. The answer is whether the node stays cordoned for another reason.
#[derive(Serialize, Deserialize)]
pub struct AbandonDrain {
    /// The name of the node.
    pub node: String,
}

impl Request for AbandonDrain {
    type Answer = bool;
    const NAME: &str = "abandonDrain";
    const DOING: &str = "uncordoning a node";
    const TIMEOUT: Duration = SHORT_TIMEOUT;
    const AFTER_FAILED_READ: AfterFailedRead = AfterFailedRead::Continue;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        match agent.drains.remove(&self.node) {
            // A run that has taken the cluster over may be draining the same node.
            Some(_) if agent.has_lost_cluster_lock() => Ok(true),
            Some(drain) => Ok(drain.abandon().await?),
            None => Ok(false),
        }
    }
}

/// Removes a node's etcd member and its Node, as `node remove` does.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RemoveNode {
    /// The name of the node.
    pub node: String,
    /// The node has just been reset, so the cluster may still report it as Ready.
    pub is_stopped: bool,
}

impl Request for RemoveNode {
    type Answer = ();
    const NAME: &str = "removeNode";
    const DOING: &str = "removing a node";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let request = RemoveRequest { node: self.node, kubeconfig: None, is_stopped: self.is_stopped };
        remove_node(agent.context, &request).await?;
        Ok(())
    }
}

/// Says whether a node is in service.
#[derive(Serialize, Deserialize)]
pub struct ObserveNodeService {
    pub node: String,
}

/// Whether a node is in service.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct NodeService {
    /// The node's kubelet does not report, or cannot run Pods.
    pub is_down: bool,
    /// Kubewright has cordoned the node.
    pub is_cordoned_by_us: bool,
    /// If the node is down: the Pods that a drain should move, for [`StopLeftoverPods`].
    pub leftovers: Vec<Value>,
}

impl Request for ObserveNodeService {
    type Answer = NodeService;
    const NAME: &str = "nodeService";
    const DOING: &str = "looking at a node";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let client = administrator(agent.context, None).await?;
        let failed =
            |source| NodeError::Api { context: format!("cannot look up node {}", self.node), source };
        let nodes = ObjectPath::collection("v1", "Node", "").map_err(ApiError::from).map_err(failed)?;
        let node = client.find(&nodes.named(&self.node)).await.map_err(failed)?.unwrap_or_default();
        let is_down = is_down(&node);
        let leftovers = if is_down { leftovers::list(&client, &self.node).await? } else { Vec::new() };
        Ok(NodeService { is_down, is_cordoned_by_us: closed_for(&node).is_some(), leftovers })
    }
}

/// Stops this host's kubelet, and the Pods that it could not end. The answer is whether the container runtime works.
#[derive(Serialize, Deserialize)]
pub struct StopLeftoverPods {
    pub pods: Vec<Value>,
}

impl Request for StopLeftoverPods {
    type Answer = bool;
    const NAME: &str = "stopLeftoverPods";
    const DOING: &str = "stopping the Pods of a dead kubelet";
    const AFTER_FAILED_READ: AfterFailedRead = AfterFailedRead::Continue;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(leftovers::stop(agent.context.host, &self.pods).await?)
    }
}

/// Cordons a node that does not work, until [`UncordonNode`].
#[derive(Serialize, Deserialize)]
pub struct CordonNode {
    /// The name of the node.
    pub node: String,
}

impl Request for CordonNode {
    type Answer = ();
    const NAME: &str = "cordon";
    const DOING: &str = "cordoning a node";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let client = administrator(agent.context, None).await?;
        close(&client, &self.node, Some("failed-check"), Deadline::after(SHORT_TIMEOUT)).await?;
        Ok(())
    }
}

/// Uncordons a node, if this program cordoned it.
#[derive(Serialize, Deserialize)]
pub struct UncordonNode {
    pub node: String,
}

impl Request for UncordonNode {
    type Answer = ();
    const NAME: &str = "uncordon";
    const DOING: &str = "uncordoning a node";
    const AFTER_FAILED_READ: AfterFailedRead = AfterFailedRead::Continue;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(uncordon_node(agent.context, &self.node).await?)
    }
}
