//! Finds what still depends on the keys that `finish` will reject, as far as the cluster can tell.

use std::collections::BTreeSet;

use cluster::kube::{ApiError, Client, ObjectPath};
use jiff::Timestamp;
use kubeadm::observed::node_object::created;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::aggregated::Backends;
use super::members::Members;
use super::record::{Record, patiently};
use super::workloads::{self, Workload};
use super::{Phase, Root, old_copies, tokens};

/// The label with the day on which the token of a Secret was last used.
const LAST_USED: &str = "kubernetes.io/legacy-token-last-used";
/// The maximum number of names listed in one message.
const MOST_NAMED: usize = 10;

/// Everything that still needs the replaced keys. Objects are named as `namespace/name`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dependents {
    /// Worker nodes that have not yet switched to the new CA.
    pub workers: Vec<String>,
    /// The Windows nodes among `workers`.
    pub windows: Vec<String>,
    /// Pods that may have read only the replaced CA, or a token of the replaced key.
    pub pods: Vec<StalePod>,
    /// Secrets with a token of the replaced key, and the day on which it was last used.
    pub tokens: Vec<(String, Option<String>)>,
    /// The Secrets of the bootstrap tokens that `finish` deletes.
    pub bootstrap_tokens: Vec<String>,
    /// Secrets and ConfigMaps that contain a replaced CA but not its successor. They may or may not be in use.
    pub copies: Vec<String>,
    /// Users that have permissions, and may have a certificate of the replaced CA.
    pub users: BTreeSet<String>,
}

/// A Pod that was created before the new keys were in use.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StalePod {
    pub name: String,
    pub node: String,
    /// The workload that recreates the Pod, if it can be restarted.
    #[serde(skip)]
    pub(super) workload: Option<Workload>,
}

/// What to do with Windows nodes, if there are any.
pub(super) fn about_windows(nodes: &[String]) -> Option<String> {
    let title = "Windows nodes, which cannot follow (reset and remove them before `finish`, and join them again afterwards)";
    sentence(title, nodes.iter().cloned())
}

impl Dependents {
    pub(super) async fn observe(
        client: &Client,
        record: &Record,
        members: &Members,
        now: Timestamp,
    ) -> Result<Self, ApiError> {
        let observe = async || {
            let pods = stale_pods(client, record, now).await?;
            let (workers, windows) = (members.workers_behind.clone(), members.windows_behind.clone());
            let mut found = Self { workers, windows, pods, ..Self::default() };
            for kind in ["Secret", "ConfigMap"] {
                let visit = |object| found.look_at(kind, &object, record);
                client.for_each(&ObjectPath::collection("v1", kind, "")?, visit).await?;
            }
            if record.cas.contains_key(&Root::Cluster) {
                for kind in ["ClusterRoleBinding", "RoleBinding"] {
                    let path = ObjectPath::collection("rbac.authorization.k8s.io/v1", kind, "")?;
                    client.for_each(&path, |binding| found.users.extend(people(&binding))).await?;
                }
            }
            Ok(found)
        };
        patiently(observe).await
    }

    fn look_at(&mut self, kind: &str, object: &Value, record: &Record) {
        if record.token_keys.as_ref().is_some_and(|ids| tokens::is_of_another_key(object, &ids.to)) {
            let last_used = object["metadata"]["labels"][LAST_USED].as_str().map(str::to_owned);
            self.tokens.push((name_of(object), last_used));
        }
        let ends_tokens = record.cas.contains_key(&Root::Cluster) && !record.is_aborted;
        if ends_tokens && tokens::is_earlier_bootstrap_token(object, record.began) {
            self.bootstrap_tokens.push(name_of(object));
        }
        let mut values =
            object["data"].as_object().into_iter().flatten().filter_map(|(_, value)| value.as_str());
        if values.any(|value| old_copies::has_only_replaced_ca(value, kind == "Secret", record)) {
            self.copies.push(format!("{kind} {}", name_of(object)));
        }
    }

    /// Removes the Pods that `finish` will restart, and returns their workloads: kubeadm's add-ons, or all with
    /// `takes_all`.
    pub(super) fn take_workloads(&mut self, takes_all: bool) -> BTreeSet<Workload> {
        let is_taken =
            |pod: &mut StalePod| pod.workload.as_ref().is_some_and(|it| takes_all || it.is_add_on());
        self.pods.extract_if(.., is_taken).filter_map(|pod| pod.workload).collect()
    }

