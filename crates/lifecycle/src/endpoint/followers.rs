//! Which nodes may still use a former endpoint. Only a node knows its own kubeconfig, so it notes the endpoint on its Node.

use cluster::artifacts::cluster_info::CLUSTER_INFO;
use cluster::artifacts::object::KUBE_PUBLIC;
use cluster::kube::{ApiError, Client, ObjectPath};
use jiff::Timestamp;
use kubeadm::observed::node_object::{created, is_control_plane, is_ready, is_windows};
use serde_json::{Value, json};

/// On a worker's Node: the host that its kubelet uses since `endpoint set`.
const FOLLOWS: &str = "kubewright.dev/follows-endpoint";
/// On `cluster-info`: the former hosts of the endpoint, each with the time at which it was left, as JSON.
const LEFT: &str = "kubewright.dev/former-endpoints";

/// Notes that nodes which join from now on do not get this host.
pub(super) async fn note_left(client: &Client, host: &str, now: Timestamp) -> Result<(), ApiError> {
    let (path, mut left) = left(client).await?;
    left.insert(host.into(), now.to_string().into());
    match annotate(client, &path, LEFT, &Value::Object(left).to_string()).await {
        Err(e) if e.is_not_found() => Ok(()),
        noted => noted,
    }
}

/// Notes the host that a worker uses.
pub(super) async fn note_follower(client: &Client, node: &str, host: &str) -> Result<(), ApiError> {
    annotate(client, &ObjectPath::collection("v1", "Node", "")?.named(node), FOLLOWS, host).await
}

/// The workers that are not known to have left a host.
pub(super) async fn behind(client: &Client, host: &str) -> Result<Vec<String>, ApiError> {
    let left = left(client).await?.1.get(host).and_then(|time| time.as_str()?.parse().ok());
    let name = |node: Value| {
        node["metadata"]["name"].as_str().filter(|_| may_use(&node, host, left)).map(str::to_owned)
    };
    client.summarize(&ObjectPath::collection("v1", "Node", "")?, None, name).await
}

fn may_use(node: &Value, host: &str, left: Option<Timestamp>) -> bool {
    match (node["metadata"]["annotations"][FOLLOWS].as_str(), left) {
        // A control-plane node checks its own files when it runs `endpoint forget`.
        _ if is_control_plane(node) => false,
        (Some(followed), _) => followed == host,
        (None, Some(left)) => created(node).is_none_or(|created| created <= left),
        // An earlier release has noted nothing. These nodes cannot have run `endpoint set`.
        (None, None) => is_windows(node) || !is_ready(node),
    }
}

async fn left(client: &Client) -> Result<(ObjectPath, serde_json::Map<String, Value>), ApiError> {
    let path = ObjectPath::collection("v1", "ConfigMap", KUBE_PUBLIC)?.named(CLUSTER_INFO);
    let info = client.find(&path).await?.unwrap_or_default();
    Ok((
        path,
        serde_json::from_str(info["metadata"]["annotations"][LEFT].as_str().unwrap_or_default())
            .unwrap_or_default(),
    ))
}

async fn annotate(client: &Client, path: &ObjectPath, name: &str, value: &str) -> Result<(), ApiError> {
    client.patch_strategic(path, &json!({ "metadata": { "annotations": { name: value } } })).await.map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_worker_has_left_an_address_if_it_says_so_or_came_later() {
        let node = |year: u16, follows: Option<&str>| json!({ "metadata": { "creationTimestamp": format!("{year}-01-01T00:00:00Z"), "annotations": { FOLLOWS: follows } } });
        let left = "2026-01-01T00:00:00Z".parse().ok();
        let nodes = [node(2025, None), node(2025, Some("old")), node(2025, Some("new")), node(2027, None)];
        assert_eq!(nodes.map(|node| may_use(&node, "old", left)), [true, true, false, false]);
    }
}
