//! The number of nodes that Kubernetes supports in one cluster.

use std::time::Duration;

use cluster::kube::{Client, ObjectPath};
use tokio::time::timeout;

/// From Kubernetes' page "Considerations for large clusters".
pub const MAX_NODES: u64 = 5000;
/// From this percentage on, a cluster is near a limit.
pub const NEAR_PERCENT: u64 = 80;

const COUNT_TIMEOUT: Duration = Duration::from_secs(2);

/// Counts the Nodes with one request, and returns a warning if they are near the limit. If they cannot be counted, there is none.
pub(crate) async fn warning(client: &Client) -> Option<String> {
    let path = ObjectPath::collection("v1", "Node", "").ok()?;
    let nodes = timeout(COUNT_TIMEOUT, client.count(&path)).await.ok()?.ok()?;
    (nodes >= MAX_NODES * NEAR_PERCENT / 100).then(|| {
        format!("the cluster has {nodes} nodes, and Kubernetes supports at most {MAX_NODES}; see: kubewright capacity")
    })
}
