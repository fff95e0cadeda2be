//! The steps of a plan, and their order.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::observed::drift::Difference;

/// One thing to do on one host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    /// The name of the host in the cluster file.
    pub host: String,
    /// What is done on the host.
    pub action: Action,
    /// The entry of the field `manifests` that the step is for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entry: Option<String>,
    /// The values that the step changes, for actions that list them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<Difference>,
}

impl Step {
    /// Creates a step without a list of changes.
    pub fn new(host: &str, action: Action) -> Self {
        Self { host: host.into(), action, entry: None, changes: Vec::new() }
    }

    /// The action whose place in a run this step has. A node that is `down` is removed before the add-ons change, because they may
    /// wait for it. Other nodes leave afterwards, because a changed add-on may be what lets them be drained.
    pub(crate) fn place(&self, down: &BTreeSet<String>) -> Action {
        match self.action {
            Action::Remove if down.contains(&self.host) => Action::FinishRemoval,
            // The steps of `manifests` have an order of their own.
            Action::RemoveManifests => Action::ApplyManifests,
            action => action,
        }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(entry) = &self.entry {
            return write!(f, "{}: {entry}", self.action);
        }
        match self.changes.as_slice() {
            [] => write!(f, "{}", self.action),
            changes => {
                let drain = self.action.drains().then(|| "drain the node".to_owned());
                let parts = drain.into_iter().chain(changes.iter().map(ToString::to_string));
                f.write_str(&parts.collect::<Vec<_>>().join("; "))
            }
        }
    }
}

/// What a step does on a host. The variants are declared in the order of execution.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Action {
    /// Gives the node its address from the file, and lets it follow the others that move. No other step is planned with it.
    Readdress,
    /// Gives the host the HTTP proxy of the file. Installations and upgrades may need it.
    SetHttpProxy,
    /// Installs programs and images from the bundle.
    Prepare,
    /// Installs Kubernetes and containerd from packages.
    InstallPackages,
    /// Gives a host that is not a node yet the containerd of the file.
    InstallRuntime,
    /// Loads the images of the next version. Pods on every node use them as soon as the first node is upgraded.
    LoadImages,
    /// Downloads the packages and images of the next versions, on a node whose kubelet comes from a package.
    DownloadUpgrade,
    /// Checks that the node can change to the containerd of the file.
    CheckRuntime,
    /// Uncordons a node that an interrupted run left cordoned. The drains of other nodes may need it.
    Uncordon,
    /// Drains the node, and upgrades its containerd.
    UpgradeRuntime,
    /// Upgrades the host's control plane, and the cluster-wide configuration, to the version in the file.
    UpgradeCluster,
    /// Upgrades the rest of the host's control plane, its kubelet and its container runtime.
    UpgradeNode,
    /// Loads the images of a different bundle of the same version.
    AddImages,
    /// Drains the node, and installs the programs and images of a different bundle of the same version.
    ReplacePrograms,
    /// Gives containerd the registries of the file.
    SetRegistries,
    /// Stores the files for the API server, which does not see them yet.
    PlaceFiles,
    /// Gives the host what the hardened settings need.
    Harden,
    /// Stores the cluster-wide settings of the file in the cluster.
    ConfigureCluster,
    /// Applies the cluster-wide settings on the node.
    ConfigureNode,
    /// Applies the patches of the file on the node.
    Patch,
    /// Restarts the kubelet with the arguments from the file.
    SetArguments,
    /// Starts or reconfigures the proxy to all API servers.
    StartProxy,
    /// Switches the node to the endpoint in the file.
    SwitchEndpoint,
    /// Creates the cluster, with this host as its first node.
    Init,
    /// Checks that the host has the disk space for its part in a restore.
    CheckRoom,
    /// Uploads the backup and its key.
    UploadBackup,
    /// Makes the checks of a restore that do not need the etcd members to be stopped.
    VerifyBackup,
    /// Stops the host's etcd member of another cluster, and moves its data aside before the host is reset.
    SetAside,
    /// Lets a halted member and its control plane start again.
    Release,
    /// Starts the member that an interrupted run has restored, and waits for its control plane.
    Start,
    /// Stops the host's etcd member and control plane, before the data is replaced elsewhere.
    Halt,
    /// Replaces the data of the host's etcd member with a copy.
    Restore,
    /// Makes a new etcd cluster of the host's member.
    Recover,
    /// Joins the host's etcd member to the restored cluster.
    Rejoin,
    /// Brings the node together with a restored etcd.
    Reconcile,
    /// Restores a copy on the empty host, and makes it the first control-plane node.
    Refound,
    /// Removes lost nodes from a restored cluster.
    ForgetLost,
    /// Changes how resources are encrypted, on all control-plane nodes.
    Encrypt,
    /// Removes the node from the cluster only, because its machine is gone or has left in another way. It precedes the joins: etcd
    /// refuses a new member while another is down, and Calico a node with the address of another.
    Forget,
    /// Joins the host as a control-plane node.
    JoinControlPlane,
    /// Joins the host as a worker node.
    Join,
    /// Applies the Pod network of the file to the cluster.
    ApplyNetwork,
    /// Sets the labels and taints from the file.
    Mark,
    /// Finishes a removal that was interrupted after the reset had begun.
    FinishRemoval,
    /// Installs the timers that renew the node's certificates.
    RenewCertificates,
    /// Removes the timers that renew the node's certificates.
    LeaveCertificates,
    /// Installs the timers that send copies away, once a copy has been read back.
    ScheduleBackups,
    /// Gives a control-plane node the default schedule of local backups.
    StartLocalBackups,
    /// Turns the local backups of a control-plane node off.
    StopLocalBackups,
    /// Enables and starts Kubewright's timers and services that somebody has stopped or disabled.
    StartUnits,
    /// Applies one entry of the field `manifests`, and waits for its objects.
    ApplyManifests,
    /// Removes what one entry of the field `manifests` no longer has.
    RemoveManifests,
    /// Gives the cluster's add-ons the sizes from the file.
    SizeAddons,
    /// Drains the node, resets the host and removes the node from the cluster.
    Remove,
    /// Resets the host as part of deleting the whole cluster.
    Reset,
    /// Drains the node, installs the distribution's updates, and reboots it if needed.
    Maintain,
}

