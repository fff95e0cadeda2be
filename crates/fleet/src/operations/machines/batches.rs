//! Creates machines in batches: the machines of one batch are Ready nodes before the provider is asked for the next.

use std::collections::BTreeSet;
use std::thread;

use cluster::api::schema::GoDuration;

use super::operator::MachineOperator;
use super::provider::{Machine, includes};
use super::target::ProvidedCluster;
use crate::FleetError;
use crate::file::{Hosts, Role};
use crate::run::Batches;

/// The run stops after this many incomplete batches, if only the first of them has brought machines.
const MAX_REFUSALS: usize = 5;

impl<O: MachineOperator> ProvidedCluster<'_, O> {
    /// Turns the wanted machines into nodes, and returns the report of each batch. What the provider does not deliver is part
    /// of the next batch.
    pub(super) fn join_in_batches(
        &mut self,
        wanted: &[Machine],
        unlisted: &[Machine],
        batches: Batches,
    ) -> Result<Vec<O::Report>, O::Error> {
        let present: BTreeSet<String> = Hosts::read(&self.record.text)
            .map(|hosts| hosts.present().map(str::to_owned).collect())
            .unwrap_or_default();
        let mut left = wanted.to_vec();
        let mut reports = Vec::new();
        let mut refusals = 0;
        while !left.is_empty() {
            let batch = next_batch(&left, &present, batches.size.get());
            self.announce(&batch, unlisted)?;
            let (mut answer, refusal) = self.program().create_once(&batch)?;
            answer.machines.retain(|machine| includes(&batch, &machine.name));
            let has_arrived = |machine: &Machine| includes(&answer.machines, &machine.name);
            // The endpoint of a new cluster depends on the number of its control-plane nodes, so they come together.
            let lacks_control_plane =
                batch.iter().any(|machine| machine.role == Role::ControlPlane && !has_arrived(machine));
            if !answer.machines.is_empty() && !lacks_control_plane {
                left.retain(|machine| !has_arrived(machine));
                reports.push(self.join(&answer, &left)?);
                refusals = 0;
            }
            if let Some(refusal) = refusal {
                refusals += 1;
                if refusals == MAX_REFUSALS {
                    let error = FleetError::Undelivered { left: left.len(), reason: refusal.to_string() };
                    return Err(self.operator().end_after_batches(&reports, error));
                }
                self.context.say(refusal.to_string());
            }
            if !left.is_empty() {
                let pause = GoDuration::from(batches.pause);
                self.context.say(format!("Machines left: {}. The next batch starts in {pause}.", left.len()));
                thread::sleep(batches.pause);
                self.record.reload(self.context)?;
            }
        }
        Ok(reports)
    }
}

/// Returns all control-plane machines, and as many workers as fit beside them. The machines that are `present` in the file
/// are there already, and do not count.
fn next_batch(left: &[Machine], present: &BTreeSet<String>, size: usize) -> Vec<Machine> {
    let (known, new): (Vec<&Machine>, Vec<&Machine>) =
        left.iter().partition(|machine| present.contains(&machine.name));
    let (control_planes, mut workers): (Vec<&Machine>, Vec<&Machine>) =
        new.into_iter().partition(|machine| machine.role == Role::ControlPlane);
    workers.truncate(size.saturating_sub(control_planes.len()));
    known.into_iter().chain(control_planes).chain(workers).cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_plane_machines_come_together_and_existing_ones_do_not_count() {
        let machine = |name: &str| {
            let role = if name.starts_with("cp") { Role::ControlPlane } else { Role::Worker };
            Machine { name: name.into(), role, ..Machine::default() }
        };
        let left = ["cp1", "cp2", "cp3", "w1", "w2", "w3"].map(machine);
        let batch = |present: &[&str], size: usize| {
            let present: BTreeSet<String> = present.iter().map(|name| (*name).to_owned()).collect();
            let names: Vec<String> =
                next_batch(&left, &present, size).into_iter().map(|it| it.name).collect();
            names.join(" ")
        };
        assert_eq!(batch(&[], 2), "cp1 cp2 cp3");
        assert_eq!(batch(&[], 4), "cp1 cp2 cp3 w1");
        assert_eq!(batch(&["cp1", "cp2", "cp3", "w1"], 1), "cp1 cp2 cp3 w1 w2");
    }
}
