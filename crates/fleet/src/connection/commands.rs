//! Runs commands on a host, both of this program and of others.

use std::io::Write;
use std::process::{Child, Stdio};
use std::thread;
use std::time::Duration;

use host::ShellWord;
use serde_json::Value;

use super::{Connection, DIRECTORY, c_library};
use crate::FleetError;
use crate::agent::Question;
use crate::lines::{self, Complaint, Lines, Silence, each_line};
use crate::upload::Upload;

/// While a command prints nothing, the host is checked at this interval.
const LIVENESS_CHECK_INTERVAL: Duration = Duration::from_secs(60);
/// The longest time that a command may print nothing, unless it was given a longer timeout.
pub(crate) const COMMAND_SILENCE_TIMEOUT: Duration = Duration::from_secs(3600);
/// The slowest expected upload rate in bytes per second. It determines the timeout of an upload.
const MIN_UPLOAD_RATE: u64 = 16 << 10;
/// The size limit for the output of a command.
const MAX_OUTPUT_BYTES: usize = 64 << 20;
/// The line that separates the output of a command from what the user's login scripts print before it.
const END_OF_BANNER: &str = "end-of-banner";

/// What a command reads from its standard input.
#[derive(Clone, Copy)]
enum Input<'a> {
    Bytes(&'a [u8]),
    File(&'a Upload),
}

const NOTHING: Input<'static> = Input::Bytes(&[]);

impl Connection {
    /// Uploads a file unless the host has it already, and returns its path on the host.
    pub fn bring_file(&self, name: &str, file: &Upload) -> Result<String, FleetError> {
        let path = format!("{DIRECTORY}/{name}");
        let (sudo, word) = (self.prefix, ShellWord::new(&path));
        let check = format!("{sudo}sha256sum {word} 2>/dev/null || true");
        if !self.succeed("looking for a file", &check, NOTHING)?.starts_with(file.digest.as_str()) {
            let put = ShellWord::new(&format!("umask 077 && cat >{word}.new && mv {word}.new {word}"));
            self.succeed("copying a file", &format!("{sudo}sh -c {put}"), Input::File(file))?;
        }
        Ok(path)
    }

    /// Removes an uploaded file from the host.
    pub fn forget_file(&self, path: &str) -> Result<(), FleetError> {
        let line = format!("{}rm -f {}", self.prefix, ShellWord::new(path));
        self.succeed("removing a file", &line, NOTHING).map(drop)
    }

    /// Asks the host's shell which C library it has.
    pub(super) fn c_library(&self) -> Result<String, FleetError> {
        self.succeed("getconf", &format!("sh -c {}", ShellWord::new(c_library::QUESTION)), NOTHING)
    }

    /// Runs a command of this program, and returns what it prints.
    pub fn ask(&self, words: &[&str], input: &[u8]) -> Result<String, FleetError> {
        self.succeed(&title(words), &self.line(words), Input::Bytes(input))
    }

    /// The host's `status -o json`.
    pub(crate) fn status(&self) -> Result<Value, FleetError> {
        let words = ["status", "--kubeconfig", cluster::artifacts::layout::ADMIN_KUBECONFIG, "-o", "json"];
        // Status 1 says that something is broken.
        let printed = self.succeed("status", &format!("{} || [ $? = 1 ]", self.line(&words)), NOTHING)?;
        serde_json::from_str(&printed).map_err(|_| self.failed("status", "it has printed no JSON"))
    }

    /// Runs any command as root, without a timeout, and passes each line of its output to `line`.
    pub(crate) fn execute(&self, words: &[String], line: impl Fn(&str) + Sync) -> Result<(), FleetError> {
        let command = format!("{}{}", self.prefix, ShellWord::line(words.iter().map(String::as_str)));
        let mut child = self.start(&command, NOTHING)?;
        let (output, errors) = (child.stdout.take(), child.stderr.take());
        thread::scope(|scope| {
            scope.spawn(|| errors.into_iter().for_each(|pipe| each_line(pipe, &line)));
            output.into_iter().for_each(|pipe| each_line(pipe, &line));
        });
        match child.wait() {
            Ok(status) if status.success() => Ok(()),
            Ok(status) => Err(self.failed("the command", &status.to_string())),
            Err(e) => Err(self.failed("the command", &e.to_string())),
        }
    }

    /// Runs an operation of this program, passes its events to `event`, and returns its report.
    pub fn operate(&self, words: &[&str], input: &[u8], event: impl Fn(&Value)) -> Result<Value, FleetError> {
        self.operate_with_timeout(COMMAND_SILENCE_TIMEOUT, words, input, event)
    }

    /// Like [`Self::operate`], with a custom limit on how long the operation may print nothing.
    pub(crate) fn operate_with_timeout(
        &self,
        silence_timeout: Duration,
        words: &[&str],
        input: &[u8],
        event: impl Fn(&Value),
    ) -> Result<Value, FleetError> {
        let line = self.line(&[words, &["-o", "json"]].concat());
        let text = |value: &Value| value.as_str().map(str::to_owned);
        let (mut report, mut findings) = (Value::Null, Vec::new());
        let on_line = |line: &str| {
            let Ok(found) = serde_json::from_str::<Value>(line) else { return Ok(()) };
            match found["event"].as_str() {
                Some("report") => report = found["report"].clone(),
                // Collect the findings, because the error in the report only summarizes them.
                Some("finding") if found["severity"] == "error" => findings.extend(text(&found["message"])),
                _ => event(&found),
            }
            Ok(())
        };
        let child = self.start(&line, Input::Bytes(input))?;
        let failure = self.attend(&title(words), child, LIVENESS_CHECK_INTERVAL, silence_timeout, on_line)?;
        let Some(said) = failure else { return Ok(report) };
        let error = &report["error"];
        let texts = |value: &Value| -> Vec<String> {
            value.as_array().into_iter().flatten().filter_map(text).collect()
        };
        // Some operations send their findings as events, others only in the report.
        let last = if findings.is_empty() { texts(&report["findings"]) } else { findings };
        let parts: Vec<String> =
            text(&error["message"]).into_iter().chain(texts(&error["causes"])).chain(last).collect();
        Err(FleetError::Command {
            host: self.name.clone(),
            command: title(words),
            // There is no report if the connection broke or the program did not start.
            reason: if parts.is_empty() { said } else { parts.join(": ") },
            help: text(&error["help"]),
        })
    }

    pub(super) fn line(&self, words: &[&str]) -> String {
        format!("{}{} {}", self.prefix, self.program, ShellWord::line(words.iter().copied()))
    }

    /// Runs a command, and returns what it prints.
    fn succeed(&self, what: &str, line: &str, input: Input<'_>) -> Result<String, FleetError> {
        let mut output = String::new();
        let on_line = |line: &str| {
            output.push_str(line);
            if output.len() < MAX_OUTPUT_BYTES { Ok(()) } else { Err(Silence::Endless) }
        };
        let silence_timeout = match input {
            Input::Bytes(_) => COMMAND_SILENCE_TIMEOUT,
            Input::File(upload) => {
                COMMAND_SILENCE_TIMEOUT + Duration::from_secs(upload.length / MIN_UPLOAD_RATE)
            }
        };
        let child = self.start(&format!("echo {END_OF_BANNER}; {line}"), input)?;
        if let Some(said) = self.attend(what, child, LIVENESS_CHECK_INTERVAL, silence_timeout, on_line)? {
            return Err(self.failed(what, &said));
        }
        match output.split_once(&format!("{END_OF_BANNER}\n")) {
            Some((_, own)) => Ok(own.to_owned()),
            None => Ok(output),
        }
    }

    /// Passes the output of a command to `on_line` until the command exits. If it fails, returns the last lines of its
    /// standard error. After each `check_interval` without output, checks that the host responds and that the cluster
    /// lock is not lost.
    fn attend(
        &self,
        what: &str,
        mut child: Child,
        check_interval: Duration,
        silence_timeout: Duration,
        mut on_line: impl FnMut(&str) -> Result<(), Silence>,
    ) -> Result<Option<String>, FleetError> {
        let errors = child.stderr.take().map(Complaint::of);
        let lines = child.stdout.take().map(Lines::of);
        let mut silent = Duration::ZERO;
        let result = loop {
            match lines.as_ref().map_or(Err(Silence::Ended), |lines| lines.next(check_interval)) {
                Ok(line) => {
                    silent = Duration::ZERO;
                    if let Err(silence) = on_line(&line) {
                        break Err(self.failed(what, &silence.to_string()));
                    }
                }
                Err(Silence::Ended) => break Ok(()),
                Err(Silence::Late) if silent < silence_timeout => {
                    silent += check_interval;
                    if let Err(error) = self.confirm() {
                        break Err(error);
                    }
                }
                Err(silence) => break Err(self.failed(what, &silence.to_string())),
            }
        };
        if let Err(error) = result {
            lines::stop(&mut child);
            return Err(error);
        }
        let success = lines::end(&mut child);
        let said = || errors.map(Complaint::last_lines).unwrap_or_default();
        Ok((!success).then(said))
    }

    /// Checks that the host responds and that no other run has taken over its cluster.
    pub(crate) fn confirm(&self) -> Result<(), FleetError> {
        self.take(&Question::Confirm, "the cluster")
    }

    /// Runs [`Self::confirm`] on this host and on `member`, before a change. The host holds its own lock, and the
    /// member holds the cluster lock.
    pub(crate) fn confirm_with(&self, member: Option<&Self>) -> Result<(), FleetError> {
        self.confirm()?;
        member.filter(|member| member.name != self.name).map_or(Ok(()), Self::confirm)
    }

    /// Starts a command on the host. Its input goes through standard input, so that it does not show in process lists.
    fn start(&self, line: &str, input: Input<'_>) -> Result<Child, FleetError> {
        let stdin = match input {
            Input::Bytes(_) => Stdio::piped(),
            Input::File(upload) => upload.open()?.into(),
        };
        let mut child = self.spawn(line, stdin)?;
        if let (Some(mut pipe), Input::Bytes(input)) = (child.stdin.take(), input) {
            let input = input.to_vec();
            // A command that exits before reading all input reports its own error.
            thread::spawn(move || _ = pipe.write_all(&input));
        }
        Ok(child)
    }
}

/// The words of a command up to its first flag.
fn title(words: &[&str]) -> String {
    let named = words.iter().take_while(|word| !word.starts_with('-'));
    format!("`{}`", named.copied().collect::<Vec<_>>().join(" "))
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "a shell stands for the host")]
mod tests {
    use std::process::Command;
    use std::sync::Mutex;

