//! Notices of the `upgrade` commands.

use std::path::PathBuf;
use std::time::Duration;

use super::Notice;

/// What is upgraded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// The cluster, from its first control-plane node: `upgrade apply`.
    Cluster,
    /// This node, to the version of the cluster: `upgrade node`.
    Node,
}

/// The messages that `upgrade` prints on standard output.
#[derive(Clone, Debug, PartialEq)]
pub enum UpgradeNotice {
    /// `plan`: checks begin.
    PlanChecks,
    /// CoreDNS has plugins that may not work unchanged with its next version.
    UnknownPlugins,
    /// The cluster's health is checked.
    CheckingHealth,
    /// The configuration of the cluster, as YAML.
    Configuration(String),
    /// The available versions are looked up.
    FetchingVersions,
    /// The cluster has no configuration, without which it cannot be upgraded.
    NoConfiguration,
    /// The control plane's version.
    ClusterVersion(String),
    /// The program's own version.
    ProgramVersion(String),
    /// The newest release, or the version that was named.
    TargetVersion(String),
    /// The newest version of a series.
    LatestVersion { what: String, version: String },
    /// All versions have been fetched. Separates the output that follows.
    VersionsFetched,
    /// Checks of a cluster or a node begin.
    Preflight(Scope),
    /// The version that was chosen.
    Chosen(String),
    /// Objections that `--force` overrode.
    Overridden(Vec<String>),
    /// The images of the new version are pulled.
    PullingImages,
    /// A worker needs no images.
    PrepullSkipped,
    /// The static Pods are upgraded.
    UpgradingControlPlane {
        /// The target version.
        version: String,
        /// The timeout for the Pods to become healthy.
        limit: Duration,
    },
    /// A component's manifest is already up to date.
    ComponentUnchanged(&'static str),
    /// The running etcd is newer than the version that the upgrade would install.
    EtcdStays {
        /// The version that the upgrade would install.
        desired: String,
        /// The running version.
        current: String,
    },
    /// A certificate is renewed.
    RenewingCertificate(&'static str),
    /// A certificate has an external CA, and is not renewed.
    ExternalCertificate(&'static str),
    /// A manifest is replaced.
    ReplacingManifest {
        manifest: PathBuf,
        /// The backup of the old manifest.
        backup: PathBuf,
    },
    /// An interrupted upgrade to this version is rolled back.
    TakingBack(String),
    /// Waiting for the upgraded components.
    WaitingForComponents(Duration),
    /// A component runs in the new version.
    ComponentUpgraded(&'static str),
    /// The control plane of this node runs in the new version.
    ControlPlaneUpgraded,
    /// This node has no control plane, so the phase does nothing.
    NoControlPlane(&'static str),
    /// This node's kubeconfigs are up to date.
    KubeconfigUpgraded,
    /// The kubelet's configuration is copied here.
    BackingUpKubeletConfig(PathBuf),
    /// The kubelet's flags are copied here.
    BackingUpKubeletFlags(PathBuf),
    /// Dry run: a flag that the new kubelet rejects would be removed.
    WouldRemoveKubeletFlag(&'static str),
    /// The kubelet's configuration is up to date.
    KubeletConfigUpgraded,
    /// The RBAC rules for bootstrap tokens are updated.
    ConfiguringTokens,
    /// An addon is left alone.
    AddonSkipped { phase: &'static str, reason: &'static str },
    /// Addons wait until these control-plane nodes are upgraded.
    AddonsWait(Vec<String>),
}

impl From<UpgradeNotice> for Notice {
    fn from(notice: UpgradeNotice) -> Self {
        Self::Upgrade(notice)
    }
}
