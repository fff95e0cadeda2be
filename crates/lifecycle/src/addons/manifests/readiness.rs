//! Decides whether applied objects are ready. This is the only rule for waiting, for manifests and for the objects of charts.

use cluster::kube::{ApiError, ObjectPath};
use kubeadm::actions::cluster::stalled_rollout::{continue_rollout, node_of};
use kubeadm::config::object_file::kind;
use kubeadm::network::{Kubelet, trouble};
use kubeadm::observed::node_object::{condition, is_ready};
use kubeadm::secrets;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Cluster, DEFINITION, ObjectId};

/// The groups and kinds that are awaited. Load balancers, claims and custom resources may depend on a later entry, on a Pod that
/// runs only at night, or on something outside the cluster.
const AWAITED: [(&str, &str); 7] = [
    ("apiextensions.k8s.io", DEFINITION),
    ("apiregistration.k8s.io", "APIService"),
    ("apps", "DaemonSet"),
    ("apps", "Deployment"),
    ("apps", "StatefulSet"),
    ("batch", "Job"),
    ("", "Pod"),
];

/// What keeps an entry from being finished.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Obstacle {
    /// The object that is not applied, ready or deleted.
    pub object: ObjectId,
    /// Why, without secrets.
    pub reason: String,
    /// Whether waiting is pointless.
    pub is_lasting: bool,
}

impl Cluster {
    /// A Job that `may_vanish` is no obstacle if it does not exist, unless it is known to have failed.
    pub(super) async fn first_obstacle(
        &mut self,
        objects: &[ObjectId],
        may_vanish: fn(&ObjectId) -> bool,
    ) -> Option<Obstacle> {
        for id in objects.iter().filter(|id| is_awaited(id)) {
            let found = self.unreadiness(id, may_vanish(id)).await;
            let found = found.unwrap_or_else(|error| Some((error.cause(), false)));
            if let Some((reason, is_lasting)) = found {
                return Some(Obstacle {
                    object: id.clone(),
                    reason: secrets::text(&reason).trim_end().into(),
                    is_lasting,
                });
            }
        }
        None
    }

    /// Why an object is not ready, and whether it never will be.
    async fn unreadiness(
        &mut self,
        id: &ObjectId,
        may_vanish: bool,
    ) -> Result<Option<(String, bool)>, ApiError> {
        let Some((_, object)) = self.find(id).await? else {
            if !may_vanish {
                return Ok(Some(("it has been deleted".into(), true)));
            }
            return Ok(self
                .failure_of_vanished(id)
                .await?
                .map(|failure| (format!("it has failed: {failure}"), true)));
        };
        if let Some(failure) =
            condition(&object, "Failed").filter(|it| id.kind == "Job" && it["status"] == "True")
        {
            return Ok(Some((
                format!("it has failed: {}", failure["message"].as_str().unwrap_or_default()),
                true,
            )));
        }
        let lost_pods = if id.kind == "DaemonSet" { self.lost_pods(id, &object).await? } else { 0 };
        let Some(reason) = shortfall(&object, lost_pods) else { return Ok(None) };
        if lost_pods > 0 {
            continue_rollout(&self.client, &object).await?;
        }
        let cause = match self.trouble_of_pods(id, &object).await? {
            None => self.refusal_of_pods(id, &object).await?,
            found => found,
        };
        Ok(Some((reason + &cause.map(|cause| format!("; {cause}")).unwrap_or_default(), false)))
    }

    /// How many Pods of a DaemonSet are on lost nodes.
    async fn lost_pods(&self, id: &ObjectId, daemon_set: &Value) -> Result<u64, ApiError> {
        let lost =
            |node: Value| (Kubelet::of(&node) == Kubelet::Lost).then(|| node["metadata"]["name"].clone());
        let nodes = self.client.summarize(&ObjectPath::collection("v1", "Node", "")?, None, lost).await?;
        let is_lost = |pod: Value| {
            (pod["metadata"]["ownerReferences"][0]["uid"] == daemon_set["metadata"]["uid"]
                && nodes.contains(node_of(&pod)))
            .then_some(())
        };
        if nodes.is_empty() {
            return Ok(0);
        }
        Ok(self
            .client
            .summarize(&ObjectPath::collection("v1", "Pod", &id.namespace)?, None, is_lost)
            .await?
            .len() as u64)
    }

    async fn trouble_of_pods(&self, id: &ObjectId, workload: &Value) -> Result<Option<String>, ApiError> {
        if id.kind == "Pod" {
            return Ok(Some(trouble(workload)));
        }
        let Some(labels) = workload["spec"]["selector"]["matchLabels"].as_object() else { return Ok(None) };
        let terms: Vec<String> =
            labels.iter().filter_map(|(name, value)| Some(format!("{name}={}", value.as_str()?))).collect();
        let selector = format!("labelSelector={}", terms.join(","));
        let pods =
            self.client.sample(&ObjectPath::collection("v1", "Pod", &id.namespace)?, Some(&selector)).await?;
        Ok(pods
            .iter()
            .find(|pod| !is_ready(pod) && pod["metadata"]["deletionTimestamp"].is_null())
            .map(trouble))
    }

