//! Names of the files and objects that exist while CAs are rotated.

use super::kubeconfig_files::NODES_GROUP;
use super::object::{KUBE_SYSTEM, Object};
use super::rbac::{BOOTSTRAP_TOKEN_GROUP, Subject, may_get};

/// The CA certificate and key with which the controller manager signs during a rotation, in the certificate directory.
/// The controller manager does not start with a `ca.crt` that has several certificates. Both are in one file, so that
/// one rename replaces them.
pub const SIGNER_FILE: &str = "ca-signer.pem";
/// The old and new keys and this node's phase, in the certificate directory.
pub const STATE_FILE: &str = "ca-rotation.json";
/// The certificates of replaced cluster CAs, in the certificate directory. Nothing trusts them. They only show that an
/// older snapshot or cluster file belongs to this cluster.
pub const FORMER_ROOTS_FILE: &str = "former-roots.pem";

/// The name of the ConfigMap that records the progress, of its Role and RoleBinding, and of the Secret with the encrypted keys.
pub const OBJECT_NAME: &str = "kubewright-ca-rotation";
/// Marks a worker node, or the Pod template of a restarted workload, as having switched to the new keys.
pub const ANNOTATION: &str = "kubewright.dev/ca-rotation";

/// Returns the Role and RoleBinding that let nodes and joining hosts read the ConfigMap.
pub fn readers() -> [Object; 2] {
    may_get(
        KUBE_SYSTEM,
        OBJECT_NAME,
        "configmaps",
        OBJECT_NAME,
        &[Subject::Group(NODES_GROUP), Subject::Group(BOOTSTRAP_TOKEN_GROUP)],
    )
}
