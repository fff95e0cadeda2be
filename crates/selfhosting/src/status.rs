//! `alpha selfhosting status`: what runs the control plane, on each node.

use std::path::Path;

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::artifacts::static_pod::Component;
use cluster::kube::{ApiError, Client, Connection, ObjectPath};
use kubeadm::Context;
use kubeadm::observed::node_object::{is_control_plane, is_ready};
use serde_json::Value;

use super::{ORDER, SelfHostingError};

/// What runs a component on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Runs {
    Static,
    SelfHosted,
    /// Both a static Pod and a DaemonSet Pod, as during a pivot or an unpivot.
    Both,
    Nothing,
}

/// A control-plane node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeStatus {
    pub name: String,
    /// The components by name.
    pub components: Vec<(&'static str, Runs)>,
}

/// Inspects all control-plane nodes.
pub async fn status(context: Context<'_>, kubeconfig: &Path) -> Result<Vec<NodeStatus>, SelfHostingError> {
    let client = Client::open(context.host, kubeconfig, &Connection::default()).await?;
    let failed = |source| SelfHostingError::Api { context: "cannot read the control-plane Pods", source };
    look(&client).await.map_err(failed)
}

async fn look(client: &Client) -> Result<Vec<NodeStatus>, ApiError> {
    let nodes = client.list(&ObjectPath::collection("v1", "Node", "")?, None).await?;
    let pods = ObjectPath::collection("v1", "Pod", KUBE_SYSTEM)?;
    let pods = client.list(&pods, Some("labelSelector=tier=control-plane")).await?;
    let names = nodes.iter().filter(|node| is_control_plane(node));
    let names = names.filter_map(|node| node["metadata"]["name"].as_str());
    Ok(names
        .map(|name| NodeStatus {
            name: name.to_owned(),
            components: ORDER.map(|component| (component.name(), runs(&pods, name, component))).to_vec(),
        })
        .collect())
}

/// What runs a component on a node, judged by the owners of its ready Pods.
fn runs(pods: &[Value], node: &str, component: Component) -> Runs {
    let is_there = |owner: &str| {
        pods.iter().any(|pod| {
            pod["spec"]["nodeName"] == node
                && pod["metadata"]["labels"]["component"] == component.name()
                && pod["metadata"]["ownerReferences"][0]["kind"] == owner
                && is_ready(pod)
        })
    };
    match (is_there("Node"), is_there("DaemonSet")) {
        (true, false) => Runs::Static,
        (false, true) => Runs::SelfHosted,
        (true, true) => Runs::Both,
        (false, false) => Runs::Nothing,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_owner_of_a_pod_tells_what_runs_it() {
        let pod = |owner: &str, ready: &str| {
            json!({
                "metadata": { "labels": { "component": "kube-scheduler" }, "ownerReferences": [{ "kind": owner }] },
                "spec": { "nodeName": "a" },
                "status": { "conditions": [{ "type": "Ready", "status": ready }] },
            })
        };
        let check = |pods: &[Value], expected: Runs| {
            assert_eq!(runs(pods, "a", Component::KubeScheduler), expected);
        };
        check(&[pod("Node", "True")], Runs::Static);
        check(&[pod("DaemonSet", "True"), pod("Node", "False")], Runs::SelfHosted);
        check(&[pod("DaemonSet", "True"), pod("Node", "True")], Runs::Both);
        check(&[], Runs::Nothing);
    }
}
