//! The names and codes of upgrade checks. The checks themselves are in `upgrade`, because they query the cluster.

use host::Code;

use super::names::{Kind, kinds};
use crate::observed::lifelines::Loss;

/// A check of an upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum UpgradeCheck {
    CreateJob,
    ControlPlaneNodesReady,
    StaticPodManifest,
    CorefileMigration,
    CorefilePlugins,
    ComponentArguments,
    DeprecatedApis,
    DiskSpace,
    Endpoint,
    EtcdAlarms,
    EtcdMembers,
    EtcdVersion,
    FeatureGates,
    RemovedKubeletFlags,
    SubordinateIds,
    ManifestCopies,
    ManifestEdits,
    HostPaths,
    LossOfData,
    LossOfKeys,
    LossOfIdentities,
    Downgrade,
    Nodes,
    Hosts,
    ProxyMode,
    Budgets,
    StoredObjects,
    Webhooks,
}

kinds! {
    UpgradeCheck {
        CreateJob: "CreateJob", Code("upgrade.no-job");
        ControlPlaneNodesReady: "ControlPlaneNodesReady", Code("upgrade.control-plane-not-ready");
        StaticPodManifest: "StaticPodManifest", Code("upgrade.no-manifest");
        CorefileMigration: "CoreDNSMigration", Code("upgrade.corefile");
        CorefilePlugins: "CoreDNSUnsupportedPlugins", Code("upgrade.corefile-plugins");
        ComponentArguments: "ComponentArguments", Code("upgrade.arguments");
        DeprecatedApis: "DeprecatedApis", Code("upgrade.deprecated-apis");
        DiskSpace: "DiskSpace", Code("upgrade.disk-space");
        Endpoint: "Endpoint", Code("upgrade.endpoint");
        EtcdAlarms: "EtcdAlarms", Code("upgrade.etcd-alarms");
        EtcdMembers: "EtcdMembers", Code("upgrade.etcd-members");
        EtcdVersion: "EtcdVersion", Code("upgrade.etcd-version");
        FeatureGates: "FeatureGates", Code("upgrade.feature-gates");
        ManifestEdits: "ManifestEdits", Code("upgrade.manifest-edits");
        RemovedKubeletFlags: "RemovedKubeletFlags", Code("upgrade.kubelet-flags");
        SubordinateIds: "SubordinateIDs", Code("upgrade.subordinate-ids");
        ManifestCopies: "ManifestCopies", Code("upgrade.manifest-copies");
        HostPaths: "HostPaths", Code("upgrade.host-paths");
        LossOfData: "LossOfData", Code("upgrade.loss-of-data");
        LossOfKeys: "LossOfKeys", Code("upgrade.loss-of-keys");
        LossOfIdentities: "LossOfIdentities", Code("upgrade.loss-of-identities");
        Downgrade: "Downgrade", Code("upgrade.downgrade");
        Nodes: "Nodes", Code("upgrade.nodes");
        Hosts: "Hosts", Code("upgrade.hosts");
        ProxyMode: "KubeProxyMode", Code("upgrade.kube-proxy-mode");
        Budgets: "PodDisruptionBudgets", Code("upgrade.budgets");
        StoredObjects: "StoredObjects", Code("upgrade.stored-objects");
        Webhooks: "Webhooks", Code("upgrade.webhooks");
    }
}

impl UpgradeCheck {
    /// The check that guards against a loss.
    pub fn against(loss: Loss) -> Self {
        match loss {
            Loss::Data => Self::LossOfData,
            Loss::Keys => Self::LossOfKeys,
            Loss::Identities => Self::LossOfIdentities,
        }
    }

    /// Whether the user has named this check among those to ignore. `all` is no consent to a loss.
    pub fn is_named_in(self, ignored: &[String]) -> bool {
        let name = self.kind().finding(String::new()).check.0;
        ignored.iter().any(|it| it.eq_ignore_ascii_case(&name))
    }
}
