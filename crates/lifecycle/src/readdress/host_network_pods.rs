//! Restarts the Pods on the host's network of a node that has moved.
//!
//! A Pod is stopped in the container runtime, and the kubelet starts it again, as after a reboot. It is never evicted, because its
//! successor would have to be admitted, and an admission webhook may be unreachable without the very Pod: Flannel's, or kube-proxy's.
//! A dry run of the successor would not show that, because the webhook may still work until the Pod has ended.

use cluster::api::internal::Timeouts;
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use cri::{Limits, Runtime};
use kubeadm::actions::error::ChangeError;
use kubeadm::actions::kubelet::service::restart_kubelet;
use kubeadm::actions::node::drain::check_eviction;
use kubeadm::actions::node::pod_stop::{is_sandbox_of, stop_sandbox};
use kubeadm::observed::kubelet_settings::KubeletSettings;
use kubeadm::observed::node_object::{controller, is_mirror, is_ready};
use kubeadm::{Context, Event};
use serde_json::Value;

use super::error::ReaddressError;
use super::note::MoveNote;
use super::objects::{TIMEOUT, namespace_and_name};

/// The running Pods of a node that share its network.
pub(super) async fn observe(client: &Client, node: &str) -> Result<Vec<Value>, ApiError> {
    let selector = format!("fieldSelector=spec.nodeName={node}");
    let runs = |pod: &Value| !matches!(pod["status"]["phase"].as_str(), Some("Succeeded" | "Failed"));
    let chosen = |pod: Value| (pod["spec"]["hostNetwork"] == true && runs(&pod)).then_some(pod);
    client.summarize(&ObjectPath::collection("v1", "Pod", "")?, Some(&selector), chosen).await
}

pub(super) fn not_restarted(source: ApiError) -> ReaddressError {
    ReaddressError::unconfirmed("its Pods cannot be restarted")(source)
}

/// Restarts the Pods that no earlier run of this move has restarted, and waits for those of DaemonSets.
pub(super) async fn restart(
    context: Context<'_>,
    client: &Client,
    node: &str,
    note: &mut MoveNote,
    mut pods: Vec<Value>,
) -> Result<(), ReaddressError> {
    let outdated =
        note.outdated_pods.get_or_insert_with(|| pods.iter().map(|pod| uid(pod).to_owned()).collect());
    pods.retain(|pod| outdated.contains(uid(pod)));
    note.save(context)?;
    let mut chosen = Vec::new();
    for pod in &pods {
        let [namespace, name] = namespace_and_name(pod);
        if is_mirror(pod) {
            // The static Pod keeps running without its mirror.
            let path = ObjectPath::collection("v1", "Pod", namespace).map_err(|e| not_restarted(e.into()))?;
            client.delete_at_once(&path.named(name)).await.map_err(not_restarted)?;
        } else if let Some(reason) = obstacle(client, pod).await? {
            context.tell(Event::unfinished(format!(
                "Pod {namespace}/{name} keeps the former address until you recreate it: {reason}"
            )));
        } else {
            chosen.push(pod);
        }
    }
    if chosen.is_empty() {
        return Ok(());
    }
    // The kubelet remembers a Pod's former address, its ConfigMaps, and how long its crashed containers must wait.
    restart_kubelet(context, Timeouts::default().kubelet_health_check).await?;
    let socket = KubeletSettings::observe(context.host).cri_socket(context.host);
    for pod in &chosen {
        let [namespace, name] = namespace_and_name(pod);
        context.say(format!("Restarting Pod {namespace}/{name}"));
        stop(&socket, pod).await.map_err(|source| ChangeError::Runtime {
            context: format!("Pod {namespace}/{name} cannot be stopped"),
            source,
        })?;
        note.outdated_pods.get_or_insert_default().remove(uid(pod));
        note.save(context)?;
    }
    chosen.retain(|pod| controller(pod).is_some_and(|it| it["kind"] == "DaemonSet"));
    wait(context, client, node, chosen).await
}

