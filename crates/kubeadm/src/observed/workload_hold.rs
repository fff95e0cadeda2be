//! Detects a practice cluster whose workloads are held. `actions/cluster/workload_hold` says how the hold works.

use std::collections::BTreeSet;

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, ObjectPath};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The name of each object of the hold, and of its condition in webhooks.
pub(crate) const NAME: &str = "kubewright-practice";
pub(crate) const ADMISSION_API: &str = "admissionregistration.k8s.io/v1";
pub(crate) const RBAC_API: &str = "rbac.authorization.k8s.io/v1";
pub(crate) const POLICY_BINDING: &str = "ValidatingAdmissionPolicyBinding";
/// The objects whose deletion ends the hold. The webhooks come back first, so that no workload starts without them.
pub(crate) const BINDINGS: [(&str, &str); 2] =
    [(RBAC_API, "ClusterRoleBinding"), (ADMISSION_API, POLICY_BINDING)];

/// The namespace that is never exempt as a whole, because workloads share it with a plugin that is installed there.
pub(crate) const DEFAULT_NAMESPACE: &str = "default";
/// The annotation of the policy's binding that lists [`WorkloadHold::exempt_prefixes`], with commas.
pub(crate) const PREFIXES_ANNOTATION: &str = "kubewright.dev/exempt-prefixes";

/// Parts of the names of Pods in `kube-system` that are held all the same. They would change the original's load balancers, volumes,
/// machines, names and addresses.
pub(crate) const CLOUD_CONTROLLERS: [&str; 9] = [
    "cloud-controller",
    "cloud-provider",
    "cluster-autoscaler",
    "csi",
    "external-dns",
    "karpenter",
    "kube-vip",
    "load-balancer",
    "metallb",
];

/// The hold of a practice restore on the workloads of its cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct WorkloadHold {
    /// The namespaces whose Pods start all the same.
    pub exempt_namespaces: Vec<String>,
    /// The Pods in `default` also start if their names begin with one of these.
    pub exempt_prefixes: Vec<String>,
}

impl WorkloadHold {
    /// Returns the hold, if the cluster has one.
    pub async fn observe(client: &Client) -> Result<Option<Self>, ApiError> {
        let path = ObjectPath::collection(ADMISSION_API, POLICY_BINDING, "")?.named(NAME);
        Ok(client.find(&path).await?.map(|binding| {
            let selector = &binding["spec"]["matchResources"]["namespaceSelector"];
            let names = selector["matchExpressions"][0]["values"].as_array().into_iter().flatten();
            let names = BTreeSet::from_iter(names.filter_map(Value::as_str).chain([KUBE_SYSTEM]));
            let prefixes =
                binding["metadata"]["annotations"][PREFIXES_ANNOTATION].as_str().unwrap_or_default();
            Self {
                exempt_namespaces: names.into_iter().map(String::from).collect(),
                exempt_prefixes: prefixes.split_terminator(',').map(String::from).collect(),
            }
        }))
    }

    /// Whether the Pods of a namespace are kept from starting.
    pub fn covers(&self, namespace: &str) -> bool {
        self.exempt_namespaces.iter().all(|exempt| exempt != namespace)
    }

    /// Whether this Pod is kept from starting.
    pub fn covers_pod(&self, namespace: &str, name: &str) -> bool {
        let has_prefix = self.exempt_prefixes.iter().any(|prefix| name.starts_with(prefix));
        let is_cloud_controller =
            namespace == KUBE_SYSTEM && CLOUD_CONTROLLERS.iter().any(|part| name.contains(part));
        is_cloud_controller || self.covers(namespace) && !(namespace == DEFAULT_NAMESPACE && has_prefix)
    }

    /// Names the Pods that are held, such as `all Pods outside kube-system`.
    pub fn held_pods(&self) -> String {
        let outside = format!("all Pods outside {}", self.exempt_namespaces.join(", "));
        match self.exempt_prefixes.as_slice() {
            [] => outside,
            prefixes => format!("{outside}, except for {}* in {DEFAULT_NAMESPACE}", prefixes.join("*, ")),
        }
    }

    /// The arguments with which `kubectl` ends a hold.
    pub fn release_arguments() -> String {
        let objects = BINDINGS.map(|(_, kind)| format!("{}/{NAME}", kind.to_lowercase()));
        format!("delete {}", objects.join(" "))
    }
}
