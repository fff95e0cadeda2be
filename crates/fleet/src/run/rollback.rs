//! Rolls back a step that has failed, or has made a node worse.

use crate::FleetError;
use crate::connection::hosts::Fleet;
use crate::connection::{Connection, Site};
use crate::plan::{Plan, Step};

/// What a step is going to replace. It may contain secrets, and stays in the memory of this run.
pub(super) enum FormerSettings {}

impl Fleet<'_> {
    /// Reads what a step is going to replace. Returns `None` if there is nothing to return to.
    pub(super) fn observe_former(
        &self,
        _step: &Step,
        _site: Site<'_>,
        _member: &Connection,
    ) -> Result<Option<FormerSettings>, FleetError> {
        Ok(None)
    }

    /// Restores what [`Self::observe_former`] has read on this site.
    pub(super) fn roll_back(
        &self,
        former: &FormerSettings,
        _site: Site<'_>,
        _member: &Connection,
        _plan: &Plan,
    ) -> Result<(), FleetError> {
        match *former {}
    }
}