/// Why a Pod must not be stopped.
async fn obstacle(client: &Client, pod: &Value) -> Result<Option<String>, ChangeError> {
    match pod["spec"]["restartPolicy"].as_str() {
        Some(policy) if policy != "Always" => Ok(Some(format!("its restartPolicy is {policy}"))),
        _ => check_eviction(client, pod).await,
    }
}

async fn stop(socket: &str, pod: &Value) -> Result<(), cri::Error> {
    let runtime = Runtime::connect(socket, Limits::default()).await?;
    for sandbox in runtime.pod_sandboxes().await? {
        if sandbox.ready && is_sandbox_of(&sandbox, pod) {
            stop_sandbox(&runtime, &sandbox, Some(pod)).await?;
        }
    }
    Ok(())
}

async fn wait(
    context: Context<'_>,
    client: &Client,
    node: &str,
    mut awaited: Vec<&Value>,
) -> Result<(), ReaddressError> {
    let (deadline, mut poll) = (Deadline::after(TIMEOUT).told_to(&context.reporter), Poll::shared());
    while !awaited.is_empty() {
        if !poll.pause(deadline).await {
            context
                .tell(Event::warning("not all restarted Pods are ready yet; to see why: kubewright doctor"));
            break;
        }
        let present = observe(client, node).await.map_err(not_restarted)?;
        awaited.retain(|stopped| !present.iter().any(|pod| is_back(stopped, pod)));
    }
    Ok(())
}

/// Whether `pod` does the work of a stopped Pod with new containers. A rollout of its DaemonSet may have replaced the stopped Pod.
fn is_back(stopped: &Value, pod: &Value) -> bool {
    let former = container_ids(stopped);
    controller(pod) == controller(stopped)
        && is_ready(pod)
        && container_ids(pod).iter().all(|id| !former.contains(id))
}

fn container_ids(pod: &Value) -> Vec<&str> {
    let statuses = pod["status"]["containerStatuses"].as_array().into_iter().flatten();
    statuses.filter_map(|status| status["containerID"].as_str()).collect()
}

fn uid(pod: &Value) -> &str {
    pod["metadata"]["uid"].as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::api::Api;
    use serde_json::json;

    use super::*;

    fn pod(owner: &str, container: &str, ready: &str) -> Value {
        json!({
            "metadata": {
                "namespace": "kube-flannel",
                "name": "flannel",
                "ownerReferences": [{ "controller": true, "kind": "DaemonSet", "name": owner }],
            },
            "spec": { "restartPolicy": "Always" },
            "status": {
                "conditions": [{ "type": "Ready", "status": ready }],
                "containerStatuses": [{ "containerID": container }],
            },
        })
    }

    #[test]
    fn a_pod_is_back_when_new_containers_are_ready() {
        let check = |present: Value| is_back(&pod("flannel", "old", "True"), &present);
        assert!(check(pod("flannel", "new", "True")));
        assert!(!check(pod("flannel", "old", "True")));
        assert!(!check(pod("flannel", "new", "False")));
        assert!(!check(pod("other", "new", "True")));
    }

    #[tokio::test]
    async fn a_budget_is_asked_without_evicting_and_a_job_is_not_stopped() {
        let api = Api::reading(|_, eviction| {
            assert_eq!(eviction["deleteOptions"]["dryRun"], json!(["All"]));
            match eviction["metadata"]["name"].as_str() {
                Some("flannel") => (201, json!({})),
                _ => (
                    429,
                    json!({ "message": "budget", "details": { "causes": [{ "reason": "DisruptionBudget" }] } }),
                ),
            }
        });
        let (client, mut pod) = (api.client().await, pod("flannel", "old", "True"));
        assert_eq!(obstacle(&client, &pod).await.unwrap(), None);
        pod["metadata"]["name"] = "ingress".into();
        assert_eq!(obstacle(&client, &pod).await.unwrap().as_deref(), Some("budget"));
        pod["spec"]["restartPolicy"] = "Never".into();
        assert_eq!(obstacle(&client, &pod).await.unwrap().as_deref(), Some("its restartPolicy is Never"));
    }
}
