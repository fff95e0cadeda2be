//! The driver of virtual machines.

use std::io::{self, IsTerminal};
use std::process::Command;
use std::time::Duration;

use dev::machine::{
    Boot, CONTAINER, Claim, ClaimError, Driver, ExecError, Machine, MachineCommand, Streams, THIS_PROGRAM,
    boot, network,
};
use rustix::process::Pid;

use super::attendant::{ATTEND, AttendantPlan};
use super::{power, ssh};

/// Timeout for a boot, on an emulated processor of a busy host.
const BOOT_TIMEOUT: Duration = Duration::from_secs(900);
/// The extra time that an SSH connection gets beyond its command's timeout.
const CONNECTION_GRACE: Duration = Duration::from_secs(20);
/// The prefix of QEMU's process name, which the kernel truncates.
const EMULATOR: &str = "qemu-system";

/// Runs machines in QEMU, and their commands over SSH.
pub struct Qemu;

impl Driver for Qemu {
    fn start(&self, claim: &Claim<'_>, machine: &Machine) -> Result<Boot, ClaimError> {
        // Kill leftover SSH connections, which broke when the machine stopped.
        machine.kill()?;
        claim.recreate_groups(machine)?;
        wire(claim, machine)?;
        power::start(claim.lock(), machine)?;
        Ok(boot::wait_for_services(machine, BOOT_TIMEOUT, boot::ask)?)
    }

    /// Looks for QEMU itself, because SSH connections are in the same groups and may outlive it.
    fn is_running(&self, machine: &Machine) -> Result<bool, ExecError> {
        let is_emulator = |pid: &Pid| {
            let name = std::fs::read_to_string(format!("/proc/{}/comm", pid.as_raw_nonzero()));
            name.is_ok_and(|name| name.starts_with(EMULATOR))
        };
        Ok(machine.processes()?.iter().any(is_emulator))
    }

    /// The SSH command. It runs in the machine's cgroups, so it ends with the machine.
    fn helper(&self, command: &MachineCommand<'_>, streams: Streams) -> Result<Command, ExecError> {
        let machine = command.machine;
        if !self.is_running(machine)? {
            return Err(ExecError::NotRunning { machine: machine.to_string() });
        }
        let mut environment = command.environment.clone();
        environment.retain(|(name, value)| (name.as_str(), value.as_str()) != CONTAINER);
        let on_terminal = matches!(streams, Streams::Terminal) && io::stdin().is_terminal();
        let plan = AttendantPlan {
            groups: machine.group_directories(),
            network: None,
            command: ssh::arguments(
                machine.identity(),
                machine.directory(),
                &command.command,
                &environment,
                command.timeout,
                on_terminal,
            ),
            log: None,
        };
        let plan = serde_json::to_string(&plan).map_err(|error| command.start_error(error.into()))?;
        let mut helper = Command::new(THIS_PROGRAM);
        helper.args([ATTEND, &plan]);
        Ok(helper)
    }

    /// The timeout is enforced inside the machine, where the command's children can be found.
    fn timeout_grace(&self) -> Duration {
        CONNECTION_GRACE
    }
}

/// Recreates the link between a machine and the switch: a tap device that QEMU opens.
fn wire(claim: &Claim<'_>, machine: &Machine) -> Result<(), ClaimError> {
    let (slot, index) = (machine.identity().slot, machine.identity().index);
    let port = network::port(index);
    let link = [format!("tuntap add {port} mode tap"), format!("link set {port} master switch up")];
    let commands = [link, network::plan_pod_routes(slot, index)].concat();
    network::unplug(claim.lock(), slot, index)?;
    Ok(network::batch(claim.lock(), Some(&slot.switch()), &commands, &claim.scratch()?)?)
}
