//! Errors of operations on a host.

use std::io;
use std::path::PathBuf;

use thiserror::Error;

use crate::diagnostic::{AS_ROOT, Code, Explain};
use crate::shell_word::ShellWord;
use crate::text::NotText;

/// A failure to inspect or change the host.
#[derive(Debug, Error)]
pub enum HostError {
    /// A file operation failed.
    #[error("cannot {action} {path}")]
    File {
        /// `read`, `write`, `remove`, ...
        action: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    /// A file is not text.
    #[error(transparent)]
    NotText(NotText),
    /// A file could not be read, and the run would otherwise have acted as if the file were absent.
    #[error("stopped, because the next change may depend on {path}, which cannot be read")]
    Unreadable { path: PathBuf, source: io::Error },
    /// The host is not free for an operation, because another one is unfinished.
    #[error("{reason}")]
    Unfinished { reason: String, help: String, code: Code, status: crate::diagnostic::ExitStatus },
    /// The change would have no effect, or would overwrite what somebody else manages.
    #[error("{reason}")]
    Foreign { reason: String, help: String },
    /// The host's HTTP proxy is down, or rejects its credentials.
    #[error("{reason}")]
    HttpProxy { reason: String, help: String },
    /// A path that must not be a symbolic link is one.
    #[error("{path} is a symbolic link, and following it could change a file elsewhere")]
    Link { path: PathBuf },
    /// A program is not installed.
    #[error("{program} is not installed: not found in {searched}")]
    NoProgram {
        program: String,
        /// The directories searched.
        searched: String,
    },
    /// A program could not be run.
    #[error("cannot run {program}")]
    Run { program: String, source: io::Error },
    /// A program exited with a failure.
    #[error("`{command}` failed with {status}{}{stderr}", if stderr.is_empty() { "" } else { ": " })]
    Failed {
        command: String,
        /// For example `exit status 3`.
        status: String,
        /// The last lines it wrote to standard error.
        stderr: String,
    },
    /// A program ran into its timeout and was killed.
    #[error("`{command}` did not end within {seconds} s and was killed")]
    TimedOut { command: String, seconds: u64 },
    /// The host runs neither systemd nor OpenRC.
    #[error("no supported init system detected")]
    NoServiceManager,
    /// A systemd unit would run this program as root from a path where other users could replace it.
    #[error(
        "systemd cannot safely run {program} as root, and the binary could not be copied to a safe place"
    )]
    UnitProgram {
        program: PathBuf,
        /// Why the program could not be copied to a safe place.
        source: io::Error,
    },
    /// A command has failed when systemd ran it as a timer would.
    #[error("`{command}` fails when systemd runs it, as the timer would:\n{}", quoted(printed))]
    TimerProof {
        command: String,
        /// The last lines of its output.
        printed: String,
    },
    /// Another run of this program holds the lock.
    #[error("another run holds the lock {path}: {holder}")]
    Locked {
        /// The lock file.
        path: PathBuf,
        /// The command, process ID and start time of the holder.
        holder: String,
    },
    /// A system call failed.
    #[error("cannot {action}")]
    System {
        /// What was attempted.
        action: String,
        source: io::Error,
    },
}

/// Marks each line as the output of another program.
fn quoted(text: &str) -> String {
    text.lines().map(|line| format!("  | {line}")).collect::<Vec<_>>().join("\n")
}

impl HostError {
    pub fn file(action: &'static str, path: impl Into<PathBuf>, source: impl Into<io::Error>) -> Self {
        Self::File { action, path: path.into(), source: source.into() }
    }

    /// A file has more than `limit` bytes.
    pub(crate) fn too_large(path: impl Into<PathBuf>, limit: u64) -> Self {
        let reason = format!("it is larger than {} MiB", limit >> 20);
        Self::file("read", path, io::Error::new(io::ErrorKind::FileTooLarge, reason))
    }

