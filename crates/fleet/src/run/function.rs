//! Which nodes of a run are checked for their function, and when.

use std::collections::BTreeSet;
use std::sync::PoisonError;
use std::time::Instant;

use super::{Order, Run};
use crate::FleetError;
use crate::connection::Site;
use crate::connection::hosts::Fleet;
use crate::file::Role;
use crate::plan::{Action, Step};
use crate::run::function_check::FormerFunction;

/// The steps after which their node is checked, in the order of a run, each with the way to undo it.
const WAYS_BACK: [(Action, &str); 4] = [
    (
        Action::UpgradeRuntime,
        "to go back, remove containerdVersion from the file, and run there: kubewright node runtime rollback",
    ),
    (
        Action::UpgradeNode,
        "if it cannot be repaired, replace it; the only way back from an upgrade is a restore: docs/guides/etcd-backup-and-restore.md",
    ),
    (Action::ReplacePrograms, "to go back, name the former bundle in the file, and apply it again"),
    (Action::Maintain, "to go back, downgrade the updated packages there, or undo your command"),
];

fn way_back(step: &Step) -> Option<&'static str> {
    WAYS_BACK.iter().find(|(action, _)| *action == step.action).map(|(_, way_back)| *way_back)
}

/// Observes the nodes that will be checked. This precedes all steps, because a new control plane can break every node.
pub(super) fn observe_before(fleet: &Fleet<'_>, order: Order<'_>) -> FormerFunction {
    let Some(member) = &order.plan.member else { return FormerFunction::default() };
    let is_checked = |step: &&Step| way_back(step).is_some() || step.action == Action::SwitchEndpoint;
    let nodes: BTreeSet<&str> =
        order.plan.steps.iter().filter(is_checked).map(|step| step.host.as_str()).collect();
    let mut before = fleet.observe_function(member, &Vec::from_iter(nodes), order.on_event);
    if has_checked_nodes(order) {
        fleet.add_unchecked(&mut before, member, order.on_event);
    }
    before
}

/// A patch counts even without steps, because its last node may have failed the check.
fn has_checked_nodes(order: Order<'_>) -> bool {
    order.plan.patch.is_some() || order.plan.steps.iter().any(|step| way_back(step).is_some())
}

impl Run<'_> {
    /// Checks the nodes that an earlier run has changed and left unchecked, before this run passes a change on to others. A node that
    /// this run changes again before all others is checked afterwards, so that the change may repair it.
    pub(super) fn check_earlier_changes(&self) {
        let Some(member) = self.member() else { return };
        let first =
            WAYS_BACK.iter().map(|(action, _)| *action).find(|action| !self.steps(*action).is_empty());
        let (control_planes, workers) = first.map(|action| self.by_role(action)).unwrap_or_default();
        let are_workers_first =
            control_planes.is_empty() || first.is_some_and(Action::is_trial) && !workers.is_empty();
        let leading = if are_workers_first { workers } else { control_planes };
        let changed: BTreeSet<&str> = leading.iter().map(|step| step.host.as_str()).collect();
        for name in self.former_function.unchecked().iter().filter(|name| !changed.contains(name.as_str())) {
            if let Err(error) =
                self.fleet.require_unchecked(&self.former_function, &member.name, name, self.order.on_event)
            {
                return self.fail(&Step::new(name, Action::Maintain), error);
            }
        }
    }

    /// Checks a node that a step has drained, changed and uncordoned.
    pub(super) fn check_node(&self, step: &Step, site: Site<'_>) -> Result<(), FleetError> {
        let (Some(member), Some(way_back)) = (self.member(), way_back(step)) else { return Ok(()) };
        let elapsed = {
            let mut changed = self.control_plane_changed.lock().unwrap_or_else(PoisonError::into_inner);
            if site.host.role == Role::ControlPlane {
                *changed = Some(Instant::now());
            }
            changed.as_ref().map(Instant::elapsed)
        };
        self.former_function.require_node(site, member, way_back, elapsed)
    }

    /// Checks all nodes, if this run has switched them to another endpoint.
    pub(super) fn check_new_endpoint(&self) {
        let steps = self.steps(Action::SwitchEndpoint);
        let (Some(first), Some(member)) = (steps.first(), self.member()) else { return };
        let is_complete = self.outcome().failed.is_empty();
        if is_complete
            && let Err(error) =
                self.fleet.require_function(&member.name, &self.former_function, self.order.on_event)
        {
            self.fail(first, error);
        }
    }
}
