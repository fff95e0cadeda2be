//! Ctrl-C: asks a run to end at its next safe point.

use std::sync::atomic::{AtomicBool, Ordering};

use crate::FleetError;

static IS_REQUESTED: AtomicBool = AtomicBool::new(false);

/// Fails if the user has asked the run to end. Call it wherever the work may be cut.
pub(crate) fn check() -> Result<(), FleetError> {
    if IS_REQUESTED.load(Ordering::Relaxed) { Err(FleetError::Interrupted) } else { Ok(()) }
}
