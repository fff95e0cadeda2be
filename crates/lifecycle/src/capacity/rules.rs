//! The table of rules, each with the source of its numbers.

use super::settings::Setting;
use super::{Facts, Usage, addon_rules, control_plane, limits};

/// What a rule has found; `None` if it lacks facts.
pub(super) type Findings = Option<Vec<Finding>>;

pub(super) struct Rule {
    /// A stable name.
    pub name: &'static str,
    pub subject: &'static str,
    pub source: &'static str,
    /// Checks the facts against the wanted number of nodes.
    pub check: fn(&Facts, u64) -> Findings,
}

pub(super) struct Finding {
    pub usage: Option<Usage>,
    pub advice: Option<String>,
    /// The settings that carry the advice out.
    pub settings: Vec<Setting>,
}

impl Finding {
    /// A limit. The advice counts only if the limit is near.
    pub fn limit(usage: Usage, advice: &str) -> Self {
        let advice = usage.needs_attention().then(|| advice.to_owned());
        Self { usage: Some(usage), advice, settings: Vec::new() }
    }

    pub fn advice(advice: String, settings: Vec<Setting>) -> Self {
        Self { usage: None, advice: Some(advice), settings }
    }
}

const fn rule(
    name: &'static str,
    subject: &'static str,
    source: &'static str,
    check: fn(&Facts, u64) -> Findings,
) -> Rule {
    Rule { name, subject, source, check }
}

/// Kubernetes' page "Considerations for large clusters".
const GUIDE: &str = "kubernetes.io/docs/setup/best-practices/cluster-large";
const RANGES: &str = "kubernetes: pkg/controller/nodeipam";
const QUOTA: &str = "etcd: server/storage/quota.go";

pub(super) const RULES: [Rule; 17] = [
    rule("nodes", "nodes", GUIDE, limits::nodes),
    rule("pods", "Pods", GUIDE, limits::pods),
    rule("containers", "containers", GUIDE, limits::containers),
    rule("max-pods", "maxPods", GUIDE, limits::max_pods),
    rule("node-range", "maxPods in a node's range", RANGES, limits::node_range),
    rule("pod-range", "nodes in the Pod range", RANGES, limits::pod_range),
    rule("etcd-size", "etcd database", QUOTA, limits::etcd_size),
    rule(
        "control-plane",
        "control-plane nodes",
        "kubernetes: cluster/gce/config-common.sh",
        control_plane::machines,
    ),
    rule(
        "controller-manager",
        "kube-controller-manager",
        "kops: tests/e2e/scenarios/scalability",
        control_plane::call_rate,
    ),
    rule("etcd-quota", "etcd quota", QUOTA, control_plane::etcd_quota),
    rule("events", "events", GUIDE, control_plane::events),
    rule("proxy", "proxies of the endpoint", "Kubewright's own choice", control_plane::proxy_checks),
    rule(
        "dns-replicas",
        "CoreDNS replicas",
        "kubernetes: cluster/addons/dns-horizontal-autoscaler",
        addon_rules::dns_replicas,
    ),
    rule(
        "dns-memory",
        "CoreDNS memory",
        "coredns/deployment: Scaling_CoreDNS.md; kubernetes#139117",
        addon_rules::dns_memory,
    ),
    rule(
        "kube-proxy",
        "kube-proxy",
        "kubernetes: cmd/kubeadm/app/phases/addons/proxy",
        addon_rules::proxy_updates,
    ),
    rule(
        "addon-limits",
        "limits of add-ons",
        "Kubewright's own choice, for the three kinds of add-ons in Kubernetes' guide",
        addon_rules::strained,
    ),
    rule("vpa", "requests of add-ons", "the cluster's VerticalPodAutoscalers", addon_rules::recommended),
];
