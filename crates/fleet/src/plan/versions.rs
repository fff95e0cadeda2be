//! Compares the Kubernetes versions on nodes with the version in the cluster file.

use std::collections::BTreeMap;

use cluster::api::version::KubernetesVersion;
use lifecycle::node::KnownNode;
use lifecycle::node::facts::HostFacts;

/// How the versions on a node compare with the wanted version.
pub(super) enum Versions {
    Right,
    Older,
    Newer,
}

pub(super) fn versions(found: &HostFacts, wanted: &str) -> Versions {
    let all = || found.kubelet.iter().chain(&found.api_server);
    let parse = |version: &str| version.parse::<KubernetesVersion>().ok();
    let is_newer = |version: &String| {
        parse(version).zip(parse(wanted)).is_some_and(|(version, wanted)| wanted.is_older_than(&version))
    };
    match all().all(|version| version == wanted) {
        true => Versions::Right,
        false if all().any(is_newer) => Versions::Newer,
        false => Versions::Older,
    }
}

/// Whether a node is not ready and last reported a version older than `wanted`.
pub(super) fn is_left_behind(node: &KnownNode, wanted: &str) -> bool {
    let parse = |version: &str| version.parse::<KubernetesVersion>().ok();
    let versions = parse(&node.version).zip(parse(wanted));
    !node.is_ready && versions.is_some_and(|(present, wanted)| present.is_older_than(&wanted))
}

/// Whether upgrading the host's control plane to `wanted` would skip a minor version.
pub(super) fn is_far(found: &HostFacts, wanted: &str) -> bool {
    let minor = |version: &str| version.parse::<KubernetesVersion>().ok().map(|version| version.minor);
    let known = found.api_server.as_deref().and_then(minor).zip(minor(wanted));
    known.is_some_and(|(found, wanted)| found + 1 < wanted)
}

/// Returns the oldest kubelet or API server version on the nodes.
pub fn oldest(hosts: &BTreeMap<String, (HostFacts, i64)>) -> Option<KubernetesVersion> {
    let nodes = hosts.values().map(|(found, _)| found).filter(|found| found.node.is_some());
    let all = nodes.flat_map(|found| found.kubelet.iter().chain(&found.api_server));
    all.filter_map(|version| version.parse::<KubernetesVersion>().ok()).min_by(KubernetesVersion::precedence)
}
