//! The requests about a node's packages and patches.

use std::time::Duration;

use kubeadm::actions::node::drain::Losses;
use kubeadm::actions::packages;
use serde::{Deserialize, Serialize};

use super::patch::{self, Order, PatchOutcome, Prospect, Stage};
use crate::protocol::{Agent, Refusal, Request, SHORT_TIMEOUT};

/// The timeout for draining the Pods that have arrived since a member drained the node.
const SECOND_DRAIN_TIMEOUT: Duration = Duration::from_secs(120);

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

/// Starts the patch of a node that is drained.
#[derive(Serialize, Deserialize)]
pub struct BeginPatch {
    pub order: Order,
    /// Whether the data of emptyDir volumes may be lost.
    pub local_data: bool,
    /// Whether Pods without a controller may be lost.
    pub unmanaged: bool,
}

impl Request for BeginPatch {
    type Answer = ();
    const NAME: &str = "beginPatch";
    const DOING: &str = "patching";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let Self { order, local_data, unmanaged } = self;
        let drain = (Losses { local_data, unmanaged }, SECOND_DRAIN_TIMEOUT);
        Ok(patch::begin(agent.context, &order, drain).await?)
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
