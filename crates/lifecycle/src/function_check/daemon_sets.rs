//! The DaemonSets that should run on a node, and what the API server knows of their Pods there.

use std::collections::BTreeMap;

use cluster::kube::{ApiError, Client, ObjectPath};
use jiff::{SignedDuration, Timestamp};
use kubeadm::network::{DaemonPlacement, trouble};
use kubeadm::observed::node_object::controller;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::FunctionOutcome::{self, Fails, Unknown, Works};
use super::readiness::ReadinessProbe;

/// The label that all Pods of DaemonSets have.
const REVISION_LABEL: &str = "controller-revision-hash";
const POD_GENERATION_LABEL: &str = "pod-template-generation";
const TEMPLATE_GENERATION_ANNOTATION: &str = "deprecated.daemonset.template.generation";
/// A container whose last run was shorter may be crashing, and is then ready for a moment after each start.
const SHORT_RUN: SignedDuration = SignedDuration::from_secs(60);
/// How much longer than its last run such a container must have run.
const CRASH_MARGIN: SignedDuration = SignedDuration::from_secs(5);

/// A DaemonSet on one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct NodeDaemon {
    /// `NAMESPACE/NAME` of the DaemonSet.
    pub name: String,
    /// `Unknown` while the Pod is being replaced, or may be crashing.
    pub readiness: FunctionOutcome,
    /// `None` without a Pod.
    pub is_current: Option<bool>,
    /// The readiness probes of a ready Pod.
    pub probes: Vec<ReadinessProbe>,
}

/// The DaemonSets of a cluster, and summaries of their Pods.
#[derive(Default)]
pub(super) struct DaemonSets {
    by_name: BTreeMap<String, Value>,
    /// By node and DaemonSet.
    pods: BTreeMap<(String, String), DaemonPod>,
}

struct DaemonPod {
    is_leaving: bool,
    daemon: NodeDaemon,
}

impl DaemonSets {
    /// Reads the Pods of one node, or of all. Returns no DaemonSets to a kubelet, which may not list them.
    pub async fn observe(client: &Client, node: Option<&str>) -> Result<Self, ApiError> {
        let named = |object: Value| [(qualified(&object, &object["metadata"]), object)];
        let by_name =
            match client.summarize(&ObjectPath::collection("apps/v1", "DaemonSet", "")?, None, named).await {
                Err(e) if e.is_forbidden() => return Ok(Self::default()),
                listed => listed?.into_iter().collect(),
            };
        let (mut found, now) = (Self { by_name, pods: BTreeMap::new() }, Timestamp::now());
        let selector = match node {
            Some(node) => format!("fieldSelector=spec.nodeName={node}"),
            None => format!("labelSelector={REVISION_LABEL}"),
        };
        let pods = ObjectPath::collection("v1", "Pod", "")?;
        match client.scan(&pods, Some(&selector), |pod| found.add(&pod, now)).await {
            Err(e) if e.is_forbidden() => Ok(Self::default()),
            scanned => scanned.map(|()| found),
        }
    }

    /// Of two Pods during a rollout, the one that stays and is ready counts.
    fn add(&mut self, pod: &Value, now: Timestamp) {
        let Some(owner) = controller(pod).filter(|owner| owner["kind"] == "DaemonSet") else { return };
        let name = qualified(pod, owner);
        let (Some(set), Some(node)) = (self.by_name.get(&name), pod["spec"]["nodeName"].as_str()) else {
            return;
        };
        let is_leaving = pod["metadata"]["deletionTimestamp"].is_string();
        let readiness =
            if is_leaving { Unknown("its Pod is being replaced".into()) } else { readiness(pod, set, now) };
        // After a rollback, a Pod of an earlier generation is current again. Only the DaemonSet's status shows that.
        let is_current = !is_rolling_out(set)
            || pod["metadata"]["labels"][POD_GENERATION_LABEL]
                == set["metadata"]["annotations"][TEMPLATE_GENERATION_ANNOTATION];
        let probes = if readiness == Works { ReadinessProbe::all_of(pod) } else { Vec::new() };
        let daemon = NodeDaemon { name: name.clone(), readiness, is_current: Some(is_current), probes };
        let (key, new) = ((node.to_owned(), name), DaemonPod { is_leaving, daemon });
        let rank = |pod: &DaemonPod| (!pod.is_leaving, pod.daemon.readiness == Works);
        if self.pods.get(&key).is_none_or(|other| rank(other) < rank(&new)) {
            self.pods.insert(key, new);
        }
    }

    /// The DaemonSets that should run on a Node.
    pub fn on(&self, node: &Value) -> Vec<NodeDaemon> {
        let node_name = node["metadata"]["name"].as_str().unwrap_or_default();
        let daemon = |(name, set): (&String, &Value)| {
            let pod = self.pods.get(&(node_name.to_owned(), name.clone()));
            let is_meant = match DaemonPlacement::of(&set["spec"]["template"]["spec"], node) {
                DaemonPlacement::Starts => true,
                DaemonPlacement::MayStay => pod.is_some_and(|pod| !pod.is_leaving),
                DaemonPlacement::Elsewhere => false,
            };
            let missing = || NodeDaemon {
                name: name.clone(),
                readiness: Fails("it has no Pod on the node".into()),
                is_current: None,
                probes: Vec::new(),
            };
            (is_meant && set["metadata"]["deletionTimestamp"].is_null())
                .then(|| pod.map_or_else(missing, |pod| pod.daemon.clone()))
        };
        self.by_name.iter().filter_map(daemon).collect()
    }
}

