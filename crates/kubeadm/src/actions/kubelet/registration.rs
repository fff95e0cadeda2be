//! The registration of a joining control-plane node, whose kubelet uses the local API server.
//!
//! That API server needs the new etcd member, so it starts long after the kubelet. By then the kubelet retries its registration
//! only every seven seconds. After a restart it tries at once.

use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};

use crate::actions::error::ChangeError;

/// Whether the kubelet had registered when its API server began to respond.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Registration {
    /// The Node exists, or the API server did not respond in time.
    Done,
    /// The Node does not exist yet, and the kubelet is waiting to retry.
    Awaited,
}

/// Waits until the local API server responds, and checks whether the Node exists.
pub(crate) async fn observe(
    local: &Client,
    node: &str,
    deadline: Deadline<'_>,
) -> Result<Registration, ChangeError> {
    let path = ObjectPath::collection("v1", "Node", "").map_err(ApiError::from);
    let path = path.map_err(ChangeError::api("cannot locate nodes"))?.named(node);
    let find = async |local: &Client| local.find(&path).await;
    Ok(match local.persist(deadline, Poll::local(), |_| false, find).await {
        Ok(None) => Registration::Awaited,
        // Ignore a failure: the step that marks the Node has its own timeout, and reports the cause.
        Ok(Some(_)) | Err(_) => Registration::Done,
    })
}
