//! Objects to store in the cluster.
//!
//! An object is a complete document plus the rule for what to do if it already exists. The client sends it.
//! Corresponds to upstream `cmd/kubeadm/app/util/apiclient/idempotency.go`.

use serde_json::{Value, json};

/// The namespace of the cluster's own components.
pub const KUBE_SYSTEM: &str = "kube-system";
/// The namespace of the Leases that kubelets renew.
pub const NODE_LEASES: &str = "kube-node-lease";
/// The namespace everyone may read.
pub const KUBE_PUBLIC: &str = "kube-public";
/// The annotation in which `kubectl apply` stores an object as its file has it.
pub const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// A document for the API server.
#[derive(Clone, Debug, PartialEq)]
pub struct Object {
    /// The whole document.
    pub document: Value,
    /// What to do if the object already exists.
    pub upsert: Upsert,
}

/// What to do with an object that exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Upsert {
    /// Replace it.
    CreateOrUpdate,
    /// Leave it as it is.
    CreateOrRetain,
    /// Set the entries of `data` that the document has; everything else stays.
    CreateOrSetData,
    /// Replace it, also if creating it is rejected as invalid. That happens when a Service's address is already in use.
    CreateOrUpdateService,
}

/// The plural resource name of each kind, as used in URLs.
const RESOURCES: [(&str, &str); 11] = [
    ("ClusterRole", "clusterroles"),
    ("ClusterRoleBinding", "clusterrolebindings"),
    ("ConfigMap", "configmaps"),
    ("DaemonSet", "daemonsets"),
    ("Deployment", "deployments"),
    ("Node", "nodes"),
    ("Role", "roles"),
    ("RoleBinding", "rolebindings"),
    ("Secret", "secrets"),
    ("Service", "services"),
    ("ServiceAccount", "serviceaccounts"),
];

impl Object {
    /// An object that replaces an existing one.
    pub fn new(document: Value) -> Self {
        Self { document, upsert: Upsert::CreateOrUpdate }
    }

    /// Sets what to do if the object already exists.
    pub fn with(self, upsert: Upsert) -> Self {
        Self { upsert, ..self }
    }

    /// Group and version, `v1` or `apps/v1`.
    pub fn api_version(&self) -> &str {
        self.text("/apiVersion")
    }

    pub fn kind(&self) -> &str {
        self.text("/kind")
    }

    /// The kind's name in URLs.
    pub fn resource(&self) -> &'static str {
        RESOURCES.iter().find(|(kind, _)| *kind == self.kind()).map_or("", |(_, resource)| resource)
    }

    pub fn name(&self) -> &str {
        self.text("/metadata/name")
    }

    /// The namespace; `None` for a cluster-scoped object.
    pub fn namespace(&self) -> Option<&str> {
        Some(self.text("/metadata/namespace")).filter(|namespace| !namespace.is_empty())
    }

    fn text(&self, pointer: &str) -> &str {
        self.document.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
    }
}

pub(super) fn config_map(namespace: &str, name: &str, data: Value) -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": { "name": name, "namespace": namespace },
        "data": data,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_knows_where_it_belongs() {
        let object = Object::new(config_map(KUBE_SYSTEM, "settings", json!({ "key": "value" })));
        assert_eq!((object.api_version(), object.resource()), ("v1", "configmaps"));
        assert_eq!((object.namespace(), object.name()), (Some("kube-system"), "settings"));
        assert_eq!(object.upsert, Upsert::CreateOrUpdate);
    }

    #[test]
    fn an_object_of_the_whole_cluster_has_no_namespace() {
        let document = json!({ "apiVersion": "v1", "kind": "Node", "metadata": { "name": "n" } });
        assert_eq!(Object::new(document).namespace(), None);
    }
}
