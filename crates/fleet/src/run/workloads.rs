//! The part of the gate that a verdict does not cover: Pods that no longer fit on a node, and add-ons whose new Pods fail.

use lifecycle::addons::manifests::{ObjectId, Obstacle};
use lifecycle::function_check::requests::ObserveRoom;

use super::{HostEvent, Run, lock};
use crate::FleetError;
use crate::connection::{Connection, Site};
use crate::plan::{Gate, Recovery, Step};

impl Run<'_> {
    /// Notes what a step could take from the workloads of `node`. What is known from before an earlier change stays.
    pub(super) fn observe_workloads(
        &self,
        step: &Step,
        member: &Connection,
        node: &str,
    ) -> Result<(), FleetError> {
        if self.working_verdict(node).is_none() {
            return Ok(());
        }
        let mut former = lock(&self.gate).workloads.get(node).cloned().unwrap_or_default();
        if former.room.is_none() && matches!(step.action.gate(), Gate::Node(Recovery::RollBack)) {
            former.room = Some(member.query(&ObserveRoom { node: node.into() })?);
        }
        for add_on in self.fleet.ready_add_ons(step, member)?.iter().map(ObjectId::stub) {
            if !former.add_ons.contains(&add_on) {
                former.add_ons.push(add_on);
            }
        }
        lock(&self.gate).workloads.insert(node.into(), former);
        Ok(())
    }

    /// A sentence for each resource of which a node no longer has enough for its former Pods.
    pub(super) fn shortages(&self, node: &str) -> Result<Vec<String>, FleetError> {
        let former = lock(&self.gate).workloads.get(node).and_then(|it| it.room.clone());
        let Some((former, member)) = former.zip(self.member()) else { return Ok(Vec::new()) };
        Ok(member.query(&ObserveRoom { node: node.into() })?.shortages(&former))
    }

    /// A sentence for each thing that the workloads of a node have lost.
    pub(super) fn harm_to_workloads(
        &self,
        member: &Connection,
        node: &str,
    ) -> Result<Vec<String>, FleetError> {
        let former = lock(&self.gate).workloads.get(node).cloned().unwrap_or_default();
        let mut harm = self.shortages(node)?;
        // A step waits for its own add-ons, but that of an earlier run may have been killed meanwhile.
        if let Some(host) = self.hosts.get(node).filter(|_| self.is_suspect(node)) {
            let event = &|event: &_| (self.order.on_event)(node, HostEvent::Event(event));
            let add_ons = former.add_ons.iter().map(ObjectId::of).collect();
            let stalled =
                self.fleet.wait_for_rollouts(Site { connection: member, host, event }, member, add_ons)?;
            harm.extend(stalled.map(|Obstacle { object, reason, .. }| {
                format!("the rollout of {object} has failed: {reason}")
            }));
        }
        Ok(harm)
    }
}
