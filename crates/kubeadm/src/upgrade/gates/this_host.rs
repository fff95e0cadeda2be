//! Checks the files of this host that are known to make upgrades fail.

use cluster::api::internal::InitConfiguration;
use cluster::api::version::KubernetesVersion;
use cluster::artifacts::etcd_overrides::EtcdOverrides;
use cluster::artifacts::static_pod::Component;
use cluster::kube::{Client, ObjectPath};
use cluster::release::Practice;
use host::{Explain, Observe, ShellWord};

use super::error;
use crate::Context;
use crate::actions::components::disruption::Outage;
use crate::config::release_choice::kubelet_version;
use crate::context::finding::Finding;
use crate::observed::{administrator_flags, manifest, this_node};
use crate::preflight::upgrade_check::UpgradeCheck;
use crate::upgrade::kubelet_files::PAUSE_IMAGE;

/// Finds second manifests, and flags and ranges of IDs that the new kubelet rejects.
pub(crate) fn check(host: &dyn Observe, config: &InitConfiguration) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (component, path) in manifest::copies(host) {
        let message = format!(
            "{} also describes the Pod {}, so the kubelet may keep the old one running",
            path.display(),
            component.name()
        );
        findings.push(error(
            UpgradeCheck::ManifestCopies,
            message,
            format!("move it away: mv {} /root/", ShellWord::of(&path)),
        ));
    }
    if !config.cluster.release.does(Practice::NamesPauseImageToKubelet)
        && let Ok(Some(given)) = administrator_flags::given(host, PAUSE_IMAGE)
    {
        let (path, version) = (given.path.display(), &config.cluster.kubernetes_version);
        let message =
            format!("{path} sets --{PAUSE_IMAGE}, with which the kubelet of {version} does not start");
        findings.push(error(
            UpgradeCheck::RemovedKubeletFlags,
            message,
            format!("remove the flag from {path}"),
        ));
    }
    if config.cluster.release.does(Practice::LimitsSubordinateIds) {
        findings.extend(
            ["/etc/subuid", "/etc/subgid"].into_iter().filter_map(|path| check_subordinate_ids(host, path)),
        );
    }
    findings
}

/// The highest ID means "none" to the kernel, and a kubelet whose range reaches it does not start.
fn check_subordinate_ids(host: &dyn Observe, path: &str) -> Option<Finding> {
    let text = host.read_lossy(path.as_ref()).ok()??;
    let end = |line: &str| {
        let (first, count) = line.trim().strip_prefix("kubelet:")?.split_once(':')?;
        first.parse::<u64>().ok()?.checked_add(count.parse().ok()?)
    };
    text.lines().filter_map(end).find(|end| *end > u64::from(u32::MAX))?;
    Some(error(
        UpgradeCheck::SubordinateIds,
        format!(
            "the range of the user kubelet in {path} reaches the ID {}, so the new kubelet does not start",
            u32::MAX
        ),
        format!("drain the node, and shorten the range in {path} by 65536"),
    ))
}

/// A kubelet of another release that is installed, but not running yet, stops all static Pods when the upgrade restarts it.
pub(crate) async fn check_waiting_kubelet(
    context: Context<'_>,
    client: &Client,
    config: &InitConfiguration,
) -> Option<Finding> {
    let installed = this_node::has_control_plane(context.host).then(|| kubelet_version(context.host))??;
    let node = client
        .get(&ObjectPath::collection("v1", "Node", "").ok()?.named(&config.node_registration.name))
        .await
        .ok()?;
    let running: KubernetesVersion = node["status"]["nodeInfo"]["kubeletVersion"].as_str()?.parse().ok()?;
    let outage = (running.minor != installed.minor)
        .then(|| Outage::of(&Component::ALL).with_overrides(EtcdOverrides::default()))?;
    let refusal = outage.check(context).await.err()?;
    Some(error(
        UpgradeCheck::EtcdMembers,
        format!("the new kubelet would restart etcd, and {refusal}"),
        refusal.help()?,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_of_ids_must_end_before_the_highest() {
        let check = |text: &str, expected: bool| {
            let mut host = crate::testbed::fake_host::FakeHost::ready();
            host.file("/etc/subuid", text);
            assert_eq!(check_subordinate_ids(&host, "/etc/subuid").is_some(), expected, "{text}");
        };
        check("other:1:2\nkubelet:65536:4294901760\n", true);
        check("kubelet:65536:4294836224\n", false);
        check("other:65536:4294901760\n", false);
    }
}
