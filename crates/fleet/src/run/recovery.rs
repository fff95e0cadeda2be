//! What a run does after a step has failed or has made a node worse: it rolls back, cordons or advises, as the table of actions says.

use host::diagnostic::Fault;
use host::{Diagnostic, Explain};
use lifecycle::function_check::UNCHECKED_ANNOTATION;
use lifecycle::node::requests::CordonNode;
use serde_json::json;

use super::function_check::{DIAGNOSIS, faults_of};
use super::{HostEvent, Run, lock};
use crate::FleetError;
use crate::connection::interrupt;
use crate::file::Role;
use crate::plan::{Action, Gate, Recovery, Step};

const FORMER_VALUES: &str = "to roll back, write the former values into the file, and apply it";

impl Run<'_> {
    /// Recovers from the failures so far. No step may be under way, because a rollback may change what the steps of other nodes read.
    pub(super) fn recover(&self) {
        let failures = std::mem::take(&mut *lock(&self.failures));
        for (step, error) in failures {
            let recovery =
                self.gate_of(&step).and_then(Gate::recovery).filter(|_| !error.says_nothing_of_nodes());
            let error = match recovery.zip(self.subject_of(&step)) {
                None => error,
                Some((Recovery::RollBack, node)) => {
                    interrupt::postponed(|| self.roll_back(&step, node, error))
                }
                Some((recovery, node)) if matches!(error, FleetError::NotWorking { .. }) => {
                    self.leave_worse(node, recovery, error)
                }
                Some((recovery, node)) => {
                    self.check_after_failure(&step, node, recovery);
                    error
                }
            };
            self.outcome().failed.push((step.host, error));
        }
    }

    /// A step that has failed may have changed nothing, or may have broken its node halfway. Its own error stays that of the run.
    fn check_after_failure(&self, step: &Step, node: &str, recovery: Recovery) {
        let is_marked = lock(&self.gate).marked.contains(node);
        if is_marked && let Err(error) = self.check_alone(node, Some(step)) {
            let error = self.leave_worse(node, recovery, error);
            let message =
                format!("{}; {}", Diagnostic::of(&error).one_line(), error.help().unwrap_or_default());
            (self.order.on_event)(node, HostEvent::Event(&json!({ "event": "warning", "message": message })));
        }
    }

    /// Rolls back a step, and shows that `node` works again. Returns the step's error, with advice that says how that has ended.
    fn roll_back(&self, step: &Step, node: &str, error: FleetError) -> FleetError {
        let way_out = match step.action.gate() {
            Gate::Cluster(_) => Recovery::Advise(FORMER_VALUES),
            _ => Recovery::Cordon(FORMER_VALUES),
        };
        let Some(steps) = self.steps_to_roll_back(step) else {
            return self.leave_worse(node, way_out, error);
        };
        // What has kept a step from changing anything may stop its rollback too. So only the check decides on the node.
        let failures = Vec::from_iter(steps.iter().filter_map(|step| self.roll_back_step(step).err()));
        match (self.check_alone(node, Some(step)), error) {
            (Ok(()), FleetError::NotWorking { faults, .. }) => {
                let extent = if failures.is_empty() {
                    "rolled back"
                } else {
                    "rolled back only in part, so apply the former file"
                };
                let help = format!(
                    "the change was {extent}, and {node} works again. Correct the file; if the change needs something else, such as an \
                     add-on or a file on the hosts, apply that first"
                );
                FleetError::NotWorking { faults, help }
            }
            (Ok(()), FleetError::Command { host, command, reason, help }) if failures.is_empty() => {
                let before = help.map(|help| format!("{help}. Since then, ")).unwrap_or_default();
                let help = Some(format!("{before}the change was rolled back, and {node} works"));
                FleetError::Command { host, command, reason, help }
            }
            (Ok(()), error) => error,
            (Err(verdict), error) if verdict.says_nothing_of_nodes() => {
                self.leave_worse(node, way_out, error)
            }
            (Err(verdict), error) => {
                let after = |fault: Fault| Fault {
                    message: format!("after the rollback, {}", fault.message),
                    ..fault
                };
                let faults = faults_in(&step.host, &error)
                    .into_iter()
                    .chain(faults_in(node, &verdict).into_iter().map(after))
                    .collect();
                self.leave_worse(node, way_out, FleetError::NotWorking { faults, help: String::new() })
            }
        }
    }

    /// The steps whose changes must go, in order. Returns `None` if the former values of one of them are not known, or may be the harmful ones.
    fn steps_to_roll_back(&self, failed: &Step) -> Option<Vec<Step>> {
        let is_of_control_plane =
            |step: &Step| self.host(step).is_some_and(|host| host.role == Role::ControlPlane);
        if lock(&self.gate).first_suspects.contains(&failed.host)
            && matches!(failed.action.gate(), Gate::Node(_))
        {
            return None;
        }
        let done = self.outcome().done.clone();
        let mut steps = Vec::new();
        // A node reads its settings from the cluster. An earlier run may have stored them, and this one knows no former ones.
        if failed.action == Action::ConfigureNode {
            steps.push(
                self.order.plan.steps.iter().find(|step| step.action == Action::ConfigureCluster)?.clone(),
            );
        }
        steps.push(failed.clone());
        // Only one controller manager and one scheduler are active, so a fault may show only once the last node has their settings.
        let is_alike =
            |step: &Step| step.action == failed.action && step != failed && is_of_control_plane(step);
        steps.extend(done.into_iter().rev().filter(|step| is_of_control_plane(failed) && is_alike(step)));
        let state = lock(&self.gate);
        steps
            .iter()
            .all(|step| state.replaced.contains_key(&(step.action, step.host.clone())))
            .then_some(steps)
    }

    fn roll_back_step(&self, step: &Step) -> Result<(), FleetError> {
        let former =
            lock(&self.gate).replaced.get_mut(&(step.action, step.host.clone())).and_then(Option::take);
        let Some((former, member)) = former.zip(self.member()) else { return Ok(()) };
        (self.order.on_event)(&step.host, HostEvent::Activity(&format!("rolling back ({})", step.action)));
        let rolled_back = self.on_site(step, |site| {
            site.connection.confirm_with(Some(member))?;
            self.fleet.roll_back(&former, site, member, self.order.plan)
        });
        let outcome =
            rolled_back.as_ref().map_or_else(|error| format!("failed: {error}"), |()| "done".into());
        (self.order.on_event)(&step.host, HostEvent::Batch(&outcome));
        if rolled_back.is_ok() {
            self.outcome().done.retain(|done| done != step);
        }
        rolled_back
    }

    /// Completes the error of a node that stays worse than it was, and cordons the node if `recovery` says so, or if it was cordoned before its check.
    pub(super) fn leave_worse(&self, node: &str, recovery: Recovery, error: FleetError) -> FleetError {
        let FleetError::NotWorking { faults, .. } = error else { return error };
        let cordon = || self.member().map(|member| member.query(&CordonNode { node: node.into() }));
        let recovery = match recovery {
            Recovery::Advise(way_back) if lock(&self.gate).uncordoned.contains(node) => {
                Recovery::Cordon(way_back)
            }
            other => other,
        };
        let (state, way_back) = match recovery {
            Recovery::Cordon(way_back) => match cordon() {
                Some(Ok(())) => (format!("{node} is cordoned, and the run has stopped"), way_back),
                _ => (format!("the run has stopped, and could not cordon {node}"), way_back),
            },
            Recovery::Advise(way_back) => ("the run has stopped".into(), way_back),
            Recovery::RollBack => ("the run has stopped".into(), FORMER_VALUES),
        };
        let help = format!(
            "{state}. Find the cause on {node}: {DIAGNOSIS}\n\
             once {node} works, run this command again; {way_back}\n\
             to continue although it does not work: kubectl annotate node {node} {UNCHECKED_ANNOTATION}-"
        );
        FleetError::NotWorking { faults, help }
    }
}

fn faults_in(node: &str, error: &FleetError) -> Vec<Fault> {
    match error {
        FleetError::NotWorking { .. } => error.faults(),
        _ => faults_of(node, vec![Diagnostic::of(error).one_line()]),
    }
}
