//! Nodes that wait for the cloud controller manager of `manifests`.
//!
//! The wait is no step of the plan, because the controller may end it at any time, and the plan would then be stale.

use std::collections::BTreeSet;

use cluster::artifacts::node::UNINITIALIZED_TAINT;
use lifecycle::settings::KnownNode;
use lifecycle::settings::own_settings::NODE_IP;

use crate::file::{ClusterFile, HostSpec, State};
use crate::observed::FleetState;
use crate::observed::manifests::CloudController;
use crate::plan::{Plan, Step};

/// The nodes that the file's cloud controller manager has yet to initialize.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Initialization {
    pub(crate) controller: CloudController,
    pub(crate) nodes: BTreeSet<String>,
}

impl HostSpec {
    pub(crate) fn has_external_provider(&self) -> bool {
        self.kubelet_extra_args.iter().any(|it| it.name == "cloud-provider" && it.value == "external")
    }
}

/// The hosts that these steps turn into nodes which need a cloud controller manager.
fn newcomers<'f>(file: &'f ClusterFile, steps: &[Step]) -> Vec<&'f HostSpec> {
    let created: BTreeSet<&String> =
        steps.iter().filter(|step| step.action.creates_node()).map(|step| &step.host).collect();
    file.hosts.iter().filter(|host| created.contains(&host.name) && host.has_external_provider()).collect()
}

impl Initialization {
    /// Finds the nodes that wait now, or will after these steps. Without a controller in the file, they are left to the user.
    pub(crate) fn of(file: &ClusterFile, seen: &FleetState, steps: &[Step]) -> Option<Self> {
        let controller = seen.manifests.cloud_controller.clone()?;
        let hosts = file.hosts_by_name();
        let stays = |name: &&String| {
            seen.hosts.contains_key(*name)
                && hosts.get(name.as_str()).is_some_and(|host| host.state == State::Present)
        };
        let waiting =
            seen.nodes.iter().filter(|node| Self::is_due(node)).map(|node| &node.name).filter(stays);
        let nodes: BTreeSet<String> =
            waiting.chain(newcomers(file, steps).into_iter().map(|host| &host.name)).cloned().collect();
        (!nodes.is_empty()).then_some(Self { controller, nodes })
    }

    /// Whether a node has yet to be initialized.
    pub(crate) fn is_due(node: &KnownNode) -> bool {
        node.marks.taints.keys().any(|name| name.split(':').next() == Some(UNINITIALIZED_TAINT))
    }

    /// Whether the node is one of those that wait.
    pub(crate) fn concerns(&self, node: &str) -> bool {
        self.nodes.contains(node)
    }

    /// Says what new nodes will lack.
    pub(crate) fn warnings(file: &ClusterFile, plan: &Plan) -> Vec<String> {
        let newcomers = newcomers(file, &plan.steps);
        let lacks_address = |host: &&&HostSpec| {
            host.internal_address.is_none() && host.kubelet_extra_args.iter().all(|it| it.name != NODE_IP)
        };
        let names: Vec<&str> =
            newcomers.iter().filter(lacks_address).map(|host| host.name.as_str()).collect();
        let without_address = (!names.is_empty()).then(|| {
            format!(
                "these nodes have no address until a cloud controller manager has initialized them, so set their internalAddress: {}",
                names.join(", ")
            )
        });
        let lacks_controller =
            !newcomers.is_empty() && plan.member.is_none() && plan.initialization.is_none();
        let without_controller = lacks_controller.then(|| {
            "the nodes need a cloud controller manager, and no entry of manifests has one; CoreDNS and other Pods stay Pending until you install it".into()
        });
        without_address.into_iter().chain(without_controller).collect()
    }
}
