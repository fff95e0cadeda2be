//! The part of `cluster apply` that gives nodes the addresses of the file.

use super::{Confirmation, Convergence, Operator, Purpose, require_unchanged};
use crate::connection::hosts::{Dated, Fleet};
use crate::observed::member;
use crate::operations::moves::Moves;
use crate::plan::Plan;

impl<O: Operator> Convergence<'_, O> {
    /// Shows the moves, asks unless a saved plan has them, and carries them out.
    pub(super) fn move_nodes(
        &self,
        fleet: &Fleet<'_>,
        moves: &Moves,
        saved: Option<&Plan>,
    ) -> Result<O::Report, O::Error> {
        let plan = moves.plan();
        self.warn(moves.warnings());
        let story = self.operator.show(fleet.file, &plan, Purpose::Addresses);
        match saved {
            Some(saved) => require_unchanged(&plan, saved)?,
            None => self.operator.confirm(Confirmation::Plan)?,
        }
        let _hold = fleet.hold(&moves.seen, &self.operator.holder())?;
        let member = member(fleet.file, &moves.seen.hosts).map_or("", |host| &host.name);
        self.operator.follow(&story, |on_event| {
            let before = fleet.observe_function(member, &fleet.present_nodes(), on_event)?;
            // What fails on a host that has lost its address, or is half moved, is no older fault.
            let has_begun =
                |(facts, _): &Dated| facts.moving.is_some() || facts.addresses.lost().next().is_some();
            let before =
                if moves.seen.hosts.values().any(has_begun) { before.without_failures() } else { before };
            self.warn(fleet.relocate(moves, on_event)?);
            fleet.require_function(member, &before, on_event)
        })?;
        Ok(self.operator.end(story, &plan, &plan.steps))
    }
}
