//! Saved virtual machines: a disk, and the memory image that belongs to it.

use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use dev::machine::{ClaimError, Machine};
use serde_json::{Value, json};

use super::hardware::Hardware;
use super::monitor::{self, Monitor};
use super::port::{Port, PortError};
use super::ssh::quote;
use super::{disk_path, introduction, runtime_directory};

/// Timeout for preparing the machine, and for QEMU to write the memory.
const SAVE_TIMEOUT: Duration = Duration::from_secs(300);
const SAVE_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A machine that can't be saved.
#[derive(Debug, thiserror::Error)]
pub enum SaveError {
    #[error("{path} can't be read or written")]
    Io { path: PathBuf, source: io::Error },
    #[error("the machine can't be prepared for it")]
    Port(#[from] PortError),
    #[error("QEMU doesn't save the memory: it answers {answer}")]
    Refused { answer: String },
}

impl From<SaveError> for ClaimError {
    fn from(error: SaveError) -> Self {
        Self::Driver(error.into())
    }
}

/// A directory with a saved machine.
#[derive(Clone, Debug)]
pub struct SavedMachine(pub PathBuf);

impl SavedMachine {
    /// The hardware of a machine that resumes from this saved state.
    pub fn hardware(&self) -> io::Result<Hardware> {
        let saved = Hardware::load(&self.0)?;
        Ok(Hardware { disk: disk_path(&self.0), resumes: Some(self.0.join("memory")), ..saved })
    }
}

/// The shell command that feeds a saved memory image to QEMU.
pub fn reading(memory: &Path) -> String {
    format!("cat {}", quote(&memory.display().to_string()))
}

/// Writes the memory and the disk of a machine into an existing directory, and stops the machine.
pub fn save(machine: &Machine, target: &Path) -> Result<SavedMachine, SaveError> {
    let port = Port::of(&runtime_directory(&machine.identity().group()));
    port.run(introduction::FORGET, SAVE_TIMEOUT, || machine.is_running().unwrap_or(true))?;
    let socket = monitor::path(machine.identity());
    let failed = |source| SaveError::Io { path: socket.clone(), source };
    let mut monitor = Monitor::connect(&socket).map_err(failed)?;
    let mut ask = |command: &str, arguments: Value| monitor.ask(command, &arguments).map_err(failed);
    let memory = target.join("memory");
    // Lift QEMU's bandwidth limit, which is meant for migration over a network.
    ask("migrate-set-parameters", json!({"max-bandwidth": 1_u64 << 40}))?;
    let writing = format!("exec:cat >{}", quote(&memory.display().to_string()));
    let answer = ask("migrate", json!({ "uri": writing }))?;
    if answer.get("error").is_some() {
        return Err(SaveError::Refused { answer: answer.to_string() });
    }
    let deadline = Instant::now() + SAVE_TIMEOUT;
    loop {
        let answer = ask("query-migrate", json!({}))?;
        match answer.pointer("/return/status").and_then(Value::as_str) {
            Some("completed") => break,
            Some("failed" | "cancelled") => return Err(SaveError::Refused { answer: answer.to_string() }),
            _ if Instant::now() > deadline => return Err(SaveError::Refused { answer: answer.to_string() }),
            _ => std::thread::sleep(SAVE_POLL_INTERVAL),
        }
    }
    // Only QEMU's exit guarantees that everything has been written to the disk.
    ask("quit", json!({}))?;
    machine.kill().map_err(|error| failed(io::Error::other(error)))?;
    let directory = machine.directory();
    let keep = || {
        let hardware = Hardware::load(directory)?;
        std::fs::copy(disk_path(directory), disk_path(target))?;
        hardware.keep(target)
    };
    keep().map_err(|source| SaveError::Io { path: target.to_owned(), source })?;
    Ok(SavedMachine(target.to_owned()))
}
