//! The URL paths of API objects, from a table of the kinds that the program uses.

use std::borrow::Cow;

use serde_json::Value;
use thiserror::Error;

use super::ServedKind;

/// The URL path of an object cannot be determined.
#[derive(Debug, Error)]
pub enum PathError {
    /// The kind is not in the table.
    #[error("objects of kind {kind} ({api_version}) are not known")]
    UnknownKind { api_version: String, kind: String },
    /// The object has no name.
    #[error("an object of kind {kind} has no name")]
    NoName { kind: String },
}

struct Kind {
    api_version: &'static str,
    kind: &'static str,
    plural: &'static str,
    namespaced: bool,
}

const fn kind(api_version: &'static str, kind: &'static str, plural: &'static str, namespaced: bool) -> Kind {
    Kind { api_version, kind, plural, namespaced }
}

/// Every kind the program reads or writes.
const KINDS: [Kind; 36] = [
    kind("v1", "Namespace", "namespaces", false),
    kind("v1", "Node", "nodes", false),
    kind("v1", "Pod", "pods", true),
    kind("v1", "Secret", "secrets", true),
    kind("v1", "ConfigMap", "configmaps", true),
    kind("v1", "Service", "services", true),
    kind("v1", "Endpoints", "endpoints", true),
    kind("v1", "Event", "events", true),
    kind("v1", "ServiceAccount", "serviceaccounts", true),
    kind("v1", "PersistentVolume", "persistentvolumes", false),
    kind("v1", "PersistentVolumeClaim", "persistentvolumeclaims", true),
    kind("apps/v1", "Deployment", "deployments", true),
    kind("apps/v1", "ReplicaSet", "replicasets", true),
    kind("apps/v1", "StatefulSet", "statefulsets", true),
    kind("apps/v1", "DaemonSet", "daemonsets", true),
    kind("networking.k8s.io/v1", "NetworkPolicy", "networkpolicies", true),
    kind("cilium.io/v2", "CiliumNode", "ciliumnodes", false),
    kind("batch/v1", "Job", "jobs", true),
    kind("authentication.k8s.io/v1", "SelfSubjectReview", "selfsubjectreviews", false),
    kind("rbac.authorization.k8s.io/v1", "Role", "roles", true),
    kind("rbac.authorization.k8s.io/v1", "RoleBinding", "rolebindings", true),
    kind("rbac.authorization.k8s.io/v1", "ClusterRole", "clusterroles", false),
    kind("rbac.authorization.k8s.io/v1", "ClusterRoleBinding", "clusterrolebindings", false),
    kind("certificates.k8s.io/v1", "CertificateSigningRequest", "certificatesigningrequests", false),
    kind("coordination.k8s.io/v1", "Lease", "leases", true),
    kind("storage.k8s.io/v1", "CSINode", "csinodes", false),
    kind("storage.k8s.io/v1", "StorageClass", "storageclasses", false),
    kind("v1", "LimitRange", "limitranges", true),
    kind("policy/v1", "PodDisruptionBudget", "poddisruptionbudgets", true),
    kind("apiregistration.k8s.io/v1", "APIService", "apiservices", false),
    kind("apiextensions.k8s.io/v1", "CustomResourceDefinition", "customresourcedefinitions", false),
    kind("discovery.k8s.io/v1", "EndpointSlice", "endpointslices", true),
    kind(
        "admissionregistration.k8s.io/v1",
        "ValidatingWebhookConfiguration",
        "validatingwebhookconfigurations",
        false,
    ),
    kind(
        "admissionregistration.k8s.io/v1",
        "MutatingWebhookConfiguration",
        "mutatingwebhookconfigurations",
        false,
    ),
    kind(
        "admissionregistration.k8s.io/v1",
        "ValidatingAdmissionPolicy",
        "validatingadmissionpolicies",
        false,
    ),
    kind(
        "admissionregistration.k8s.io/v1",
        "ValidatingAdmissionPolicyBinding",
        "validatingadmissionpolicybindings",
        false,
    ),
];

/// The address of one object, or of a collection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectPath {
    collection: String,
    name: Option<String>,
    kind: Cow<'static, str>,
}

impl ObjectPath {
    /// The path of a document, from its kind, namespace and name.
    pub fn of(object: &Value) -> Result<Self, PathError> {
        let text = |pointer: &str| object.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
        let name = text("/metadata/name");
        let kind = text("/kind");
        let path = Self::collection(text("/apiVersion"), kind, text("/metadata/namespace"))?;
        if name.is_empty() {
            return Err(PathError::NoName { kind: kind.to_owned() });
        }
        Ok(path.named(name))
    }

