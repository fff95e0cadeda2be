//! Checks that a cluster is healthy enough to upgrade: it can run a Job, its control-plane nodes are Ready, and this node
//! has its manifests.
//!
//! Corresponds to upstream's `phases/upgrade/health.go`.

use std::path::Path;
use std::time::Duration;

use cluster::api::internal::{ClusterConfiguration, InitConfiguration};
use cluster::artifacts::images::pause_image;
use cluster::artifacts::layout;
use cluster::artifacts::node::CONTROL_PLANE_LABEL;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use serde_json::{Value, json};

use super::can_run_pods;
use crate::context::event::Warning;
use crate::context::finding::Finding;
use crate::preflight::upgrade_check::UpgradeCheck;
use crate::preflight::{IgnoredChecks, PreflightError, Report};
use crate::{Context, Event, network};

/// The timeout for creating the Job, and again for running it.
const JOB_TIMEOUT: Duration = Duration::from_secs(60);
/// The seconds after which the cluster stops the Job, and after which it deletes the finished Job.
const JOB_LIFETIME_SECONDS: u64 = 65;
/// How many Jobs are tried if no kubelet takes up their Pods. After an outage of the API server, such as a rollback, a kubelet
/// waits for up to a minute before it watches Pods again, and as long again before it lists them.
const UNNOTICED_JOBS: usize = 3;
const JOB: &str = "upgrade-health-check";
const COMPONENTS: [&str; 3] = ["kube-apiserver", "kube-controller-manager", "kube-scheduler"];

/// How to show that a cluster can run Pods.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Proof {
    /// Run a Job.
    Job,
    /// Check the components that a Job needs, and run one only if that check fails.
    Signs,
}

/// Runs the checks. An error that is listed in `ignored` becomes a warning.
pub(super) async fn check(
    context: Context<'_>,
    client: &Client,
    config: &InitConfiguration,
    ignored: &[String],
    proof: Proof,
) -> Result<(), PreflightError> {
    // A dry run must not create a Job.
    let mut job = Ok(());
    for _ in (0..UNNOTICED_JOBS).filter(|_| !config.dry_run) {
        job = run_job(context, client, &config.cluster, proof).await;
        if !job.as_ref().is_err_and(|failure| failure.is_unnoticed) {
            break;
        }
    }
    let found = [
        (UpgradeCheck::CreateJob, job),
        (UpgradeCheck::ControlPlaneNodesReady, nodes_ready(client).await.map_err(Failure::from)),
        (UpgradeCheck::StaticPodManifest, manifests_exist(context).map_err(Failure::from)),
    ];
    let findings = found.into_iter().filter_map(|(check, outcome)| {
        let Failure { message, cause, .. } = outcome.err()?;
        Some(Finding { cause, ..check.kind().finding(message) })
    });
    report_findings(context, findings.collect(), ignored)
}

/// Why a check failed.
struct Failure {
    /// The message, in kubeadm's words.
    message: String,
    /// The underlying cause, if it is known.
    cause: Option<String>,
    /// Whether the Pod of the Job has a node, whose kubelet has not taken it up.
    is_unnoticed: bool,
}

impl Failure {
    /// Says why the Pod of a Job is missing, is pending or has failed.
    fn of_job(message: String, pod: Option<&Value>) -> Self {
        let unaware = pod
            .filter(|pod| pod["status"]["startTime"].is_null())
            .and_then(|pod| pod["spec"]["nodeName"].as_str());
        let cause = match (pod, unaware) {
            (None, _) => "the controller manager has not created a Pod for it".to_owned(),
            (_, Some(node)) => format!("the kubelet of {node} has not started its Pod, which is Pending"),
            (Some(pod), None) => format!("its Pod does not run: {}", network::trouble(pod)),
        };
        Self { message, cause: Some(cause), is_unnoticed: unaware.is_some() }
    }
}

impl From<String> for Failure {
    fn from(message: String) -> Self {
        Self { message, cause: None, is_unnoticed: false }
    }
}

