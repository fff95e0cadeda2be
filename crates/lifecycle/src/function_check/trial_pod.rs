//! The Pod of a check, and its Service.
//!
//! A Job owns both. It has a deadline, which a running check postpones. The cluster deletes the Job when it has ended, so a killed check
//! leaves nothing behind.

use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;
use std::time::Duration;

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use cri::{Image, Limits, Runtime};
use host::{Diagnostic, Observe};
use jiff::Timestamp;
use kubeadm::network::trouble;
use kubeadm::observed::kubelet_settings::KubeletSettings;
use kubeadm::observed::node_object::created;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::FunctionOutcome::{self, Fails, NotTried, Unknown};
use super::{delete_api_service, ensure_api_service, resources};

/// The beginning of the objects' name, and the name of the container.
const NAME: &str = "kubewright-check";
/// The seconds after which the cluster ends a Job whose deadline is not postponed.
const JOB_DEADLINE_SECONDS: i64 = 90;
/// The seconds that the Job has left when an attempt begins, at least.
const ATTEMPT_SECONDS: i64 = 60;
/// The seconds for which an ended Job stays, so that a check can read why its Pod has failed.
const JOB_AFTERLIFE_SECONDS: u32 = 5;
/// The timeout for the Job's controller to release the deleted Pod.
const DELETION_TIMEOUT: Duration = Duration::from_secs(5);
const LOG_TIMEOUT: Duration = Duration::from_secs(4);
/// Begins the reason for a Pod whose image the node cannot get.
pub(super) const LACKS_IMAGE: &str = "the node lacks its image";
/// Begins the reason for a Pod that admission has refused.
pub(super) const NOT_ADMITTED: &str = "admission control rejects it";
/// The waiting reasons of a container whose image the node lacks.
const IMAGE_REASONS: [&str; 3] = ["ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull"];

/// The Pod that a check is going to start.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrialPod {
    /// The name of the Job and of the Service.
    name: String,
    /// The node's sandbox image, or why its runtime could not be asked.
    image: Result<String, FunctionOutcome>,
}

/// A Pod that runs, with its Service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RunningPod {
    /// The runtime's ID of the container.
    pub container: String,
    pub address: IpAddr,
    pub service_name: String,
    pub service_address: IpAddr,
    /// Whether the API server has got the container's log from the kubelet.
    pub log: FunctionOutcome,
}

