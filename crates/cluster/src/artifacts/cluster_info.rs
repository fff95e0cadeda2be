//! The public ConfigMap `cluster-info`, through which joining nodes discover and trust a cluster.
//!
//! The controller manager adds the signatures. Corresponds to upstream
//! `cmd/kubeadm/app/phases/bootstraptoken/clusterinfo`.

use serde_json::json;

use super::kubeconfig::{Cluster, Kubeconfig};
use super::object::{KUBE_PUBLIC, Object, config_map};
use super::rbac::{Subject, may_get};

/// The name of the ConfigMap.
pub const CLUSTER_INFO: &str = "cluster-info";
/// The key of the kubeconfig in the ConfigMap.
pub const KUBECONFIG_KEY: &str = "kubeconfig";

const ROLE: &str = "kubeadm:bootstrap-signer-clusterinfo";

/// The ConfigMap for a cluster entry with an embedded CA, and the RBAC objects that let anyone read it.
pub fn objects(cluster: Cluster) -> Vec<Object> {
    let kubeconfig = Kubeconfig::for_cluster_info(cluster).render();
    let published = config_map(KUBE_PUBLIC, CLUSTER_INFO, json!({ KUBECONFIG_KEY: kubeconfig }));
    [Object::new(published)].into_iter().chain(readers()).collect()
}

/// The RBAC objects that let anonymous users read the ConfigMap.
pub fn readers() -> Vec<Object> {
    let everyone = [Subject::User("system:anonymous")];
    may_get(KUBE_PUBLIC, ROLE, "configmaps", CLUSTER_INFO, &everyone).into_iter().collect()
}