    use super::*;
    use crate::session::Session;

    fn shell(script: &str) -> Child {
        let mut shell = Command::new("sh");
        let pipes = shell.args(["-c", script]).stdin(Stdio::piped()).stdout(Stdio::piped());
        pipes.stderr(Stdio::piped()).spawn().unwrap()
    }

    /// Returns the output of `command`, on a host whose agent is the shell script `answers`.
    fn said(answers: &str, command: &str, silence_timeout: Duration) -> Result<String, String> {
        let host = Connection {
            name: "w1".into(),
            processor: "amd64",
            ssh: Vec::new(),
            prefix: "",
            program: String::new(),
            session: Mutex::new(Session::of(shell(answers))),
        };
        let mut said = String::new();
        let on_line = |line: &str| {
            said.push_str(line);
            Ok(())
        };
        let result = host.attend("it", shell(command), Duration::from_millis(20), silence_timeout, on_line);
        result.map(|_| said).map_err(|e| e.to_string())
    }

    #[test]
    fn a_silent_command_is_waited_for_as_long_as_its_host_responds() {
        let responds = "while read -r question; do echo '{\"Ok\":null}'; done";
        assert_eq!(said(responds, "sleep 0.1; echo a", COMMAND_SILENCE_TIMEOUT), Ok("a\n".into()));
        let lost =
            said("echo 'Timeout, server not responding' >&2", "exec sleep 60", COMMAND_SILENCE_TIMEOUT);
        assert!(lost.as_ref().is_err_and(|reason| reason.contains("server not responding")), "{lost:?}");
        let endless = said(responds, "exec sleep 60", Duration::from_millis(100));
        assert!(endless.as_ref().is_err_and(|reason| reason.contains("does not respond")), "{endless:?}");
    }
}
