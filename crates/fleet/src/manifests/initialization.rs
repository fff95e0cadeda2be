//! Nodes that wait for the cloud controller manager of `manifests`: which they are, and how a run waits with them.
//!
//! The wait is no step of the plan, because the controller may end it at any time, and the plan would then be stale.

use std::collections::BTreeSet;

use cluster::artifacts::node::UNINITIALIZED_TAINT;
use host::{Diagnostic, ShellWord};
use lifecycle::addons::manifests::Obstacle;
use lifecycle::addons::manifests::requests::CheckReadiness;
use lifecycle::settings::KnownNode;
use lifecycle::settings::own_settings::NODE_IP;
use lifecycle::settings::requests::ListNodes;
use serde_json::Value;

use super::CloudController;
use crate::FleetError;
use crate::apply::Site;
use crate::connection::Connection;
use crate::file::{ClusterFile, HostSpec, ManifestEntry, State};
use crate::function_check::FormerFunction;
use crate::hosts::Fleet;
use crate::plan::{Action, FleetState, Plan, Step};
use crate::run::HostEvent;

/// The nodes that the file's cloud controller manager has yet to initialize.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Initialization {
    controller: CloudController,
    nodes: BTreeSet<String>,
}

impl HostSpec {
    fn has_external_provider(&self) -> bool {
        self.kubelet_extra_args.iter().any(|it| it.name == "cloud-provider" && it.value == "external")
    }
}

fn is_uninitialized(node: &KnownNode) -> bool {
    node.marks.taints.keys().any(|name| name.split(':').next() == Some(UNINITIALIZED_TAINT))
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
            seen.nodes.iter().filter(|node| is_uninitialized(node)).map(|node| &node.name).filter(stays);
        let nodes: BTreeSet<String> =
            waiting.chain(newcomers(file, steps).into_iter().map(|host| &host.name)).cloned().collect();
        (!nodes.is_empty()).then_some(Self { controller, nodes })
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

    /// The nodes that still wait, in words.
    fn observe_waiting(&self, member: &Connection) -> Result<Vec<String>, FleetError> {
        let listed = member.query(&ListNodes)?;
        let in_words = |name: &String| match listed.iter().find(|node| node.name == *name) {
            // A controller deletes the Node of a machine that it does not find.
            None => Some(format!("{name} (its Node was deleted)")),
            Some(node) if !is_uninitialized(node) => None,
            Some(node) if node.is_ready => Some(name.clone()),
            Some(_) => Some(format!("{name} (not Ready)")),
        };
        Ok(self.nodes.iter().filter_map(in_words).collect())
    }

    fn observe_obstacle(&self, member: &Connection) -> Result<Option<Obstacle>, FleetError> {
        let waiting = self.observe_waiting(member)?;
        if waiting.is_empty() {
            return Ok(None);
        }
        let state = member.query(&CheckReadiness(vec![self.controller.workload.clone()]))?;
        let state = state.map_or_else(|| "none of its Pods reports a fault".into(), |it| it.reason);
        Ok(Some(self.obstacle(format!("it has not initialized {}; {state}", waiting.join(", ")))))
    }

    fn obstacle(&self, reason: String) -> Obstacle {
        Obstacle { object: self.controller.workload.clone(), reason, is_lasting: false }
    }
}

impl Fleet<'_> {
    /// Applies the controller and the entries that it may need, and waits for the nodes. Does nothing unless `step` is that of the first
    /// entry, and the controller's entry has a step too.
    pub(crate) fn start_cloud_controller(
        &self,
        site: Site<'_>,
        plan: &Plan,
        step: &Step,
    ) -> Result<(), FleetError> {
        let Some(initialization) = &plan.initialization else { return Ok(()) };
        let CloudController { entry, early_entries, .. } = &initialization.controller;
        let steps = plan.steps.iter().filter(|it| it.action == Action::ApplyManifests);
        let due: Vec<&String> = steps.filter_map(|it| it.entry.as_ref()).collect();
        if due.first().copied() != step.entry.as_ref() || !due.contains(&entry) {
            return Ok(());
        }
        early_entries
            .iter()
            .filter(|name| due.contains(name))
            .try_for_each(|name| self.apply_early(site, name))?;
        self.wait_until_initialized(site, initialization)
    }

    /// Fails unless the nodes become initialized, and Pods, Services and DNS work on them. `member` is a control-plane node.
    pub(crate) fn require_initialized(
        &self,
        member: &str,
        initialization: &Initialization,
        on_event: &(dyn Fn(&str, HostEvent<'_>) + Sync),
    ) -> Result<(), FleetError> {
        let host = self.file.hosts.iter().find(|host| host.name == member);
        let (host, connection) = host
            .zip(self.connections.get(member))
            .ok_or_else(|| FleetError::unfit(member, "it is not connected", None))?;
        let event = |event: &Value| on_event(member, HostEvent::Event(event));
        self.wait_until_initialized(Site { connection, host, event: &event }, initialization)?;
        let nodes: Vec<&str> = initialization.nodes.iter().map(String::as_str).collect();
        let expected = FormerFunction::of_new_nodes(&initialization.nodes);
        self.require_function_of(member, (&nodes, "the new nodes"), &expected, on_event)?;
        nodes.iter().try_for_each(|node| expected.record_pass(connection, node))
    }

    /// Without their taints, nothing would show a later run that the nodes have yet to be checked. So they are recorded as unchecked.
    fn wait_until_initialized(
        &self,
        site: Site<'_>,
        initialization: &Initialization,
    ) -> Result<(), FleetError> {
        let timeout = ManifestEntry::timeout_of(self.manifest_entry(&initialization.controller.entry));
        site.begin("waiting until the cloud controller manager has initialized the nodes");
        // An API server may fail for a while when many nodes have just joined.
        let unknown = |error| Some(initialization.obstacle(Diagnostic::of(&error).one_line()));
        let Some(Obstacle { object, reason, .. }) = site
            .wait(timeout, || Ok(initialization.observe_obstacle(site.connection).unwrap_or_else(unknown)))?
        else {
            let expected = FormerFunction::of_new_nodes(&initialization.nodes);
            return initialization
                .nodes
                .iter()
                .try_for_each(|node| expected.announce_change(site.connection, node));
        };
        let workload = format!("{}/{}", object.kind.to_lowercase(), object.name);
        Err(FleetError::Uninitialized {
            reason: format!("{object}: {reason}, after {} s", timeout.as_secs()),
            log_command: ShellWord::line(["kubectl", "--namespace", &object.namespace, "logs", &workload]),
        })
    }
}
