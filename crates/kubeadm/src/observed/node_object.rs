//! What a Node object says of its machine.

use cluster::artifacts::node::{CONTROL_PLANE_LABEL, UNINITIALIZED_TAINT};
use jiff::Timestamp;
use serde_json::{Value, json};

/// Whether the `Ready` condition of a Node or a Pod is true.
pub fn is_ready(object: &Value) -> bool {
    condition(object, "Ready").is_some_and(|ready| ready["status"] == "True")
}

/// A status condition of a Node, a Pod or any other object.
pub fn condition<'a>(object: &'a Value, kind: &str) -> Option<&'a Value> {
    object["status"]["conditions"].as_array()?.iter().find(|condition| condition["type"] == kind)
}

/// When a Node or any other object was created.
pub fn created(object: &Value) -> Option<Timestamp> {
    object["metadata"]["creationTimestamp"].as_str()?.parse().ok()
}

/// Whether the Node has the control-plane label.
pub fn is_control_plane(node: &Value) -> bool {
    node.pointer("/metadata/labels").is_some_and(|labels| labels.get(CONTROL_PLANE_LABEL).is_some())
}

/// Whether the node runs Windows. Its kubelet sets the label when it registers.
pub fn is_windows(node: &Value) -> bool {
    node["metadata"]["labels"]["kubernetes.io/os"] == "windows"
}

/// Whether a Pod runs on one of the control-plane nodes. Any kubelet can label its own Pods as control-plane components, but none
/// can give its Node the control-plane label.
pub fn is_of_control_plane<'a>(pod: &Value, control_planes: impl IntoIterator<Item = &'a str>) -> bool {
    control_planes.into_iter().any(|name| pod["spec"]["nodeName"] == name)
}

/// Whether a Pod is the mirror of a static Pod.
pub fn is_mirror(pod: &Value) -> bool {
    pod["metadata"]["annotations"]["kubernetes.io/config.mirror"].is_string()
}

/// The reference to the controller of a Pod.
pub fn controller(pod: &Value) -> Option<&Value> {
    pod["metadata"]["ownerReferences"].as_array()?.iter().find(|owner| owner["controller"] == true)
}

/// The Node's `InternalIP` addresses.
pub fn internal_addresses(node: &Value) -> Vec<String> {
    let all = node.pointer("/status/addresses").and_then(Value::as_array);
    let internal = all.into_iter().flatten().filter(|it| it["type"] == "InternalIP");
    internal.filter_map(|it| it["address"].as_str().map(str::to_owned)).collect()
}

/// Whether Pods with this `spec` tolerate the node's lasting taints. Kubernetes and Cilium remove those that stand for a condition.
pub(crate) fn tolerates(pod: &Value, node: &Value) -> bool {
    let lasts = |taint: &&Value| {
        let is_condition =
            ["node.kubernetes.io/", "node.cilium.io/"].iter().any(|it| text(taint, "key").starts_with(it));
        taint["effect"] != "PreferNoSchedule" && !is_condition
    };
    let is_tolerated = |taint: &Value| {
        pod["tolerations"].as_array().into_iter().flatten().any(|toleration| {
            let is_same = |field: &str| text(toleration, field) == text(taint, field);
            let covers = |field: &str| text(toleration, field).is_empty() || is_same(field);
            covers("key") && covers("effect") && (toleration["operator"] == "Exists" || is_same("value"))
        })
    };
    node["spec"]["taints"].as_array().into_iter().flatten().filter(lasts).all(is_tolerated)
}

/// Whether the node waits for a cloud controller manager.
pub fn is_uninitialized(node: &Value) -> bool {
    node["spec"]["taints"].as_array().into_iter().flatten().any(|taint| taint["key"] == UNINITIALIZED_TAINT)
}

/// Whether Pods with this `spec` can run on a node that waits for a cloud controller manager.
pub fn tolerates_uninitialized(pod: &Value) -> bool {
    let taint = json!({ "key": UNINITIALIZED_TAINT, "value": "true", "effect": "NoSchedule" });
    tolerates(pod, &json!({ "spec": { "taints": [taint] } }))
}

fn text<'a>(object: &'a Value, field: &str) -> &'a str {
    object[field].as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_tells_whether_it_is_ready_and_where_it_is() {
        let node = |status: &str| {
            json!({ "status": {
                "conditions": [{ "type": "Ready", "status": status }],
                "addresses": [{ "type": "Hostname", "address": "cp3" }, { "type": "InternalIP", "address": "10.0.0.3" }],
            } })
        };
        assert!(is_ready(&node("True")) && !is_ready(&node("Unknown")) && !is_ready(&json!({})));
        assert_eq!(internal_addresses(&node("True")), ["10.0.0.3"]);
    }

    #[test]
    fn no_worker_passes_for_a_control_plane() {
        let found = ["cp1", "w1", "gone"].map(|node| {
            let pod = json!({ "metadata": { "labels": { "tier": "control-plane" } }, "spec": { "nodeName": node } });
            is_of_control_plane(&pod, ["cp1"])
        });
        assert_eq!(found, [true, false, false]);
    }
}
