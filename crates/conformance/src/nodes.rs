//! Reverts what tests change on Nodes: labels, taints and fake extended resources.
//!
//! A killed test leaves these changes behind. The Lease of the run records the earlier state of each Node. A new entry is
//! removed only if tests have set it, because others may have changed the Node since.

use std::collections::{BTreeMap, BTreeSet};

use cluster::kube::{ApiError, Client, ObjectPath};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::managed::{is_marked, set_by_tests};

/// The size limit for the recorded state, which has to fit into an annotation.
const LARGEST: usize = 200 << 10;

const LABELS: &str = "/metadata/labels";
const TAINTS: &str = "/spec/taints";
const RESOURCES: [&str; 2] = ["/status/capacity", "/status/allocatable"];
/// The key prefixes of the tests' taints. All taints of a Node are one field, so `managedFields` does not show who set
/// which.
const TAINT_KEYS: [&str; 2] = ["kubernetes.io/e2e-", "foo-"];

/// The keys of each Node's labels, taints and resources, by node name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Before(BTreeMap<String, Had>);

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Had {
    labels: BTreeSet<String>,
    taints: BTreeSet<String>,
    resources: BTreeSet<String>,
}

impl Before {
    /// Records the current state of the Nodes.
    pub fn of(nodes: &[Value]) -> Self {
        let had = |node: &Value| {
            let name = node.pointer("/metadata/name")?.as_str()?.to_owned();
            let taints = node.pointer(TAINTS).and_then(Value::as_array).into_iter().flatten().map(taint);
            let [resources, _] = RESOURCES.map(|place| keys(node, place));
            Some((name, Had { labels: keys(node, LABELS), taints: taints.collect(), resources }))
        };
        Self(nodes.iter().filter_map(had).collect())
    }

    /// Serializes the state for an annotation. The text is empty if the cluster has too many nodes.
    pub fn to_annotation(&self) -> String {
        let text = serde_json::to_string(self).unwrap_or_default();
        if text.len() <= LARGEST { text } else { String::new() }
    }

    pub fn from_annotation(text: &str) -> Self {
        serde_json::from_str(text).unwrap_or_default()
    }
}

/// Reverts the tests' changes on all Nodes, and returns a line for each Node that had any.
pub async fn restore(client: &Client, before: &Before) -> Result<Vec<String>, ApiError> {
    let mut restored = Vec::new();
    for mut node in client.list(&ObjectPath::collection("v1", "Node", "")?, None).await? {
        let name = node.pointer("/metadata/name").and_then(Value::as_str).unwrap_or_default().to_owned();
        let Some(had) = before.0.get(&name).filter(|_| is_marked(&node)) else { continue };
        let (is_object_other, is_status_other) = take_away(&mut node, had);
        node["apiVersion"] = "v1".into();
        node["kind"] = "Node".into();
        if is_object_other {
            let replaced = client.replace(&node).await?;
            node["metadata"] = replaced["metadata"].clone();
        }
        if is_status_other {
            client.replace_part(&node, "status").await?;
        }
        if is_object_other || is_status_other {
            restored.push(format!("changes of Node {name}"));
        }
    }
    Ok(restored)
}

/// Removes what tests have added to a Node. Returns whether the object changed, and whether its status changed.
fn take_away(node: &mut Value, had: &Had) -> (bool, bool) {
    let has_lost_labels = drop_keys(node, LABELS, &had.labels);
    let has_lost_taints = match node.pointer_mut(TAINTS).and_then(Value::as_array_mut) {
        Some(taints) => {
            let count = taints.len();
            let is_of_tests = |found: &Value| {
                let key = found["key"].as_str().unwrap_or_default();
                TAINT_KEYS.iter().any(|begin| key.starts_with(begin)) && !had.taints.contains(&taint(found))
            };
            taints.retain(|found| !is_of_tests(found));
            taints.len() != count
        }
        None => false,
    };
    let lost = RESOURCES.map(|place| drop_keys(node, place, &had.resources));
    (has_lost_labels || has_lost_taints, lost.contains(&true))
}

fn drop_keys(node: &mut Value, place: &str, had: &BTreeSet<String>) -> bool {
    let of_tests = set_by_tests(node, place);
    let Some(fields) = node.pointer_mut(place).and_then(Value::as_object_mut) else { return false };
    let count = fields.len();
    fields.retain(|key, _| had.contains(key) || !of_tests.contains(key));
    fields.len() != count
}

fn keys(node: &Value, place: &str) -> BTreeSet<String> {
    node.pointer(place).and_then(Value::as_object).into_iter().flatten().map(|(key, _)| key.clone()).collect()
}

/// The identity of a taint. Two taints with the same key may differ in their effects.
fn taint(taint: &Value) -> String {
    let text = |field: &str| taint.get(field).and_then(Value::as_str).unwrap_or_default();
    format!("{}:{}", text("key"), text("effect"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_node_keeps_what_it_had_and_what_others_have_given_it() {
        let taint = |key: &str| json!({ "key": key, "effect": "NoSchedule" });
        let fields = json!([
            { "manager": crate::NAME, "fieldsV1": { "f:metadata": { "f:labels": { "f:e2e": {} } } } },
            {
                "manager": crate::NAME,
                "subresource": "status",
                "fieldsV1": { "f:status": { "f:capacity": { "f:example.com/fake": {} } } },
            },
            { "manager": "kubectl-label", "fieldsV1": { "f:metadata": { "f:labels": { "f:disk": {} } } } },
        ]);
        let node = |labels: Value, taints: Value, capacity: Value| {
            json!({
                "metadata": { "name": "w1", "labels": labels, "managedFields": fields },
                "spec": { "taints": taints },
                "status": { "capacity": capacity },
            })
        };
        let original = node(json!({ "a": "1" }), json!([taint("t")]), json!({ "cpu": "2" }));
        let before = Before::from_annotation(&Before::of(std::slice::from_ref(&original)).to_annotation());
        let had = &before.0["w1"];
        assert_eq!(take_away(&mut original.clone(), had), (false, false));
        let mut changed = node(
            json!({ "a": "1", "e2e": "x", "disk": "ssd" }),
            json!([taint("t"), taint("kubernetes.io/e2e-taint-key-1"), taint("maintenance")]),
            json!({ "cpu": "2", "example.com/fake": "1", "example.com/gpu": "1" }),
        );
        assert_eq!(take_away(&mut changed, had), (true, true));
        let expected = node(
            json!({ "a": "1", "disk": "ssd" }),
            json!([taint("t"), taint("maintenance")]),
            json!({ "cpu": "2", "example.com/gpu": "1" }),
        );
        assert_eq!(changed, expected);
    }
}
