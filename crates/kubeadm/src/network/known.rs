//! The network plugins that Kubewright knows by name: how to recognize each, and where its manifest has the cluster's
//! settings.
//!
//! Other plugins can be installed from their manifests, and are named after their DaemonSet.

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

/// A name that users can give, and the plugin and variant that it stands for.
#[derive(Debug, PartialEq, Eq)]
pub struct Choice {
    pub name: &'static str,
    pub(super) network: &'static Known,
    pub(super) variant: Variant,
}

/// How a network differs from its plugin's manifest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Variant {
    Usual,
    /// Flannel with routes instead of VXLAN.
    HostGateway,
    /// Calico with VXLAN instead of BGP and IP in IP.
    Vxlan,
    /// Cilium serves Services.
    WithoutKubeProxy,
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

/// Every name that `network apply` and `init --network` take.
pub const CHOICES: [Choice; 6] = [
    Choice { name: "flannel", network: &FLANNEL, variant: Variant::Usual },
    Choice { name: "flannel-host-gw", network: &FLANNEL, variant: Variant::HostGateway },
    Choice { name: "calico", network: &CALICO, variant: Variant::Usual },
    Choice { name: "calico-vxlan", network: &CALICO, variant: Variant::Vxlan },
    Choice { name: "cilium", network: &CILIUM, variant: Variant::Usual },
    Choice { name: "cilium-without-kube-proxy", network: &CILIUM, variant: Variant::WithoutKubeProxy },
];

/// DaemonSets that install a CNI configuration but rely on another plugin for the network.
pub(super) const COMPANIONS: [&str; 2] = ["kube-multus-ds", "istio-cni-node"];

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
