//! The gate, which every step passes unless its row in the table of actions says why not: no node may be worse afterwards than before.
//!
//! From right before a change until the node has passed, its Node has an annotation with what worked. So a later run knows the *suspects*
//! that a killed or stopped run has left, and does not take their faults for older ones.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use host::parallel::in_parallel;
use lifecycle::function_check::requests::{ListUncheckedNodes, MarkUnchecked, ProbeImagePulls};
use lifecycle::function_check::{
    BeforeChange, FormerWorkloads, Function, FunctionOutcome, FunctionReport, RECOVERY_TIMEOUT,
};
use lifecycle::node::requests::{ObserveNodeService, UncordonNode};

use super::function_check::{CHECKING, NodeCheck, faults_of};
use super::rollback::FormerSettings;
use super::{HostEvent, PARALLEL_STEPS, Run, lock};
use crate::FleetError;
use crate::connection::hosts::Fleet;
use crate::connection::{Connection, Site, interrupt};
use crate::file::Role;
use crate::plan::{Action, Gate, GateScope, Plan, Recovery, Restart, Step};

/// The timeout for a node while the control plane is steady.
const NODE_TIMEOUT: Duration = Duration::from_mins(1);
const ADVICE_FOR_SUSPECTS: &str = "if it cannot be repaired, undo its last change, or replace it";

/// What the gate knows during one run.
#[derive(Default)]
pub(super) struct GateState {
    /// The verdict that each node has to equal: that from before the run, or from its last pass.
    pub(super) verdicts: BTreeMap<String, FunctionReport>,
    /// The nodes that an earlier run has changed, and that have not passed since.
    pub(super) suspects: BTreeSet<String>,
    /// The suspects that were worse at the beginning of the run. None of them stands for other nodes, or has former settings to return to.
    pub(super) first_suspects: BTreeSet<String>,
    /// The nodes whose change has begun in this run, and that have not passed since.
    pub(super) marked: BTreeSet<String>,
    /// The suspects that were cordoned when their check began.
    pub(super) uncordoned: BTreeSet<String>,
    /// The nodes that have yet to pass after a step with [`Gate::Later`], each with that step.
    pub(super) awaited: BTreeMap<String, Step>,
    /// What the steps have replaced, by action and host; `None` once it is restored.
    pub(super) replaced: BTreeMap<(Action, String), Option<FormerSettings>>,
    /// The workloads of each node before its first change since its last pass, which an earlier run may have made.
    pub(super) workloads: BTreeMap<String, FormerWorkloads>,
    /// Whether the run has waited for the cloud controller manager.
    pub(super) is_initialized: bool,
    /// When a step has last restarted a control plane.
    control_plane_changed: Option<Instant>,
}

impl Fleet<'_> {
    /// The nodes of the file that an earlier run has changed and not seen to work again, each with what worked before.
    pub(crate) fn suspects(&self, plan: &Plan) -> Result<BTreeMap<String, BeforeChange>, FleetError> {
        let member = plan.member.as_ref().and_then(|name| self.connections.get(name));
        let Some(member) = member.filter(|_| plan.gate_scope == GateScope::AllChanges) else {
            return Ok(BTreeMap::new());
        };
        let (mut suspects, present) =
            (member.query(&ListUncheckedNodes)?, BTreeSet::from_iter(self.present_nodes()));
        suspects.retain(|name, _| present.contains(name.as_str()) && !plan.creates_node(name));
        Ok(suspects)
    }
}