    /// A collection; the namespace is ignored for kinds that have none, and an empty one means all namespaces.
    pub fn collection(api_version: &str, kind: &str, namespace: &str) -> Result<Self, PathError> {
        let found = KINDS
            .iter()
            .find(|k| k.kind == kind && k.api_version == api_version)
            .ok_or_else(|| PathError::UnknownKind { api_version: api_version.into(), kind: kind.into() })?;
        Ok(Self::located(api_version, found.kind.into(), found.plural, found.namespaced, namespace))
    }

    /// The path of an object whose kind came from API discovery.
    pub fn served(object: &Value, kind: &ServedKind) -> Result<Self, PathError> {
        let text = |pointer: &str| object.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
        let name = text("/metadata/name");
        if name.is_empty() {
            return Err(PathError::NoName { kind: kind.kind.clone() });
        }
        let collection = Self::served_collection(text("/apiVersion"), kind, text("/metadata/namespace"));
        Ok(collection.named(name))
    }

    /// The collection of a kind that came from API discovery. An empty namespace means all namespaces.
    pub fn served_collection(api_version: &str, kind: &ServedKind, namespace: &str) -> Self {
        Self::located(api_version, kind.kind.clone().into(), &kind.plural, kind.namespaced, namespace)
    }

    fn located(
        api_version: &str,
        kind: Cow<'static, str>,
        plural: &str,
        namespaced: bool,
        namespace: &str,
    ) -> Self {
        let group = if api_version.contains('/') { "apis" } else { "api" };
        let scope = if namespaced && !namespace.is_empty() {
            format!("namespaces/{}/", encoded(namespace))
        } else {
            String::new()
        };
        Self { collection: format!("/{group}/{api_version}/{scope}{plural}"), name: None, kind }
    }

    /// One object of a collection.
    pub fn named(mut self, name: &str) -> Self {
        self.name = Some(name.to_owned());
        self
    }

    /// The object's name, unless this is a collection.
    pub fn name(&self) -> Option<&str> {
        self.name.as_deref()
    }

    /// The path of the object, or of the collection if there is no name. The name is escaped, so it cannot
    /// select another path.
    pub fn path(&self) -> String {
        match &self.name {
            Some(name) => format!("{}/{}", self.collection, encoded(name)),
            None => self.collection.clone(),
        }
    }

    /// The path that objects are created at.
    pub fn collection_path(&self) -> &str {
        &self.collection
    }

    /// The object for messages, such as `ConfigMap kube-system/kubeadm-config`.
    pub fn display(&self) -> String {
        let namespace = self
            .collection
            .split_once("/namespaces/")
            .and_then(|(_, rest)| rest.split_once('/'))
            .map_or(String::new(), |(namespace, _)| format!("{namespace}/"));
        format!("{} {namespace}{}", self.kind, self.name.as_deref().unwrap_or("*"))
    }
}

/// Percent-encodes a name as one path segment (RFC 3986, `pchar`).
pub(super) fn encoded(name: &str) -> String {
    let mut part = String::with_capacity(name.len());
    for byte in name.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~!$&'()*+,;=:@".contains(&byte) {
            part.push(char::from(byte));
        } else {
            part.push_str(&format!("%{byte:02X}"));
        }
    }
    part
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn objects_are_located_by_kind_and_scope() {
        let check = |object: Value, path: &str, display: &str| {
            let found = ObjectPath::of(&object).unwrap();
            assert_eq!((found.path().as_str(), found.display().as_str()), (path, display));
        };
        check(
            json!({"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a","namespace":"kube-system"}}),
            "/api/v1/namespaces/kube-system/configmaps/a",
            "ConfigMap kube-system/a",
        );
        check(
            json!({"apiVersion":"rbac.authorization.k8s.io/v1","kind":"ClusterRole","metadata":{"name":"r"}}),
            "/apis/rbac.authorization.k8s.io/v1/clusterroles/r",
            "ClusterRole r",
        );
        check(
            json!({"apiVersion":"rbac.authorization.k8s.io/v1","kind":"ClusterRole","metadata":{"name":"a b/../c?d#é"}}),
            "/apis/rbac.authorization.k8s.io/v1/clusterroles/a%20b%2F..%2Fc%3Fd%23%C3%A9",
            "ClusterRole a b/../c?d#é",
        );
    }

    #[test]
    fn unknown_kinds_and_missing_names_are_errors() {
        let unknown = ObjectPath::of(&json!({"apiVersion":"v1","kind":"Widget","metadata":{"name":"a"}}));
        assert!(matches!(unknown, Err(PathError::UnknownKind { .. })));
        let nameless = ObjectPath::of(&json!({"apiVersion":"v1","kind":"Node"}));
        assert!(matches!(nameless, Err(PathError::NoName { .. })));
    }
}
