//! Runs a shell's command lines on a host over SSH, and checks meanwhile that the host responds.

use std::time::Duration;

use super::SshTransport;
use crate::FleetError;
use crate::connection::lines::{Process, Silence};
use crate::connection::transport::{confirm, failed};

/// While a command prints nothing, the host is checked at this interval.
pub(super) const LIVENESS_CHECK_INTERVAL: Duration = Duration::from_secs(60);
/// The longest time that a command may print nothing.
pub(super) const COMMAND_SILENCE_TIMEOUT: Duration = Duration::from_secs(3600);
/// The exit status with which `ssh` reports its own failure. No command of Kubewright has it.
const SSH_FAILURE: i32 = 255;
/// The size limit for the output of a command.
const MAX_OUTPUT_BYTES: usize = 64 << 20;

impl SshTransport {
    /// Runs a program that has to succeed, and returns what it prints.
    pub(super) fn succeed(&self, what: &str, line: &str, input: &[u8]) -> Result<String, FleetError> {
        let mut output = String::new();
        let on_line = |line: &str| {
            output.push_str(line);
            if output.len() < MAX_OUTPUT_BYTES { Ok(()) } else { Err(Silence::Endless) }
        };
        let process = self.start(&format!("exec {line}"), input)?;
        match self.attend(what, process, LIVENESS_CHECK_INTERVAL, COMMAND_SILENCE_TIMEOUT, on_line)? {
            Some(said) => Err(failed(&self.name, what, &said)),
            None => Ok(output),
        }
    }

    /// Passes the output of a command to `on_line` until the command exits. If it fails, returns the last lines of its
    /// standard error. After each `check_interval` without output, checks that the host responds and that the cluster
    /// lock is not lost.
    pub(super) fn attend(
        &self,
        what: &str,
        mut process: Process,
        check_interval: Duration,
        silence_timeout: Duration,
        mut on_line: impl FnMut(&str) -> Result<(), Silence>,
    ) -> Result<Option<String>, FleetError> {
        let mut silent = Duration::ZERO;
        let result = loop {
            match process.line(check_interval) {
                Ok(line) => {
                    silent = Duration::ZERO;
                    if let Err(silence) = on_line(&line) {
                        break Err(failed(&self.name, what, &silence.to_string()));
                    }
                }
                Err(Silence::Ended) => break Ok(()),
                Err(Silence::Late) if silent < silence_timeout => {
                    silent += check_interval;
                    if let Err(error) = confirm(&self.name, self) {
                        break Err(error);
                    }
                }
                Err(silence) => break Err(failed(&self.name, what, &silence.to_string())),
            }
        };
        if let Err(error) = result {
            process.stop();
            return Err(error);
        }
        match process.end() {
            Some(0) => Ok(None),
            Some(SSH_FAILURE) | None => {
                Err(FleetError::ConnectionLost { host: self.name.clone(), reason: process.last_errors() })
            }
            Some(_) => Ok(Some(process.last_errors())),
        }
    }

    /// Starts a command on the host. Its input goes through standard input, so that it does not show in process lists.
    pub(super) fn start(&self, line: &str, input: &[u8]) -> Result<Process, FleetError> {
        let mut process = Process::of(self.spawn(line)?).map_err(FleetError::NoClient)?;
        process.write(input);
        process.close_input();
        Ok(process)
    }
}
