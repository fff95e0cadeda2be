//! What a step means for a running cluster: what it restarts, and whether the API is unavailable meanwhile.

use std::collections::BTreeMap;
use std::fmt;

use cluster::api::endpoint::parse_host_port;
use cluster::artifacts::patches::{PatchFileName, PatchTarget};
use cluster::release::Release;
use kubeadm::actions::bundled::layout::Layout;
use kubeadm::actions::etcd::founding::MemberArguments;
use lifecycle::addons::addon_sizes::ADDON_FIELDS;
use lifecycle::agent::facts::HostFacts;
use lifecycle::maintenance::patch::Reboot;
use lifecycle::settings::KnownNode;

use super::Restart::{
    ApiServer, ContainerRuntime, ControllerManager, CoreDns, EndpointProxy, Etcd, KubeProxy, Kubelet,
    Scheduler, WholeHost,
};
use super::action::CONTROL_PLANE;
use super::{Action, Plan, Restart, Step, is_of_dns};
use crate::connection::hosts::Dated;
use crate::observed::drift::Difference;

/// What a step disturbs. If only the host can know whether a part has to restart, the part is included.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Impact {
    /// What the step restarts.
    pub restarts: Vec<Restart>,
    /// Why the API is unavailable during these restarts, if it is.
    pub api_outage: Option<ApiOutage>,
}

/// Why the cluster has no API while one control-plane node restarts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ApiOutage {
    /// No other API server exists.
    OnlyControlPlane,
    /// The other etcd member has no quorum alone.
    TwoEtcdMembers,
    /// Clients know only this node's API server.
    Endpoint,
}

impl ApiOutage {
    /// Returns the name that is used in JSON output.
    pub fn name(self) -> &'static str {
        match self {
            Self::OnlyControlPlane => "only-control-plane",
            Self::TwoEtcdMembers => "two-etcd-members",
            Self::Endpoint => "endpoint",
        }
    }
}

impl fmt::Display for ApiOutage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::OnlyControlPlane => "it is the only control-plane node",
            Self::TwoEtcdMembers => "etcd has two members, and loses its quorum without one",
            Self::Endpoint => "the control-plane endpoint is its address",
        })
    }
}

/// Which parts of the cluster run on which host, before the first step.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Topology {
    /// The hosts that are nodes, by name.
    nodes: BTreeMap<String, NodeParts>,
    /// This number and the next include the nodes that the file does not name.
    api_servers: usize,
    etcd_members: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct NodeParts {
    is_control_plane: bool,
    etcd: Option<MemberArguments>,
    has_proxy: bool,
    /// Other nodes reach the cluster at this node's own address or name.
    is_endpoint: bool,
    /// An earlier run has stored settings that the node lacks. Which ones is unknown.
    has_old_settings: bool,
}

impl Topology {
    /// Reads the topology from the facts of the hosts and from the cluster's Nodes.
    pub(crate) fn of(hosts: &BTreeMap<String, Dated>, nodes: &[KnownNode]) -> Self {
        let address = |endpoint: &Option<String>| Some(parse_host_port(endpoint.as_deref()?).ok()?.0);
        let is_endpoint = |name: &String, facts: &HostFacts| {
            let own = [address(&facts.endpoint), Some(name.clone()), Some(facts.host_name.clone())];
            let others = hosts.iter().filter(|(other, _)| *other != name);
            others.filter_map(|(_, (other, _))| address(&other.reaches)).any(|used| own.contains(&Some(used)))
        };
        let behind = Vec::from_iter(nodes.iter().filter(|node| node.has_old_settings).map(|node| &node.name));
        let parts = |(name, (facts, _)): (&String, &Dated)| {
            let parts = NodeParts {
                is_control_plane: facts.is_control_plane,
                etcd: facts.etcd,
                has_proxy: facts.proxy.is_some(),
                is_endpoint: facts.is_control_plane && is_endpoint(name, facts),
                has_old_settings: behind.contains(&name),
            };
            (name.clone(), parts)
        };
        let is_node =
            |(_, (facts, _)): &(&String, &Dated)| facts.node.is_some() && facts.unfinished.is_none();
        let listed: BTreeMap<String, NodeParts> = hosts.iter().filter(is_node).map(parts).collect();
        let others = nodes.iter().filter(|it| it.is_control_plane && !listed.contains_key(&it.name)).count();
        Self {
            api_servers: others + listed.values().filter(|node| node.is_control_plane).count(),
            etcd_members: others + listed.values().filter(|node| node.etcd.is_some()).count(),
            nodes: listed,
        }
    }

    fn api_outage(&self, node: NodeParts, restarts: &[Restart]) -> Option<ApiOutage> {
        let stops = |part| restarts.contains(&part) || restarts.contains(&WholeHost);
        let stops_etcd = node.etcd.is_some() && stops(Etcd);
        // An API server uses only the etcd member of its own node.
        if !node.is_control_plane || !(stops_etcd || stops(ApiServer)) {
            None
        } else if self.api_servers == 1 {
            Some(ApiOutage::OnlyControlPlane)
        } else if stops_etcd && self.etcd_members == 2 {
            Some(ApiOutage::TwoEtcdMembers)
        } else {
            node.is_endpoint.then_some(ApiOutage::Endpoint)
        }
    }
}

