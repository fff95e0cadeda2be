//! The requests about a node's packages and patches.

use std::time::Duration;

use kubeadm::actions::packages;
use serde::{Deserialize, Serialize};

use super::patch::{self, Order, PatchOutcome, Prospect, Stage};
use crate::protocol::{Agent, Refusal, Request, SHORT_TIMEOUT};

/// Reports the newest release of a minor version that the node's package repository offers, such as `v1.37.3`.
#[derive(Serialize, Deserialize)]
pub struct FindNewestPackage {
    /// The 37 of v1.37.
    pub minor: u64,
}

impl Request for FindNewestPackage {
    type Answer = String;
    const NAME: &str = "newestPackage";
    const DOING: &str = "looking for the packages of the next minor version";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(format!("v{}", packages::newest_offered(agent.context, self.minor)?))
    }
}

/// Says what a patch means for the node.
#[derive(Serialize, Deserialize)]
pub struct PlanPatch(pub Order);

impl Request for PlanPatch {
    type Answer = Prospect;
    const NAME: &str = "patchProspect";
    const DOING: &str = "looking for updates";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(patch::look(agent.context, &self.0).await?)
    }
}

/// Starts the patch of a node that is drained. A refusal says whether the node stays cordoned.
#[derive(Serialize, Deserialize)]
pub struct BeginPatch(pub Order);

impl Request for BeginPatch {
    type Answer = ();
    const NAME: &str = "beginPatch";
    const DOING: &str = "patching";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let Err(error) = patch::begin(agent.context, &self.0, None).await else { return Ok(()) };
        let Refusal { reason, help } = error.into();
        let state = match patch::undo_drain(agent.context).await {
            Ok(true) => "nothing was patched, and the node is uncordoned again",
            Ok(false) => "the node stays cordoned",
            Err(_) => "the node could not be uncordoned either",
        };
        Err(Refusal { reason: format!("{reason}; {state}"), help })
    }
}

/// Says how far the patch is.
#[derive(Serialize, Deserialize)]
pub struct ObservePatchStage;

impl Request for ObservePatchStage {
    type Answer = Stage;
    const NAME: &str = "patchStage";
    const DOING: &str = "patching";
    const TIMEOUT: Duration = SHORT_TIMEOUT;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(patch::stage(agent.context)?)
    }
}

/// Forgets a patch that is done, and says what it has left.
#[derive(Serialize, Deserialize)]
pub struct ForgetPatch;

impl Request for ForgetPatch {
    type Answer = Option<PatchOutcome>;
    const NAME: &str = "forgetPatch";
    const DOING: &str = "patching";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(patch::conclude(agent.context)?)
    }
}
