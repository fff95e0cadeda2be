//! Names the nodes whose hosts the next version will not run on, or does not support.

use std::collections::BTreeMap;

use cluster::api::version::KubernetesVersion;
use cluster::kube::{Client, Deadline, ObjectPath};
use tokio::task::JoinSet;

use super::{Scene, UpgradeCheck, error, warning};
use crate::context::finding::Finding;
use crate::preflight::is_supported_kernel;
use crate::upgrade::versions::System;

/// From this minor version on, a kubelet refuses cgroup v1 unless it is configured otherwise.
const REFUSES_CGROUP_V1: u64 = 35;
/// Kubernetes has announced that this one needs the CRI method RuntimeConfig, which containerd has from 2.0.
const NEEDS_RUNTIME_CONFIG: u64 = 39;
const NAMED: usize = 10;
/// Hosts of one system are mostly alike, and each answer is a whole page of metrics.
const ASKED_OF_EACH_SYSTEM: usize = 10;
const ASKED: usize = 50;
const ASK_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(5);

pub(super) async fn check(scene: &Scene<'_>) -> Vec<Finding> {
    let (systems, to) = (&scene.versions.systems, &scene.to);
    let is_allowed = scene.config.cluster.component_configs.kubelet.document["failCgroupV1"] == false;
    let with_v1 = if to.minor >= REFUSES_CGROUP_V1 && !is_allowed {
        with_cgroup_v1(scene.client, systems).await
    } else {
        Vec::new()
    };
    judge(systems, with_v1, &scene.from, to)
}

fn judge(
    systems: &BTreeMap<System, Vec<String>>,
    with_v1: Vec<String>,
    from: &KubernetesVersion,
    to: &KubernetesVersion,
) -> Vec<Finding> {
    let nodes = |is_meant: &dyn Fn(&System) -> bool| {
        systems
            .iter()
            .filter(|(system, _)| is_meant(system))
            .flat_map(|(_, names)| names.clone())
            .collect::<Vec<_>>()
    };
    let has_old_runtime =
        |it: &System| to.minor >= NEEDS_RUNTIME_CONFIG && it.runtime.starts_with("containerd://1.");
    // A cluster that has passed such a version already may have lifted the limit on its nodes, by a patch.
    let faults = [
        (
            with_v1,
            from.minor < REFUSES_CGROUP_V1,
            "have cgroup v1, on which the kubelet of vNEXT does not start",
            "move them to cgroup v2: see the guide on patches, or set failCgroupV1: false",
        ),
        (
            nodes(&has_old_runtime),
            from.minor < NEEDS_RUNTIME_CONFIG,
            "have containerd 1, which vNEXT does not support",
            "install containerd 2.0 or later there first",
        ),
        (
            nodes(&|it| !is_supported_kernel(&it.kernel)),
            false,
            "have a kernel that vNEXT does not support",
            "boot a maintained kernel of version 5.10 or later",
        ),
    ];
    let finding = |(mut names, stops, fault, remedy): (Vec<String>, bool, &str, &str)| {
        names.sort();
        let more = names
            .len()
            .checked_sub(NAMED + 1)
            .map(|more| format!(", and {} more", more + 1))
            .unwrap_or_default();
        names.truncate(NAMED);
        let fault = fault.replace("NEXT", &to.to_string());
        let message = format!("these nodes {fault}: {}{more}", names.join(", "));
        if stops {
            error(UpgradeCheck::Hosts, message, remedy)
        } else {
            warning(UpgradeCheck::Hosts, message, remedy)
        }
    };
    faults.into_iter().filter(|(names, ..)| !names.is_empty()).map(finding).collect()
}

/// Only a kubelet's metrics say it. One that does not answer is left out.
async fn with_cgroup_v1(client: &Client, systems: &BTreeMap<System, Vec<String>>) -> Vec<String> {
    let mut asked = JoinSet::new();
    for name in
        systems.values().flat_map(|names| names.iter().take(ASKED_OF_EACH_SYSTEM)).take(ASKED).cloned()
    {
        let client = client.until(Deadline::after(ASK_TIMEOUT));
        asked.spawn(async move {
            let node = ObjectPath::collection("v1", "Node", "").ok()?.named(&name);
            let metrics = client.text(&format!("{}/proxy/metrics", node.path())).await.ok()?;
            metrics.lines().any(|line| line == "kubelet_cgroup_version 1").then_some(name)
        });
    }
    asked.join_all().await.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::finding::Severity;

    #[test]
    fn hosts_are_named_for_the_version_that_rejects_them() {
        let system = |kernel: &str, runtime: &str| System { kernel: kernel.into(), runtime: runtime.into() };
        let systems = BTreeMap::from([
            (
                system("6.1.0-13-amd64", "containerd://1.6.20"),
                (1..=12).map(|number| format!("w{number:02}")).collect(),
            ),
            (system("4.19.0-25-amd64", "cri-o://1.33.0"), vec!["old".into()]),
        ]);
        let found = |to: &str| {
            judge(&systems, Vec::new(), &KubernetesVersion::new(1, 37, 0), &to.parse().unwrap())
                .into_iter()
                .map(|it| it.message)
                .collect::<Vec<_>>()
        };
        assert_eq!(found("v1.37.3"), ["these nodes have a kernel that v1.37.3 does not support: old"]);
        assert_eq!(found("v1.38.0"), ["these nodes have a kernel that v1.38.0 does not support: old"]);
        assert!(found("v1.39.0")[0].ends_with("w09, w10, and 2 more"));
    }

    #[test]
    fn an_upgrade_stops_before_the_version_whose_kubelet_would_not_start() {
        let severity = |from: u64| {
            let [from, to] = [from, from + 1].map(|minor| KubernetesVersion::new(1, minor, 0));
            judge(&BTreeMap::new(), vec!["w1".into()], &from, &to)[0].severity
        };
        assert_eq!([34, 35].map(severity), [Severity::Error, Severity::Warning]);
    }
}
