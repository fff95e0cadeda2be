//! Runs host commands (`ip`, `cp`) on behalf of a cluster.
//!
//! Each command gets the cluster's lock file as its standard input, which it does not read. A `flock(2)` lock
//! is held until the last process with the file open has exited, so a killed run keeps the lock until its
//! commands have finished too.

use std::ffi::OsStr;
use std::fs::File;
use std::io;
use std::process::{Command, ExitStatus, Stdio};

/// A host command that failed.
#[derive(Debug, thiserror::Error)]
pub enum HostCommandError {
    /// The command can't be started.
    #[error("\"{program}\" can't be run; is its package installed?")]
    Start { program: String, source: io::Error },
    /// The command exited with a non-zero status.
    #[error("\"{command}\" ended with {status}: {stderr}")]
    Failed {
        command: String,
        status: ExitStatus,
        /// Its standard error, without the final line break.
        stderr: String,
    },
}

/// Runs a command to its end and returns its standard output.
pub fn run(
    lock: &File,
    program: &str,
    arguments: impl IntoIterator<Item = impl AsRef<OsStr>>,
) -> Result<String, HostCommandError> {
    let mut command = Command::new(program);
    command.args(arguments);
    let output = lock
        .try_clone()
        .and_then(|lock| command.stdin(Stdio::from(lock)).output())
        .map_err(|source| HostCommandError::Start { program: program.to_owned(), source })?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let words: Vec<_> = std::iter::once(command.get_program())
        .chain(command.get_args())
        .map(|word| word.to_string_lossy().into_owned())
        .collect();
    Err(HostCommandError::Failed {
        command: words.join(" "),
        status: output.status,
        stderr: String::from_utf8_lossy(&output.stderr).trim_end().to_owned(),
    })
}
