//! What follows an eviction that the API server accepts: the Pod's shutdown, its finalizers, and the fate of its Job.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster::api::schema::GoDuration;
use cluster::kube::{ApiError, Client, ObjectPath};
use jiff::Timestamp;
use serde_json::Value;

use super::fate::{has_ended, is_over};
use super::forecast::{Concern, DrainEffect, DrainFinding};
use super::name_of;
use crate::observed::node_object::controller;

/// The Job controller removes this finalizer as soon as it has counted the Pod.
const JOB_FINALIZER: &str = "batch.kubernetes.io/job-tracking";
/// The annotation of a Pod that says how often its index of the Job has failed before.
const INDEX_FAILURES: &str = "batch.kubernetes.io/job-index-failure-count";

/// Says which finalizers keep a Pod in the cluster after its containers have ended.
pub(super) fn finalizers(pod: &Value) -> Option<String> {
    let all = pod["metadata"]["finalizers"].as_array()?.iter().filter_map(Value::as_str);
    let names = Vec::from_iter(all.filter(|name| *name != JOB_FINALIZER));
    (!names.is_empty())
        .then(|| format!("stays in the cluster until the finalizer {} is removed", names.join(", ")))
}

/// Says how long an evicted Pod may take to shut down.
pub(super) fn shutdown(pod: &Value) -> String {
    let period = GoDuration::from(grace_period(pod));
    let end = grace_end(pod).map(|end| format!(", which ends at {end}")).unwrap_or_default();
    format!("it is shutting down, with a grace period of {period}{end}")
}

fn grace_period(pod: &Value) -> Duration {
    let granted = pod["metadata"]["deletionGracePeriodSeconds"].as_u64();
    let seconds = granted.or_else(|| pod["spec"]["terminationGracePeriodSeconds"].as_u64());
    Duration::from_secs(seconds.unwrap_or_default())
}

fn grace_end(pod: &Value) -> Option<Timestamp> {
    pod["metadata"]["deletionTimestamp"].as_str()?.parse().ok()
}

/// The finding for a Pod that a finalizer holds, or will hold.
pub(super) fn of_finalizers(pod: &Value, node: &str) -> Option<DrainFinding> {
    let message = format!("Pod {} {}", name_of(pod), finalizers(pod)?);
    Some(DrainFinding {
        effect: DrainEffect::Lingers,
        concern: Concern::Finalizer,
        node: Some(node.into()),
        message,
    })
}

/// The finding for a Pod whose shutdown may take longer than the drain waits.
pub(super) fn of_shutdown(pod: &Value, node: &str, timeout: Duration) -> Option<DrainFinding> {
    let left = |end: Timestamp| Duration::try_from(end.duration_since(Timestamp::now())).unwrap_or_default();
    let longest = grace_end(pod).map_or_else(|| grace_period(pod), left);
    let message = || {
        let (name, period) = (name_of(pod), GoDuration::from(grace_period(pod)));
        format!(
            "Pod {name} has a grace period of {period}, so its shutdown may outlast the drain.timeout of {}",
            GoDuration::from(timeout)
        )
    };
    (longest > timeout && !has_ended(pod)).then(|| DrainFinding {
        effect: DrainEffect::MayBlock,
        concern: Concern::LongShutdown,
        node: Some(node.into()),
        message: message(),
    })
}

/// The running Pods of Jobs that the drains would evict, by the UID of their Job.
#[derive(Default)]
pub(super) struct JobPods(BTreeMap<String, Vec<JobPod>>);

struct JobPod {
    name: String,
    node: String,
    index_failures: u64,
}

impl JobPods {
    pub(super) fn add(&mut self, pod: &Value, node: &str) {
        let Some(job) = controller(pod).filter(|owner| owner["kind"] == "Job" && !is_over(pod)) else {
            return;
        };
        let counted = pod["metadata"]["annotations"][INDEX_FAILURES].as_str();
        let index_failures = counted.and_then(|count| count.parse().ok()).unwrap_or_default();
        let evicted = JobPod { name: name_of(pod), node: node.into(), index_failures };
        self.0.entry(job["uid"].to_string()).or_default().push(evicted);
    }

    /// The findings for the Pods whose eviction fails their Job, or its index, for good.
    pub(super) async fn findings(&self, client: &Client) -> Result<Vec<DrainFinding>, ApiError> {
        if self.0.is_empty() {
            return Ok(Vec::new());
        }
        let of_job = |job: Value| {
            let pods = self.0.get(&job["metadata"]["uid"].to_string()).map_or(&[][..], Vec::as_slice);
            let finding = |pod: &JobPod| DrainFinding {
                effect: DrainEffect::Loses,
                concern: Concern::JobNotRetried,
                node: Some(pod.node.clone()),
                message: format!(
                    "Job {} fails with the eviction of Pod {}, and is not retried",
                    name_of(&job),
                    pod.name
                ),
            };
            Vec::from_iter(pods.iter().filter(|pod| !is_retried(&job, pod, pods.len())).map(finding))
        };
        client.summarize(&ObjectPath::collection("batch/v1", "Job", "")?, None, of_job).await
    }
}

/// Whether the Job replaces a Pod that is one of so many `evicted` ones. Each counts as a failure, unless a rule says otherwise.
fn is_retried(job: &Value, pod: &JobPod, evicted: usize) -> bool {
    let spec = &job["spec"];
    let is_for_evictions = |rule: &&Value| {
        let mut conditions = rule["onPodConditions"].as_array().into_iter().flatten();
        conditions.any(|it| it["type"] == "DisruptionTarget" && it["status"] == "True")
    };
    let rule = spec["podFailurePolicy"]["rules"].as_array().into_iter().flatten().find(is_for_evictions);
    match rule.and_then(|rule| rule["action"].as_str()) {
        Some("Ignore") => true,
        Some("FailJob" | "FailIndex") => false,
        _ => {
            let failures = job["status"]["failed"].as_u64().unwrap_or_default() + evicted as u64;
            spec["backoffLimit"].as_u64().is_none_or(|limit| failures <= limit)
                && spec["backoffLimitPerIndex"].as_u64().is_none_or(|limit| pod.index_failures < limit)
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_job_is_retried_while_its_limits_and_rules_allow() {
        let pod = JobPod { name: "n/p".into(), node: "w1".into(), index_failures: 1 };
        let retries = |spec: Value, failed: u8, evicted| {
            is_retried(&json!({ "spec": spec, "status": { "failed": failed } }), &pod, evicted)
        };
        let limit = |limit: u8| json!({ "backoffLimit": limit });
        assert!(!retries(limit(0), 0, 1) && retries(limit(1), 0, 1));
        assert!(!retries(limit(1), 1, 1) && !retries(limit(1), 0, 2));
        let per_index = |limit: u8| json!({ "backoffLimitPerIndex": limit });
        assert!(!retries(per_index(1), 0, 1) && retries(per_index(2), 0, 1));
        let with_rule = |limit: u8, action: &str| {
            let rule = json!({ "action": action, "onPodConditions": [{ "type": "DisruptionTarget", "status": "True" }] });
            retries(json!({ "backoffLimit": limit, "podFailurePolicy": { "rules": [rule] } }), 0, 1)
        };
        assert!(with_rule(0, "Ignore") && !with_rule(6, "FailJob") && !with_rule(0, "Count"));
    }
}
