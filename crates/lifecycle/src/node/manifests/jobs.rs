//! A Job can neither be changed nor be started again, so one that has ended is replaced.

use cluster::kube::{ObjectPath, Storage};
use kubeadm::observed::node_object::condition;
use serde_json::Value;

use super::Cluster;
use super::comparison::{MANAGER, Rejection};
use super::removal::is_created_by_file;

/// The name under which the successor of a Job is tried in a dry run.
const TRIAL_NAME: &str = "kubewright-trial";

impl Cluster {
    /// Returns the file's own Job at `path`, if it has failed, or if it is complete and cannot become `wanted`. Fails if `wanted` is invalid.
    pub(super) async fn spent_job(
        &self,
        path: &ObjectPath,
        wanted: &Value,
    ) -> Result<Option<Value>, Rejection> {
        if wanted["apiVersion"] != "batch/v1" || wanted["kind"] != "Job" {
            return Ok(None);
        }
        let Some(present) = self.client.find(path).await?.filter(is_created_by_file) else { return Ok(None) };
        let has = |name| condition(&present, name).is_some_and(|found| found["status"] == "True");
        let dry_run = async |path: &ObjectPath, job: &Value| {
            self.client.apply_server_side(path, job, MANAGER, Storage::DryRun).await
        };
        let is_spent = has("Failed")
            || (has("Complete") && dry_run(path, wanted).await.is_err_and(|error| error.is_final()));
        if is_spent {
            let mut successor = wanted.clone();
            successor["metadata"]["name"] = TRIAL_NAME.into();
            dry_run(&path.clone().named(TRIAL_NAME), &successor).await?;
        }
        Ok(is_spent.then_some(present))
    }
}
