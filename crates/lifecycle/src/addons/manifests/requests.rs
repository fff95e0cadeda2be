//! The requests about the field `manifests`. `entry` is always the name of an entry in the cluster file.

use std::collections::BTreeSet;
use std::path::Path;

use cluster::artifacts::layout::ADMIN_KUBECONFIG;
use serde::{Deserialize, Serialize};

use super::release::forget_interrupted;
use super::{
    ApplyProgress, Cluster, Inventory, JobProgress, ObjectComparison, ObjectFate, ObjectId, Objects,
    Obstacle, ReleaseRecord, ReleaseState, RemovalOrder, UsedClaim, failed,
};
use crate::node::{NodeError, administrator};
use crate::protocol::{Agent, Refusal, Request};

const WORKING: &str = "working on the manifests";

/// Returns the inventory of all entries.
#[derive(Serialize, Deserialize)]
pub struct LoadInventory;

impl Request for LoadInventory {
    type Answer = Inventory;
    const NAME: &str = "manifests/Inventory";
    const DOING: &str = WORKING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let client = administrator(agent.context, None).await?;
        Ok(Inventory::load(&client).await?)
    }
}

/// Returns each `group/version` and `group/version/Kind` that the cluster serves.
#[derive(Serialize, Deserialize)]
pub struct ObserveServedApis;

impl Request for ObserveServedApis {
    type Answer = Vec<String>;
    const NAME: &str = "manifests/ServedApis";
    const DOING: &str = WORKING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let client = administrator(agent.context, None).await?;
        let mut names = Vec::new();
        for version in client.all_served_versions().await.map_err(failed)? {
            // Helm too does without the kinds of an API whose server is down.
            let kinds = client.served_kinds(&version).await.unwrap_or_default();
            names.extend(kinds.iter().map(|served| format!("{version}/{}", served.kind)));
            names.push(version);
        }
        Ok(names)
    }
}

/// Returns the identity of each object, with the namespace that fits its kind.
#[derive(Serialize, Deserialize)]
pub struct IdentifyObjects(pub Objects);

impl Request for IdentifyObjects {
    type Answer = Vec<ObjectId>;
    const NAME: &str = "manifests/Identify";
    const DOING: &str = WORKING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let mut cluster = Cluster::connect(agent.context).await?;
        let Objects { mut all, namespace, .. } = self.0;
        for object in &mut all {
            cluster.locate(object, &namespace).await.map_err(failed)?;
        }
        Ok(all.iter().map(ObjectId::of).collect())
    }
}

/// Compares each object with the cluster.
#[derive(Serialize, Deserialize)]
pub struct CompareObjects(pub Objects);

impl Request for CompareObjects {
    type Answer = Vec<ObjectComparison>;
    const NAME: &str = "manifests/Compare";
    const DOING: &str = WORKING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(Cluster::connect(agent.context).await?.compare(self.0).await)
    }
}

/// Applies objects up to the first obstacle.
#[derive(Serialize, Deserialize)]
pub struct ApplyObjects {
    pub entry: String,
    pub objects: Objects,
}

impl Request for ApplyObjects {
    type Answer = ApplyProgress;
    const NAME: &str = "manifests/Apply";
    const DOING: &str = WORKING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let mut cluster = Cluster::connect(agent.context).await?;
        Ok(cluster.apply(&self.entry, self.objects).await?)
    }
}

/// Returns the obstacle of the first object that is not ready. If lost nodes have stalled its update, continues that.
#[derive(Serialize, Deserialize)]
pub struct CheckReadiness(pub Vec<ObjectId>);

impl Request for CheckReadiness {
    type Answer = Option<Obstacle>;
    const NAME: &str = "manifests/Await";
    const DOING: &str = WORKING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let mut cluster = Cluster::connect(agent.context).await?;
        Ok(cluster.first_obstacle(&self.0, |_| false).await)
    }
}

/// The same for objects that Helm has created. A Job among them may have deleted itself before it is seen.
#[derive(Serialize, Deserialize)]
pub struct CheckReleaseReadiness(pub Vec<ObjectId>);

impl Request for CheckReleaseReadiness {
    type Answer = Option<Obstacle>;
    const NAME: &str = "manifests/AwaitRelease";
    const DOING: &str = WORKING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let mut cluster = Cluster::connect(agent.context).await?;
        Ok(cluster.first_obstacle(&self.0, ObjectId::is_job).await)
    }
}

/// Records an entry as finished.
#[derive(Serialize, Deserialize)]
pub struct FinishEntry {
    pub entry: String,
    /// The digests of the Jobs that have run.
    pub jobs: BTreeSet<String>,
}

impl Request for FinishEntry {
    type Answer = ();
    const NAME: &str = "manifests/Finish";
    const DOING: &str = WORKING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let client = administrator(agent.context, None).await?;
        let finish = |inventory: &mut Inventory| {
            let record = inventory.entry(&self.entry);
            (record.is_finished, record.jobs) = (true, self.jobs);
        };
        Ok(Inventory::change(&client, finish).await?)
    }
}

/// Returns those of the Jobs that have made this progress.
#[derive(Serialize, Deserialize)]
pub struct FindJobs {
    pub jobs: Vec<ObjectId>,
    pub progress: JobProgress,
}

impl Request for FindJobs {
    type Answer = Vec<ObjectId>;
    const NAME: &str = "manifests/FindJobs";
    const DOING: &str = WORKING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let mut cluster = Cluster::connect(agent.context).await?;
        Ok(cluster.find_jobs(self.jobs, self.progress).await.map_err(failed)?)
    }
}

/// Records that the self-deleting Jobs of an entry must run again.
#[derive(Serialize, Deserialize)]
pub struct ForgetJobs {
    pub entry: String,
}

