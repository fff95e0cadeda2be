//! Takes the restored Pods off their nodes, whose names the spare hosts may get.
//!
//! No admission stands between a kubelet and a Pod that has its node, and a Pod's node cannot be changed. So each such Pod is
//! recreated without one. The new Pod keeps its name, its owner and all that webhooks have added. A Pod without a controller thus
//! survives, and a controller has nothing to create when the hold ends.

use cluster::kube::{ApiError, Deadline, ObjectPath, Poll};
use serde_json::{Value, json};

use super::PatientClient;
use crate::actions::error::ChangeError;
use crate::observed::node_object::is_mirror;
use crate::observed::workload_hold::WorkloadHold;
use crate::{Context, Event, secrets};

const FAILURE: &str = "cannot take the restored Pods off their nodes";
/// The fields of the metadata that a client may set.
const KEPT_METADATA: [&str; 7] =
    ["name", "generateName", "namespace", "labels", "annotations", "ownerReferences", "finalizers"];
/// Besides the node, the fields that admission derives from the PriorityClass, and those that a new Pod may not have.
const DROPPED_FIELDS: [&str; 4] = ["nodeName", "priority", "preemptionPolicy", "ephemeralContainers"];

/// A Pod that a kubelet would start. Those without a controller sort first: nothing else brings them back, and until the controller
/// manager runs, a quota counts each recreated Pod twice.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct BoundPod {
    has_controller: bool,
    namespace: String,
    name: String,
}

/// Recreates the Pods that the hold covers, and makes sure that none of them has a node any more.
pub(super) async fn unbind(
    context: Context<'_>,
    api: &PatientClient<'_>,
    hold: &WorkloadHold,
) -> Result<(), ChangeError> {
    let mut left_to_controllers = Vec::new();
    for pod in bound_pods(api, hold).await.map_err(ChangeError::api(FAILURE))? {
        let Some(reason) = recreate(api, &pod).await.map_err(ChangeError::api(FAILURE))? else { continue };
        if pod.has_controller {
            left_to_controllers.push(pod.namespace);
            continue;
        }
        context.tell(Event::warning(format!(
            "the practice cluster lacks the Pod {}/{}, which has no controller and was not admitted again: {}",
            pod.namespace,
            pod.name,
            secrets::text(&reason).trim_end()
        )));
    }
    if let count @ 1.. = left_to_controllers.len() {
        left_to_controllers.dedup();
        context.tell(Event::warning(format!(
            "{count} of the restored Pods with a controller could not be recreated, for example because of a ResourceQuota. Their \
             replacements lack what webhooks would add, such as sidecars. After you have started the workloads, run \
             `kubectl rollout restart` for those in: {}",
            left_to_controllers.join(", ")
        )));
    }
    match bound_pods(api, hold).await.map_err(ChangeError::api(FAILURE))?.first() {
        None => Ok(()),
        Some(BoundPod { namespace, name, .. }) => Err(ChangeError::Refused {
            reason: format!("{FAILURE}: the Pod {namespace}/{name} still has one"),
            help: "make sure that nothing else uses the API server of this host, and run the command again"
                .into(),
        }),
    }
}

async fn bound_pods(api: &PatientClient<'_>, hold: &WorkloadHold) -> Result<Vec<BoundPod>, ApiError> {
    let all = ObjectPath::collection("v1", "Pod", "")?;
    let summary = |pod: Value| {
        let metadata = &pod["metadata"];
        let name = metadata["name"].as_str()?;
        let namespace =
            metadata["namespace"].as_str().filter(|it| hold.covers_pod(it, name) && would_start(&pod))?;
        let mut owners = metadata["ownerReferences"].as_array().into_iter().flatten();
        Some(BoundPod {
            has_controller: owners.any(|owner| owner["controller"] == true),
            namespace: namespace.into(),
            name: name.into(),
        })
    };
    let mut pods = api.ask(async || api.client.summarize(&all, None, &summary).await).await?;
    pods.sort();
    Ok(pods)
}

/// A kubelet starts no Pod that has ended, is being deleted, or only mirrors a static Pod.
fn would_start(pod: &Value) -> bool {
    let has_ended = matches!(pod["status"]["phase"].as_str(), Some("Succeeded" | "Failed"));
    let is_deleted = !pod["metadata"]["deletionTimestamp"].is_null();
    pod["spec"]["nodeName"].is_string() && !has_ended && !is_deleted && !is_mirror(pod)
}

/// Returns the reason if admission refuses the new Pod, as after its namespace has got stricter rules.
async fn recreate(api: &PatientClient<'_>, pod: &BoundPod) -> Result<Option<String>, ApiError> {
    let (client, path) = (api.client, ObjectPath::collection("v1", "Pod", &pod.namespace)?.named(&pod.name));
    let Some(former) = api.ask(async || client.find(&path).await).await? else { return Ok(None) };
    if !former["metadata"]["finalizers"].is_null() {
        let patch = json!({ "metadata": { "finalizers": null } });
        api.ask(async || client.patch_merge(&path, &patch).await).await?;
    }
    api.ask(async || client.delete_at_once(&path).await).await?;
    let successor = without_node(&former);
    let is_verdict = |e: &ApiError| matches!(e, ApiError::Status { code: 400 | 403 | 404 | 422, .. });
    let may_pass = |e: &ApiError| !is_verdict(e) && !e.is_already_exists();
    let deadline = Deadline::after(api.timeout);
    match Poll::shared().retry_while(deadline, may_pass, async || client.create(&successor).await).await {
        Err(e) if is_verdict(&e) => Ok(Some(e.cause())),
        // The response to an earlier attempt may have been lost.
        Err(e) if !e.is_already_exists() => Err(e),
        _ => Ok(None),
    }
}

/// The Pod as it was before it got its node.
pub(super) fn without_node(pod: &Value) -> Value {
    let (mut metadata, mut spec) = (pod["metadata"].clone(), pod["spec"].clone());
    if let Some(fields) = metadata.as_object_mut() {
        fields.retain(|name, _| KEPT_METADATA.contains(&name.as_str()));
    }
    if let Some(fields) = spec.as_object_mut() {
        fields.retain(|name, _| !DROPPED_FIELDS.contains(&name.as_str()));
    }
    // The scheduler's choice has no manager.
    let mut managers = pod["metadata"]["managedFields"].as_array().into_iter().flatten();
    if managers.any(|manager| manager["fieldsV1"]["f:spec"].get("f:nodeName").is_some()) {
        pin(&mut spec, &pod["spec"]["nodeName"]);
    }
    json!({ "apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec })
}

/// Makes the scheduler choose the node that the Pod's author has named. Such a Pod has ignored the taints that only the scheduler obeys.
fn pin(spec: &mut Value, node: &Value) {
    let term = json!({ "matchFields": [{ "key": "metadata.name", "operator": "In", "values": [node] }] });
    spec["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"] =
        json!({ "nodeSelectorTerms": [term] });
    let mut tolerations = spec["tolerations"].as_array().cloned().unwrap_or_default();
    tolerations.push(json!({ "operator": "Exists", "effect": "NoSchedule" }));
    spec["tolerations"] = tolerations.into();
}