    /// Returns a message for each kind of dependent that blocks `finish`.
    pub fn blocking(&self) -> Vec<String> {
        let token = |(name, last_used): &(String, Option<String>)| match last_used {
            Some(day) => format!("{name} (last used {day})"),
            None => name.clone(),
        };
        let sentences = [
            sentence("worker nodes that have not followed", self.workers.iter().cloned()),
            about_windows(&self.windows),
            sentence("Pods from before the new keys", self.pods.iter().map(|pod| pod.name.clone())),
            sentence("Secrets with a token of the replaced key", self.tokens.iter().map(token)),
        ];
        sentences.into_iter().flatten().collect()
    }

    /// Returns a message for each kind of dependent that only might lose access.
    pub fn possible(&self) -> Vec<String> {
        let sentences = [
            sentence(
                "bootstrap tokens from before the rotation, which `finish` deletes",
                self.bootstrap_tokens.iter().cloned(),
            ),
            sentence("objects that contain only a replaced CA", self.copies.iter().cloned()),
            sentence(
                "users that may have a certificate of the replaced CA",
                self.users.iter().map(|it| format!("{it:?}")),
            ),
        ];
        sentences.into_iter().flatten().collect()
    }
}

/// Formats `what (N): a, b, and 5 more`. Returns `None` if there are no names.
pub(super) fn sentence(what: &str, names: impl ExactSizeIterator<Item = String>) -> Option<String> {
    let count = names.len();
    let named: Vec<String> = names.take(MOST_NAMED).collect();
    let more = if count > MOST_NAMED { format!(", and {} more", count - MOST_NAMED) } else { String::new() };
    (count > 0).then(|| format!("{what} ({count}): {}{more}", named.join(", ")))
}

/// `namespace/name`, or the name of an object without a namespace.
pub(super) fn name_of(object: &Value) -> String {
    let parts = ["namespace", "name"].map(|field| object["metadata"][field].as_str());
    parts.into_iter().flatten().collect::<Vec<_>>().join("/")
}

/// The Pods that may still need the replaced keys.
pub(super) async fn stale_pods(
    client: &Client,
    record: &Record,
    now: Timestamp,
) -> Result<Vec<StalePod>, ApiError> {
    let deployments = workloads::deployments_by_replica_set(client).await?;
    let backends = if record.cas.contains_key(&Root::FrontProxy) {
        Backends::observe(client).await?
    } else {
        Backends::default()
    };
    let mut pods = Vec::new();
    let visit = |pod: Value| {
        if is_stale(&pod, record, now) || backends.contain(&pod) && is_from_before(&pod, record, now) {
            let node = pod["spec"]["nodeName"].as_str().unwrap_or_default().to_owned();
            pods.push(StalePod { name: name_of(&pod), node, workload: Workload::of(&pod, &deployments) });
        }
    };
    client.for_each(&ObjectPath::collection("v1", "Pod", "")?, visit).await?;
    Ok(pods)
}

/// Whether a Pod may still need a replaced key. Many clients read the CA only at startup. Some do so with their token, which the
/// API server accepts for a year, and network plugins copy theirs to the node.
pub(super) fn is_stale(pod: &Value, record: &Record, now: Timestamp) -> bool {
    let volumes = pod["spec"]["volumes"].as_array().into_iter().flatten();
    let mut sources = volumes.flat_map(|volume| volume["projected"]["sources"].as_array()).flatten();
    // After an abort, Pods lack the old CA only if a controller manager has published the new one alone.
    let may_lack_ca =
        record.cas.contains_key(&Root::Cluster) && (!record.is_aborted || record.furthest >= Phase::Refuse);
    sources.any(|source| source.get("serviceAccountToken").is_some())
        && is_from_before(pod, record, now)
        && (may_lack_ca || record.token_keys.is_some())
}

/// Whether a Pod has been running since before the new keys began to sign.
fn is_from_before(pod: &Value, record: &Record, now: Timestamp) -> bool {
    let has_ended = matches!(pod["status"]["phase"].as_str(), Some("Succeeded" | "Failed"));
    !has_ended
        && !record.has_marked(pod)
        && created(pod).is_none_or(|it| it <= record.signed_at.unwrap_or(now))
}

/// Returns the users in a binding that are not Kubernetes components.
fn people(binding: &Value) -> impl Iterator<Item = String> {
    let subjects =
        binding["subjects"].as_array().into_iter().flatten().filter(|subject| subject["kind"] == "User");
    let names = subjects.filter_map(|subject| subject["name"].as_str());
    names
        .filter(|name| !name.starts_with("system:") && *name != "kube-apiserver-kubelet-client")
        .map(str::to_owned)
}
