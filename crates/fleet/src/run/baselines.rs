//! Lets the nodes distinguish the changes of a run from those of others.

use super::Run;
use crate::FleetError;
use crate::connection::Connection;
use crate::connection::agent::Served;
use crate::connection::hosts::{Fleet, PARALLEL_QUERIES, all};
use crate::observed::Edited;
use crate::observed::drift::Difference;
use crate::plan::{Action, Step};
use host::parallel::in_parallel;
use lifecycle::drift::Edit;
use lifecycle::drift::requests::{ListDrift, RecordBaseline, RecordRunStart};
use std::collections::BTreeSet;

impl<'a> Run<'a> {
    /// The first step that changes how nodes work.
    fn first_change(&self) -> Option<&'a Step> {
        let changes = |step: &&Step| {
            (step.action <= Action::Join
                && !matches!(step.action, Action::StopLocalBackups | Action::Uncordon | Action::Forget))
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
            self.stop(&step.host, error);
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
            self.stop(&step.host, error);
        }
    }
}

impl Fleet<'_> {
    /// Records on every node that a run is starting to change it.
    pub(crate) fn begin_all(&self, edits: &[Edited]) -> Result<(), FleetError> {
        self.note_all(edits, |earlier| RecordRunStart { earlier })
    }

    /// Records the current state of every node as its baseline, except for `edits`, the changes by others before the
    /// run.
    pub fn record_baselines(&self, edits: &[Edited]) -> Result<(), FleetError> {
        self.note_all(edits, |earlier| RecordBaseline { earlier })
    }

    /// Records the current state of each node that has no baseline, such as one that a restore has built.
    pub(crate) fn record_missing_baselines(&self) -> Result<(), FleetError> {
        let record = |node: &&Connection| match node.query(&ListDrift)? {
            Some(_) => Ok(()),
            None => node.query(&RecordBaseline { earlier: BTreeSet::new() }),
        };
        all(in_parallel(&Vec::from_iter(self.connections.values()), PARALLEL_QUERIES, record)).map(drop)
    }

    fn note_all<R: Served<Answer = ()>>(
        &self,
        edits: &[Edited],
        request: impl Fn(BTreeSet<Edit>) -> R + Sync,
    ) -> Result<(), FleetError> {
        let nodes: Vec<&Connection> = self.connections.values().collect();
        let of_cluster: BTreeSet<&Edit> =
            edits.iter().flat_map(|edited| &edited.edits).filter(|edit| !edit.is_of_host()).collect();
        let note = |connection: &&Connection| {
            let is_meant = |edited: &&Edited| edited.host == connection.name;
            let of_host = edits.iter().filter(is_meant).flat_map(|edited| &edited.edits);
            connection.query(&request(of_host.chain(of_cluster.iter().copied()).cloned().collect()))
        };
        all(in_parallel(&nodes, PARALLEL_QUERIES, note)).map(drop)
    }
}
