//! Whether the kubelet of a node works.

use std::time::Duration;

use cluster::kube::{Client, Deadline, Poll};
use host::{Observe, service};
use jiff::Timestamp;
use serde_json::Value;

use super::node_path;
use crate::actions::error::ChangeError;
use crate::observed::node_object::condition;
use crate::observed::this_node;

pub(super) const KUBELET: &str = "kubelet";

/// Whether the Node says that its kubelet does not report, or cannot run Pods.
pub fn is_down(node: &Value) -> bool {
    condition(node, "Ready").is_some_and(|ready| ready["status"] != "True")
}

/// Whether this host is the node, and its kubelet's service is stopped. The cluster needs a minute to notice that.
pub(super) fn is_stopped_here(host: &dyn Observe, node: &str) -> bool {
    service::is_active(host, KUBELET).is_ok_and(|is_active| !is_active)
        && service::exists(host, KUBELET).unwrap_or(false)
        && this_node::name_on_disk(host).is_some_and(|name| name == node)
}

/// Waits until the kubelet that started at `started` reports the node as Ready. The status from before its restart stays
/// visible for a while.
pub(crate) async fn wait_until_ready(
    client: &Client,
    node: &str,
    started: Timestamp,
    limit: Duration,
) -> Result<(), ChangeError> {
    let path = node_path(node)?;
    let deadline = Deadline::after(limit);
    let mut poll = Poll::shared();
    loop {
        let found = client.get(&path).await;
        if found.as_ref().is_ok_and(|node| is_ready_since(node, started)) {
            return Ok(());
        }
        if !poll.pause(deadline).await {
            return Err(match found {
                Ok(_) => ChangeError::Deadline { what: format!("node {node} to become Ready"), limit },
                Err(e) => ChangeError::api(format!("cannot read node {node}"))(e),
            });
        }
    }
}

/// Whether the node is Ready with a heartbeat since `started`. API timestamps have whole seconds.
fn is_ready_since(node: &Value, started: Timestamp) -> bool {
    condition(node, "Ready").is_some_and(|ready| {
        let said: Option<Timestamp> = ready["lastHeartbeatTime"].as_str().and_then(|time| time.parse().ok());
        ready["status"] == "True" && said.is_some_and(|said| said.as_second() >= started.as_second())
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_node_is_ready_when_its_new_kubelet_says_so() {
        let check = |status: &str, said: &str, expected: bool| {
            let ready = json!({ "type": "Ready", "status": status, "lastHeartbeatTime": said });
            let node =
                json!({ "status": { "conditions": [{ "type": "DiskPressure", "status": "True" }, ready] } });
            let started = "2026-11-20T12:00:00.9Z".parse().unwrap();
            assert_eq!(is_ready_since(&node, started), expected, "{node}");
        };
        check("True", "2026-11-20T12:00:00Z", true);
        check("True", "2026-11-20T11:59:59Z", false);
        check("Unknown", "2026-11-20T12:00:05Z", false);
        check("True", "", false);
    }
}
