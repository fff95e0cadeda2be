//! The requests about a cluster's nodes, their labels and their taints, and about the objects that a step replaces.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::former_objects::FormerObjects;
use super::known_nodes::{KnownNode, known_nodes};
use super::labels_and_taints::{MarkRequest, invert_marks, mark_node};
use crate::node::administrator;
use crate::protocol::{Agent, Refusal, Request};

/// Lists the nodes of the host's cluster.
#[derive(Serialize, Deserialize)]
pub struct ListNodes;

impl Request for ListNodes {
    type Answer = Vec<KnownNode>;
    const NAME: &str = "nodes";
    const DOING: &str = "listing the nodes of its cluster";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(known_nodes(agent.context).await?)
    }
}

/// Sets labels and taints of a node.
#[derive(Serialize, Deserialize)]
pub struct MarkNode(pub MarkRequest);

impl Request for MarkNode {
    type Answer = ();
    const NAME: &str = "mark";
    const DOING: &str = "setting labels and taints of a node";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(mark_node(agent.context, &self.0).await?)
    }
}

/// Returns the request that would undo this one; `None` if the cluster has no such Node.
#[derive(Serialize, Deserialize)]
pub struct InvertMarks(pub MarkRequest);

impl Request for InvertMarks {
    type Answer = Option<MarkRequest>;
    const NAME: &str = "former/marks";
    const DOING: &str = "reading the labels and taints of a node";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(invert_marks(agent.context, &self.0).await?)
    }
}

/// Copies the ConfigMaps and workloads that these stubs name.
#[derive(Serialize, Deserialize)]
pub struct ObserveObjects(pub Vec<Value>);

impl Request for ObserveObjects {
    type Answer = FormerObjects;
    const NAME: &str = "former/objects";
    const DOING: &str = "reading the add-ons";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(FormerObjects::observe(&administrator(agent.context, None).await?, &self.0).await?)
    }
}

/// Restores these objects. The answer has those that had changed.
#[derive(Serialize, Deserialize)]
pub struct RestoreObjects(pub FormerObjects);

impl Request for RestoreObjects {
    type Answer = Vec<Value>;
    const NAME: &str = "restore/objects";
    const DOING: &str = "rolling back the add-ons";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(self.0.restore(&administrator(agent.context, None).await?).await?)
    }
}
