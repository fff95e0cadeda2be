//! The steps of a run that start the proxies, and switch nodes to another endpoint.

use host::parallel::in_parallel;

use super::{PARALLEL_STEPS, Run};
use crate::plan::Step;

impl<'a> Run<'a> {
    /// Switches all nodes to the endpoint of the file, provided that each of them can reach the cluster there.
    pub(super) fn switch_endpoint(&self, steps: &[&'a Step]) {
        let (Some(first), Some(member)) = (steps.first(), self.member()) else { return };
        if self.outcome().is_cut_short {
            return;
        }
        let (control_planes, workers) = self.by_role(steps);
        let prove = |step: &&Step| {
            let connection = self.fleet.connections.get(&step.host)?;
            self.fleet.prove_endpoint(connection).err().map(|error| self.fail(step, error))
        };
        if in_parallel(steps, PARALLEL_STEPS, prove).iter().any(Option::is_some) {
            return;
        }
        if let Err(error) = self.fleet.announce_endpoint(member) {
            return self.fail(first, error);
        }
        // The certificates of all API servers need the new name before any client uses it.
        let names = |step: &&Step| {
            let connection = self.fleet.connections.get(&step.host)?;
            self.fleet.add_endpoint(connection).err().map(|error| self.fail(step, error))
        };
        let (others, last) = control_planes.split_at(control_planes.len().saturating_sub(1));
        if others.iter().any(|step| names(step).is_some()) {
            return;
        }
        self.all(last, 1);
        self.all(others, 1);
        self.all(&workers, PARALLEL_STEPS);
    }

    /// Stops the run if several hosts hold the virtual address. The proxies may be from an earlier run that this check has stopped.
    pub(super) fn require_one_holder(&self, steps: &[&Step]) {
        let goes_on = !self.is_cut_short() && self.has_one_holder.set(()).is_ok();
        if let Some(first) = steps.first().filter(|_| goes_on)
            && let Err(error) = self.fleet.require_one_holder()
        {
            self.fail(first, error);
        }
    }
}