/// The namespace of an object, and the name in a reference.
fn qualified(object: &Value, reference: &Value) -> String {
    let [namespace, name] = [&object["metadata"]["namespace"], &reference["name"]].map(Value::as_str);
    format!("{}/{}", namespace.unwrap_or_default(), name.unwrap_or_default())
}

fn is_rolling_out(set: &Value) -> bool {
    let count = |field: &str| set["status"][field].as_u64().unwrap_or_default();
    count("updatedNumberScheduled") < count("desiredNumberScheduled")
}

fn readiness(pod: &Value, set: &Value, now: Timestamp) -> FunctionOutcome {
    let items = |field: &str| pod["status"][field].as_array().into_iter().flatten();
    let containers = || items("initContainerStatuses").chain(items("containerStatuses"));
    if items("conditions").any(|it| it["type"] == "Ready" && it["status"] == "True") {
        return if items("containerStatuses").any(|it| may_be_crashing(it, now) == Some(true)) {
            Unknown("a container has only just been restarted".into())
        } else {
            Works
        };
    }
    let is_faultless = |container: &Value| {
        let reason = container["state"]["waiting"]["reason"].as_str();
        container["restartCount"] == 0
            && matches!(reason, None | Some("ContainerCreating" | "PodInitializing"))
    };
    let is_starting = pod["status"]["phase"] == "Pending" || is_rolling_out(set);
    if is_starting && pod["status"]["phase"] != "Failed" && containers().all(is_faultless) {
        Unknown("its Pod is starting".into())
    } else if pod["status"]["phase"] == "Running" && containers().all(|it| it["state"]["waiting"].is_null()) {
        Fails("its Pod runs, but is not ready".into())
    } else {
        Fails(kubeadm::secrets::text(&trouble(pod)))
    }
}

/// Whether a container has not yet outlived a short last run.
fn may_be_crashing(container: &Value, now: Timestamp) -> Option<bool> {
    let time = |value: &Value| value.as_str()?.parse::<Timestamp>().ok();
    let last = &container["lastState"]["terminated"];
    let lifetime = time(&last["finishedAt"])?.duration_since(time(&last["startedAt"])?);
    let age = now.duration_since(time(&container["state"]["running"]["startedAt"])?);
    // A reboot ends containers with the reason `Unknown`.
    Some(last["reason"] != "Unknown" && lifetime < SHORT_RUN && age < lifetime.saturating_add(CRASH_MARGIN))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The readiness and currency of the DaemonSet `n/a` on `w1`, after a change to it, its ready Pod or the Node.
    fn state(
        change: impl FnOnce(&mut Value, &mut Value, &mut Value),
    ) -> Option<(FunctionOutcome, Option<bool>)> {
        let mut set = json!({
            "metadata": { "annotations": { TEMPLATE_GENERATION_ANNOTATION: "2" } },
            "status": { "updatedNumberScheduled": 2, "desiredNumberScheduled": 2 },
        });
        let mut pod = json!({
            "metadata": {
                "namespace": "n",
                "labels": { POD_GENERATION_LABEL: "1" },
                "ownerReferences": [{ "kind": "DaemonSet", "name": "a", "controller": true }],
            },
            "spec": { "nodeName": "w1" },
            "status": { "phase": "Running", "conditions": [{ "type": "Ready", "status": "True" }] },
        });
        let mut node = json!({ "metadata": { "name": "w1" } });
        change(&mut set, &mut pod, &mut node);
        let mut sets = DaemonSets { by_name: [("n/a".into(), set)].into(), ..DaemonSets::default() };
        sets.add(&pod, "2027-01-01T00:01:00Z".parse().unwrap());
        sets.on(&node).pop().map(|daemon| (daemon.readiness, daemon.is_current))
    }

    #[test]
    fn a_daemon_set_counts_only_where_it_should_run() {
        let taint = || json!({ "taints": [{ "key": "gpu", "effect": "NoSchedule" }] });
        assert_eq!(state(|_, _, _| {}), Some((Works, Some(true))));
        assert!(matches!(state(|_, pod, _| *pod = Value::Null), Some((Fails(_), None))));
        assert_eq!(
            state(|set, _, _| set["spec"]["template"]["spec"]["nodeSelector"] = json!({ "a": "b" })),
            None
        );
        assert_eq!(state(|set, _, _| set["metadata"]["deletionTimestamp"] = json!("now")), None);
        assert_eq!(state(|_, pod, node| (*pod, node["spec"]) = (Value::Null, taint())), None);
        assert_eq!(state(|_, _, node| node["spec"] = taint()), Some((Works, Some(true))));
    }

    #[test]
    fn a_rollout_is_no_failure() {
        assert_eq!(
            state(|set, _, _| set["status"]["updatedNumberScheduled"] = json!(1)),
            Some((Works, Some(false)))
        );
        let pending = state(|_, pod, _| pod["status"] = json!({ "phase": "Pending" }));
        assert!(matches!(pending, Some((Unknown(_), _))));
        assert!(matches!(state(|_, pod, _| pod["status"]["conditions"] = json!([])), Some((Fails(_), _))));
    }

    #[test]
    fn a_crashing_container_does_not_count_as_ready_between_two_crashes() {
        let started = |time: &'static str| {
            let last = json!({ "startedAt": "2027-01-01T00:00:00Z", "finishedAt": "2027-01-01T00:00:03Z" });
            let container =
                json!({ "state": { "running": { "startedAt": time } }, "lastState": { "terminated": last } });
            state(|_, pod, _| pod["status"]["containerStatuses"] = json!([container])).unwrap().0
        };
        assert!(matches!(started("2027-01-01T00:00:58Z"), Unknown(_)));
        assert_eq!(started("2027-01-01T00:00:40Z"), Works);
    }
}
