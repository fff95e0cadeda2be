//! `cluster scale`: adds or removes worker machines of one zone.

use super::listed::Listed;
use super::operator::{MachineChange, MachineOperator, MachineOutcome};
use super::provider::cloud::Cloud;
use super::provider::{Machine, includes};
use super::target::ProvidedCluster;
use crate::FleetError;
use crate::file::Role;

impl<O: MachineOperator> ProvidedCluster<'_, O> {
    /// Gives the zone of `place` this number of workers. The machines in `except` belong to another cluster.
    pub fn scale(
        mut self,
        place: &Machine,
        count: usize,
        except: &[String],
    ) -> Result<MachineOutcome<O::Report>, O::Error> {
        let listed = self.list(except, false)?;
        let (mut wanted, surplus) = split_workers(&listed, place, count);
        if !surplus.is_empty() {
            // Batches are only for machines that join.
            self.convergence.batches = None;
            return self.remove_nodes(&listed, surplus);
        }
        wanted.extend(self.further_workers(place, &wanted, count)?);
        let unlisted = self.adoptable(&listed, &wanted)?;
        self.check_size(&wanted)?;
        self.confirm_joining(MachineChange::Scale, &wanted, &unlisted)?;
        self.create_and_join(&wanted, &unlisted)
    }

    /// Returns the machines that `existing` lacks to reach `count`, with the lowest free numbers.
    fn further_workers(
        &self,
        place: &Machine,
        existing: &[Machine],
        count: usize,
    ) -> Result<Vec<Machine>, FleetError> {
        let mut free = place.numbered(Role::Worker, count + existing.len())?;
        free.retain(|machine| !includes(existing, &machine.name));
        free.truncate(count - existing.len());
        if let Some(cloud) = Cloud::of(&self.provider) {
            cloud.place(&mut free, &self.program().list()?)?;
        }
        Ok(free)
    }
}

/// Returns the first `count` workers of the zone, and the others. Any name counts: the numbering may have gaps, and others may have
/// created some.
fn split_workers(listed: &Listed, place: &Machine, count: usize) -> (Vec<Machine>, Vec<Machine>) {
    let zone = place.zone.as_deref().unwrap_or_default();
    let is_worker = |machine: &&Machine| {
        machine.role == Role::Worker && machine.zone.as_deref().unwrap_or_default() == zone
    };
    let mut workers: Vec<Machine> = listed.machines.iter().filter(is_worker).cloned().collect();
    workers.sort_by_key(|machine| (machine.name.len(), machine.name.clone()));
    let surplus = workers.split_off(count.min(workers.len()));
    (workers, surplus)
}
