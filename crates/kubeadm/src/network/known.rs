//! The network plugins that Kubewright knows by name: how to recognize each, and where its manifest has the cluster's
//! settings.
//!
//! Other plugins can be installed from their manifests, and are named after their DaemonSet.

use super::error::NetworkError;
use super::published::{Published, published};

/// A known network plugin.
#[derive(Debug, PartialEq, Eq)]
pub struct Known {
    /// The name that users type.
    pub name: &'static str,
    /// The name as its project spells it.
    pub title: &'static str,
    /// The name of its DaemonSet.
    pub(super) daemon_set: &'static str,
    /// The name of its CNI configuration file.
    pub(super) configuration: &'static str,
    pub(super) settings: Settings,
}

/// Where a manifest has the Pod CIDRs and the IP families.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Settings {
    /// `net-conf.json` in a ConfigMap.
    Flannel,
    /// Environment variables of the DaemonSet.
    Calico,
    /// Entries of the ConfigMap `cilium-config`.
    Cilium,
}

/// A name that users can give, and the plugin and backend that it stands for.
#[derive(Debug, PartialEq, Eq)]
pub struct Choice {
    pub name: &'static str,
    pub(super) network: &'static Known,
    /// The Flannel backend, if it differs from the one in the manifest.
    pub(super) backend: Option<&'static str>,
}

pub(super) const FLANNEL: Known = Known {
    name: "flannel",
    title: "Flannel",
    daemon_set: "kube-flannel-ds",
    configuration: "10-flannel.conflist",
    settings: Settings::Flannel,
};

pub(super) const CALICO: Known = Known {
    name: "calico",
    title: "Calico",
    daemon_set: "calico-node",
    configuration: "10-calico.conflist",
    settings: Settings::Calico,
};

pub(super) const CILIUM: Known = Known {
    name: "cilium",
    title: "Cilium",
    daemon_set: "cilium",
    configuration: "05-cilium.conflist",
    settings: Settings::Cilium,
};

/// The command that renders Cilium's manifest, which its project does not publish.
pub const MAKE_CILIUM: &str = "helm template cilium cilium --repo https://helm.cilium.io --namespace kube-system --set \
                               ipam.mode=kubernetes > cilium.yaml";

/// Every name that `network apply` and `init --network` take.
pub const CHOICES: [Choice; 4] = [
    Choice { name: "flannel", network: &FLANNEL, backend: None },
    Choice { name: "flannel-host-gw", network: &FLANNEL, backend: Some("host-gw") },
    Choice { name: "calico", network: &CALICO, backend: None },
    Choice { name: "cilium", network: &CILIUM, backend: None },
];

/// DaemonSets that install a CNI configuration but rely on another plugin for the network.
pub(super) const COMPANIONS: [&str; 2] = ["kube-multus-ds", "istio-cni-node"];

impl Choice {
    /// Fails for a network whose manifest the user has to render.
    pub fn require_manifest(&self) -> Result<(), NetworkError> {
        let missing = NetworkError::Rendered { title: self.network.title };
        self.network.published().map(drop).ok_or(missing)
    }
}

impl Known {
    /// The plugin whose DaemonSet has this name.
    pub(super) fn of_daemon_set(name: &str) -> Option<&'static Self> {
        [&FLANNEL, &CALICO, &CILIUM].into_iter().find(|known| known.daemon_set == name)
    }

    /// The plugin's published manifest, if Kubewright knows one.
    pub(super) fn published(&self) -> Option<Published> {
        published().find(|manifest| manifest.network == self.name)
    }
}