impl Plan {
    /// Narrows [`Action::restarts`] to what the step's changes concern, and what its host has. A host that is no node yet has nothing.
    pub fn impact(&self, step: &Step) -> Impact {
        let Some(&node) = self.topology.nodes.get(&step.host) else { return Impact::default() };
        let has = |part: &Restart| match part {
            Etcd => node.etcd.is_some(),
            ApiServer | ControllerManager | Scheduler | KubeProxy | CoreDns => node.is_control_plane,
            EndpointProxy => node.has_proxy,
            _ => true,
        };
        let is_restarted = |part: &Restart| has(part) && self.concerns(step, node, *part);
        let restarts: Vec<Restart> = step.action.restarts().iter().copied().filter(is_restarted).collect();
        // Encryption has one step, which visits all control-plane nodes.
        let has_endpoint =
            || step.action == Action::Encrypt && self.topology.nodes.values().any(|it| it.is_endpoint);
        let node = NodeParts { is_endpoint: node.is_endpoint || has_endpoint(), ..node };
        Impact { api_outage: self.topology.api_outage(node, &restarts), restarts }
    }

    /// Whether a step that applies settings has any for the kubelet. It has none if all changes are of single static Pods.
    pub(crate) fn configures_kubelet(&self, step: &Step) -> bool {
        let is_of_one_pod = |change: &Difference| {
            change
                .name
                .strip_prefix("ClusterConfiguration.")
                .is_some_and(|field| components_of(field).len() == 1)
        };
        let stored = self.steps.iter().filter(|it| it.action == Action::ConfigureCluster);
        self.topology.nodes.get(&step.host).is_none_or(|node| node.has_old_settings)
            || !stored.flat_map(|it| &it.changes).all(is_of_one_pod)
    }

    /// Whether the changes of a step concern a part that its action may restart.
    fn concerns(&self, step: &Step, node: NodeParts, part: Restart) -> bool {
        let mut changed = step.changes.iter().map(|change| change.name.as_str());
        // Whichever manifest has to change, a member's first arguments are replaced with it.
        let is_first_rewrite =
            part == Etcd && node.etcd == Some(MemberArguments::Initial) && self.topology.etcd_members > 1;
        match step.action {
            Action::ConfigureCluster => changed.any(|name| match name.split_once('.') {
                Some(("KubeProxyConfiguration", _)) => part == KubeProxy,
                Some((_, field)) => part == CoreDns && is_of_dns(field),
                None => false,
            }),
            Action::ConfigureNode if part == Kubelet || node.has_old_settings => true,
            Action::ConfigureNode => {
                let stored = self.steps.iter().filter(|it| it.action == Action::ConfigureCluster);
                let fields = stored.flat_map(|it| &it.changes);
                let fields = fields.filter_map(|it| it.name.strip_prefix("ClusterConfiguration."));
                // The step's own changes are admission plugins.
                let fields = fields.chain(changed.map(|_| "apiServer"));
                fields.map(components_of).any(|all| is_first_rewrite || all.contains(&part))
            }
            Action::Patch => changed.filter_map(patched_by).any(|target| {
                // The kubelet restarts before a manifest is replaced, to show that it can start the new Pod.
                target == part || (CONTROL_PLANE.contains(&target) && (part == Kubelet || is_first_rewrite))
            }),
            Action::UpgradeNode if part == ContainerRuntime => self.needs_bundle(step),
            Action::ReplacePrograms if part == ContainerRuntime => changed.any(Layout::is_of_runtime),
            // Without changes, the step follows one that has installed the add-ons with other sizes.
            Action::SizeAddons if !step.changes.is_empty() => {
                changed.filter_map(resized_by).any(|it| it == part)
            }
            Action::Maintain => self.patch.as_ref().is_none_or(|order| order.reboot != Reboot::Never),
            _ => true,
        }
    }
}

/// The static Pods whose manifests depend on a field of the ClusterConfiguration.
fn components_of(field: &str) -> &'static [Restart] {
    match field.split(['.', '[']).next().unwrap_or_default() {
        // The API server reloads its certificate.
        "apiServer" if field.starts_with("apiServer.certSANs") => &[],
        "apiServer" => &[ApiServer],
        "controllerManager" => &[ControllerManager],
        "scheduler" => &[Scheduler],
        "etcd" => &[Etcd],
        "dns" | "certificateValidityPeriod" => &[],
        _ => &CONTROL_PLANE,
    }
}

fn patched_by(path: &str) -> Option<Restart> {
    Some(match PatchFileName::parse(path.rsplit('/').next()?, Release::newest()).ok()?.ok()?.target {
        PatchTarget::Etcd => Etcd,
        PatchTarget::KubeApiServer => ApiServer,
        PatchTarget::KubeControllerManager => ControllerManager,
        PatchTarget::KubeScheduler => Scheduler,
        PatchTarget::KubeletConfiguration => Kubelet,
        PatchTarget::CoreDnsDeployment => CoreDns,
        PatchTarget::KubeProxyDaemonSet => KubeProxy,
    })
}

/// The add-on whose Pods are replaced for a size such as `addons.coredns.memory`.
fn resized_by(field: &str) -> Option<Restart> {
    let (addon, size) = field.strip_prefix(ADDON_FIELDS)?.rsplit_once('.')?;
    ["cpu", "memory"].contains(&size).then(|| match addon.split('[').next() {
        Some("coredns") => CoreDns,
        Some("kube-proxy") => KubeProxy,
        _ => Restart::Addons,
    })
}

#[cfg(test)]
mod tests;
