//! The changes that a rule of `doctor` can offer as the fix for a fault.

use std::path::PathBuf;

use cluster::artifacts::layout::ADMIN_KUBECONFIG;
use cluster::artifacts::static_pod::Component;
use serde::{Deserialize, Serialize};

/// The kubelet's flag for the name of its Node.
pub(super) const NODE_NAME: &str = "hostname-override";

/// A change that fixes a fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fix {
    /// Starts a service.
    Start(&'static str),
    /// Enables a service at boot.
    Enable(&'static str),
    /// Moves a file out of the place where it is read.
    MoveAway(PathBuf),
    /// Replaces a kubeconfig by a copy of `admin.conf`.
    ReplaceKubeconfig(PathBuf),
    /// Sets a kernel parameter, now and for later boots.
    SetParameter(&'static str, &'static str),
    /// Renews all certificates of this node, and restarts the components that use them.
    RenewCertificates,
    /// Takes the lost etcd for events out of the API server's manifest, and restarts the API server.
    TakeOutEventsEtcd,
    /// Adds arguments to the manifest of a component, and restarts the component.
    AddArguments(Component, Vec<(&'static str, String)>),
    /// Gives the kubelet this name, which its Node has, and restarts it.
    KeepNodeName(String),
    /// Carries out a [`RepairPlan`](crate::repair::RepairPlan).
    RestoreFiles,
}

impl Fix {
    /// Describes the fix as an imperative phrase.
    pub fn sentence(&self) -> String {
        match self {
            Self::Start(service) => format!("start {service}"),
            Self::Enable(service) => format!("enable {service} at boot"),
            Self::MoveAway(path) => format!("move {} away", path.display()),
            Self::ReplaceKubeconfig(path) => format!("replace {} by {ADMIN_KUBECONFIG}", path.display()),
            Self::SetParameter(name, value) => format!("set {name} to {value}"),
            Self::RenewCertificates => {
                "renew the certificates of this node, and restart its control plane".into()
            }
            Self::AddArguments(component, arguments) => {
                let list = Vec::from_iter(arguments.iter().map(|(name, value)| format!("--{name}={value}")));
                format!("add {} to the manifest of {}, which restarts it", list.join(" "), component.name())
            }
            Self::KeepNodeName(name) => format!("restart the kubelet with --{NODE_NAME}={name}"),
            Self::RestoreFiles => "restore the lost files, and restart what reads them".into(),
            Self::TakeOutEventsEtcd => {
                "take --etcd-servers-overrides out of the manifest of kube-apiserver, so that it stores events in the main etcd".into()
            }
        }
    }
}
