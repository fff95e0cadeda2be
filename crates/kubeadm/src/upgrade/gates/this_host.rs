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

/// Finds second manifests, and flags that the new kubelet rejects.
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
    findings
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
