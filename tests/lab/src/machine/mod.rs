//! What only tests do with machines, and the checks of the machines themselves.

pub mod campaign;
mod host_view;
pub mod promises;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use dev::machine::{ExecError, Lab, LabDirs, LabError, Machine, default_state_dir, root_of};

use crate::components::default_cache_dir;
use crate::vm;

/// Timeout for systemd to stop its units. An emulated processor gets a longer one.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(60);
const EMULATED_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(300);

/// Runs a helper and exits if the first argument names one. Call this before anything else in `main`.
pub fn run_hidden_helper_if_asked() {
    dev::machine::run_hidden_helper_if_asked();
    vm::attend_if_asked();
}

/// Opens the lab of `kubewright dev`, such that it can also have virtual machines.
pub fn open_lab() -> Result<Lab, LabError> {
    let lab = Lab::open(LabDirs { cache: default_cache_dir(), state: default_state_dir() })?;
    Ok(lab.with_drivers(vm::driver_of))
}

/// What tests do with a machine beyond running commands in it.
pub trait TestMachine {
    /// Whether this is a virtual machine, with its own kernel.
    fn is_virtual(&self) -> bool;

    /// The machine's root file system as seen from the host, while it runs. Absolute links in it lead to the host's
    /// files, so prefer [`Machine::read_file`] and [`Machine::write_file`].
    fn root(&self) -> Result<PathBuf, ExecError>;

    /// Shuts the machine down cleanly, and kills what doesn't stop in time.
    fn stop(&self) -> Result<(), ExecError>;
}

impl TestMachine for Machine {
    fn is_virtual(&self) -> bool {
        vm::is_in(self.directory())
    }

    fn root(&self) -> Result<PathBuf, ExecError> {
        let init = self.init_process()?.ok_or_else(|| ExecError::NotRunning { machine: self.to_string() })?;
        Ok(root_of(init))
    }

    fn stop(&self) -> Result<(), ExecError> {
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
}
