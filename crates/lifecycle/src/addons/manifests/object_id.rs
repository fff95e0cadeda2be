//! The identity of an object, and the order in which objects are applied.

use std::cmp::Ordering;
use std::fmt;

use kubeadm::config::object_file::rank;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The kind that defines other kinds.
pub const DEFINITION: &str = "CustomResourceDefinition";
/// Kinds that send the API server's requests to a workload, which must exist first.
const CALLERS: [&str; 3] = ["APIService", "MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"];

/// Names an object. All versions of an API group have the same objects, so the version is not compared.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ObjectId {
    /// The group and the version in which the object was applied.
    pub api_version: String,
    /// The kind, such as `Deployment`.
    pub kind: String,
    /// Empty for a kind without namespaces.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    /// The name in `metadata`.
    pub name: String,
}

impl ObjectId {
    /// The identity that an object states.
    pub fn of(object: &Value) -> Self {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        Self {
            api_version: text(&object["apiVersion"]),
            kind: text(&object["kind"]),
            namespace: text(&object["metadata"]["namespace"]),
            name: text(&object["metadata"]["name"]),
        }
    }

    /// An object that has only this identity.
    pub fn stub(&self) -> Value {
        let namespace = Some(&self.namespace).filter(|namespace| !namespace.is_empty());
        json!({ "apiVersion": self.api_version, "kind": self.kind, "metadata": { "name": self.name, "namespace": namespace } })
    }

    /// The API group; empty for the core group.
    pub fn group(&self) -> &str {
        self.api_version.split_once('/').map_or("", |(group, _)| group)
    }

    /// Objects are applied by ascending stage, and deleted by descending stage. Resources of other projects come last, because the
    /// workloads before them admit and finalize them.
    pub fn stage(&self) -> (bool, bool, usize) {
        let is_of_others = self.group().contains('.') && !self.group().ends_with(".k8s.io");
        (is_of_others, self.calls_workload(), rank(&self.kind))
    }

    /// Whether the object makes the API server call a workload. A Job or a hook often writes that workload's CA into it.
    pub fn calls_workload(&self) -> bool {
        CALLERS.contains(&self.kind.as_str())
    }

    /// Whether the object is a Job of Kubernetes, and not of another group.
    pub fn is_job(&self) -> bool {
        self.kind == "Job" && self.group() == "batch"
    }

    fn key(&self) -> [&str; 4] {
        [&self.kind, self.group(), &self.namespace, &self.name]
    }
}

impl PartialEq for ObjectId {
    fn eq(&self, other: &Self) -> bool {
        self.key() == other.key()
    }
}

impl Eq for ObjectId {}

impl PartialOrd for ObjectId {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for ObjectId {
    fn cmp(&self, other: &Self) -> Ordering {
        self.key().cmp(&other.key())
    }
}

impl fmt::Display for ObjectId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, namespace, name, .. } = self;
        if namespace.is_empty() { write!(f, "{kind} {name}") } else { write!(f, "{kind} {namespace}/{name}") }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(api_version: &str, kind: &str) -> ObjectId {
        ObjectId::of(&json!({ "apiVersion": api_version, "kind": kind, "metadata": { "name": "a" } }))
    }

    #[test]
    fn another_version_names_the_same_object_and_another_group_does_not() {
        assert_eq!(id("metallb.io/v1beta1", "BGPPeer"), id("metallb.io/v1beta2", "BGPPeer"));
        assert_ne!(id("metallb.io/v1", "BGPPeer"), id("crd.projectcalico.org/v1", "BGPPeer"));
    }

    #[test]
    fn a_custom_resource_follows_the_webhook_that_admits_it() {
        let expected = [
            id("v1", "Namespace"),
            id("apiextensions.k8s.io/v1", DEFINITION),
            id("networking.k8s.io/v1", "NetworkPolicy"),
            id("apps/v1", "Deployment"),
            id("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration"),
            id("metallb.io/v1beta1", "IPAddressPool"),
        ];
        assert!(expected.is_sorted_by(|one, next| one.stage() < next.stage()));
    }
}