impl Request for ForgetJobs {
    type Answer = ();
    const NAME: &str = "manifests/ForgetJobs";
    const DOING: &str = WORKING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let client = administrator(agent.context, None).await?;
        Ok(Inventory::change(&client, |inventory| inventory.entry(&self.entry).jobs.clear()).await?)
    }
}

/// Applies those objects of a release that differ or are missing, and returns the first obstacle.
#[derive(Serialize, Deserialize)]
pub struct RevertReleaseEdits(pub Objects);

impl Request for RevertReleaseEdits {
    type Answer = Option<Obstacle>;
    const NAME: &str = "manifests/RevertEdits";
    const DOING: &str = WORKING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let mut cluster = Cluster::connect(agent.context).await?;
        Ok(cluster.revert_edits(self.0).await)
    }
}

/// Returns the fate that each object would have.
#[derive(Serialize, Deserialize)]
pub struct CheckRemoval(pub RemovalOrder);

impl Request for CheckRemoval {
    type Answer = Vec<ObjectFate>;
    const NAME: &str = "manifests/CheckRemoval";
    const DOING: &str = WORKING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let mut cluster = Cluster::connect(agent.context).await?;
        let decisions = cluster.check_removal(&self.0).await.map_err(failed)?;
        Ok(decisions.into_iter().map(|decision| decision.fate).collect())
    }
}

/// Returns the claims of the workloads among these objects.
#[derive(Serialize, Deserialize)]
pub struct FindClaims(pub Vec<ObjectId>);

impl Request for FindClaims {
    type Answer = Vec<UsedClaim>;
    const NAME: &str = "manifests/FindClaims";
    const DOING: &str = WORKING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let (mut cluster, mut objects) = (Cluster::connect(agent.context).await?, Vec::new());
        for id in &self.0 {
            objects.extend(cluster.find(id).await.map_err(failed)?.map(|(_, object)| object));
        }
        Ok(cluster.claims_of(&Vec::from_iter(&objects)).await.map_err(failed)?)
    }
}

/// Makes the claims of a release's StatefulSets objects of its entry.
#[derive(Serialize, Deserialize)]
pub struct AdoptClaims {
    pub entry: String,
    pub claims: Vec<ObjectId>,
}

impl Request for AdoptClaims {
    type Answer = ();
    const NAME: &str = "manifests/AdoptClaims";
    const DOING: &str = WORKING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let mut cluster = Cluster::connect(agent.context).await?;
        Ok(cluster.adopt_claims(&self.entry, &self.claims).await?)
    }
}

/// Deletes objects, and returns an obstacle until they are gone.
#[derive(Serialize, Deserialize)]
pub struct RemoveObjects {
    pub entry: String,
    pub order: RemovalOrder,
}

impl Request for RemoveObjects {
    type Answer = Option<Obstacle>;
    const NAME: &str = "manifests/Remove";
    const DOING: &str = WORKING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let mut cluster = Cluster::connect(agent.context).await?;
        Ok(cluster.remove(&self.entry, &self.order).await?)
    }
}

/// Keeps Helm from deleting those objects that must stay.
#[derive(Serialize, Deserialize)]
pub struct ProtectObjects {
    pub entry: String,
    pub order: RemovalOrder,
}

impl Request for ProtectObjects {
    type Answer = ();
    const NAME: &str = "manifests/Protect";
    const DOING: &str = WORKING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let mut cluster = Cluster::connect(agent.context).await?;
        Ok(cluster.protect(&self.entry, &self.order).await?)
    }
}

/// Returns the state of a release, if it exists.
#[derive(Serialize, Deserialize)]
pub struct ObserveRelease {
    pub entry: String,
    pub namespace: String,
}

impl Request for ObserveRelease {
    type Answer = Option<ReleaseState>;
    const NAME: &str = "manifests/ObserveRelease";
    const DOING: &str = WORKING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let client = administrator(agent.context, None).await?;
        Ok(ReleaseState::observe(&client, &self.entry, &self.namespace).await.map_err(failed)?)
    }
}

/// Deletes the revision of a release that a killed run has left pending.
#[derive(Serialize, Deserialize)]
pub struct ForgetInterruptedRevision {
    pub entry: String,
    pub namespace: String,
}

impl Request for ForgetInterruptedRevision {
    type Answer = ();
    const NAME: &str = "manifests/ForgetInterrupted";
    const DOING: &str = WORKING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let client = administrator(agent.context, None).await?;
        Ok(forget_interrupted(&client, &self.entry, &self.namespace).await.map_err(failed)?)
    }
}

/// Records the release of an entry, or that it has none.
#[derive(Serialize, Deserialize)]
pub struct RecordRelease {
    pub entry: String,
    pub release: Option<ReleaseRecord>,
}

impl Request for RecordRelease {
    type Answer = ();
    const NAME: &str = "manifests/RecordRelease";
    const DOING: &str = WORKING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let client = administrator(agent.context, None).await?;
        let record = |inventory: &mut Inventory| inventory.entry(&self.entry).release = self.release;
        Ok(Inventory::change(&client, record).await?)
    }
}

/// Returns the address of an API server, and the administrator's kubeconfig.
#[derive(Serialize, Deserialize)]
pub struct ReadApiAccess;

impl Request for ReadApiAccess {
    type Answer = (String, String);
    const NAME: &str = "manifests/Access";
    const DOING: &str = WORKING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let client = administrator(agent.context, None).await?;
        let path = Path::new(ADMIN_KUBECONFIG);
        let kubeconfig =
            agent.context.host.read_text(path)?.ok_or_else(|| NodeError::NoNode { path: path.into() })?;
        Ok((client.address(), kubeconfig))
    }
}
