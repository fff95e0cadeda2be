//! The only command runner: no shell, a cleared environment, an absolute program path and a timeout.

mod input;

use std::io::{self, Read};
use std::path::Path;
use std::process::{Child, ExitStatus, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::thread;
use std::time::{Duration, Instant};

pub(crate) use input::Input;
pub use input::LargeInput;

use crate::portable::{self, NEEDED_VARIABLES, describe};
use crate::{HostError, Secret};

/// Where programs are looked for when the caller's environment has no `PATH`.
pub const DEFAULT_SEARCH_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// How long to wait for more output after a program has exited. A process that it left running in the
/// background can keep the pipes open indefinitely.
const PIPE_IDLE_TIMEOUT: Duration = Duration::from_secs(1);

/// A program and its arguments. Arguments never hold secrets: every user can read them in `/proc`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Invocation {
    pub program: String,
    pub arguments: Vec<String>,
    /// Environment variables of this process to pass on, in addition to those that every program gets.
    pub inherited: &'static [&'static str],
    /// Environment variables that replace all others of the same name.
    pub variables: Vec<(String, Secret<String>)>,
    /// The working directory, if it is not that of this process.
    pub directory: Option<&'static str>,
}

impl Invocation {
    pub fn new(program: &str, arguments: &[&str]) -> Self {
        let arguments = arguments.iter().map(|a| (*a).to_owned()).collect();
        Self { program: program.into(), arguments, inherited: &[], variables: Vec::new(), directory: None }
    }

    /// The command line for display. Arguments are not quoted.
    pub fn line(&self) -> String {
        std::iter::once(&self.program).chain(&self.arguments).cloned().collect::<Vec<_>>().join(" ")
    }
}

/// The exit status and output of a program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Output {
    /// Whether the exit status was 0.
    pub success: bool,
    /// The exit status, or `None` if a signal killed the program.
    pub code: Option<i32>,
    /// The status for display: `exit status 3`, `signal: killed`.
    pub status: String,
    pub stdout: String,
    pub stderr: String,
}

impl Output {
    /// Returns an error unless the exit status was 0.
    pub fn require_success(self, invocation: &Invocation) -> Result<Self, HostError> {
        if self.success {
            return Ok(self);
        }
        let tail: Vec<&str> = self.stderr.trim().lines().rev().take(3).collect();
        let stderr = tail.into_iter().rev().collect::<Vec<_>>().join("; ");
        Err(HostError::Failed { command: invocation.line(), status: self.status, stderr })
    }
}

/// Runs the program at an absolute path with `input` on its standard input, and kills it after `limit`.
pub(crate) fn run(
    program: &Path,
    invocation: &Invocation,
    input: Input<'_>,
    search_path: &str,
    limit: Duration,
) -> Result<Output, HostError> {
    let fail = |source: io::Error| HostError::Run { program: program.display().to_string(), source };
    #[allow(clippy::disallowed_methods, reason = "this is the one command runner")]
    let mut command = std::process::Command::new(program);
    #[allow(clippy::disallowed_methods, reason = "the values are only passed on")]
    let inherited = NEEDED_VARIABLES
        .iter()
        .chain(invocation.inherited)
        .filter_map(|name| Some((*name, std::env::var_os(name)?)));
    if let Some(directory) = invocation.directory {
        command.current_dir(directory);
    }
    // A separate process group lets a timeout kill the program together with its children.
    let mut child = portable::in_own_group(&mut command)
        .args(&invocation.arguments)
        .env_clear()
        .env("PATH", search_path)
        .env("LC_ALL", "C")
        // Debian packages must not prompt, because no user can answer.
        .env("DEBIAN_FRONTEND", "noninteractive")
        .envs(inherited)
        .envs(invocation.variables.iter().map(|(name, value)| (name, value.expose())))
        .stdin(if input.is_empty() { Stdio::null() } else { Stdio::piped() })
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(fail)?;
    let stdout = drain(child.stdout.take());
    let stderr = drain(child.stderr.take());
    let deadline = Instant::now() + limit;
    let fed = child.stdin.take().map_or(Ok(()), |pipe| input.feed(pipe, deadline));
    let status = wait(&mut child, if fed.is_ok() { deadline } else { Instant::now() }).map_err(fail)?;
    fed?;
    let Some(status) = status else {
        return Err(HostError::TimedOut { command: invocation.line(), seconds: limit.as_secs() });
    };
    Ok(Output {
        success: status.success(),
        code: status.code(),
        status: describe(status),
        stdout: collect(&stdout, limit),
        stderr: collect(&stderr, limit),
    })
}

