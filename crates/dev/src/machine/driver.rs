//! How a machine is started and entered. Users' machines are [`Namespaces`]; tests add virtual machines.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use super::boot::{self, Boot};
use super::claim::{Claim, ClaimError};
use super::exec::{ExecError, MachineCommand, Streams};
use super::machine::Machine;
use super::plan::ExecPlan;
use super::{enter, network};

/// Timeout for a boot, even on a busy host.
const BOOT_TIMEOUT: Duration = Duration::from_secs(120);

/// Runs one kind of machine. All processes of a machine must be in its cgroups, so that `down` ends them.
pub trait Driver {
    /// Connects a stopped machine to its cluster's switch, starts it, and waits until it has booted.
    fn start(&self, claim: &Claim<'_>, machine: &Machine) -> Result<Boot, ClaimError>;

    /// Whether the machine runs.
    fn is_running(&self, machine: &Machine) -> Result<bool, ExecError>;

    /// The process on this host that runs a command in its machine.
    fn helper(&self, command: &MachineCommand<'_>, streams: Streams) -> Result<Command, ExecError>;

    /// The time that a helper gets beyond its command's timeout, if it enforces that timeout itself.
    fn timeout_grace(&self) -> Duration {
        Duration::ZERO
    }
}

/// Chooses the driver for the machine in a directory.
pub type DriverOf = fn(&Path) -> &'static dyn Driver;

/// Machines that are namespaces of this host's kernel.
pub struct Namespaces;

impl Driver for Namespaces {
    fn start(&self, claim: &Claim<'_>, machine: &Machine) -> Result<Boot, ClaimError> {
        let identity = machine.identity();
        claim.recreate_groups(machine)?;
        network::wire_machine(claim.lock(), identity.slot, identity.index, &claim.scratch()?)?;
        boot::start(claim.lock(), machine)?;
        Ok(boot::wait_for_services(machine, BOOT_TIMEOUT, boot::observe)?)
    }

    fn is_running(&self, machine: &Machine) -> Result<bool, ExecError> {
        Ok(machine.init_process()?.is_some())
    }

    fn helper(&self, command: &MachineCommand<'_>, _: Streams) -> Result<Command, ExecError> {
        let machine = command.machine;
        let init =
            machine.init_process()?.ok_or_else(|| ExecError::NotRunning { machine: machine.to_string() })?;
        let plan = ExecPlan {
            init: init.as_raw_nonzero().get(),
            group: machine.group(),
            command: command.command.clone(),
            environment: command.environment.clone(),
        };
        let plan = serde_json::to_string(&plan).map_err(|error| command.start_error(error.into()))?;
        let mut helper = Command::new(enter::PROGRAM);
        helper.args([enter::EXEC, &plan]);
        Ok(helper)
    }
}
