//! The errors with which a command leaves all machines alone.

use host::Code;
use host::diagnostic::Fault;

use crate::FleetError;

/// Machines that would be adopted or deleted may belong to another cluster.
#[derive(Debug)]
pub struct ForeignMachines {
    /// The machines, each with the reason for the doubt.
    pub faults: Vec<Fault>,
    /// How to continue.
    pub help: String,
}

pub(super) fn usage(reason: impl Into<String>, help: impl Into<String>) -> FleetError {
    FleetError::Usage { reason: reason.into(), help: help.into() }
}

pub(super) fn refused(code: Code, reason: String, help: impl Into<String>) -> FleetError {
    FleetError::Refused { code, reason, help: help.into() }
}