impl<'a> Run<'a> {
    /// Takes the verdicts on the nodes that will pass the gate. This precedes all steps, because one step can break every node.
    pub(super) fn observe_verdicts(&self) -> Result<(), FleetError> {
        let plan = self.order.plan;
        let Some(member) = &plan.member else { return Ok(()) };
        let subject = |step: &'a Step| match self.gate_of(step)? {
            Gate::Later(_) if step.action.creates_node() => self.peer_of(self.host(step)?.role),
            _ => self.subject_of(step),
        };
        let suspects = self.fleet.suspects(plan)?;
        lock(&self.gate).first_suspects = suspects.keys().cloned().collect();
        let nodes: BTreeSet<&str> =
            plan.steps.iter().filter_map(subject).chain(suspects.keys().map(String::as_str)).collect();
        let mut verdicts =
            self.fleet.observe_function(member, &Vec::from_iter(nodes.clone()), self.order.on_event)?.0;
        verdicts.retain(|node, verdict| suspects.contains_key(node) || unmade_because(verdict).is_none());
        let again = Vec::from_iter(nodes.into_iter().filter(|node| !verdicts.contains_key(*node)));
        for (node, verdict) in self.fleet.observe_function(member, &again, self.order.on_event)?.0 {
            // Without a verdict, the gate would let any change pass.
            if let Some(reason) = unmade_because(&verdict) {
                let help = "nothing was changed; run the command again once the cluster responds, or find the cause: kubewright doctor";
                return Err(FleetError::unfit(
                    &node,
                    &format!("the smoke test cannot run before the change: {reason}"),
                    Some(help.into()),
                ));
            }
            verdicts.insert(node, verdict);
        }
        for (node, BeforeChange { verdict: worked, workloads }) in &suspects {
            lock(&self.gate).workloads.insert(node.clone(), workloads.clone());
            let now = verdicts.remove(node).unwrap_or_default();
            let works = now.has_started_pod() && now.findings(worked).errors.is_empty();
            if works && self.shortages(node)?.is_empty() {
                lock(&self.gate).first_suspects.remove(node);
            }
            verdicts.insert(node.clone(), worked.clone().or(&now));
        }
        let mut state = lock(&self.gate);
        (state.verdicts, state.suspects) = (verdicts, suspects.into_keys().collect());
        Ok(())
    }

    /// How a step passes the gate. A host that becomes a node passes once, as a node, and a new cluster has nothing to compare with.
    pub(super) fn gate_of(&self, step: &Step) -> Option<Gate> {
        let plan = self.order.plan;
        let gate = self.included_in(step).unwrap_or(step).action.gate();
        let applies = match gate {
            Gate::Exempt(_) => false,
            Gate::Cluster(_) => plan.member.is_some(),
            Gate::Node(_) | Gate::Later(_) => step.action.creates_node() || !plan.creates_node(&step.host),
        };
        (applies && plan.gate_scope != GateScope::Nothing).then_some(gate)
    }

    /// The node that has to pass after a step.
    pub(super) fn subject_of<'s>(&'s self, step: &'s Step) -> Option<&'s str> {
        match self.gate_of(step)? {
            Gate::Cluster(_) => self.peer_of(Role::Worker),
            _ => Some(&step.host),
        }
    }

    /// A node of this role that was Ready before the run, or else the member. A suspect is neither.
    pub(super) fn peer_of(&self, role: Role) -> Option<&'a str> {
        let plan = self.order.plan;
        let is_trusted = |name: &&String| !lock(&self.gate).first_suspects.contains(*name);
        let is_fit = |name: &&String| {
            self.fleet.connections.contains_key(*name)
                && !plan.down.contains(*name)
                && !plan.creates_node(name)
        };
        let peer = self.fleet.file.present(role).map(|host| &host.name).filter(is_trusted).find(is_fit);
        peer.or(plan.member.as_ref().filter(is_trusted)).map(String::as_str)
    }

    /// Stops the run unless the nodes that may be broken work, before an action takes another node out of service or changes it.
    pub(super) fn guard(&self, action: Action, steps: &[&Step]) {
        if action.drains() && !lock(&self.gate).awaited.is_empty() {
            self.require_awaited();
        }
        if action.drains() && self.count_failures(|host, _| self.order.plan.creates_node(host)) > 0 {
            self.outcome().is_cut_short = true;
        }
        if action.drains() || steps.iter().any(|step| matches!(self.gate_of(step), Some(Gate::Node(_)))) {
            self.require_suspects(steps);
        }
    }

    /// Does the work of a step. With [`Gate::Node`], it fails if the node is worse afterwards.
    pub(super) fn through_gate(
        &self,
        step: &Step,
        site: Site<'_>,
        work: impl FnOnce() -> Result<(), FleetError>,
    ) -> Result<(), FleetError> {
        let Some((gate, subject)) = self.gate_of(step).zip(self.subject_of(step)) else { return work() };
        if let Some(member) = self.member().filter(|_| !step.action.creates_node()) {
            if gate.recovery() == Some(Recovery::RollBack) {
                let former = self.fleet.observe_former(step, site, member)?;
                lock(&self.gate)
                    .replaced
                    .extend(former.map(|it| ((step.action, step.host.clone()), Some(it))));
            }
            if concerns_pulls(step) {
                let pulls = site.connection.query(&ProbeImagePulls)?;
                lock(&self.gate).verdicts.entry(subject.into()).and_modify(|it| *it = it.clone().or(&pulls));
            }
            self.observe_workloads(step, member, subject)?;
            self.mark_unchecked(member, subject)?;
            lock(&self.gate).marked.insert(subject.into());
        }
        let worked = work();
        let restarts = step.action.restarts();
        if site.host.role == Role::ControlPlane
            && (step.action.drains() || restarts.contains(&Restart::ApiServer))
        {
            lock(&self.gate).control_plane_changed = Some(Instant::now());
        }
        worked?;
        match gate {
            Gate::Node(_) => {
                site.begin(CHECKING);
                self.require_pass(subject, Some(step))
            }
            Gate::Later(_) => {
                lock(&self.gate).awaited.insert(step.host.clone(), step.clone());
                if step.action.creates_node() { self.expect_new_node(site.host) } else { Ok(()) }
            }
            Gate::Cluster(_) | Gate::Exempt(_) => Ok(()),
        }
    }

    /// Checks one node for all, once the steps of an action with [`Gate::Cluster`] are done. They may need each other.
    pub(super) fn require_cluster(&self, steps: &[&'a Step]) {
        let last = steps.last().filter(|step| matches!(self.gate_of(step), Some(Gate::Cluster(_))));
        if let Some((step, node)) = last.and_then(|step| Some((step, self.subject_of(step)?)))
            && !self.is_cut_short()
        {
            let check = || self.check_alone(node, Some(step)).unwrap_or_else(|error| self.fail(step, error));
            if self.can_roll_back(step) { interrupt::postponed(check) } else { check() }
        }
    }

    /// Checks the nodes whose steps have [`Gate::Later`].
    pub(super) fn require_awaited(&self) {
        let Some(member) = self.member().filter(|_| !self.is_cut_short()) else { return };
        if let Err(error) = self.wait_for_pod_network(member) {
            return self.stop(&member.name, error);
        }
        let awaited = Vec::from_iter(std::mem::take(&mut lock(&self.gate).awaited).into_values());
        in_parallel(&awaited, PARALLEL_STEPS, |step| {
            self.check_alone(&step.host, Some(step)).unwrap_or_else(|error| self.fail(step, error));
        });
        self.recover();
    }

    /// Checks the suspects, except for those with one of these steps. Such a step comes first, and may be the repair.
    pub(super) fn require_suspects(&self, next: &[&Step]) {
        let mut suspects = Vec::from_iter(lock(&self.gate).suspects.clone());
        suspects.retain(|name| next.iter().all(|step| step.host != *name) && !self.is_cut_short());
        in_parallel(&suspects, PARALLEL_STEPS, |name| {
            if let Err(error) = self.check_alone(name, None) {
                self.stop(name, self.leave_worse(name, Recovery::Advise(ADVICE_FOR_SUSPECTS), error));
            }
        });
    }

    /// Like [`Self::require_pass`], as an activity of its own.
    pub(super) fn check_alone(&self, node: &str, step: Option<&Step>) -> Result<(), FleetError> {
        (self.order.on_event)(node, HostEvent::Activity(CHECKING));
        let passed = self.require_pass(node, step);
        (self.order.on_event)(node, HostEvent::Batch(if passed.is_ok() { "passed" } else { "not passed" }));
        passed
    }

    /// Fails if a node is worse than before. The help of that error is left to the recovery.
    fn require_pass(&self, name: &str, step: Option<&Step>) -> Result<(), FleetError> {
        let Some((member, node)) = self.member().zip(self.fleet.connections.get(name)) else { return Ok(()) };
        self.uncordon_suspect(member, name)?;
        let gate = step.map(|step| step.action.gate());
        let recovery = gate.and_then(Gate::recovery);
        let (before, changed) = {
            let state = lock(&self.gate);
            (state.verdicts.get(name).cloned().unwrap_or_default(), state.control_plane_changed)
        };
        // New nodes and add-ons pull images first. Nothing would be gained by giving up early on them.
        let is_slow = matches!(gate, Some(Gate::Later(_))) || matches!(recovery, Some(Recovery::Advise(_)));
        let timeout =
            if is_slow { RECOVERY_TIMEOUT } else { timeout_of_node(changed.map(|it| it.elapsed())) };
        let check = NodeCheck {
            accepts_policies: step.is_some_and(|step| step.entry.is_some()),
            needs_pod: recovery == Some(Recovery::RollBack) && before.has_started_pod(),
            probes_pulls: step.is_some_and(concerns_pulls),
            ..NodeCheck::new(member, node, timeout)
        };
        let (verdict, mut findings) =
            check.compare(&before, &|event| (self.order.on_event)(name, HostEvent::Event(event)))?;
        if findings.errors.is_empty() {
            findings.errors = self.harm_to_workloads(member, name)?;
        }
        if !findings.errors.is_empty() {
            return Err(FleetError::NotWorking {
                faults: faults_of(name, findings.errors),
                help: String::new(),
            });
        }
        member.query(&MarkUnchecked { node: name.into(), before: None })?;
        let mut state = lock(&self.gate);
        state.suspects.remove(name);
        state.marked.remove(name);
        state.workloads.remove(name);
        state.verdicts.insert(name.into(), verdict);
        Ok(())
    }

    /// Records on a Node what works there. A node on which nothing was seen to work has nothing to lose.
    pub(super) fn mark_unchecked(&self, member: &Connection, node: &str) -> Result<(), FleetError> {
        let Some(verdict) = self.working_verdict(node) else { return Ok(()) };
        let workloads = lock(&self.gate).workloads.get(node).cloned().unwrap_or_default();
        member.query(&MarkUnchecked { node: node.into(), before: Some(BeforeChange { verdict, workloads }) })
    }

    /// The verdict that a node has to equal, if anything works in it.
    pub(super) fn working_verdict(&self, node: &str) -> Option<FunctionReport> {
        let verdict = lock(&self.gate).verdicts.get(node).cloned();
        verdict.filter(|verdict| verdict.working() != FunctionReport::default())
    }

    /// A suspect stays cordoned until its check, which may need Pods that can run only there, such as a webhook's.
    fn uncordon_suspect(&self, member: &Connection, node: &str) -> Result<(), FleetError> {
        let plan = self.order.plan;
        let is_due = self.is_suspect(node)
            && (plan.patch.is_some() || plan.steps.contains(&Step::new(node, Action::Uncordon)));
        if is_due && member.query(&ObserveNodeService { node: node.into() })?.is_cordoned_by_us {
            member.query(&UncordonNode { node: node.into() })?;
            lock(&self.gate).uncordoned.insert(node.into());
        }
        Ok(())
    }

    pub(super) fn is_suspect(&self, node: &str) -> bool {
        lock(&self.gate).suspects.contains(node)
    }
}

