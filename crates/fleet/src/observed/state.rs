//! What is known of the hosts and their cluster.

use crate::connection::hosts::OffWorker;
use crate::file::{ClusterFile, HostSpec, Role};
use crate::observed::etcd_members::EtcdMembers;
use crate::observed::manifests::ManifestChanges;
use kubeadm::situation::Summary;
use lifecycle::addons::addon_sizes::SizeChanges;
use lifecycle::agent::facts::HostFacts;
use lifecycle::drift::Edit;
use lifecycle::settings::KnownNode;
use lifecycle::settings::features::FeatureChanges;
use lifecycle::settings::own_settings::{BundleChanges, OwnChanges};
use lifecycle::settings::shared_settings::{ClusterFields, SettingChanges};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The observed state of the hosts and their cluster.
#[derive(Clone, Debug, Default)]
pub struct FleetState {
    /// The facts of each host, with the time on this machine at which they were gathered.
    pub hosts: BTreeMap<String, (HostFacts, i64)>,
    /// The architecture of each host, by its Kubernetes name.
    pub processors: BTreeMap<String, &'static str>,
    /// The hosts that are marked `absent` and are unreachable.
    pub silent: BTreeSet<String>,
    /// The workers that are off.
    pub off: Vec<OffWorker>,
    /// The nodes of the cluster. Empty if there is no cluster yet.
    pub nodes: Vec<KnownNode>,
    /// The etcd members, if an absent host may have left one behind.
    pub etcd_members: EtcdMembers,
    /// What others have changed on the hosts since their baselines were recorded.
    pub edits: Vec<Edited>,
    /// The nodes that have no baseline, so that their drift is unknown.
    pub without_baseline: Vec<String>,
    /// How the settings that all nodes share differ from the file.
    pub settings: SettingChanges,
    /// The cluster's values for the fields outside the kubeadm documents.
    pub cluster: ClusterFields,
    /// The UID of the cluster, if the file has one to compare it with.
    pub cluster_uid: Option<String>,
    /// How the sizes of add-ons differ from the file.
    pub addons: SizeChanges,
    /// How the cluster differs from the field `manifests`.
    pub manifests: ManifestChanges,
    /// How each node differs from its own settings in the file, by host.
    pub own: BTreeMap<String, OwnChanges>,
    /// How each node differs from `hardened`, `files`, `registries` and `backup`, by host.
    pub features: BTreeMap<String, FeatureChanges>,
    /// How the cluster is encrypted, if that differs from the file.
    pub encryption: Option<String>,
    /// How the bundle differs from each host that has Kubernetes installed and has yet to become a node.
    pub prepared: BTreeMap<String, BundleChanges>,
    /// What is on, unfinished or at odds on each node, by host.
    pub situations: BTreeMap<String, Summary>,
}

/// A host on which others have changed something.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Edited {
    /// The name of the host in the cluster file.
    pub host: String,
    /// The changes, compared with the host's baseline.
    pub edits: Vec<Edit>,
}

/// Whether hosts are nodes of the file's cluster, and none of them is a [`member`]: the control plane is unreachable or broken.
pub fn lacks_member(file: &ClusterFile, hosts: &BTreeMap<String, (HostFacts, i64)>) -> bool {
    let is_node = |(found, _): &(HostFacts, i64)| {
        found.node.is_some()
            && found.unfinished.is_none()
            && file.ca_cert_hash.as_ref().is_none_or(|hash| found.has_authority(hash))
    };
    member(file, hosts).is_none() && hosts.values().any(is_node)
}

/// Returns a host that is already a control-plane node of the cluster, through which the cluster can be queried. A
/// host's own claim counts only if the file agrees on its role and CA.
pub fn member<'f>(file: &'f ClusterFile, hosts: &BTreeMap<String, (HostFacts, i64)>) -> Option<&'f HostSpec> {
    let has_authority =
        |found: &HostFacts| file.ca_cert_hash.as_ref().is_none_or(|hash| found.has_authority(hash));
    // A node whose join is unfinished has no administrator's kubeconfig yet.
    let is_member = |found: &HostFacts| {
        found.node.is_some() && found.is_control_plane && found.unfinished.is_none() && has_authority(found)
    };
    let facts = |host: &HostSpec| hosts.get(&host.name).map(|(found, _)| found);
    let members = || file.present(Role::ControlPlane).filter(|host| facts(host).is_some_and(is_member));
    // Prefer a host whose node name matches the file, because any other may be listed by mistake.
    let is_named =
        |host: &&HostSpec| facts(host).is_some_and(|found| found.node.as_ref() == Some(&host.name));
    members().find(is_named).or_else(|| members().next())
}
