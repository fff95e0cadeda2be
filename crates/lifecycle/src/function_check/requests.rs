//! The requests of a check whose halves run on two hosts: the node, and a control-plane node.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{
    BeforeChange, FunctionReport, FunctionTargets, NodeRoom, TrialPod, image_pulls, probes, unasked,
    unchecked_nodes,
};
use crate::node::administrator;
use crate::protocol::{Agent, Refusal, Request, SHORT_TIMEOUT};

const CHECKING: &str = "running the smoke test";

/// Asks the node for the Pod that a check is going to start on it.
#[derive(Serialize, Deserialize)]
pub struct ChooseTrialPod;

impl Request for ChooseTrialPod {
    type Answer = TrialPod;
    const NAME: &str = "function/choosePod";
    const DOING: &str = CHECKING;
    const TIMEOUT: Duration = SHORT_TIMEOUT;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(TrialPod::choose(agent.context.host).await)
    }
}

/// Asks a control-plane node for the targets of one attempt, and creates the Pod if it does not exist.
#[derive(Serialize, Deserialize)]
pub struct ObserveFunctionTargets {
    /// The node that is checked.
    pub node: String,
    /// The Pod that the node has chosen.
    pub pod: TrialPod,
}

impl Request for ObserveFunctionTargets {
    type Answer = FunctionTargets;
    const NAME: &str = "function/targets";
    const DOING: &str = CHECKING;
    const IS_CONCURRENT: bool = true;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let client = administrator(agent.context, None).await?;
        let targets = FunctionTargets::observe(&client, &self.node, Some(&self.pod)).await;
        targets.map_err(|e| Refusal { reason: unasked(&e), help: None })
    }
}

/// Asks a control-plane node what a node offers to Pods, and what they request.
#[derive(Serialize, Deserialize)]
pub struct ObserveRoom {
    /// The node that is checked.
    pub node: String,
}

impl Request for ObserveRoom {
    type Answer = NodeRoom;
    const NAME: &str = "function/room";
    const DOING: &str = CHECKING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let room = NodeRoom::observe(&administrator(agent.context, None).await?, &self.node).await;
        room.map_err(|e| Refusal { reason: unasked(&e), help: None })
    }
}

/// Asks a control-plane node for the targets of all nodes, for a check without a Pod. Changes nothing.
#[derive(Serialize, Deserialize)]
pub struct ObserveAllTargets;

impl Request for ObserveAllTargets {
    type Answer = BTreeMap<String, FunctionTargets>;
    const NAME: &str = "function/allTargets";
    const DOING: &str = CHECKING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let targets = FunctionTargets::observe_all(&administrator(agent.context, None).await?).await;
        targets.map_err(|e| Refusal { reason: unasked(&e), help: None })
    }
}

/// Asks the node whether its container runtime reaches each registry from which it has an image.
#[derive(Serialize, Deserialize)]
pub struct ProbeImagePulls;

impl Request for ProbeImagePulls {
    type Answer = FunctionReport;
    const NAME: &str = "function/probePulls";
    const DOING: &str = CHECKING;
    const TIMEOUT: Duration = SHORT_TIMEOUT;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(image_pulls::probe(agent.context.host).await?)
    }
}

/// Lets the node send the probes of one attempt.
#[derive(Serialize, Deserialize)]
pub struct ProbeFunction(pub FunctionTargets);

impl Request for ProbeFunction {
    type Answer = FunctionReport;
    const NAME: &str = "function/probe";
    const DOING: &str = CHECKING;
    const TIMEOUT: Duration = SHORT_TIMEOUT;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(probes::send_all(agent.context.host, &self.0).await)
    }
}

/// Lets a control-plane node delete the Pod and its Service.
#[derive(Serialize, Deserialize)]
pub struct DeleteTrialPod(pub TrialPod);

impl Request for DeleteTrialPod {
    type Answer = ();
    const NAME: &str = "function/deletePod";
    const DOING: &str = CHECKING;
    const IS_CONCURRENT: bool = true;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        self.0.delete(&administrator(agent.context, None).await?).await;
        Ok(())
    }
}

/// Asks a control-plane node which nodes have not passed a check since their last change, and what worked on them before it.
#[derive(Serialize, Deserialize)]
pub struct ListUncheckedNodes;

impl Request for ListUncheckedNodes {
    type Answer = BTreeMap<String, BeforeChange>;
    const NAME: &str = "function/listUnchecked";
    const DOING: &str = CHECKING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(unchecked_nodes::load(&administrator(agent.context, None).await?).await?)
    }
}

/// Lets a control-plane node remember that a node is going to be changed, or that it has passed its check.
#[derive(Serialize, Deserialize)]
pub struct MarkUnchecked {
    /// The node that is changed.
    pub node: String,
    /// What works before the change; `None` once the check has passed.
    pub before: Option<BeforeChange>,
}

impl Request for MarkUnchecked {
    type Answer = ();
    const NAME: &str = "function/markUnchecked";
    const DOING: &str = CHECKING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let client = administrator(agent.context, None).await?;
        Ok(unchecked_nodes::save(&client, &self.node, self.before.as_ref()).await?)
    }
}
