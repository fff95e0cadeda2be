//! Creates the disk of a virtual machine, and powers the machine on.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use dev::machine::host_command::{HostCommandError, run};
use dev::machine::{ClaimError, Machine, THIS_PROGRAM, network};

use super::attendant::{ATTEND, AttendantPlan};
use super::hardware::Hardware;
use super::monitor::{self, Monitor};
use super::port::{Port, PortError};
use super::{disk_path, introduction, runtime_directory, ssh};

/// Timeout for the kernel and the first services to start, on an emulated processor of a busy host.
const POWER_ON_TIMEOUT: Duration = Duration::from_secs(900);

/// A virtual machine that can't be switched on.
#[derive(Debug, thiserror::Error)]
pub enum PowerError {
    #[error(transparent)]
    Command(#[from] HostCommandError),
    #[error("{path} can't be read or written")]
    Io { path: PathBuf, source: io::Error },
    #[error("{machine} can't be told who it is; its console said:\n{console}")]
    Port {
        machine: String,
        /// The end of the console output.
        console: String,
        source: PortError,
    },
}

impl From<PowerError> for ClaimError {
    fn from(error: PowerError) -> Self {
        Self::Driver(error.into())
    }
}

/// Creates the machine's own disk as an overlay that holds only the differences from the base disk.
pub fn create_disk(lock: &File, machine: &Path, hardware: &Hardware) -> Result<(), PowerError> {
    let disk = disk_path(machine);
    let format = if hardware.disk.extension().is_some_and(|end| end == "qcow2") { "qcow2" } else { "raw" };
    let words = ["create", "-q", "-f", "qcow2", "-F", format, "-b"].map(Into::into);
    let paths = [hardware.disk.clone().into_os_string(), disk.into_os_string()];
    run(lock, "qemu-img", words.into_iter().chain(paths))?;
    hardware.keep(machine).map_err(|source| PowerError::Io { path: machine.to_owned(), source })
}

/// Powers the machine on, and returns once it has its name and its addresses.
pub fn start(lock: &File, machine: &Machine) -> Result<(), PowerError> {
    let (directory, identity) = (machine.directory(), machine.identity());
    let io = |path: &Path| {
        let path = path.to_owned();
        move |source| PowerError::Io { path, source }
    };
    let runtime = runtime_directory(&identity.group());
    if runtime.exists() {
        std::fs::remove_dir_all(&runtime).map_err(io(&runtime))?;
    }
    std::fs::create_dir_all(&runtime).map_err(io(&runtime))?;
    let told =
        |source| PowerError::Port { machine: machine.to_string(), console: machine.end_of_console(), source };
    let port = Port::make(&runtime).map_err(told)?;
    let mut hardware = Hardware::load(directory).map_err(io(directory))?;
    let plan = AttendantPlan {
        groups: machine.group_directories(),
        network: Some(identity.slot.switch()),
        command: hardware.command(identity, directory, &runtime, &network::port(identity.index)),
        log: Some(directory.join("console.log")),
    };
    let plan = serde_json::to_string(&plan).map_err(io::Error::from).map_err(io(directory))?;
    run(lock, THIS_PROGRAM, [ATTEND, &plan])?;
    if hardware.resumes.is_some() {
        let socket = monitor::path(identity);
        Monitor::await_socket(&socket).and_then(|mut monitor| monitor.resume()).map_err(io(&socket))?;
    }
    let key = ssh::ensure_key(lock, directory)?;
    let id = machine_id(directory).map_err(io(directory))?;
    let run = |commands: &str| port.run(commands, POWER_ON_TIMEOUT, || machine.is_running().unwrap_or(true));
    // The introduction sets the clock, so the time is read only when the boot is over.
    run("true\n").map_err(&told)?;
    run(&introduction::render(identity, &id, &key, SystemTime::now())).map_err(told)?;
    if hardware.resumes.take().is_some() {
        let socket = monitor::path(identity);
        let add_disks = || {
            let mut monitor = Monitor::connect(&socket)?;
            hardware.named_disks().try_for_each(|(name, disk)| monitor.add_disk(&name, disk))
        };
        add_disks().map_err(io(&socket))?;
        hardware.keep(directory).map_err(io(directory))?;
    }
    Ok(())
}

/// The machine ID, which is generated once and then kept.
fn machine_id(machine: &Path) -> io::Result<String> {
    let path = machine.join("machine-id");
    if !path.exists() {
        let id = std::fs::read_to_string("/proc/sys/kernel/random/uuid")?.trim_end().replace('-', "");
        std::fs::write(&path, id)?;
    }
    std::fs::read_to_string(path)
}
