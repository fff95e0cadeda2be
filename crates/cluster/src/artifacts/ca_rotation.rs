//! Names of the files and objects that exist while CAs are rotated.

use super::kubeconfig_files::NODES_GROUP;
use super::object::{KUBE_SYSTEM, Object};
use super::rbac::{Subject, may_get};

/// In the directory of certificates: the CA certificate and key with which the controller manager signs during a rotation. It does not
/// start with a `ca.crt` that has several certificates. Both are in one file, so that one rename replaces them.
pub const SIGNER_FILE: &str = "ca-signer.pem";
/// In the directory of certificates: the old and the new keys, and the phase of this node.
pub const STATE_FILE: &str = "ca-rotation.json";
/// In the directory of certificates: the certificates of cluster CAs that were replaced. Nothing trusts them. They show that an older
/// snapshot or cluster file is of this cluster.
pub const FORMER_ROOTS_FILE: &str = "former-roots.pem";

/// The name of the ConfigMap that records the progress, of its Role and RoleBinding, and of the Secret with the encrypted keys.
pub const OBJECT_NAME: &str = "kubewright-ca-rotation";
/// The annotation with which a worker node, or the Pod template of a restarted workload, shows that it has followed a rotation.
pub const ANNOTATION: &str = "kubewright.dev/ca-rotation";

/// Lets nodes read the ConfigMap.
pub fn readers() -> [Object; 2] {
    may_get(KUBE_SYSTEM, OBJECT_NAME, "configmaps", OBJECT_NAME, &[Subject::Group(NODES_GROUP)])
}
