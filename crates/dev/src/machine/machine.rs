//! A machine as tests use it: a name, addresses, and what can be done inside it.
//!
//! Making, starting and removing machines changes the host and needs the cluster's lock: see [`super::claim`].

use std::collections::BTreeSet;
use std::fmt;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use rustix::process::Pid;

use super::cgroup::{CgroupError, Hierarchies};
use super::claim::ClaimError;
use super::exec::{ExecError, MachineCommand, Output};
use super::identity::Identity;
use super::plan::BootPlan;
use super::slot::Addresses;
use super::vm::{self, Hardware};

/// Timeout for systemd to stop its units. An emulated processor gets a longer one.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(60);
const EMULATED_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(300);

/// The prefix of QEMU's process name, which the kernel truncates.
const EMULATOR: &str = "qemu-system";

/// A file in the directory of a machine that no user has had access to.
const UNUSED: &str = "unused";

/// A test machine, with its own root file system, init system and addresses.
#[derive(Clone, Debug)]
pub struct Machine {
    identity: Identity,
    directory: PathBuf,
    hierarchies: Arc<Hierarchies>,
}

impl Machine {
    pub(super) fn new(identity: Identity, directory: PathBuf, hierarchies: Arc<Hierarchies>) -> Machine {
        Machine { identity, directory, hierarchies }
    }

    /// The machine's names and numbers.
    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    /// The machine's name, which is its host name.
    pub fn name(&self) -> &str {
        self.identity.name.as_str()
    }

    pub fn addresses(&self) -> Addresses {
        self.identity.addresses()
    }

    /// Whether the machine has nothing of a user's, so that an interrupted run may recreate it.
    pub fn is_unused(&self) -> bool {
        self.unused_path().exists()
    }

    /// Notes that a user gets access to the machine. From then on it is not recreated.
    pub fn hand_over(&self) -> Result<(), ClaimError> {
        let path = self.unused_path();
        match std::fs::remove_file(&path) {
            Err(source) if source.kind() != io::ErrorKind::NotFound => {
                Err(ClaimError::Write { path, source })
            }
            _ => Ok(()),
        }
    }

    /// Notes that the machine is new.
    pub(crate) fn mark_unused(&self) -> Result<(), ClaimError> {
        let path = self.unused_path();
        std::fs::write(&path, "").map_err(|source| ClaimError::Write { path, source })
    }

    fn unused_path(&self) -> PathBuf {
        self.directory.join(UNUSED)
    }

    /// The machine's console output since its first boot.
    pub fn console(&self) -> String {
        let text = std::fs::read(super::boot::console_path(&self.directory)).unwrap_or_default();
        String::from_utf8_lossy(&text).into_owned()
    }

    /// The last lines of the console output, for errors.
    pub(super) fn end_of_console(&self) -> String {
        const LINES: usize = 20;
        let console = self.console();
        let lines: Vec<_> = console.lines().collect();
        lines.get(lines.len().saturating_sub(LINES)..).unwrap_or_default().join("\n")
    }

    /// The machine's root file system as seen from the host, while it runs. Absolute links in it lead to the host's
    /// files, so prefer [`Machine::read_file`] and [`Machine::write_file`].
    pub fn root(&self) -> Result<PathBuf, ExecError> {
        let init = self.init()?.ok_or_else(|| ExecError::NotRunning { machine: self.to_string() })?;
        Ok(root_of(init))
    }

    /// Whether the machine runs.
    pub fn is_running(&self) -> Result<bool, ExecError> {
        if !self.is_virtual() {
            return Ok(self.init()?.is_some());
        }
        // Look for QEMU itself, because SSH connections are in the same groups and may outlive it.
        let is_emulator = |pid: &Pid| {
            let name = std::fs::read_to_string(format!("/proc/{}/comm", pid.as_raw_nonzero()));
            name.is_ok_and(|name| name.starts_with(EMULATOR))
        };
        Ok(self.hierarchies.processes(&self.group())?.iter().any(is_emulator))
    }

    /// Whether this is a virtual machine, with its own kernel.
    pub fn is_virtual(&self) -> bool {
        vm::is_in(&self.directory)
    }

    /// The hardware of a virtual machine.
    pub fn hardware(&self) -> io::Result<Hardware> {
        Hardware::load(&self.directory)
    }

    /// The host path of one of the machine's data directories, given its path inside the machine.
    pub fn data_directory(&self, target: &Path) -> Option<PathBuf> {
        let plan = BootPlan::load(&super::boot::plan_path(&self.directory)).ok()?;
        plan.data.into_iter().find_map(|(source, inside)| (inside == target).then_some(source))
    }

    /// Runs a command to its end, whatever its status.
    pub fn exec(&self, command: &[&str]) -> Result<Output, ExecError> {
        self.command(command).run()
    }

    /// A command to be run inside the machine.
    pub fn command(&self, command: &[&str]) -> MachineCommand<'_> {
        MachineCommand::new(self, command)
    }

    /// Stops the machine as abruptly as a power loss: no process gets to react.
    pub fn kill(&self) -> Result<(), CgroupError> {
        self.hierarchies.kill(&BTreeSet::from([self.group()]))
    }

    /// Shuts the machine down cleanly, and kills what doesn't stop in time.
    pub fn stop(&self) -> Result<(), ExecError> {
        if self.is_running()? {
            let patience = if self.is_virtual() { EMULATED_SHUTDOWN_TIMEOUT } else { SHUTDOWN_TIMEOUT };
            // The command dies with the machine, so its status means nothing.
            self.command(&["systemctl", "poweroff"]).timeout(patience).run()?;
            let deadline = Instant::now() + patience;
            while self.is_running()? && Instant::now() < deadline {
                std::thread::sleep(Duration::from_millis(20));
            }
        }
        Ok(self.kill()?)
    }

    pub(super) fn directory(&self) -> &Path {
        &self.directory
    }

    /// The directories of the machine's cgroups, one per hierarchy.
    pub(super) fn group_directories(&self) -> Vec<PathBuf> {
        self.hierarchies.directories(&self.group())
    }

    pub(super) fn group(&self) -> String {
        self.identity.group()
    }

    /// The machine's init, once it sees the machine's root file system. Before that it is still this program.
    pub(super) fn init(&self) -> Result<Option<Pid>, ExecError> {
        let Some(init) = self.hierarchies.init(&self.group())? else { return Ok(None) };
        let place = |path: &Path| std::fs::metadata(path).map(|root| (root.dev(), root.ino())).ok();
        let inside = place(&root_of(init));
        Ok((inside.is_some() && inside != place(Path::new("/"))).then_some(init))
    }

    /// Whether the machine has any process, even while it is starting or stopping.
    pub(super) fn has_processes(&self) -> Result<bool, CgroupError> {
        Ok(!self.hierarchies.processes(&self.group())?.is_empty())
    }
}

fn root_of(init: Pid) -> PathBuf {
    PathBuf::from(format!("/proc/{}/root", init.as_raw_nonzero()))
}

impl fmt::Display for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.identity.fmt(f)
    }
}
