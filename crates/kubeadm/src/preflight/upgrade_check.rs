//! The names and codes of upgrade checks. The checks themselves are in `upgrade`, because they query the cluster.

use host::Code;

use super::names::{Kind, kinds};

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
    ManifestEdits,
    Nodes,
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
        Nodes: "Nodes", Code("upgrade.nodes");
        Budgets: "PodDisruptionBudgets", Code("upgrade.budgets");
        StoredObjects: "StoredObjects", Code("upgrade.stored-objects");
        Webhooks: "Webhooks", Code("upgrade.webhooks");
    }
}
