//! The fields of a host in the cluster file.

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::described::{Described, choice, described};
use crate::file::patches::Patches;

described! {
    /// A machine of the cluster. After parsing, it includes the settings of its group.
    #[derive(Default)]
    pub struct HostSpec {
        /// The name of the node.
        #[changes(Fixed, "Let the host leave with `state: absent`, then add it with the new name.")]
        pub name: String,
        /// The group whose settings the host inherits. The host's own settings are added, and win if both set the same
        /// field.
        #[changes(PerHost, "The host follows the fields of its new group.")]
        #[serde(default)]
        pub group: Option<String>,
        /// Whether the host is a control-plane node or a worker node. By default, worker.
        #[changes(Fixed, "Let the host leave with `state: absent`, then add it with the new role.")]
        #[serde(default)]
        pub role: Role,
        /// Whether the host belongs to the cluster. A host that is only deleted from the file stays in the cluster.
        #[changes(PerHost, "With `absent`, the node is drained, leaves the cluster, and is reset. With `present`, it joins.")]
        #[serde(default)]
        pub state: State,
        /// How to reach the host with SSH. By default, by its name.
        #[changes(ThisRun)]
        #[serde(default)]
        pub ssh: Ssh,
        /// Address at which the other nodes reach this one, if it has several.
        #[changes(Rolling, "The node moves to it, before all other changes. The host must have the address.")]
        #[serde(default)]
        pub internal_address: Option<IpAddr>,
        /// The failure domain of the host, such as a room or a power supply. Becomes the label
        /// topology.kubernetes.io/zone.
        #[changes(PerHost, "Nothing restarts.")]
        #[serde(default)]
        pub zone: Option<String>,
        /// The region that contains the zone. Becomes the label topology.kubernetes.io/region.
        #[changes(PerHost, "Nothing restarts.")]
        #[serde(default)]
        pub region: Option<String>,
        /// Labels of the node.
        #[changes(PerHost, "Nothing restarts. Labels that the file has never named stay.")]
        #[serde(default)]
        pub labels: BTreeMap<String, String>,
        /// Taints of the node. By default, only control-plane nodes have one. With `[]`, they have none.
        #[changes(PerHost, "Nothing restarts. Taints that the file has never named stay.")]
        #[serde(default)]
        pub taints: Option<Vec<Taint>>,
        /// Arguments of the kubelet, as in kubeadm's nodeRegistration.
        #[changes(PerHost, "The kubelet restarts, and Pods keep running. Arguments that identify the node or its data are fixed, such as \
            `hostname-override` and `root-dir`; `plan` names them.")]
        #[serde(default)]
        pub kubelet_extra_args: Vec<Argument>,
        /// Directory with patches for kubeadm, beside this file. They are copied to the host.
        #[changes(PerHost, "The components whose patches have changed restart: static Pods, the kubelet, CoreDNS or kube-proxy.")]
        #[serde(default)]
        pub patches: Option<Patches>,
    }
}

/// Whether a node is a control-plane node or a worker node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    /// Runs an API server and the rest of a control plane.
    ControlPlane,
    /// Runs workloads, and no control plane.
    #[default]
    Worker,
}

/// Whether a host belongs to the cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum State {
    /// The host is a node, or joins the cluster.
    #[default]
    Present,
    /// The host leaves the cluster and is reset.
    Absent,
}

described! {
    /// A taint of a node, which repels Pods that do not tolerate it.
    #[derive(PartialEq, Eq, PartialOrd, Ord, Serialize)]
    pub struct Taint {
        /// The name of the taint.
        #[changes(PerHost)]
        pub key: String,
        /// The value of the taint. By default, empty.
        #[changes(PerHost)]
        #[serde(default, skip_serializing_if = "String::is_empty")]
        pub value: String,
        /// What happens to Pods that do not tolerate it.
        #[changes(PerHost)]
        pub effect: Effect,
    }
}

/// What happens to Pods that do not tolerate a taint.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
pub enum Effect {
    /// New Pods are not scheduled on the node.
    NoSchedule,
    /// New Pods are scheduled on other nodes if possible.
    PreferNoSchedule,
    /// New Pods are not scheduled on the node, and running Pods are evicted.
    NoExecute,
}

described! {
    /// An argument of a component.
    #[derive(PartialEq, Eq, Serialize)]
    pub struct Argument {
        /// The name of the argument, without leading dashes.
        #[changes(PerHost)]
        pub name: String,
        /// The value of the argument.
        #[changes(PerHost)]
        pub value: String,
    }
}

described! {
    /// How to reach a machine with SSH. The settings in `~/.ssh/config` apply as well.
    #[derive(Default, PartialEq, Eq, Serialize)]
    pub struct Ssh {
        /// Address, name, or alias from `~/.ssh/config`.
        #[changes(ThisRun, "It has to lead to the same machine.")]
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub address: Option<String>,
        /// A user who is root, or may use sudo without a password.
        #[changes(ThisRun)]
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub user: Option<String>,
        /// The port of the SSH server.
        #[changes(ThisRun)]
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub port: Option<u16>,
        /// The file of a private key.
        #[changes(ThisRun)]
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub key: Option<String>,
        /// Other options of ssh_config(5).
        #[changes(ThisRun)]
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        pub options: BTreeMap<String, String>,
        /// Host through which to connect: `[user@]host[:port]`.
        #[changes(ThisRun)]
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub jump: Option<String>,
    }
}

impl Described for Role {
    fn schema() -> Value {
        choice(&[Self::ControlPlane, Self::Worker])
    }
}

impl Described for State {
    fn schema() -> Value {
        choice(&[Self::Present, Self::Absent])
    }
}

impl Described for Effect {
    fn schema() -> Value {
        choice(&[Self::NoSchedule, Self::PreferNoSchedule, Self::NoExecute])
    }
}
