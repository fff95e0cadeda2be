//! Continues the rolling update of a DaemonSet that lost nodes have stalled.
//!
//! The controller counts the Pod on a lost node against `maxUnavailable`, which is 1 by default. No kubelet ends that Pod, so the
//! controller updates no other node until the lost one is back.

use std::time::Duration;

use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use serde_json::Value;

use crate::observed::node_object::{condition, controller, is_ready};

/// The annotation of a DaemonSet that counts the changes of its template.
const TEMPLATE_GENERATION: &str = "deprecated.daemonset.template.generation";
/// The label of a Pod that says from which of these templates it was created.
const POD_GENERATION: &str = "pod-template-generation";

/// The timeout for replacing one Pod. The controller manager may just have restarted, and the node may have to pull the image.
const POD_TIMEOUT: Duration = Duration::from_secs(120);

/// A Pod of the DaemonSet.
struct DaemonPod {
    name: String,
    is_on_lost_node: bool,
    /// Whether the Pod is ready, and not being deleted.
    is_working: bool,
    is_outdated: bool,
}

/// Deletes one outdated Pod, if only lost nodes keep the controller from doing so. Call it repeatedly while waiting for the update.
pub async fn continue_rollout(client: &Client, daemon_set: &Value) -> Result<(), ApiError> {
    if !is_rolling(daemon_set) {
        return Ok(());
    }
    let pods = daemon_pods(client, daemon_set, &lost_nodes(client).await?).await?;
    match next_pod(daemon_set, &pods) {
        Some(pod) => client.delete(&pods_path(daemon_set)?.named(&pod.name)).await.map(drop),
        None => Ok(()),
    }
}

/// If the cluster has lost nodes, continues the update until no other node has an outdated Pod. Returns `false` if it gets no further.
pub async fn finish_rollout(client: &Client, path: &ObjectPath) -> Result<bool, ApiError> {
    let lost_nodes = lost_nodes(client).await?;
    if lost_nodes.is_empty() {
        return Ok(true);
    }
    let (mut poll, mut deadline, mut fewest) = (Poll::patient(), Deadline::after(POD_TIMEOUT), usize::MAX);
    while let Some(daemon_set) = client.find(path).await?.filter(has_rolling_updates) {
        let pods = daemon_pods(client, &daemon_set, &lost_nodes).await?;
        match pods.iter().filter(|pod| pod.is_outdated && !pod.is_on_lost_node).count() {
            0 => break,
            outdated if outdated < fewest => (deadline, fewest) = (Deadline::after(POD_TIMEOUT), outdated),
            _ => {}
        }
        continue_rollout(client, &daemon_set).await?;
        if !poll.pause(deadline).await {
            return Ok(false);
        }
    }
    Ok(true)
}

/// The names of the nodes whose kubelet does not report.
async fn lost_nodes(client: &Client) -> Result<Vec<Value>, ApiError> {
    let lost = |node: Value| {
        let is_lost = condition(&node, "Ready").is_some_and(|ready| ready["status"] == "Unknown");
        is_lost.then(|| node["metadata"]["name"].clone())
    };
    client.summarize(&ObjectPath::collection("v1", "Node", "")?, None, lost).await
}

async fn daemon_pods(
    client: &Client,
    daemon_set: &Value,
    lost_nodes: &[Value],
) -> Result<Vec<DaemonPod>, ApiError> {
    let metadata = &daemon_set["metadata"];
    let generation = &metadata["annotations"][TEMPLATE_GENERATION];
    let summary = |pod: Value| {
        controller(&pod).filter(|owner| owner["uid"] == metadata["uid"])?;
        Some(DaemonPod {
            name: pod["metadata"]["name"].as_str()?.to_owned(),
            is_on_lost_node: lost_nodes.contains(node_of(&pod)),
            is_working: is_ready(&pod) && pod["metadata"]["deletionTimestamp"].is_null(),
            is_outdated: generation.is_string() && pod["metadata"]["labels"][POD_GENERATION] != *generation,
        })
    };
    client.summarize(&pods_path(daemon_set)?, None, summary).await
}

