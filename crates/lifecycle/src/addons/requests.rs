//! The requests about the sizes of add-ons, and about whether their Pods can start.

use kubeadm::observed::workload_hold::WorkloadHold;
use serde::{Deserialize, Serialize};

use super::addon_sizes::{AddonSizes, SizeChanges, compare_addons, size_addons};
use crate::node::administrator;
use crate::protocol::{Agent, Refusal, Request};

/// Compares the cluster's add-ons with these sizes.
#[derive(Serialize, Deserialize)]
pub struct CompareAddons(pub Vec<AddonSizes>);

impl Request for CompareAddons {
    type Answer = SizeChanges;
    const NAME: &str = "addons";
    const DOING: &str = "comparing the add-ons with the file";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(compare_addons(agent.context, &self.0).await?)
    }
}

/// Gives the cluster's add-ons these sizes, except those that others have set.
#[derive(Serialize, Deserialize)]
pub struct SizeAddons(pub Vec<AddonSizes>);

impl Request for SizeAddons {
    type Answer = ();
    const NAME: &str = "sizeAddons";
    const DOING: &str = "setting the sizes of add-ons";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(size_addons(agent.context, &self.0).await?)
    }
}

/// Asks whether a practice restore holds the cluster's workloads.
#[derive(Serialize, Deserialize)]
pub struct ObserveWorkloadHold;

impl Request for ObserveWorkloadHold {
    type Answer = Option<WorkloadHold>;
    const NAME: &str = "workloadHold";
    const DOING: &str = "checking whether the workloads are held";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let client = administrator(agent.context, None).await?;
        Ok(WorkloadHold::observe(&client).await?)
    }
}
