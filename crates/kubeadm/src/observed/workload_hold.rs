//! Detects a practice cluster whose workloads are held. `actions/cluster/workload_hold` says how the hold works.

use cluster::kube::{ApiError, Client, ObjectPath};

/// The name of each object of the hold, and of its condition in webhooks.
pub(crate) const NAME: &str = "kubewright-practice";
pub(crate) const ADMISSION_API: &str = "admissionregistration.k8s.io/v1";
pub(crate) const RBAC_API: &str = "rbac.authorization.k8s.io/v1";
pub(crate) const POLICY_BINDING: &str = "ValidatingAdmissionPolicyBinding";
/// The objects whose deletion ends the hold. The webhooks come back first, so that no workload starts without them.
pub(crate) const BINDINGS: [(&str, &str); 2] =
    [(RBAC_API, "ClusterRoleBinding"), (ADMISSION_API, POLICY_BINDING)];

/// The hold of a practice restore on the workloads of its cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WorkloadHold {
    /// The namespaces whose Pods start all the same.
    pub exempt_namespaces: Vec<String>,
}

impl WorkloadHold {
    /// Returns the hold, if the cluster has one.
    pub async fn observe(client: &Client) -> Result<Option<Self>, ApiError> {
        let path = ObjectPath::collection(ADMISSION_API, POLICY_BINDING, "")?.named(NAME);
        Ok(client.find(&path).await?.map(|binding| {
            let selector = &binding["spec"]["matchResources"]["namespaceSelector"];
            let names = selector["matchExpressions"][0]["values"].as_array().into_iter().flatten();
            Self { exempt_namespaces: names.filter_map(|name| name.as_str().map(String::from)).collect() }
        }))
    }

    /// Whether the Pods of a namespace are kept from starting.
    pub fn covers(&self, namespace: &str) -> bool {
        self.exempt_namespaces.iter().all(|exempt| exempt != namespace)
    }

    /// The arguments with which `kubectl` ends a hold.
    pub fn release_arguments() -> String {
        let objects = BINDINGS.map(|(_, kind)| format!("{}/{NAME}", kind.to_lowercase()));
        format!("delete {}", objects.join(" "))
    }
}
