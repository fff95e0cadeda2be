//! Joins the worker nodes of a run, all at once or in batches.

use std::collections::BTreeSet;
use std::thread;

use cluster::api::schema::GoDuration;

use super::{HostEvent, PARALLEL_STEPS, Run};
use crate::FleetError;
use crate::plan::{Action, Step};
use crate::run::batches::{Batches, not_ready, wait_until_ready};

impl Run<'_> {
    /// Joins the worker nodes. With batches: some of them, until all of these are Ready, then the next after a pause.
    pub(super) fn join_workers(&self) {
        let steps = self.steps(Action::Join);
        let Some(Batches { size, pause }) = self.order.batches else {
            return self.all(&steps, PARALLEL_STEPS);
        };
        // No node becomes Ready before the cluster has its Pod network.
        let plan = &self.order.plan;
        let is_unready = plan.member.as_ref().is_none_or(|member| plan.down.contains(member));
        let lacks_network =
            !self.steps(Action::ApplyNetwork).is_empty() || (is_unready && self.fleet.file.network.is_none());
        for (number, batch) in steps.chunks(size.get()).enumerate() {
            let Some(first) = batch.first().filter(|_| !self.outcome().is_cut_short) else { return };
            let report = |text: &str| (self.order.on_event)(&first.host, HostEvent::Batch(text));
            if number > 0 {
                report(&format!("the next batch starts in {}", GoDuration::from(pause)));
                thread::sleep(pause);
            }
            self.all(batch, PARALLEL_STEPS);
            let is_cut_short = self.outcome().is_cut_short;
            if !lacks_network && !is_cut_short {
                report("waiting until the nodes of this batch are Ready");
                self.wait_for_batch(batch).unwrap_or_else(|error| self.fail(first, error));
            }
        }
    }

    /// Waits for the nodes of a batch that have joined. Each that does not become Ready counts as a failed host.
    fn wait_for_batch(&self, batch: &[&Step]) -> Result<(), FleetError> {
        let Some(member) = self.member() else { return Ok(()) };
        let failed: BTreeSet<String> = self.outcome().failed.iter().map(|(host, _)| host.clone()).collect();
        let joined = batch.iter().map(|step| step.host.clone()).filter(|host| !failed.contains(host));
        let late = wait_until_ready(member, joined.collect())?;
        for step in batch.iter().filter(|step| late.contains(&step.host)) {
            self.fail(step, not_ready(&step.host));
        }
        Ok(())
    }
}
