//! A Job can neither be changed nor be started again, so one that is not running is replaced.

use cluster::kube::{ApiError, ObjectPath, Storage};
use kubeadm::network::HELM_RELEASE;
use kubeadm::observed::node_object::condition;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::comparison::{MANAGER, Rejection};
use super::removal::is_created_by_file;
use super::{Cluster, ObjectId};

/// The name under which the successor of a Job is tried in a dry run.
const TRIAL_NAME: &str = "kubewright-trial";
/// The reasons of a Job's condition `Failed`, which its Event has too.
const FAILURE_REASONS: [&str; 5] = [
    "BackoffLimitExceeded",
    "DeadlineExceeded",
    "FailedIndexes",
    "MaxFailedIndexesExceeded",
    "PodFailurePolicy",
];

/// How far a Job has come.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum JobProgress {
    /// The Job is complete, and a manifest of the file has created it.
    Complete,
    /// The Job has failed, or none of its Pods has started.
    Unsuccessful,
}

impl Cluster {
    /// Returns the Job at `path` that the file or the release of `wanted` has created, if it has failed, or if it cannot become `wanted` and is complete or stuck.
    /// Fails if `wanted` is invalid.
    pub(super) async fn spent_job(
        &self,
        path: &ObjectPath,
        wanted: &Value,
    ) -> Result<Option<Value>, Rejection> {
        if wanted["apiVersion"] != "batch/v1" || wanted["kind"] != "Job" {
            return Ok(None);
        }
        let release = |job: &Value| job["metadata"]["annotations"][HELM_RELEASE].as_str().map(str::to_owned);
        let is_own = |job: &Value| {
            is_created_by_file(job) || release(wanted).is_some_and(|name| release(job) == Some(name))
        };
        let Some(present) = self.client.find(path).await?.filter(is_own) else { return Ok(None) };
        let dry_run = async |path: &ObjectPath, job: &Value| {
            self.client.apply_server_side(path, job, MANAGER, Storage::DryRun).await
        };
        let is_spent = has(&present, "Failed")
            || (dry_run(path, wanted).await.is_err_and(|error| error.is_final())
                && (has(&present, "Complete") || self.is_stuck(&present).await?));
        if is_spent {
            let mut successor = wanted.clone();
            successor["metadata"]["name"] = TRIAL_NAME.into();
            dry_run(&path.clone().named(TRIAL_NAME), &successor).await?;
        }
        Ok(is_spent.then_some(present))
    }

    /// Those of the Jobs that have made this progress.
    pub(super) async fn find_jobs(
        &mut self,
        jobs: Vec<ObjectId>,
        progress: JobProgress,
    ) -> Result<Vec<ObjectId>, ApiError> {
        let mut found = Vec::new();
        for id in jobs {
            let Some((_, job)) = self.find(&id).await? else { continue };
            let is_meant = match progress {
                JobProgress::Complete => is_created_by_file(&job) && has(&job, "Complete"),
                JobProgress::Unsuccessful => has(&job, "Failed") || self.is_stuck(&job).await?,
            };
            found.extend(is_meant.then_some(id));
        }
        Ok(found)
    }

    /// The failure of a Job that has deleted itself, if its last Event still reports one.
    pub(super) async fn failure_of_vanished(&self, job: &ObjectId) -> Result<Option<String>, ApiError> {
        let selector = format!("fieldSelector=involvedObject.kind=Job,involvedObject.name={}", job.name);
        let events = self
            .client
            .sample(&ObjectPath::collection("v1", "Event", &job.namespace)?, Some(&selector))
            .await?;
        let is_failure = |event: &Value| FAILURE_REASONS.iter().any(|reason| event["reason"] == *reason);
        let last = events.iter().max_by_key(|event| (event["lastTimestamp"].as_str(), is_failure(event)));
        Ok(last
            .filter(|event| is_failure(event))
            .map(|event| event["message"].as_str().unwrap_or_default().into()))
    }

    /// Whether a Job has Pods, and none of them has started.
    async fn is_stuck(&self, job: &Value) -> Result<bool, ApiError> {
        let [namespace, uid] =
            ["namespace", "uid"].map(|field| job["metadata"][field].as_str().unwrap_or_default());
        let selector = format!("labelSelector=batch.kubernetes.io/controller-uid={uid}");
        let is_pending = |pod: Value| Some(pod["status"]["phase"] == "Pending");
        let pending = self
            .client
            .summarize(&ObjectPath::collection("v1", "Pod", namespace)?, Some(&selector), is_pending)
            .await?;
        Ok(!pending.is_empty() && !pending.contains(&false))
    }
}

fn has(job: &Value, name: &str) -> bool {
    condition(job, name).is_some_and(|found| found["status"] == "True")
}
