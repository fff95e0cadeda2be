//! The part of `cluster apply` that checks the nodes which an earlier run has changed, and has not seen to work again.
//!
//! That run was killed, or the check has stopped it. Such a node has no step any more, and may not work.

use kubeadm::Event;

use super::{Convergence, Notice, Operator, Scope};
use crate::FleetError;
use crate::connection::hosts::Fleet;
use crate::plan::Plan;
use crate::run::HostEvent;
use crate::run::function_check::FormerFunction;

impl<O: Operator> Convergence<'_, O> {
    /// Finds those nodes, if the command is about the whole file, or may have left new nodes unchecked itself.
    pub(super) fn observe_unchecked(&self, fleet: &Fleet<'_>, plan: &Plan, scope: &Scope) -> FormerFunction {
        let mut before = FormerFunction::default();
        let is_concerned = matches!(scope, Scope::File | Scope::TakeOver)
            || (*scope == Scope::Arriving && plan.has_cloud_controller);
        if let Some(member) = plan.member.as_ref().filter(|_| is_concerned) {
            fleet.add_unchecked(&mut before, member, &self.show_event());
        }
        before
    }

    /// Fails unless those nodes work. The hosts must be locked.
    pub(super) fn check_unchecked(
        &self,
        fleet: &Fleet<'_>,
        plan: &Plan,
        before: &FormerFunction,
    ) -> Result<(), FleetError> {
        let member = plan.member.as_deref().unwrap_or_default();
        before
            .unchecked()
            .iter()
            .try_for_each(|node| fleet.require_unchecked(before, member, node, &self.show_event()))
    }

    /// These events belong to no step.
    fn show_event(&self) -> impl Fn(&str, HostEvent<'_>) + Sync {
        let (reporter, operator) = (self.context.reporter, &self.operator);
        move |host, event| match event {
            HostEvent::Batch(_) => {
                operator.notify(Notice::Waiting { host, command: "the check that it works" })
            }
            HostEvent::Event(event) if event["event"] == "warning" => {
                reporter.event(&Event::warning(format!(
                    "{host}: {}",
                    event["message"].as_str().unwrap_or_default()
                )));
            }
            _ => {}
        }
    }
}