    /// Whether a file was not read because it exceeds the size limit of its kind.
    pub fn is_too_large(&self) -> bool {
        matches!(self, Self::File { action: "read", source, .. } if source.kind() == io::ErrorKind::FileTooLarge)
    }

    /// The underlying I/O error, if there is one.
    pub fn io(&self) -> Option<&io::Error> {
        match self {
            Self::File { source, .. }
            | Self::Unreadable { source, .. }
            | Self::Run { source, .. }
            | Self::UnitProgram { source, .. }
            | Self::System { source, .. } => Some(source),
            _ => None,
        }
    }

    /// Whether the error is "permission denied".
    pub fn is_denied(&self) -> bool {
        self.io().is_some_and(|source| source.kind() == io::ErrorKind::PermissionDenied)
    }
}

impl Explain for HostError {
    fn code(&self) -> Code {
        Code(match self {
            Self::File { .. } | Self::NotText(_) => "host.file",
            Self::Unreadable { .. } => "host.unreadable",
            Self::Unfinished { code, .. } => code.0,
            Self::Foreign { .. } => "host.foreign",
            Self::HttpProxy { .. } => "host.http-proxy",
            Self::Link { .. } => "host.link",
            Self::NoProgram { .. } => "host.no-program",
            Self::Run { .. } => "host.run",
            Self::Failed { .. } => "host.command-failed",
            Self::TimedOut { .. } => "host.command-timeout",
            Self::NoServiceManager => "host.no-service-manager",
            Self::UnitProgram { .. } => "host.unit-program",
            Self::TimerProof { .. } => "host.timer-proof",
            Self::Locked { .. } => "host.locked",
            Self::System { .. } => "host.system",
        })
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::Link { path } => {
                Some(format!("replace the link with a real file or directory; to see where it leads: ls -l {}", ShellWord::of(path)))
            }
            Self::Unreadable { path, .. } => Some(format!(
                "repair the file or its file system, or move the file away if it is lost; then run the same command again. To see its state: ls -ld {}",
                ShellWord::of(path)
            )),
            Self::Unfinished { help, .. } | Self::Foreign { help, .. } | Self::HttpProxy { help, .. } => {
                Some(help.clone())
            }
            Self::NoProgram { program, .. } => Some(format!("install the package that contains {program}")),
            Self::UnitProgram { .. } => Some(
                "install it in a directory that only root can change, such as /usr/bin or /opt/bin, and run the command from there".into(),
            ),
            Self::TimerProof { .. } => Some(
                "a timer has another environment than a shell: it gets HOME and the proxy variables, but no SSH agent, no other variables, and systemd's PATH. The schedule was not changed; fix the cause, then run the command again".into(),
            ),
            Self::Locked { .. } => Some("wait for that run to finish, or stop its process, then run the command again".into()),
            Self::File { .. } if self.is_too_large() => {
                Some("a small text file is expected here; check that the path names the right file".into())
            }
            Self::File { source, .. } => match source.kind() {
                io::ErrorKind::StorageFull => {
                    Some("free space on that file system, then run the command again".into())
                }
                io::ErrorKind::ReadOnlyFilesystem => {
                    Some("make the file system writable, then run the command again".into())
                }
                io::ErrorKind::PermissionDenied => Some(AS_ROOT.into()),
                _ => None,
            },
            _ => None,
        }
    }

    fn exit_status(&self) -> crate::diagnostic::ExitStatus {
        match self {
            Self::Locked { .. } => crate::diagnostic::ExitStatus::Locked,
            Self::Unfinished { status, .. } => *status,
            Self::File { .. } if self.is_too_large() => crate::diagnostic::ExitStatus::Validation,
            Self::NotText(_) => crate::diagnostic::ExitStatus::Validation,
            Self::Foreign { .. } | Self::Unreadable { .. } => crate::diagnostic::ExitStatus::Unsafe,
            _ => crate::diagnostic::ExitStatus::General,
        }
    }
}