/// Reports warnings and ignored errors, and fails if other errors remain.
pub(super) fn report_findings(
    context: Context<'_>,
    findings: Vec<Finding>,
    ignored: &[String],
) -> Result<(), PreflightError> {
    let mut report = Report { findings, verification: None };
    report.ignore(&IgnoredChecks::new(ignored));
    report.warnings().for_each(|finding| context.tell(Event::Finding(finding.clone())));
    report.error().map_or(Ok(()), Err)
}

/// Runs a Job whose Pod exits at once.
async fn run_job(
    context: Context<'_>,
    client: &Client,
    cluster: &ClusterConfiguration,
    proof: Proof,
) -> Result<(), Failure> {
    let name = format!("{JOB}-{}", context.clock.now().as_millisecond());
    let job = job(&name, &pause_image(cluster));
    if proof == Proof::Signs && can_run_pods::is_seen(client, &job).await {
        return Ok(());
    }
    let nodes = ObjectPath::collection("v1", "Node", "").map_err(|e| e.to_string())?;
    let schedulable =
        Some("fieldSelector=spec.unschedulable=false&labelSelector=kubernetes.io/os!=windows&limit=1");
    let found = insist(async || client.list(&nodes, schedulable).await).await;
    let nowhere = "could not check if there is at least one Node that can schedule a test Pod";
    if found.map_err(|e| format!("{nowhere}: {e}"))?.is_empty() {
        let text = "The preflight check \"CreateJob\" was skipped because there are no schedulable Nodes in the cluster.";
        context.tell(Warning::new(text).at("health.go:134").into());
        return Ok(());
    }
    let made = insist(async || match client.create(&job).await {
        // An earlier attempt succeeded, but its response was lost.
        Err(e) if e.is_already_exists() => Ok(Value::Null),
        made => made,
    });
    made.await.map_err(|e| format!("could not create Job {name:?} in the namespace {KUBE_SYSTEM:?}: {e}"))?;
    let path =
        ObjectPath::collection("batch/v1", "Job", KUBE_SYSTEM).map_err(|e| e.to_string())?.named(&name);
    let events = ObjectPath::collection("v1", "Event", KUBE_SYSTEM).map_err(|e| e.to_string())?;
    let deadline = Deadline::after(JOB_TIMEOUT);
    let mut poll = Poll::local();
    loop {
        // DIFFERS: kubeadm waits until the Job is complete. The start of its Pod proves as much, and is reported about 3 s
        // earlier.
        let started =
            client.list(&events, Some("fieldSelector=reason=Started,involvedObject.kind=Pod")).await;
        let is_own = |event: &Value| {
            event
                .pointer("/involvedObject/name")
                .and_then(Value::as_str)
                .is_some_and(|pod| pod.starts_with(&name))
        };
        if started.is_ok_and(|events| events.iter().any(is_own)) {
            return Ok(());
        }
        let reason = match client.get(&path).await {
            Ok(job) if is_complete(&job) => return Ok(()),
            Ok(_) => "no condition of type Complete".to_owned(),
            Err(e) => e.to_string(),
        };
        if !poll.pause(deadline).await {
            let message =
                format!("Job {name:?} in the namespace {KUBE_SYSTEM:?} did not complete in 1m0s: {reason}");
            return Err(match pods_of(client, &name).await {
                Some(pods) => Failure::of_job(message, pods.first()),
                None => message.into(),
            });
        }
    }
}

async fn pods_of(client: &Client, job: &str) -> Option<Vec<Value>> {
    let pods = ObjectPath::collection("v1", "Pod", KUBE_SYSTEM).ok()?;
    client.list(&pods, Some(&format!("labelSelector=job-name={job}"))).await.ok()
}

async fn insist<T>(attempt: impl AsyncFn() -> Result<T, ApiError>) -> Result<T, ApiError> {
    Poll::shared().retry(Deadline::after(JOB_TIMEOUT), attempt).await
}

