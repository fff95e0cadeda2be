//! Nodes as their cluster knows them, for whoever compares them with machines.

use cluster::kube::{ApiError, ObjectPath};
use kubeadm::Context;
use kubeadm::actions::node::drain::closed_for;
use kubeadm::observed::node_object::{is_control_plane, is_ready};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::error::NodeError;
use super::facts::HostFacts;
use super::labels_and_taints::Marks;
use super::remove::administrator;
use super::shared_settings::has_old_settings;

/// A Node object, in a few words that other machines read.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct KnownNode {
    pub name: String,
    /// The machine id that its kubelet has told.
    pub machine: String,
    /// Since when the cluster has it: `2026-11-20T12:00:00Z`.
    pub created: String,
    pub is_ready: bool,
    pub is_control_plane: bool,
    /// Of its kubelet.
    pub version: String,
    /// New Pods are kept away from it, by whomever.
    pub is_cordoned: bool,
    /// This program keeps new Pods away from it.
    pub is_cordoned_by_us: bool,
    /// It has yet to follow a change of the settings that all nodes share.
    pub has_old_settings: bool,
    /// The labels and taints that it has.
    pub marks: Marks,
    /// Those that were set last by a file.
    pub applied: Marks,
}

impl KnownNode {
    /// Whether this machine is, or was, that node.
    pub fn is_on(&self, host: &HostFacts) -> bool {
        host.machine_id() == Some(self.machine.as_str())
    }
}

impl From<&Value> for KnownNode {
    fn from(node: &Value) -> Self {
        let text = |pointer: &str| node.pointer(pointer).and_then(Value::as_str).unwrap_or_default().into();
        Self {
            name: text("/metadata/name"),
            machine: text("/status/nodeInfo/machineID"),
            created: text("/metadata/creationTimestamp"),
            is_ready: is_ready(node),
            is_control_plane: is_control_plane(node),
            version: text("/status/nodeInfo/kubeletVersion"),
            is_cordoned: node["spec"]["unschedulable"] == true,
            is_cordoned_by_us: closed_for(node).is_some(),
            has_old_settings: has_old_settings(node),
            marks: Marks::of(node),
            applied: Marks::applied(node),
        }
    }
}

/// Asks the cluster of this machine for its nodes.
pub async fn known_nodes(context: Context<'_>) -> Result<Vec<KnownNode>, NodeError> {
    let failed = |source| NodeError::Api { context: "cannot list the nodes of the cluster".into(), source };
    let client = administrator(context, None).await?;
    let nodes = ObjectPath::collection("v1", "Node", "").map_err(ApiError::from).map_err(failed)?;
    Ok(client.list(&nodes, None).await.map_err(failed)?.iter().map(KnownNode::from).collect())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_node_is_known_by_the_id_of_its_machine() {
        let node = json!({
            "metadata": { "name": "w1", "creationTimestamp": "2026-11-20T12:00:00Z", "labels": { "zone": "a" } },
            "spec": { "unschedulable": true },
            "status": { "nodeInfo": { "machineID": "17" } },
        });
        let node = KnownNode::from(&node);
        assert!(
            node.is_cordoned && !node.is_cordoned_by_us && !node.is_ready && node.marks.labels["zone"] == "a"
        );
        let host =
            |id: &str| HostFacts { identity: vec!["MAC: 17".into(), id.into()], ..HostFacts::default() };
        assert_eq!(node.created, "2026-11-20T12:00:00Z");
        assert!(node.is_on(&host("machine id: 17")));
        assert!(!node.is_on(&host("machine id: 18")));
        assert!(!KnownNode::default().is_on(&host("machine id: ")));
    }
}