/// Reads a pipe to its end in a thread, so that a program that writes a lot to both pipes never blocks.
fn drain(pipe: Option<impl Read + Send + 'static>) -> Receiver<Vec<u8>> {
    let (sender, parts) = mpsc::channel();
    thread::spawn(move || {
        let Some(mut pipe) = pipe else { return };
        let mut buffer = vec![0; 64 << 10];
        loop {
            match pipe.read(&mut buffer) {
                Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
                Ok(length) if length > 0 && sender.send(buffer[..length].to_vec()).is_ok() => {}
                _ => return,
            }
        }
    });
    parts
}

/// Collects output until the pipe is closed or goes idle.
fn collect(parts: &Receiver<Vec<u8>>, limit: Duration) -> String {
    let end = Instant::now() + limit;
    let left = || end.saturating_duration_since(Instant::now()).min(PIPE_IDLE_TIMEOUT);
    let bytes: Vec<u8> = std::iter::from_fn(|| parts.recv_timeout(left()).ok()).flatten().collect();
    String::from_utf8_lossy(&bytes).into_owned()
}

fn wait(child: &mut Child, end: Instant) -> io::Result<Option<ExitStatus>> {
    let mut pause = Duration::from_millis(1);
    loop {
        if let Some(status) = child.try_wait()? {
            return Ok(Some(status));
        }
        if Instant::now() >= end {
            portable::kill_group(child)?;
            child.wait()?;
            return Ok(None);
        }
        thread::sleep(pause);
        pause = (pause * 2).min(Duration::from_millis(10));
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::disallowed_methods, reason = "tests prepare and inspect real files")]

    use std::os::unix::process::ExitStatusExt;

    use super::*;

    #[test]
    fn how_a_program_ended_is_said_as_go_says_it() {
        let check = |raw: i32, expected: &str| assert_eq!(describe(ExitStatus::from_raw(raw)), expected);
        check(3 << 8, "exit status 3");
        check(9, "signal: killed");
        check(11 | 0x80, "signal: segmentation fault (core dumped)");
        check(40, "signal: signal 40");
    }

    fn shell(script: &str, limit: Duration) -> (Result<Output, HostError>, Duration) {
        let begin = Instant::now();
        let invocation = Invocation::new("sh", &["-c", script]);
        let output = run(Path::new("/bin/sh"), &invocation, Input::EMPTY, DEFAULT_SEARCH_PATH, limit);
        (output, begin.elapsed())
    }

    #[test]
    fn what_a_program_leaves_in_the_background_is_not_waited_for() {
        let (output, took) = shell("sleep 20 & echo v1.37.0; echo slow >&2", Duration::from_secs(30));
        let output = output.unwrap();
        assert_eq!((output.stdout.as_str(), output.stderr.as_str()), ("v1.37.0\n", "slow\n"));
        assert!(took < Duration::from_secs(10), "{took:?}");
    }

    #[test]
    fn at_the_limit_everything_ends_that_a_program_has_started() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("pid");
        let script = format!("sleep 20 & echo $! > {}; wait", file.display());
        let (output, took) = shell(&script, Duration::from_secs(1));
        assert!(matches!(output, Err(HostError::TimedOut { .. })), "{output:?}");
        assert!(took < Duration::from_secs(10), "{took:?}");
        let read = |path: &Path| std::fs::read_to_string(path).unwrap_or_default();
        let command_line = format!("/proc/{}/cmdline", read(&file).trim());
        let ended = (0..100).any(|_| {
            thread::sleep(Duration::from_millis(20));
            read(Path::new(&command_line)).is_empty()
        });
        assert!(ended, "the background process still runs");
    }
}
