//! Lets the nodes distinguish the changes of a run from those of others.

use super::Run;
use crate::FleetError;
use crate::connection::Connection;
use crate::drift::Difference;
use crate::plan::{Action, Step};

impl<'a> Run<'a> {
    /// The first step that changes how nodes work.
    fn first_change(&self) -> Option<&'a Step> {
        let changes = |step: &&Step| {
            (step.action <= Action::Join && !matches!(step.action, Action::Uncordon | Action::Forget))
                || step.action == Action::SizeAddons
                || step.changes.iter().any(Difference::concerns_kubelet)
        };
        self.order.plan.steps.iter().find(changes)
    }

    /// Records on the nodes that a run has started. If it is interrupted, they can then distinguish its changes from
    /// those of others.
    pub(super) fn begin(&self) {
        if let Some(step) = self.first_change().filter(|_| !self.outcome().is_cut_short)
            && let Err(error) = self.fleet.begin_all(&self.order.plan.edits)
        {
            self.fail(step, error);
        }
    }

    /// Records new baselines on the nodes, if this run has changed how they work. An error is reported only if nothing
    /// else has failed, because the earlier failure matters more. Does nothing if another run has taken over.
    pub(super) fn record_baselines(&self) {
        let Some(step) = self.first_change().filter(|_| !self.outcome().is_replaced()) else { return };
        // The last step may have taken long enough to lose the cluster lock.
        let recorded = match self.member().map(Connection::confirm) {
            Some(Err(error @ FleetError::Busy { .. })) => Err(error),
            _ => self.fleet.record_baselines(&self.order.plan.edits),
        };
        if let Err(error) = recorded
            && self.outcome().failed.is_empty()
        {
            self.fail(step, error);
        }
    }
}