/// How the Pod gets to the node of this name.
#[derive(Clone, Copy)]
pub(super) enum PodPlacement<'a> {
    /// Its manifest names the node.
    Bound(&'a str),
    /// The scheduler places it, and so shows that it works.
    Scheduled(&'a str),
}

impl TrialPod {
    /// Chooses a new name, and an image that this node has.
    pub async fn choose(host: &dyn Observe) -> Self {
        let name = format!("{NAME}-{:08x}", RandomState::new().hash_one(()) >> 32);
        Self { name, image: find_image(host).await }
    }

    /// Whether an image was found. If not, choose again: the container runtime may have been starting.
    pub fn has_image(&self) -> bool {
        self.image.is_ok()
    }

    /// Creates what is missing of the Pod and the Service. The inner error says why the Pod does not run yet.
    pub(super) async fn ensure(
        &self,
        client: &Client,
        placement: PodPlacement<'_>,
    ) -> Result<Result<RunningPod, FunctionOutcome>, ApiError> {
        let image = match &self.image {
            Ok(image) => image,
            Err(outcome) => return Ok(Err(outcome.clone())),
        };
        let service_address = match self.ensure_objects(client, placement, image).await {
            Ok(Ok(address)) => address,
            Ok(Err(outcome)) => return Ok(Err(outcome)),
            Err(e) => return outcome_of_refusal(e).map(Err),
        };
        let Some(pod) = self.pods(client).await?.pop() else {
            let reason = last_warning(client, &self.name).await?;
            return Ok(Err(Fails(
                reason.unwrap_or_else(|| "the controller manager has not created it".into()),
            )));
        };
        let status = &pod["status"];
        let mut containers = status["containerStatuses"].as_array().into_iter().flatten();
        let container = containers.find(|it| it["name"] == NAME).unwrap_or(&Value::Null);
        let id = container["containerID"].as_str().and_then(|id| Some(id.split_once("://")?.1.to_owned()));
        let address = status["podIP"].as_str().and_then(|address| address.parse().ok());
        if let (true, Some(container), Some(address)) =
            (container["state"]["running"].is_object(), id, address)
        {
            let (service_name, log) = (self.name.clone(), read_log(client, &pod).await?);
            return Ok(Ok(RunningPod { container, address, service_name, service_address, log }));
        }
        let mut conditions = status["conditions"].as_array().into_iter().flatten();
        let is_node_full = status["reason"].as_str().is_some_and(|reason| reason.starts_with("OutOf"))
            || conditions.any(|it| it["reason"] == "Unschedulable");
        let lacks_image =
            IMAGE_REASONS.iter().any(|reason| container["state"]["waiting"]["reason"] == *reason);
        Ok(Err(if is_node_full {
            NotTried(format!("the node has no room for it: {}", trouble(&pod)))
        } else if lacks_image {
            NotTried(format!("{LACKS_IMAGE}: {}", trouble(&pod)))
        } else if pod["spec"]["nodeName"].is_null() {
            Fails("it is Pending, and not scheduled".into())
        } else if status["startTime"].is_null() && status["phase"] != "Failed" {
            Fails("it is Pending, and the kubelet has not started it".into())
        } else {
            let warning = last_warning(client, pod["metadata"]["name"].as_str().unwrap_or_default()).await?;
            Fails(warning.unwrap_or_else(|| trouble(&pod)))
        }))
    }

    async fn ensure_objects(
        &self,
        client: &Client,
        placement: PodPlacement<'_>,
        image: &str,
    ) -> Result<Result<IpAddr, FunctionOutcome>, ApiError> {
        let job = match client.find(&self.job_path()?).await? {
            Some(job) => {
                if let Some(patch) = postponement(&job, Timestamp::now()) {
                    // If this fails, the next attempt tries again, or creates the Job anew.
                    let _ = client.patch_merge(&self.job_path()?, &patch).await;
                }
                job
            }
            None => {
                // The Job's controller would report a refusal only as an event.
                let pod = self.manifest(KUBE_SYSTEM, placement, image, &limit_ranges(client).await?);
                if let Some(outcome) = refusal(client, &pod).await? {
                    return Ok(Err(outcome));
                }
                client.create(&job(&self.name, &pod["spec"])).await?
            }
        };
        let address = ensure_api_service(client, &self.name, Some(&job)).await?;
        Ok(address.ok_or_else(|| NotTried("the new Service has no cluster IP".into())))
    }

    /// Asks for the Pod in a dry run in the namespace `default`, because webhooks usually spare `kube-system`. One that refuses the
    /// Pod has responded.
    pub(super) async fn check_webhooks(
        &self,
        client: &Client,
        node: &str,
    ) -> Result<Option<FunctionOutcome>, ApiError> {
        let Ok(image) = &self.image else { return Ok(None) };
        Ok(Some(
            match refusal(client, &self.manifest("default", PodPlacement::Bound(node), image, &[])).await? {
                None | Some(NotTried(_)) => FunctionOutcome::Works,
                Some(failure) => failure,
            },
        ))
    }

    fn manifest(
        &self,
        namespace: &str,
        placement: PodPlacement<'_>,
        image: &str,
        limit_ranges: &[Value],
    ) -> Value {
        let metadata = json!({ "name": self.name, "namespace": namespace });
        json!({ "apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": pod_spec(placement, image, limit_ranges) })
    }

    /// Deletes the objects. If that fails, the cluster deletes them after the Job's deadline.
    pub async fn delete(&self, client: &Client) {
        let deletion = async {
            let Some(job) = client.find(&self.job_path()?).await? else { return Ok(()) };
            client.delete_with_dependents(&self.job_path()?, &job["metadata"]["uid"]).await?;
            delete_api_service(client, &self.name).await?;
            let (deadline, mut poll) = (Deadline::after(DELETION_TIMEOUT), Poll::local());
            while let Some(pod) = self.pods(client).await?.pop() {
                let name = pod["metadata"]["name"].as_str().unwrap_or_default();
                client.delete_at_once(&ObjectPath::collection("v1", "Pod", KUBE_SYSTEM)?.named(name)).await?;
                if !poll.pause(deadline).await {
                    break;
                }
            }
            Ok(())
        };
        let _: Result<(), ApiError> = deletion.await;
    }

    fn job_path(&self) -> Result<ObjectPath, ApiError> {
        Ok(ObjectPath::collection("batch/v1", "Job", KUBE_SYSTEM)?.named(&self.name))
    }

    /// The Pods of the Job, the newest last.
    async fn pods(&self, client: &Client) -> Result<Vec<Value>, ApiError> {
        let selector = format!("labelSelector=job-name={}", self.name);
        let mut pods =
            client.list(&ObjectPath::collection("v1", "Pod", KUBE_SYSTEM)?, Some(&selector)).await?;
        pods.sort_by_key(|pod| pod["metadata"]["creationTimestamp"].to_string());
        Ok(pods)
    }
}

/// Every Pod needs the sandbox image, so a node has it even without a registry.
async fn find_image(host: &dyn Observe) -> Result<String, FunctionOutcome> {
    if !host.facts().is_ok_and(|facts| facts.uid == 0) || host.windows().is_some() {
        return Err(NotTried("this needs root on a node with Linux".into()));
    }
    let endpoint = KubeletSettings::observe(host).cri_socket(host);
    let listed = async { Runtime::connect(&endpoint, Limits::default()).await?.images().await };
    let images = listed.await.map_err(|e| Unknown(Diagnostic::of(&e).one_line()))?;
    // Without the image, the Pod still shows whether the runtime can get one for its sandbox.
    Ok(sandbox_image(&images).unwrap_or_else(|| "pause".into()))
}

/// Runtimes pin the image that they use for sandboxes.
pub(super) fn sandbox_image(images: &[Image]) -> Option<String> {
    let is_pause =
        |reference: &&String| reference.rsplit('/').next().is_some_and(|name| name.contains("pause"));
    let named =
        images.iter().filter_map(|it| Some((it.pinned, it.tags.iter().chain(&it.digests).find(is_pause)?)));
    named.max().map(|(_, reference)| reference.clone())
}

/// If they may not be read, the dry run of the Pod shows whether they matter.
async fn limit_ranges(client: &Client) -> Result<Vec<Value>, ApiError> {
    match client.list(&ObjectPath::collection("v1", "LimitRange", KUBE_SYSTEM)?, None).await {
        Err(e) if e.is_forbidden() => Ok(Vec::new()),
        listed => listed,
    }
}

/// Why a dry run of a Pod is not admitted. A webhook may deny it with any status.
async fn refusal(client: &Client, pod: &Value) -> Result<Option<FunctionOutcome>, ApiError> {
    match client.dry_run(pod).await {
        Ok(_) => Ok(None),
        Err(ApiError::Status { code: ..500, message, .. }) => Ok(Some(not_admitted(&message))),
        Err(e) => outcome_of_refusal(e).map(Some),
    }
}

fn not_admitted(message: &str) -> FunctionOutcome {
    NotTried(format!("{NOT_ADMITTED}: {message}"))
}

/// Admission may forbid the objects, which is no fault. An API server that cannot reach a webhook reports an error of its own.
fn outcome_of_refusal(error: ApiError) -> Result<FunctionOutcome, ApiError> {
    match error {
        ApiError::Status { code: 400 | 403 | 422, message, .. } => Ok(not_admitted(&message)),
        ApiError::Status { code: 500, message, .. } => Ok(Fails(message)),
        other => Err(other),
    }
}

/// `kubectl logs`, `exec` and `port-forward` all take the way from the API server to the kubelet.
async fn read_log(client: &Client, pod: &Value) -> Result<FunctionOutcome, ApiError> {
    let name = pod["metadata"]["name"].as_str().unwrap_or_default();
    let path = ObjectPath::collection("v1", "Pod", KUBE_SYSTEM)?.named(name).path();
    // An API server waits half a minute for a kubelet behind a firewall.
    Ok(match timeout(LOG_TIMEOUT, client.text(&format!("{path}/log?container={NAME}&tailLines=1"))).await {
        Ok(Ok(_)) => FunctionOutcome::Works,
        Ok(Err(e)) if e.is_forbidden() => NotTried(e.cause()),
        Ok(Err(e)) => Fails(kubeadm::secrets::text(&e.cause())),
        Err(_) => Fails("the API server gets no response from the kubelet".into()),
    })
}

/// The latest warning about an object of `kube-system`.
async fn last_warning(client: &Client, name: &str) -> Result<Option<String>, ApiError> {
    let selector = format!("fieldSelector=type=Warning,involvedObject.name={name}");
    let events = client.list(&ObjectPath::collection("v1", "Event", KUBE_SYSTEM)?, Some(&selector)).await?;
    let last = events.iter().max_by_key(|event| event["lastTimestamp"].as_str());
    Ok(last.and_then(|event| event["message"].as_str()).map(|text| kubeadm::secrets::text(text.trim())))
}

fn job(name: &str, pod_spec: &Value) -> Value {
    json!({
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": { "name": name, "namespace": KUBE_SYSTEM },
        "spec": {
            "backoffLimit": 0,
            "activeDeadlineSeconds": JOB_DEADLINE_SECONDS,
            "ttlSecondsAfterFinished": JOB_AFTERLIFE_SECONDS,
            "template": { "spec": pod_spec },
        },
    })
}

/// The patch for a Job that would end soon. Nothing can be sent from a Pod that ends, so what has failed until then would count as not tried.
pub(super) fn postponement(job: &Value, now: Timestamp) -> Option<Value> {
    let age = now.duration_since(created(job)?).as_secs();
    let is_due = job["spec"]["activeDeadlineSeconds"].as_i64()? < age + ATTEMPT_SECONDS;
    is_due.then(|| json!({ "spec": { "activeDeadlineSeconds": age + JOB_DEADLINE_SECONDS } }))
}

/// A Pod that passes restricted Pod security, fits on a node without free requests, and runs in spite of a cordon or taints.
fn pod_spec(placement: PodPlacement<'_>, image: &str, limit_ranges: &[Value]) -> Value {
    let mut spec = json!({
        "tolerations": [{ "operator": "Exists" }],
        "restartPolicy": "Never",
        "terminationGracePeriodSeconds": 1,
        "automountServiceAccountToken": false,
        "enableServiceLinks": false,
        "securityContext": { "runAsNonRoot": true, "runAsUser": 65535, "runAsGroup": 65535, "seccompProfile": { "type": "RuntimeDefault" } },
        "containers": [{
            "name": NAME,
            "image": image,
            "imagePullPolicy": "Never",
            "resources": resources::admitted_by(limit_ranges),
            "securityContext": { "allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true, "capabilities": { "drop": ["ALL"] } },
        }],
    });
    match placement {
        PodPlacement::Bound(node) => spec["nodeName"] = node.into(),
        PodPlacement::Scheduled(node) => {
            let term =
                json!({ "matchFields": [{ "key": "metadata.name", "operator": "In", "values": [node] }] });
            spec["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"] =
                json!({ "nodeSelectorTerms": [term] });
        }
    }
    spec
}
