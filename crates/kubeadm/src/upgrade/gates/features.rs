//! Checks the feature gates in the shared kubelet and kube-proxy configurations. With a removed gate, none of them starts.
//!
//! `arguments.rs` checks the feature gates of static Pods.

use cluster::release::refuses_gate;
use serde_json::Value;

use super::{Scene, UpgradeCheck, error};
use crate::context::finding::Finding;

pub(super) fn check(scene: &Scene<'_>) -> Vec<Finding> {
    let configs = &scene.config.cluster.component_configs;
    let stored = [
        ("kubelet-config", "kubelets", &configs.kubelet.document),
        ("kube-proxy", "kube-proxies", &configs.kube_proxy.document),
    ];
    let found =
        stored.into_iter().flat_map(|(map, who, document)| check_gates(map, who, document, scene.to.minor));
    found.collect()
}

fn check_gates(
    map: &'static str,
    who: &'static str,
    document: &Value,
    minor: u64,
) -> impl Iterator<Item = Finding> {
    let gates = document.get("featureGates").and_then(Value::as_object);
    let refused = gates.into_iter().flatten().filter_map(move |(name, value)| {
        let value = value.as_bool()?;
        Some((name, value, refuses_gate(minor, name, value)?))
    });
    let findings = refused.map(move |(name, value, refusal)| {
        let why = refusal.reason();
        error(
            UpgradeCheck::FeatureGates,
            format!("ConfigMap {map} sets the feature gate {name}={value}, {why}; {who} would not start"),
            format!("remove it: kubectl -n kube-system edit configmap {map}"),
        )
    });
    findings.collect::<Vec<_>>().into_iter()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_what_would_keep_them_from_starting_is_told() {
        let document = json!({ "featureGates": { "SidecarContainers": true, "HostnameOverride": true, "KubeletPSI": false } });
        let found: Vec<_> =
            check_gates("kubelet-config", "kubelets", &document, 37).map(|finding| finding.message).collect();
        let expected = [
            "ConfigMap kubelet-config sets the feature gate KubeletPSI=false, which is always true since v1.36; \
             kubelets \
             would not start",
            "ConfigMap kubelet-config sets the feature gate SidecarContainers=true, which was removed in v1.37; \
             kubelets \
             would not start",
        ];
        assert_eq!(found, expected);
        assert_eq!(check_gates("kube-proxy", "kube-proxies", &json!({}), 37).count(), 0);
    }
}
