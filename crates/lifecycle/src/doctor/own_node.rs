//! What the cluster knows of this node. The kubelet's own credentials ask, so a worker needs no others, and the answer is from its cluster.

use std::time::Duration;

use cluster::artifacts::layout::KUBELET_KUBECONFIG;
use cluster::kube::{ApiError, ObjectPath};
use kubeadm::Context;
use kubeadm::observed::this_node;
use tokio::time::timeout;

use crate::status::{self, Node, StatusRequest};

/// The API server's response to this node's kubelet.
pub(super) struct OwnNode {
    /// The URL of the API server in the kubelet's kubeconfig.
    pub server: String,
    pub registration: Registration,
}

/// Whether the cluster has this node.
pub(super) enum Registration {
    Registered(Box<Node>),
    Missing,
    /// The API server rejects the kubelet's credentials, or the kubelet does not trust the API server.
    Refused(String),
}

impl OwnNode {
    /// Returns `None` without a response. Other rules, or the smoke test, then say why.
    pub async fn observe(context: Context<'_>, patience: Duration) -> Option<Self> {
        let name = this_node::name_on_disk(context.host)?;
        let request = StatusRequest { kubeconfig: KUBELET_KUBECONFIG.into(), patience };
        let client = status::client(context, &request).await.ok()?;
        let path = ObjectPath::collection("v1", "Node", "").ok()?.named(&name);
        let registration = match timeout(patience, client.find(&path)).await.ok()? {
            Ok(Some(object)) => Registration::Registered(Box::new(Node::from(&object))),
            Ok(None) => Registration::Missing,
            Err(e) if e.is_unauthorized() || e.is_forbidden() || matches!(e, ApiError::Untrusted { .. }) => {
                Registration::Refused(e.cause())
            }
            Err(_) => return None,
        };
        Some(Self { server: format!("https://{}", client.address()), registration })
    }

    /// The Node, if it exists.
    pub fn node(&self) -> Option<&Node> {
        match &self.registration {
            Registration::Registered(node) => Some(node),
            Registration::Missing | Registration::Refused(_) => None,
        }
    }
}