impl Action {
    /// Whether the action turns a machine into a node.
    pub(crate) fn creates_node(self) -> bool {
        matches!(self, Self::Init | Self::JoinControlPlane | Self::Join)
    }

    /// Whether the host gets something from a bundle, unless it is upgraded by packages.
    pub(crate) fn needs_bundle(self) -> bool {
        matches!(
            self,
            Self::Prepare
                | Self::LoadImages
                | Self::UpgradeCluster
                | Self::UpgradeNode
                | Self::AddImages
                | Self::ReplacePrograms
        )
    }

    /// Whether the host gets the containerd of the file.
    pub fn needs_runtime(self) -> bool {
        matches!(self, Self::InstallRuntime | Self::CheckRuntime | Self::UpgradeRuntime)
    }

    /// Whether the action drains a node that stays in the cluster.
    pub(crate) fn drains(self) -> bool {
        matches!(self, Self::UpgradeRuntime | Self::UpgradeNode | Self::ReplacePrograms)
    }

    /// Whether a failure on any host must keep the change away from all others.
    pub(crate) fn is_trial(self) -> bool {
        matches!(self, Self::SetHttpProxy | Self::DownloadUpgrade | Self::CheckRuntime | Self::UpgradeRuntime)
    }

    /// Whether the action is for `httpProxy`, `registries`, `files`, `hardened`, `encryption` or backups.
    pub fn is_of_feature(self) -> bool {
        matches!(
            self,
            Self::SetHttpProxy
                | Self::SetRegistries
                | Self::PlaceFiles
                | Self::Harden
                | Self::Encrypt
                | Self::ScheduleBackups
                | Self::StartLocalBackups
                | Self::StopLocalBackups
        )
    }

    /// Whether all control-plane nodes have it done before the first worker node.
    pub(crate) fn is_rolling(self) -> bool {
        self.drains() || matches!(self, Self::Patch | Self::SetArguments)
    }