/// The name of the node that a Pod of a DaemonSet is for, even if the scheduler could not place it there.
pub fn node_of(pod: &Value) -> &Value {
    let terms = &pod["spec"]["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]["nodeSelectorTerms"];
    pod["spec"].get("nodeName").unwrap_or(&terms[0]["matchFields"][0]["values"][0])
}

fn pods_path(daemon_set: &Value) -> Result<ObjectPath, ApiError> {
    Ok(ObjectPath::collection("v1", "Pod", daemon_set["metadata"]["namespace"].as_str().unwrap_or_default())?)
}

fn has_rolling_updates(daemon_set: &Value) -> bool {
    daemon_set["spec"]["updateStrategy"]["type"] == "RollingUpdate"
}

fn count(daemon_set: &Value, field: &str) -> u64 {
    daemon_set["status"][field].as_u64().unwrap_or_default()
}

fn is_rolling(daemon_set: &Value) -> bool {
    has_rolling_updates(daemon_set)
        && daemon_set["metadata"]["generation"] == daemon_set["status"]["observedGeneration"]
        && count(daemon_set, "updatedNumberScheduled") < count(daemon_set, "desiredNumberScheduled")
}

/// The next Pod is due only while those of all other nodes work, so a template that fails reaches one node.
fn next_pod<'a>(daemon_set: &Value, pods: &'a [DaemonPod]) -> Option<&'a DaemonPod> {
    let (lost, running): (Vec<_>, Vec<_>) = pods.iter().partition(|pod| pod.is_on_lost_node);
    let (lost, desired) = (lost.len() as u64, count(daemon_set, "desiredNumberScheduled"));
    let limit = &daemon_set["spec"]["updateStrategy"]["rollingUpdate"]["maxUnavailable"];
    let percentage =
        || Some((limit.as_str()?.strip_suffix('%')?.parse::<u64>().ok()? * desired).div_ceil(100));
    // With a limit of 0, the DaemonSet asks that no Pod ends before its successor works.
    let is_stalled = (1..=lost).contains(&limit.as_u64().or_else(percentage).unwrap_or(1));
    let expected = desired.saturating_sub(lost.saturating_sub(count(daemon_set, "numberMisscheduled")));
    let all_work = running.iter().all(|pod| pod.is_working)
        && running.len() as u64 >= expected
        && count(daemon_set, "numberAvailable") >= expected;
    running.into_iter().find(|pod| pod.is_outdated).filter(|_| is_stalled && all_work)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testbed::api::Api;

    /// The deletions in a cluster of the lost node `off`, and of `a` and `b`. Each Pod is given by its node, its generation, and
    /// whether it is ready.
    async fn deleted(limit: Value, pods: &[(&str, &str, &str)]) -> Vec<String> {
        let daemon_set = json!({
            "metadata": { "uid": "u", "namespace": "n", "generation": 2, "annotations": { TEMPLATE_GENERATION: "2" } },
            "spec": { "updateStrategy": { "type": "RollingUpdate", "rollingUpdate": { "maxUnavailable": limit } } },
            "status": { "observedGeneration": 2, "desiredNumberScheduled": 3, "numberAvailable": 2 },
        });
        let status = |ready: &str| json!({ "conditions": [{ "type": "Ready", "status": ready }] });
        let pod = |(node, generation, ready): &(&str, &str, &str)| {
            let owners = json!([{ "uid": "u", "controller": true }]);
            let metadata =
                json!({ "name": node, "labels": { POD_GENERATION: generation }, "ownerReferences": owners });
            json!({ "metadata": metadata, "spec": { "nodeName": node }, "status": status(ready) })
        };
        let pods = json!({ "items": pods.iter().map(pod).collect::<Vec<_>>() });
        let nodes = json!({ "items": [{ "metadata": { "name": "off" }, "status": status("Unknown") }] });
        let api =
            Api::start(move |request| (200, if request.contains("nodes") { &nodes } else { &pods }.clone()));
        continue_rollout(&api.client().await, &daemon_set).await.unwrap();
        let deletions = api.requests().into_iter().filter(|request| request.starts_with("DELETE"));
        deletions.filter_map(|request| Some(request.rsplit_once('/')?.1.to_owned())).collect()
    }

    #[tokio::test]
    async fn one_pod_is_replaced_at_a_time_and_only_if_the_controller_cannot() {
        const OFF: (&str, &str, &str) = ("off", "1", "False");
        let outdated = [OFF, ("a", "1", "True"), ("b", "1", "True")];
        assert_eq!(deleted(json!(1), &outdated).await, ["a"]);
        assert_eq!(deleted(json!("10%"), &[OFF, ("a", "2", "True"), ("b", "1", "True")]).await, ["b"]);
        for limit in [json!(0), json!(2), json!("50%")] {
            assert_eq!(deleted(limit, &outdated).await, [""; 0]);
        }
        assert_eq!(deleted(json!(1), &[OFF, ("a", "2", "False"), ("b", "1", "True")]).await, [""; 0]);
        assert_eq!(deleted(json!(1), &[OFF, ("b", "1", "True")]).await, [""; 0]);
        assert_eq!(deleted(json!(1), &outdated[1..]).await, [""; 0]);
    }
}
