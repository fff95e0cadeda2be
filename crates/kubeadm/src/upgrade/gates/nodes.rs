//! Checks for nodes that are not Ready, and for kubelets that are newer than the target version.

use cluster::api::version::KubernetesVersion;
use cluster::kube::ObjectPath;
use serde_json::Value;

use super::{GateResult, Scene, UpgradeCheck, error, warning};
use crate::context::finding::{Finding, Severity};
use crate::observed::node_object::{is_control_plane, is_ready};

/// At most this many nodes get a finding of their own, for each severity.
const NAMED: usize = 10;

pub(super) async fn check(scene: &Scene<'_>) -> GateResult {
    let nodes = ObjectPath::collection("v1", "Node", "")?;
    Ok(shortened(scene.client.summarize(&nodes, None, |node| check_node(&node, &scene.to)).await?))
}

fn shortened(findings: Vec<Finding>) -> Vec<Finding> {
    let (mut newer, mut absent): (Vec<_>, Vec<_>) =
        findings.into_iter().partition(|it| it.severity == Severity::Error);
    for (findings, state) in [(&mut newer, "have a newer kubelet"), (&mut absent, "are not Ready")] {
        if findings.len() > NAMED + 1 {
            findings[NAMED].message = format!("{} more nodes {state}", findings.len() - NAMED);
            findings[NAMED].remedy = Some("list them: kubectl get nodes".into());
            findings.truncate(NAMED + 1);
        }
    }
    [newer, absent].concat()
}

fn check_node(node: &Value, to: &KubernetesVersion) -> Vec<Finding> {
    let text = |pointer: &str| node.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
    let name = text("/metadata/name");
    let mut findings = Vec::new();
    let kubelet = text("/status/nodeInfo/kubeletVersion");
    if kubelet.parse::<KubernetesVersion>().is_ok_and(|kubelet| kubelet.minor > to.minor) {
        findings.push(error(
            UpgradeCheck::Nodes,
            format!("the kubelet of node {name} is {kubelet}, which is newer than v{to}"),
            "a kubelet must not be newer than the API server: upgrade the cluster to the kubelet's version, or \
             install an older kubelet on the node",
        ));
    }
    // Control-plane nodes have a check of their own.
    if !is_control_plane(node) && !is_ready(node) {
        findings.push(warning(
            UpgradeCheck::Nodes,
            format!("node {name} is not Ready; it stays on its current version until you upgrade it later"),
            format!("find out why: kubectl describe node {name}"),
        ));
    }
    findings
}

#[cfg(test)]
mod tests {
    use cluster::artifacts::node::CONTROL_PLANE_LABEL;
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(kubelet: &str, ready: &str, labels: Value, expected: &[Severity]) {
        let node = json!({
            "metadata": { "name": "a", "labels": labels },
            "status": { "nodeInfo": { "kubeletVersion": kubelet }, "conditions": [{ "type": "Ready", "status": ready }] },
        });
        let found: Vec<_> =
            check_node(&node, &"v1.37.0".parse().unwrap()).iter().map(|finding| finding.severity).collect();
        assert_eq!(found, expected);
    }

    #[test]
    fn many_absent_workers_are_counted_and_hide_no_error() {
        let node = |kubelet: &str| json!({ "status": { "nodeInfo": { "kubeletVersion": kubelet } } });
        let nodes = [vec![node("v1.37.0"); 2999], vec![node("v1.38.0")]].concat();
        let found =
            shortened(nodes.iter().flat_map(|node| check_node(node, &"v1.37.0".parse().unwrap())).collect());
        assert_eq!((found.len(), found[0].severity), (12, Severity::Error));
        assert_eq!(found[11].message, "2990 more nodes are not Ready");
    }

    #[test]
    fn newer_kubelets_stop_an_upgrade_and_absent_workers_do_not() {
        check("v1.36.3", "True", json!({}), &[]);
        check("v1.37.2", "True", json!({}), &[]);
        check("v1.38.0", "True", json!({}), &[Severity::Error]);
        check("v1.36.3", "Unknown", json!({}), &[Severity::Warning]);
        check("v1.36.3", "False", json!({ CONTROL_PLANE_LABEL: "" }), &[]);
    }
}