    /// Why the controller of a workload cannot create its Pods, such as a quota or Pod security.
    async fn refusal_of_pods(&self, id: &ObjectId, workload: &Value) -> Result<Option<String>, ApiError> {
        let message = |found: &Value| found["message"].as_str().map(str::to_owned);
        if id.kind == "Deployment" || id.namespace.is_empty() {
            return Ok(condition(workload, "ReplicaFailure").and_then(message));
        }
        let uid = workload["metadata"]["uid"].as_str().unwrap_or_default();
        let selector = format!("fieldSelector=involvedObject.uid={uid},reason=FailedCreate");
        let events = self
            .client
            .sample(&ObjectPath::collection("v1", "Event", &id.namespace)?, Some(&selector))
            .await?;
        Ok(events.iter().max_by_key(|event| event["lastTimestamp"].as_str()).and_then(message))
    }
}

fn is_awaited(id: &ObjectId) -> bool {
    AWAITED.contains(&(id.group(), &id.kind))
}

/// What an object lacks to be ready. The Pods of a DaemonSet on lost nodes cannot become ready.
fn shortfall(object: &Value, lost_pods: u64) -> Option<String> {
    let status = |field: &str| object["status"][field].as_u64().unwrap_or_default();
    let lacks = |name: &str| {
        let found = condition(object, name);
        let message = found
            .and_then(|it| it["message"].as_str())
            .map(|message| format!(": {message}"))
            .unwrap_or_default();
        found.is_none_or(|it| it["status"] != "True").then(|| format!("it is not {name}{message}"))
    };
    let (spec, replicas) = (&object["spec"], object["spec"]["replicas"].as_u64().unwrap_or(1));
    let strategy = &spec["updateStrategy"];
    let is_rolled = strategy["type"] != "OnDelete"
        && strategy["rollingUpdate"]["partition"].as_u64().unwrap_or_default() == 0
        && spec["paused"] != true;
    let (wanted, updated, available) = match kind(object) {
        DEFINITION => return lacks("Established"),
        "APIService" => return lacks("Available"),
        "Job" => return lacks("Complete").filter(|_| spec["suspend"] != true),
        "Pod" => return lacks("Ready").filter(|_| object["status"]["phase"] != "Succeeded"),
        "DaemonSet" => (
            status("desiredNumberScheduled")
                .saturating_sub(lost_pods.saturating_sub(status("numberMisscheduled"))),
            status("updatedNumberScheduled"),
            status("numberAvailable"),
        ),
        "Deployment" | "StatefulSet" => {
            // Pods of the former template count as available too.
            let former =
                if is_rolled { status("replicas").saturating_sub(status("updatedReplicas")) } else { 0 };
            (replicas, status("updatedReplicas"), status("availableReplicas").saturating_sub(former))
        }
        _ => return None,
    };
    if object["metadata"]["generation"].as_u64() > Some(status("observedGeneration")) {
        return Some("its controller has not seen the change yet".into());
    }
    let ready = if is_rolled { updated.min(available) } else { available };
    (ready < wanted).then(|| format!("{ready} of {wanted} Pods are ready"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn workload(kind: &str, mut status: Value) -> Value {
        status["observedGeneration"] = 2.into();
        json!({ "apiVersion": "apps/v1", "kind": kind, "metadata": { "generation": 2 }, "spec": { "replicas": 1 }, "status": status })
    }

    #[test]
    fn a_former_pod_does_not_make_a_rollout_ready() {
        let stuck =
            workload("Deployment", json!({ "replicas": 2, "updatedReplicas": 1, "availableReplicas": 1 }));
        assert_eq!(shortfall(&stuck, 0).as_deref(), Some("0 of 1 Pods are ready"));
        let mut done =
            workload("Deployment", json!({ "replicas": 1, "updatedReplicas": 1, "availableReplicas": 1 }));
        assert_eq!(shortfall(&done, 0), None);
        done["metadata"]["generation"] = 3.into();
        assert!(shortfall(&done, 0).is_some());
    }

    #[test]
    fn neither_custom_resources_nor_load_balancers_nor_claims_are_awaited() {
        let awaits = |(api_version, kind)| {
            is_awaited(&ObjectId::of(&json!({ "apiVersion": api_version, "kind": kind })))
        };
        let others = [
            ("cert-manager.io/v1", "Certificate"),
            ("apps.kruise.io/v1alpha1", "DaemonSet"),
            ("v1", "Service"),
            ("v1", "PersistentVolumeClaim"),
        ];
        assert_eq!(others.map(awaits), [false; 4]);
        assert_eq!([("apps/v1", "DaemonSet"), ("batch/v1", "Job"), ("v1", "Pod")].map(awaits), [true; 3]);
    }

    #[test]
    fn a_daemon_set_does_not_wait_for_a_lost_node() {
        let object = workload(
            "DaemonSet",
            json!({ "desiredNumberScheduled": 3, "updatedNumberScheduled": 3, "numberAvailable": 2 }),
        );
        assert_eq!([0, 1].map(|lost_pods| shortfall(&object, lost_pods).is_none()), [false, true]);
    }
}
