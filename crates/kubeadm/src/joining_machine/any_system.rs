//! Finds DaemonSets that land on a Windows node only because they select no operating system.

use serde_json::{Value, json};

use crate::network::{Placement, placement};
use crate::observed::node_object::tolerates;

/// The DaemonSets that run on this Windows node and would also run on it with Linux, as `namespace/name`.
pub fn for_any_system(daemon_sets: &[Value], node: &Value) -> Vec<String> {
    let with_linux = with_linux(node);
    let lands = |daemon_set: &&Value| {
        let pod = &daemon_set["spec"]["template"]["spec"];
        let knows_windows =
            pod["os"]["name"] == "windows" || pod["securityContext"]["windowsOptions"].is_object();
        !knows_windows
            && [node, &with_linux].into_iter().all(|node| placement(pod, node) == Placement::Meant)
            && tolerates(pod, node)
    };
    daemon_sets.iter().filter(lands).map(super::path).collect()
}

/// The name and the labels that the node would have with Linux.
fn with_linux(node: &Value) -> Value {
    let mut labels = node["metadata"]["labels"].as_object().cloned().unwrap_or_default();
    labels.remove("node.kubernetes.io/windows-build");
    labels.extend(
        ["kubernetes.io/os", "beta.kubernetes.io/os"].map(|label| (label.to_owned(), json!("linux"))),
    );
    json!({ "metadata": { "name": node["metadata"]["name"], "labels": labels } })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lands(pod: Value, taints: Value) -> bool {
        let labels =
            json!({ "kubernetes.io/os": "windows", "node.kubernetes.io/windows-build": "10.0.20348" });
        let node = json!({ "metadata": { "name": "win1", "labels": labels }, "spec": { "taints": taints } });
        let daemon_set =
            json!({ "metadata": { "namespace": "n", "name": "d" }, "spec": { "template": { "spec": pod } } });
        for_any_system(&[daemon_set], &node) == ["n/d"]
    }

    #[test]
    fn a_daemon_set_that_selects_a_system_is_not_named() {
        let selects =
            |label: &str, value: &str| lands(json!({ "nodeSelector": { label: value } }), json!([]));
        assert!(lands(json!({}), json!([])));
        assert!(!selects("kubernetes.io/os", "linux") && !selects("kubernetes.io/os", "windows"));
        assert!(!selects("node.kubernetes.io/windows-build", "10.0.20348"));
        assert!(!lands(json!({ "os": { "name": "windows" } }), json!([])));
    }

    #[test]
    fn only_a_lasting_taint_keeps_a_daemon_set_away() {
        let taint = |key: &str| json!([{ "key": key, "value": "windows", "effect": "NoSchedule" }]);
        let tolerates = |toleration: Value| lands(json!({ "tolerations": [toleration] }), taint("os"));
        assert!(!lands(json!({}), taint("os")));
        assert!(lands(json!({}), taint("node.kubernetes.io/not-ready")));
        assert!(tolerates(json!({ "operator": "Exists" })));
        assert!(tolerates(json!({ "key": "os", "value": "windows" })));
        assert!(!tolerates(json!({ "key": "os", "value": "other" })));
        assert!(!tolerates(json!({ "operator": "Exists", "effect": "NoExecute" })));
    }
}
