//! Asks the cluster what the drains of a plan would meet.

use crate::FleetError;
use crate::connection::hosts::Fleet;
use crate::plan::Plan;
use host::{Diagnostic, Observe};
use lifecycle::node::requests::ForeseeDrains;

impl Fleet<'_> {
    /// Adds the outlook of its drains to a plan. `here` is this machine.
    pub fn foresee_drains(&self, here: &dyn Observe, plan: &mut Plan) -> Result<(), FleetError> {
        let (settings, planned) = (&self.file.drain, plan.planned_drains(self.file));
        if planned.drained.is_empty() && planned.leaving.is_empty() {
            return Ok(());
        }
        if !planned.drained.is_empty() {
            settings.wait_for.require_program(here)?;
            plan.drains.wait_for.clone_from(&settings.wait_for.words);
        }
        let Some(member) = plan.member.as_ref().and_then(|name| self.connections.get(name)) else {
            return Ok(());
        };
        match member.query(&ForeseeDrains(planned)) {
            Ok(forecast) => plan.drains.forecast = forecast,
            Err(error) => plan.drains.unknown = Some(Diagnostic::of(&error).one_line()),
        }
        plan.doubt_removals();
        Ok(())
    }
}