fn job(name: &str, image: &str) -> Value {
    json!({
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": { "name": name, "namespace": KUBE_SYSTEM },
        "spec": {
            "backoffLimit": 0,
            "ttlSecondsAfterFinished": JOB_LIFETIME_SECONDS,
            "activeDeadlineSeconds": JOB_LIFETIME_SECONDS,
            "template": { "spec": {
                "restartPolicy": "Never",
                // DIFFERS: kubeadm's Job may land on a Windows node, for whose version the pause image may have no variant.
                "nodeSelector": { "kubernetes.io/os": "linux" },
                "automountServiceAccountToken": false,
                "securityContext": { "runAsUser": 999, "runAsGroup": 999, "runAsNonRoot": true },
                "tolerations": [{ "key": CONTROL_PLANE_LABEL, "effect": "NoSchedule" }],
                "containers": [{ "name": JOB, "image": image, "args": ["-v"] }],
            } },
        },
    })
}

fn is_complete(job: &Value) -> bool {
    let conditions = job.pointer("/status/conditions").and_then(Value::as_array);
    conditions.into_iter().flatten().any(|condition| condition["type"] == "Complete")
}

async fn nodes_ready(client: &Client) -> Result<(), String> {
    let selector = format!("labelSelector={CONTROL_PLANE_LABEL}=");
    let nodes = match ObjectPath::collection("v1", "Node", "") {
        Ok(path) => client.list(&path, Some(&selector)).await,
        Err(e) => Err(e.into()),
    };
    let nodes =
        nodes.map_err(|e| format!("could not list nodes labeled with {CONTROL_PLANE_LABEL:?}: {e}"))?;
    let waiting: Vec<&str> = nodes.iter().filter_map(not_ready).collect();
    if waiting.is_empty() {
        return Ok(());
    }
    Err(format!("there are NotReady control-planes in the cluster: [{}]", waiting.join(" ")))
}

/// The name of a node that is not Ready.
fn not_ready(node: &Value) -> Option<&str> {
    let conditions = node.pointer("/status/conditions").and_then(Value::as_array);
    let ready = conditions.into_iter().flatten().find(|condition| condition["type"] == "Ready")?;
    (ready["status"] != "True").then(|| node.pointer("/metadata/name")?.as_str()).flatten()
}

fn manifests_exist(context: Context<'_>) -> Result<(), String> {
    let paths = COMPONENTS.map(layout::manifest);
    let missing: Vec<&str> = paths
        .iter()
        .map(String::as_str)
        .filter(|path| matches!(context.host.info(Path::new(path)), Ok(None)))
        .collect();
    if missing.is_empty() {
        Ok(())
    } else {
        Err(format!("manifest files not found: [{}]", missing.join(" ")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_that_are_not_ready_are_named() {
        let node = |status: &str| json!({ "metadata": { "name": "a" }, "status": { "conditions": [{ "type": "Ready", "status": status }] } });
        assert_eq!(not_ready(&node("True")), None);
        assert_eq!(not_ready(&node("Unknown")), Some("a"));
        assert_eq!(not_ready(&json!({ "metadata": { "name": "a" } })), None);
    }

    #[test]
    fn a_job_is_done_when_it_says_so() {
        assert!(is_complete(&json!({ "status": { "conditions": [{ "type": "Complete" }] } })));
        assert!(!is_complete(&json!({ "status": { "conditions": [{ "type": "Failed" }] } })));
        assert!(!is_complete(&json!({})));
    }

    #[test]
    fn only_a_job_that_no_kubelet_has_seen_is_repeated() {
        let is_repeated = |pod: Value| Failure::of_job(String::new(), Some(&pod)).is_unnoticed;
        assert!(is_repeated(json!({"spec": {"nodeName": "w1"}, "status": {"phase": "Pending"}})));
        assert!(!is_repeated(
            json!({"spec": {"nodeName": "w1"}, "status": {"startTime": "2026-01-01T00:00:00Z"}})
        ));
        assert!(!is_repeated(json!({"spec": {}, "status": {"phase": "Pending"}})));
    }
}
