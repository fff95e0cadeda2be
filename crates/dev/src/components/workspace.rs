//! The workspace in which one cache entry is built, and the commands that build it.
//!
//! Commands write to the entry's log. They get the entry's lock file as their standard input, which they do
//! not read. A `flock(2)` lock is held until the last process with the file open has exited, so the next run
//! does not start while commands of a killed run are still writing.

use std::ffi::OsStr;
use std::fs::{self, File, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};

use super::files::{self, FileError};

/// How much of a log an error shows.
const LINES_SHOWN: usize = 20;

/// A command that failed.
#[derive(Debug, thiserror::Error)]
pub enum CommandError {
    /// The command couldn't be started.
    #[error("\"{program}\" can't be run; is its package installed?")]
    Start { program: String, source: io::Error },
    /// The command exited with a non-zero status.
    #[error("\"{command}\" ended with {status}; it said:\n{said}")]
    Failed {
        command: String,
        status: ExitStatus,
        /// The end of its output.
        said: String,
    },
    /// The log couldn't be read or written.
    #[error(transparent)]
    Log(#[from] FileError),
}

/// The directories in which an entry is built.
pub struct Workspace {
    /// Becomes the entry.
    pub result: PathBuf,
    /// For intermediate files.
    pub scratch: PathBuf,
    /// For temporary files of commands. Go ignores a `go.mod` that is directly in such a directory.
    temporary: PathBuf,
    /// The file that receives the output of commands.
    pub log: PathBuf,
    lock: File,
}

impl Workspace {
    pub fn create(directory: &Path, log: &Path, lock: File) -> Result<Self, FileError> {
        let result = directory.join("result");
        let scratch = directory.join("scratch");
        let temporary = scratch.join("tmp");
        files::create_directory(&result)?;
        files::create_directory(&temporary)?;
        files::write(log, "")?;
        Ok(Self { result, scratch, temporary, log: log.to_owned(), lock })
    }

    /// A command in its own PID and mount namespaces. When this process ends, for whatever reason, so do the
    /// command, its descendants and their mounts. Its temporary files go into the workspace.
    pub fn contained(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "KILL", "unshare", "--mount", "--pid", "--fork", "--kill-child"]);
        command.arg("--").arg(program).env("TMPDIR", &self.temporary);
        command
    }

    /// Runs a command to its end, with its output going to the log.
    pub fn run(&self, command: &mut Command) -> Result<(), CommandError> {
        self.run_explained(command, |_| true)
    }

    /// Like [`Workspace::run`], but an error shows only the log lines for which `explains` is true.
    pub fn run_explained(
        &self,
        command: &mut Command,
        explains: impl Fn(&str) -> bool,
    ) -> Result<(), CommandError> {
        let log = OpenOptions::new().append(true).open(&self.log).map_err(files::at("open", &self.log))?;
        let both = log.try_clone().map_err(files::at("open", &self.log))?;
        let start = self.lock.try_clone().and_then(|lock| {
            command.stdin(Stdio::from(lock)).stdout(Stdio::from(log)).stderr(Stdio::from(both)).status()
        });
        let status = start.map_err(|source| CommandError::Start { program: program(command), source })?;
        if status.success() {
            return Ok(());
        }
        let log = fs::read(&self.log).map_err(files::at("read", &self.log))?;
        Err(CommandError::Failed { command: line(command), status, said: end_of(&log, explains) })
    }
}

/// Runs a query command and returns its standard output.
pub fn answer(command: &mut Command) -> Result<String, CommandError> {
    let output = command
        .stdin(Stdio::null())
        .output()
        .map_err(|source| CommandError::Start { program: program(command), source })?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    Err(CommandError::Failed {
        command: line(command),
        status: output.status,
        said: end_of(&output.stderr, |_| true),
    })
}

fn program(command: &Command) -> String {
    command.get_program().to_string_lossy().into_owned()
}

fn line(command: &Command) -> String {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    words.map(OsStr::to_string_lossy).collect::<Vec<_>>().join(" ")
}

fn end_of(log: &[u8], explains: impl Fn(&str) -> bool) -> String {
    let text = String::from_utf8_lossy(log);
    let lines: Vec<_> = text.trim_end().lines().filter(|line| explains(line)).collect();
    lines.split_at(lines.len().saturating_sub(LINES_SHOWN)).1.join("\n")
}

#[cfg(test)]
mod tests;