/// Why no check at all could be made. Any attempt that reaches the node finds out whether it reaches Services.
fn unmade_because(verdict: &FunctionReport) -> Option<&str> {
    verdict.iter().find_map(|found| match found {
        (Function::Service, FunctionOutcome::Unknown(reason)) => Some(reason.as_str()),
        _ => None,
    })
}

/// The Pod of the check pulls no image, and asking registries takes seconds. So only these steps ask them.
fn concerns_pulls(step: &Step) -> bool {
    matches!(step.action, Action::SetHttpProxy | Action::SetRegistries)
}

/// After an API server has restarted, kube-proxy and the kubelets take their time to watch it again, whatever the node's own state is.
fn timeout_of_node(since_control_plane_change: Option<Duration>) -> Duration {
    let recovery = since_control_plane_change.map(|elapsed| RECOVERY_TIMEOUT.saturating_sub(elapsed));
    recovery.unwrap_or_default().max(NODE_TIMEOUT)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_gets_longer_while_the_cluster_recovers_from_a_restart_of_an_api_server() {
        let seconds = |elapsed: Option<u64>| timeout_of_node(elapsed.map(Duration::from_secs)).as_secs();
        assert_eq!([None, Some(0), Some(50), Some(270), Some(900)].map(seconds), [60, 300, 250, 60, 60]);
    }
}
