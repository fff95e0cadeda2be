//! Starts a machine whose files are in place, and waits until it has booted.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use super::enter;
use super::exec::ExecError;
use super::host_command::{HostCommandError, run};
use super::machine::{Machine, root_of};

const BOOT_POLL_INTERVAL: Duration = Duration::from_millis(25);

/// systemd's private control socket.
const SYSTEMD_SOCKET: &str = "run/systemd/private";
/// The files that show OpenRC's current runlevel, and whether it is still starting services.
const OPENRC_LEVEL: &str = "run/openrc/softlevel";
const OPENRC_STARTING: &str = "run/openrc/rc.starting";

/// A machine that fails to boot.
#[derive(Debug, thiserror::Error)]
pub enum BootError {
    /// The init process can't be started in its namespaces.
    #[error(transparent)]
    Start(#[from] HostCommandError),
    /// The state of the machine can't be determined.
    #[error(transparent)]
    Exec(#[from] ExecError),
    /// The machine stopped during the boot.
    #[error("{machine} stopped while it booted; its console said:\n{console}")]
    Stopped {
        machine: String,
        /// The end of the console output.
        console: String,
    },
    /// The boot did not finish in time.
    #[error("{machine} is still {state} {seconds} s after its start; its console said:\n{console}", seconds = patience.as_secs())]
    TimedOut {
        machine: String,
        patience: Duration,
        /// The state that the init system reports.
        state: String,
        /// The end of the console output.
        console: String,
    },
}

/// The result of a boot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Boot {
    /// Units that failed. The machine is usable regardless.
    pub failed_units: Vec<String>,
    pub took: Duration,
}

/// The plan from which a machine is booted.
pub fn plan_path(machine: &Path) -> PathBuf {
    machine.join("boot.json")
}

/// The file that holds a machine's console output.
pub fn console_path(machine: &Path) -> PathBuf {
    machine.join("console.log")
}

/// Starts a machine's init.
pub fn start(lock: &File, machine: &Machine) -> Result<(), BootError> {
    let plan = plan_path(machine.directory());
    run(lock, enter::PROGRAM, [enter::BOOT.as_ref(), plan.as_os_str()])?;
    Ok(())
}

/// Waits until the init system has started what it is to start at boot. `state_of` returns its state.
pub fn wait_for_services(
    machine: &Machine,
    patience: Duration,
    state_of: fn(&Machine, Duration) -> Result<String, BootError>,
) -> Result<Boot, BootError> {
    let begin = Instant::now();
    loop {
        let left = patience.saturating_sub(begin.elapsed());
        let state = state_of(machine, left)?;
        let failed_units = match state.as_str() {
            "running" => Vec::new(),
            "degraded" => failed_units(machine)?,
            _ if begin.elapsed() < patience => {
                std::thread::sleep(BOOT_POLL_INTERVAL);
                continue;
            }
            _ => {
                let console = machine.end_of_console();
                return Err(BootError::TimedOut { machine: machine.to_string(), patience, state, console });
            }
        };
        return Ok(Boot { failed_units, took: begin.elapsed() });
    }
}

/// The state that the init system reports. This may block for up to `patience`.
pub(super) fn observe(machine: &Machine, patience: Duration) -> Result<String, BootError> {
    let Some(init) = machine.init_process()? else {
        return if !machine.processes().map_err(ExecError::from)?.is_empty() {
            Ok("on its way".to_owned())
        } else {
            Err(BootError::Stopped { machine: machine.to_string(), console: machine.end_of_console() })
        };
    };
    let root = root_of(init);
    if !root.join(SYSTEMD_SOCKET).exists() {
        let level = std::fs::read_to_string(root.join(OPENRC_LEVEL)).unwrap_or_default();
        let is_up = level == "default" && !root.join(OPENRC_STARTING).exists();
        return Ok(if is_up { "running" } else { "without services" }.to_owned());
    }
    ask(machine, patience)
}

/// Asks systemd itself.
pub fn ask(machine: &Machine, patience: Duration) -> Result<String, BootError> {
    let asked = machine.command(&["systemctl", "is-system-running", "--wait"]).timeout(patience).run();
    match asked {
        Ok(output) => Ok(output.text().trim().to_owned()),
        Err(ExecError::TimedOut { .. }) => Ok("starting units".to_owned()),
        // The init process was moving between cgroups, or has exited. The next poll shows which.
        Err(ExecError::NotRunning { .. }) => Ok("on its way".to_owned()),
        Err(error) => Err(error.into()),
    }
}

fn failed_units(machine: &Machine) -> Result<Vec<String>, BootError> {
    let listed = machine.exec(&["systemctl", "list-units", "--failed", "--plain", "--no-legend"])?;
    let first_word = |line: &str| line.split_ascii_whitespace().next().map(str::to_owned);
    Ok(listed.text().lines().filter_map(first_word).collect())
}
