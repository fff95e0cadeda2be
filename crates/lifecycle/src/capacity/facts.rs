//! What the rules need to know of a cluster.

use std::collections::BTreeSet;

use kubeadm::observed::etcd::status::ClusterStatus;

use super::{Addon, Configuration, Recommendation, Strain, scaled};
use crate::status::Node;

/// The size and the settings of a cluster today. `None` means that a fact was not observed.
#[derive(Clone, Debug, Default)]
pub struct Facts {
    pub nodes: u64,
    pub zones: u64,
    /// The processors of all nodes together.
    pub processors: Option<u64>,
    /// The processors of the smallest control-plane node.
    pub control_plane_processors: Option<u64>,
    /// The highest `maxPods` of all nodes.
    pub max_pods: Option<u64>,
    pub pods: Option<u64>,
    /// Estimated from a sample of Pods.
    pub containers: Option<u64>,
    pub services: Option<u64>,
    /// The Services of type `LoadBalancer`.
    pub load_balancers: Option<u64>,
    /// The PersistentVolumes.
    pub volumes: Option<u64>,
    pub etcd: Option<EtcdSize>,
    pub configuration: Option<Configuration>,
    /// The Deployments and DaemonSets in `kube-system`.
    pub addons: Option<Vec<Addon>>,
    pub strains: Option<Vec<Strain>>,
    pub recommendations: Option<Vec<Recommendation>>,
    /// What could not be observed, and why.
    pub unseen: Vec<String>,
}

/// The largest database and the smallest quota of etcd's members, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EtcdSize {
    pub used: u64,
    pub quota: u64,
}

impl EtcdSize {
    pub(crate) fn of(etcd: &ClusterStatus) -> Option<Self> {
        let used = etcd.answers().map(|(_, answer)| answer.status.db_size).max()?;
        let quota = etcd.answers().filter_map(|(_, answer)| answer.quota).filter(|quota| *quota > 0).min()?;
        Some(Self { used: used.try_into().ok()?, quota: quota.try_into().ok()? })
    }
}

impl Facts {
    /// The facts that follow from the Nodes alone.
    pub(crate) fn of_nodes(nodes: &[Node]) -> Self {
        // A Node has no capacity until its kubelet has reported.
        let reported = || nodes.iter().filter(|node| node.processors > 0);
        let zones: BTreeSet<&str> = nodes.iter().filter_map(|node| node.zone.as_deref()).collect();
        let control_planes = reported().filter(|node| node.is_control_plane);
        Self {
            nodes: nodes.len() as u64,
            zones: zones.len() as u64,
            processors: reported().map(|node| node.processors).reduce(u64::saturating_add),
            control_plane_processors: control_planes.map(|node| node.processors).min(),
            max_pods: reported().map(|node| node.max_pods).max(),
            ..Self::default()
        }
    }

    /// What an amount becomes with `wanted` nodes, if it grows in proportion to them.
    pub(super) fn grown(&self, amount: u64, wanted: u64) -> u64 {
        scaled(amount, wanted, self.nodes)
    }
}
