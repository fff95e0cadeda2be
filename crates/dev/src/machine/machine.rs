//! A machine: a name, addresses, and what can be done inside it.
//!
//! Making, starting and removing machines changes the host and needs the cluster's lock: see [`super::claim`].

use std::collections::{BTreeSet, HashSet};
use std::fmt;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustix::process::Pid;

use super::cgroup::{CgroupError, Hierarchies};
use super::claim::ClaimError;
use super::driver::{Driver, DriverOf};
use super::exec::{ExecError, MachineCommand, Output};
use super::identity::Identity;
use super::plan::BootPlan;
use super::slot::Addresses;

/// A file in the directory of a machine that no user has had access to.
const UNUSED: &str = "unused";

/// A test machine, with its own root file system, init system and addresses.
#[derive(Clone, Debug)]
pub struct Machine {
    identity: Identity,
    directory: PathBuf,
    hierarchies: Arc<Hierarchies>,
    driver_of: DriverOf,
}

impl Machine {
    pub(super) fn new(
        identity: Identity,
        directory: PathBuf,
        hierarchies: Arc<Hierarchies>,
        driver_of: DriverOf,
    ) -> Machine {
        Machine { identity, directory, hierarchies, driver_of }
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
    pub fn end_of_console(&self) -> String {
        const LINES: usize = 20;
        let console = self.console();
        let lines: Vec<_> = console.lines().collect();
        lines.get(lines.len().saturating_sub(LINES)..).unwrap_or_default().join("\n")
    }

    /// Whether the machine runs.
    pub fn is_running(&self) -> Result<bool, ExecError> {
        self.driver().is_running(self)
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

    /// The directory with the machine's files on the host.
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// The directories of the machine's cgroups, one per hierarchy.
    pub fn group_directories(&self) -> Vec<PathBuf> {
        self.hierarchies.directories(&self.group())
    }

    pub(super) fn group(&self) -> String {
        self.identity.group()
    }

    /// The machine's init, once it sees the machine's root file system. Before that it is still this program.
    pub fn init_process(&self) -> Result<Option<Pid>, ExecError> {
        let Some(init) = self.hierarchies.init(&self.group())? else { return Ok(None) };
        let place = |path: &Path| std::fs::metadata(path).map(|root| (root.dev(), root.ino())).ok();
        let inside = place(&root_of(init));
        Ok((inside.is_some() && inside != place(Path::new("/"))).then_some(init))
    }

    /// The machine's processes, even while it is starting or stopping.
    pub fn processes(&self) -> Result<HashSet<Pid>, CgroupError> {
        self.hierarchies.processes(&self.group())
    }

    pub(super) fn driver(&self) -> &'static dyn Driver {
        (self.driver_of)(&self.directory)
    }
}

/// The root file system of a machine's init, as seen from the host.
pub fn root_of(init: Pid) -> PathBuf {
    PathBuf::from(format!("/proc/{}/root", init.as_raw_nonzero()))
}

impl fmt::Display for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.identity.fmt(f)
    }
}
