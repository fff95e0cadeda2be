//! Labels, taints and annotations of a node.

use std::path::PathBuf;

use cluster::api::internal::Taint;
use cluster::artifacts::node::{CRI_SOCKET_ANNOTATION, mark_control_plane_patch};
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Patience, Poll};
use host::Observe;
use serde_json::{Value, json};

use crate::actions::error::ChangeError;
use crate::actions::kubelet::unregistered::Unregistered;

/// A change to a Node's labels, taints or annotations.
#[derive(Clone, Debug)]
pub struct MarkNode {
    pub node: String,
    pub mark: Mark,
}

/// What is set on a Node.
#[derive(Clone, Debug)]
pub enum Mark {
    /// The label and taints of a control-plane node.
    ControlPlane {
        /// The taints to add to the existing ones.
        taints: Vec<Taint>,
    },
    /// The annotation with the container runtime's socket.
    Runtime {
        /// `unix:///run/containerd/containerd.sock`.
        socket: String,
        /// The kubeconfig for the request; by default, the administrator's.
        kubeconfig: Option<PathBuf>,
    },
}

/// Waits until the node is registered, then patches it.
pub(crate) async fn perform(
    host: &dyn Observe,
    client: &Client,
    mark: &MarkNode,
    deadline: Deadline<'_>,
) -> Result<(), ChangeError> {
    let path = ObjectPath::collection("v1", "Node", "").map_err(ApiError::from);
    let path = path.map_err(ChangeError::api("cannot locate nodes"))?.named(&mark.node);
    let client = client.until(deadline);
    let mut patience = Patience::with(client.address(), deadline, Poll::local());
    loop {
        let error = match patience.attempt(client.get(&path)).await {
            // The kubelet sets this label when it registers. A Node without it was created by somebody else.
            Ok(node) if node.pointer("/metadata/labels/kubernetes.io~1hostname").is_some() => {
                match client.patch_strategic(&path, &patch(&node, &mark.mark)).await {
                    Ok(_) => return Ok(()),
                    Err(e) => Some(e),
                }
            }
            Ok(_) => None,
            Err(e) if e.is_not_found() => None,
            Err(e) => Some(e),
        };
        let unregistered = || format!("node {} is not registered yet", mark.node);
        let cause = error.as_ref().map_or_else(unregistered, ApiError::cause);
        if !patience.pause(&cause, &cause).await {
            return Err(match error {
                Some(source) => {
                    ChangeError::Api { context: format!("error patching Node {:?}", mark.node), source }
                }
                None => Unregistered::observe(host, &mark.node, client.server(), deadline.limit()).into(),
            });
        }
    }
}

/// The patch, with the Node's `resourceVersion`. Taints are one atomic list, so a concurrent change must cause a conflict
/// instead of being lost.
fn patch(node: &Value, mark: &Mark) -> Value {
    let mut patch = match mark {
        Mark::ControlPlane { taints } => mark_control_plane_patch(node, taints),
        Mark::Runtime { socket, .. } => json!({"metadata": {"annotations": {CRI_SOCKET_ANNOTATION: socket}}}),
    };
    if let Some(fields) = patch.as_object_mut() {
        let metadata = fields.entry("metadata").or_insert_with(|| json!({}));
        metadata["resourceVersion"] = node.pointer("/metadata/resourceVersion").cloned().unwrap_or_default();
    }
    patch
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_patch_belongs_to_the_node_that_was_read() {
        let node = json!({"metadata": {"resourceVersion": "7", "labels": {}}});
        let patch = patch(&node, &Mark::ControlPlane { taints: Vec::new() });
        assert_eq!(patch["metadata"]["resourceVersion"], "7");
        assert_eq!(patch["metadata"]["labels"]["node-role.kubernetes.io/control-plane"], "");
        let mark = Mark::Runtime { socket: "unix:///x".into(), kubeconfig: None };
        let metadata = json!({"annotations": {CRI_SOCKET_ANNOTATION: "unix:///x"}, "resourceVersion": "7"});
        assert_eq!(self::patch(&node, &mark), json!({ "metadata": metadata }));
    }
}