    /// Returns the name that is used in JSON output.
    pub fn name(self) -> &'static str {
        match self {
            Self::Readdress => "readdress",
            Self::SetHttpProxy => "set-http-proxy",
            Self::Prepare => "prepare",
            Self::InstallPackages => "install-packages",
            Self::InstallRuntime => "install-runtime",
            Self::LoadImages => "load-images",
            Self::DownloadUpgrade => "download-upgrade",
            Self::CheckRuntime => "check-runtime",
            Self::UpgradeRuntime => "upgrade-runtime",
            Self::UpgradeCluster => "upgrade-cluster",
            Self::UpgradeNode => "upgrade-node",
            Self::AddImages => "add-images",
            Self::ReplacePrograms => "replace-programs",
            Self::ConfigureCluster => "configure-cluster",
            Self::ConfigureNode => "configure-node",
            Self::Patch => "patch",
            Self::SetArguments => "set-arguments",
            Self::StartProxy => "start-proxy",
            Self::SwitchEndpoint => "switch-endpoint",
            Self::Init => "init",
            Self::JoinControlPlane => "join-control-plane",
            Self::Join => "join",
            Self::ApplyNetwork => "apply-network",
            Self::ApplyManifests => "apply-manifests",
            Self::RemoveManifests => "remove-manifests",
            Self::SizeAddons => "size-addons",
            Self::Remove => "remove",
            Self::FinishRemoval => "finish-removal",
            Self::Forget => "forget",
            Self::Reset => "reset",
            Self::Uncordon => "uncordon",
            Self::Mark => "mark",
            Self::RenewCertificates => "renew-certificates",
            Self::LeaveCertificates => "leave-certificates",
            Self::SetRegistries => "set-registries",
            Self::PlaceFiles => "place-files",
            Self::Harden => "harden",
            Self::CheckRoom => "check-room",
            Self::UploadBackup => "upload-backup",
            Self::VerifyBackup => "verify-backup",
            Self::SetAside => "set-aside",
            Self::Release => "release",
            Self::Start => "start",
            Self::Halt => "halt",
            Self::Restore => "restore",
            Self::Recover => "recover",
            Self::Rejoin => "rejoin",
            Self::Reconcile => "reconcile",
            Self::Refound => "refound",
            Self::ForgetLost => "forget-lost",
            Self::Encrypt => "encrypt",
            Self::ScheduleBackups => "schedule-backups",
            Self::StartLocalBackups => "start-local-backups",
            Self::StopLocalBackups => "stop-local-backups",
            Self::StartUnits => "start-units",
            Self::Maintain => "maintain",
        }
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Readdress => "use the new addresses",
            Self::SetHttpProxy => "set the HTTP proxy",
            Self::Prepare => "install Kubernetes from the bundle",
            Self::LoadImages => "load the images of the next version",
            Self::InstallPackages => "install Kubernetes from packages",
            Self::InstallRuntime => "install the containerd of the file",
            Self::DownloadUpgrade => "download the packages and images of the upgrade",
            Self::CheckRuntime => "check the settings of containerd with the new release",
            Self::UpgradeRuntime => "upgrade containerd",
            Self::UpgradeCluster => "upgrade the cluster",
            Self::UpgradeNode => "upgrade the node",
            Self::AddImages => "load the images of the bundle",
            Self::ReplacePrograms => "install the programs of the bundle",
            Self::ConfigureCluster => "change the settings of the cluster",
            Self::ConfigureNode => "use the new settings",
            Self::Patch => "apply the patches",
            Self::SetArguments => "restart the kubelet with its arguments",
            Self::StartProxy => "start the proxy to the API servers",
            Self::SwitchEndpoint => "reach the API servers at the endpoint of the file",
            Self::Init => "create the cluster",
            Self::JoinControlPlane => "join as a control-plane node",
            Self::Join => "join as a worker node",
            Self::ApplyNetwork => "apply the Pod network",
            Self::ApplyManifests => "apply manifests",
            Self::RemoveManifests => "remove manifests",
            Self::SizeAddons => "set the sizes of add-ons",
            Self::Remove => "leave the cluster, and be cleaned",
            Self::FinishRemoval => "clean the host, and finish leaving the cluster",
            Self::Forget => {
                "remove the node from the cluster, with any etcd member of it; nothing is done on its machine"
            }
            Self::Reset => "clean the host",
            Self::Mark => "set labels and taints",
            Self::Uncordon => "uncordon the node, after an interrupted upgrade",
            Self::RenewCertificates => "renew certificates automatically",
            Self::LeaveCertificates => "no longer renew certificates automatically",
            Self::SetRegistries => "set the registries",
            Self::PlaceFiles => "store the files for the API server",
            Self::Harden => "harden the host",
            Self::CheckRoom => "check the disk space for the restore",
            Self::UploadBackup => "receive the backup",
            Self::VerifyBackup => "open and verify the backup",
            Self::SetAside => "stop the other cluster's etcd, and keep its data aside",
            Self::Release => "start etcd and the control plane again, with their former data",
            Self::Start => "start etcd and the control plane, with the restored data",
            Self::Halt => "stop etcd and the control plane",
            Self::Restore => "restore the backup, and keep the present data aside",
            Self::Recover => "make a new etcd cluster of this member's data",
            Self::Rejoin => "join the new etcd cluster, and keep the present data aside",
            Self::Reconcile => "bring the node and the restored data together",
            Self::Refound => "restore the backup, and become the first control-plane node",
            Self::ForgetLost => "remove lost nodes",
            Self::Encrypt => "encrypt Secrets in etcd",
            Self::ScheduleBackups => "send backups",
            Self::StartLocalBackups => "keep local backups",
            Self::StopLocalBackups => "keep no local backups",
            Self::StartUnits => "enable and start timers and services",
            Self::Maintain => "drain and patch",
        })
    }
}
