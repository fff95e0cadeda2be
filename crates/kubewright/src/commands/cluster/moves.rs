//! The part of `cluster apply` that gives nodes the addresses of the file.

use std::path::Path;

use fleet::FleetError;
use fleet::hosts::Fleet;
use fleet::moves::Moves;
use fleet::plan::Plan;
use fleet::run::{HostEvent, RunSummary};
use serde_json::Value;

use super::story::Story;
use super::{confirm, holder, warn};
use crate::commands::{Command, Failure};

/// Shows the moves, asks unless a saved plan has them, and carries them out. Returns the report.
pub(super) fn carry_out(
    command: &Command<'_>,
    path: &Path,
    fleet: &Fleet<'_>,
    moves: &Moves,
    agreed: Option<&Plan>,
) -> Result<Value, Failure> {
    let (plan, story, failed) =
        (moves.plan(), Story::begin(command, fleet.file), |e: FleetError| Failure::of(&e));
    warn(command, moves.warnings());
    story.planned(fleet.file, &plan);
    match agreed.map(|agreed| plan.changed_since(agreed)) {
        None => confirm(command)?,
        Some(hosts) if hosts.is_empty() => {}
        Some(hosts) => return Err(failed(FleetError::Stale { hosts })),
    }
    let _hold = fleet.hold(&moves.seen, &holder(command, path)).map_err(failed)?;
    let on_event = |host: &str, event: HostEvent<'_>| story.report_event(host, event);
    warn(command, story.follow(|| fleet.relocate(moves, &on_event)).map_err(failed)?);
    let summary = RunSummary { done: plan.steps.clone(), ..RunSummary::default() };
    story.end(fleet.file, &plan, summary, "All nodes use the addresses of the file")
}
