//! Restarts Deployments, DaemonSets and StatefulSets like `kubectl rollout restart`, but only once per rotation.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cluster::artifacts::ca_rotation::ANNOTATION;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use kubeadm::Context;
use kubeadm::context::event::Item;
use serde_json::{Value, json};

use super::dependents::{name_of, sentence, stale_pods};
use super::record::{Record, patiently};

/// Timeout for a rollout in which no further Pod is replaced.
const ROLLOUT_TIMEOUT: Duration = Duration::from_secs(300);
const API_VERSION: &str = "apps/v1";
/// The add-ons that kubeadm installs.
const ADD_ONS: [(&str, &str); 2] = [("DaemonSet", "kube-proxy"), ("Deployment", "coredns")];

/// A controller that replaces its Pods when its template changes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Workload {
    kind: &'static str,
    namespace: String,
    name: String,
}

impl Workload {
    /// The workload of a Pod.
    pub fn of(pod: &Value, deployments: &BTreeMap<String, String>) -> Option<Self> {
        let namespace = pod["metadata"]["namespace"].as_str()?.to_owned();
        let (kind, name) = match controller(pod)? {
            ("ReplicaSet", name) => ("Deployment", deployments.get(&format!("{namespace}/{name}"))?.as_str()),
            ("DaemonSet", name) => ("DaemonSet", name),
            ("StatefulSet", name) => ("StatefulSet", name),
            _ => return None,
        };
        Some(Self { kind, namespace, name: name.to_owned() })
    }

    /// Whether the workload is one of kubeadm's add-ons.
    pub fn is_add_on(&self) -> bool {
        self.namespace == KUBE_SYSTEM && ADD_ONS.contains(&(self.kind, &self.name))
    }
}

/// Kind and name of the built-in controller of an object.
fn controller(object: &Value) -> Option<(&str, &str)> {
    let mut owners = object["metadata"]["ownerReferences"].as_array()?.iter();
    let owner = owners.find(|owner| owner["controller"] == true && owner["apiVersion"] == API_VERSION)?;
    Some((owner["kind"].as_str()?, owner["name"].as_str()?))
}

/// The names of Deployments, by `namespace/name` of their ReplicaSets.
pub(super) async fn deployments_by_replica_set(
    client: &Client,
) -> Result<BTreeMap<String, String>, ApiError> {
    let mut found = BTreeMap::new();
    let visit = |set: Value| {
        if let Some(("Deployment", name)) = controller(&set) {
            found.insert(name_of(&set), name.to_owned());
        }
    };
    client.for_each(&ObjectPath::collection(API_VERSION, "ReplicaSet", "")?, visit).await?;
    Ok(found)
}

/// Restarts workloads and waits until their old Pods are gone, except those on `lost_nodes`. Returns a message about
/// any old Pods that remain.
pub(super) async fn restart(
    context: Context<'_>,
    client: &Client,
    record: &Record,
    workloads: &BTreeSet<Workload>,
    lost_nodes: &[String],
) -> Result<Vec<String>, ApiError> {
    let patch =
        json!({ "spec": { "template": { "metadata": { "annotations": { ANNOTATION: record.mark() } } } } });
    for Workload { kind, namespace, name } in workloads {
        let path = ObjectPath::collection(API_VERSION, kind, namespace)?.named(name);
        match patiently(async || client.patch_strategic(&path, &patch).await).await {
            Err(e) if e.is_not_found() => continue,
            patched => patched?,
        };
        let message = format!("Restarting {}", path.display());
        context.tell(Item::new("workload", path.display(), "restarted", message).into());
    }
    let (mut deadline, mut poll, mut fewest) =
        (Deadline::after(ROLLOUT_TIMEOUT), Poll::patient(), usize::MAX);
    loop {
        let mut pods = patiently(async || stale_pods(client, record, context.clock.now()).await).await?;
        pods.retain(|pod| {
            pod.workload.as_ref().is_some_and(|it| workloads.contains(it)) && !lost_nodes.contains(&pod.node)
        });
        if pods.len() < fewest {
            (fewest, deadline) = (pods.len(), Deadline::after(ROLLOUT_TIMEOUT));
        }
        if pods.is_empty() || !poll.pause(deadline).await {
            let names = pods.into_iter().map(|pod| pod.name);
            return Ok(sentence("Pods that their workloads have not replaced", names).into_iter().collect());
        }
    }
}
