//! What can be done on a host, and in which order.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::drift::Difference;

/// One thing to do on one host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    /// Its name in the file.
    pub host: String,
    /// What is done.
    pub action: Action,
    /// What changes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<Difference>,
}

impl Step {
    /// A step on a host.
    pub fn new(host: &str, action: Action) -> Self {
        Self { host: host.into(), action, changes: Vec::new() }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.changes.as_slice() {
            [] => write!(f, "{}", self.action),
            changes => {
                let drain = (self.action == Action::ReplacePrograms).then(|| "drain the node".to_owned());
                let parts = drain.into_iter().chain(changes.iter().map(ToString::to_string));
                f.write_str(&parts.collect::<Vec<_>>().join("; "))
            }
        }
    }
}

/// What can be done on a host, in the order in which it is done in a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Action {
    /// Programs and images come from the bundle.
    Prepare,
    /// It gets the images of the next version. Pods of the cluster use them on every node as soon as the first one is upgraded.
    LoadImages,
    /// Its control plane gets the version of the file, and with it what the cluster keeps for all nodes.
    UpgradeCluster,
    /// The rest of its control plane, its kubelet and its container runtime follow.
    UpgradeNode,
    /// It gets the images of another bundle of its version.
    AddImages,
    /// It is drained, and gets the programs and images of another bundle of its version.
    ReplacePrograms,
    /// The settings that all nodes share become those of the file.
    ConfigureCluster,
    /// It follows them.
    ConfigureNode,
    /// Its patches become those of the file.
    Patch,
    /// Its kubelet restarts with the arguments of the file.
    SetArguments,
    /// It gets a proxy to all API servers.
    StartProxy,
    /// It reaches the API servers at the address that the file has now.
    SwitchEndpoint,
    /// It becomes the first node.
    Init,
    /// It becomes a further control-plane node.
    JoinControlPlane,
    /// It becomes a worker node.
    Join,
    /// It applies the Pod network of the file to the cluster.
    ApplyNetwork,
    /// It leaves the cluster, and is cleaned.
    Remove,
    /// The same, where an earlier run was interrupted after it had begun to clean.
    FinishRemoval,
    /// The cluster forgets it, because its machine is gone, or has left in another way.
    Forget,
    /// It is cleaned, and with it the whole cluster.
    Reset,
    /// It takes Pods again, which an earlier run had kept away when it was interrupted.
    Uncordon,
    /// Its labels and taints become those of the file.
    Mark,
    /// Timers renew its certificates from now on.
    RenewCertificates,
    /// They do so no more.
    LeaveCertificates,
}

impl Action {
    /// Whether a machine is a node afterwards that was none.
    pub(crate) fn creates_node(self) -> bool {
        matches!(self, Self::Init | Self::JoinControlPlane | Self::Join)
    }

    /// Whether the host gets something from the bundle.
    pub fn needs_bundle(self) -> bool {
        self <= Self::ReplacePrograms
    }

    /// Whether all control-plane nodes have it done before the first worker node.
    pub(crate) fn is_rolling(self) -> bool {
        matches!(self, Self::UpgradeNode | Self::ReplacePrograms | Self::Patch | Self::SetArguments)
    }

    /// Its name for programs.
    pub fn name(self) -> &'static str {
        match self {
            Self::Prepare => "prepare",
            Self::LoadImages => "load-images",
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
            Self::Remove => "remove",
            Self::FinishRemoval => "finish-removal",
            Self::Forget => "forget",
            Self::Reset => "reset",
            Self::Uncordon => "uncordon",
            Self::Mark => "mark",
            Self::RenewCertificates => "renew-certificates",
            Self::LeaveCertificates => "leave-certificates",
        }
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Prepare => "install Kubernetes from the bundle",
            Self::LoadImages => "load the images of the next version",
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
            Self::Remove => "leave the cluster, and be cleaned",
            Self::FinishRemoval => "clean the host, and finish leaving the cluster",
            Self::Forget => "remove the node from the cluster; nothing is done on its machine",
            Self::Reset => "clean the host",
            Self::Mark => "set labels and taints",
            Self::Uncordon => "take Pods again, after an interrupted upgrade",
            Self::RenewCertificates => "renew certificates automatically",
            Self::LeaveCertificates => "no longer renew certificates automatically",
        })
    }
}
