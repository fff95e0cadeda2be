//! Reaches a host with the `ssh` client of this machine, so the user's SSH configuration applies.
//!
//! All commands share one SSH connection. This program is uploaded to the host once and runs there.

mod commands;
mod link;
mod uploads;

use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use cluster::artifacts::layout::{ADMIN_KUBECONFIG, STATE_DIR};
use host::ShellWord;
use host::portable::spawn_without_ctrl_c;
use kubeadm::actions::etcd::space::SpaceError;
use lifecycle::agent::facts::HostFacts;
use lifecycle::agent::requests::ObserveFacts;
use lifecycle::protocol::uploads::{DIRECTORY, PROGRAM_PREFIX};
use lifecycle::protocol::{Request, wire};

use self::commands::{COMMAND_SILENCE_TIMEOUT, LIVENESS_CHECK_INTERVAL};
use super::receive::{NOT_EXECUTABLE, WANTED, is_there, receive_program};
use super::transport::{Transport, failed, refused, title};
use super::{Upload, c_library, way};
use crate::FleetError;
use crate::connection::banner::{WithoutBanner, after_banner};
use crate::connection::lines::{Silence, each_line};
use crate::connection::programs::Programs;
use crate::connection::session::Session;
use crate::file::HostSpec;
use link::AgentLink;

/// The ancestor of `DIRECTORY` that exists on every host.
const PARENT: &str = "/var/lib";
/// The prefix of the line that shows that the login has succeeded.
const GREETING: &str = "kubewright-host";
/// The timeout for the SSH login.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(120);
/// The space that stays free beside this program. It is small, because `cluster exec` must reach a nearly full host to clean it.
const PROGRAM_MARGIN_BYTES: u64 = 64 << 20;
/// A directory in memory, so it has room on a host whose disk is full.
const SCRATCH_DIRECTORY: &str = "/run";

/// Returns a script that runs its arguments with `program` first in `PATH`, as `kubewright`. The link for that lies below
/// `directory` until the command ends. If it cannot be made, the command runs without it.
fn with_program(program: &str, directory: &str) -> String {
    format!(
        "if link=$(mktemp -d {directory}/kubewright-exec.XXXXXX); then trap 'rm -rf \"$link\"' EXIT; trap 'exit 1' HUP INT PIPE TERM; \
         ln -s {program} \"$link/kubewright\"; PATH=$link:$PATH; fi; \"$@\""
    )
}

/// The transport to a real host.
#[derive(Debug)]
pub(super) struct SshTransport {
    /// The name of the host in the cluster file.
    pub(super) name: String,
    /// The host's architecture, by its Kubernetes name.
    pub(super) processor: &'static str,
    /// The arguments of `ssh` that precede each command.
    ssh: Vec<String>,
    /// The prefix of each command: `sudo`, unless the user is root.
    prefix: &'static str,
    /// The path of this program on the host. The file name contains the program's digest.
    program: String,
    link: Mutex<AgentLink>,
}

impl SshTransport {
    /// Connects, uploads this program if the host lacks it, and returns the host's facts.
    pub(super) fn open(
        host: &HostSpec,
        sockets: &Path,
        programs: &Programs,
        on_response: &dyn Fn(),
    ) -> Result<(Self, HostFacts), FleetError> {
        let mut this = Self {
            name: host.name.clone(),
            processor: programs.processor,
            ssh: way::words(host, sockets),
            prefix: "",
            program: String::new(),
            link: Mutex::new(AgentLink::new(&host.name, None)),
        };
        let facts = this.greet(programs, &programs.first, on_response)?;
        Ok((this, facts))
    }

    /// Checks that the host is usable, uploads this program if it is missing, starts the agent and asks for the facts.
    /// All of that happens in one SSH session, because each session costs time on both machines. Nothing is written
    /// until the host has passed the checks.
    fn greet(
        &mut self,
        programs: &Programs,
        program: &Upload,
        on_response: &dyn Fn(),
    ) -> Result<HostFacts, FleetError> {
        self.program = format!("{DIRECTORY}/{PROGRAM_PREFIX}{}", program.digest);
        let (path, length) = (&self.program, program.length);
        let is_there = ShellWord::new(&is_there(path, length, &program.digest));
        let receive = ShellWord::new(&receive_program(DIRECTORY, path, length, &program.digest));
        // `df` describes the nearest directory that exists.
        let script = format!(
            "me=$(id -u); sudo=; test \"$me\" = 0 || sudo='sudo -n'; \
             echo \"{GREETING} $me $(uname -m) $(df -Pk {DIRECTORY} {STATE_DIR} {PARENT} 2>/dev/null | head -n 2 | tail -n 1)\"; \
             $sudo true </dev/null || exit 1; \
             if $sudo sh -c {is_there} </dev/null; then exec $sudo {path} cluster agent; fi; \
             $sudo test -w {PARENT} </dev/null || {{ echo '{PARENT} is read-only' >&2; exit 1; }}; \
             if command -v gzip >/dev/null; then unpack='gzip -dc'; else unpack=cat; fi; \
             read -r question; echo \"{WANTED} $unpack\"; \
             exec $sudo sh -c {receive} sh \"$unpack\""
        );
        let mut session = Session::of(self.spawn(&script)?).map_err(FleetError::NoClient)?;
        session.ask(&wire::render_request(&ObserveFacts));
        let begin = Instant::now();
        let greeting = loop {
            match session.line(LOGIN_TIMEOUT.saturating_sub(begin.elapsed())) {
                Ok(line) => {
                    if let Some(greeting) = line.strip_prefix(GREETING) {
                        break greeting.trim().to_owned();
                    }
                }
                Err(silence) => {
                    let reason = format!("cannot connect: {}", session.end(silence));
                    let name = &self.name;
                    let help = format!(
                        "make `ssh` work without a prompt first, with the settings that {name} has in the file"
                    );
                    return Err(FleetError::unfit(name, &reason, Some(help)));
                }
            }
        };
        on_response();
        let mut words = greeting.split_whitespace();
        self.prefix = if words.next() == Some("0") { "" } else { "sudo -n " };
        let (fitting, processor) = programs.for_machine(&self.name, words.next().unwrap_or_default())?;
        if processor != self.processor {
            // The script has the digest of the program for another architecture. It exits when its input closes, and
            // has written nothing.
            session.end(Silence::Ended);
            if program.digest != programs.first.digest {
                return Err(self.unfit(
                    "it names another architecture at each login; give each machine an address of its own",
                ));
            }
            self.processor = processor;
            return self.greet(programs, fitting, on_response);
        }
        let answer_timeout = ObserveFacts::TIMEOUT;
        let mut line = session.line(answer_timeout);
        if let Some(way) = line.as_deref().ok().and_then(|line| line.strip_prefix(WANTED)) {
            self.require_room(&words.collect::<Vec<_>>(), length)?;
            let sent = if way.contains("gzip") {
                session.send_program(program.packed()?, answer_timeout)
            } else {
                session.send_program(&program.whole()?, answer_timeout)
            };
            line = sent.and_then(|()| {
                session.ask(&wire::render_request(&ObserveFacts));
                session.line(answer_timeout)
            });
        }
        match line.map(|line| wire::parse_answer(&line)) {
            Ok(Ok(facts)) => {
                *self.link() = AgentLink::new(&self.name, Some(session));
                Ok(facts)
            }
            Ok(Err(refusal)) => Err(refused(&self.name, ObserveFacts::DOING, refusal)),
            Err(silence) => Err(self.not_started(program, silence, &session.end(silence))),
        }
    }

    /// Checks that the program fits, by the columns that `df` has printed. A host without `df` gets the program all the same:
    /// it removes an upload that fills its disk.
    fn require_room(&self, columns: &[&str], length: u64) -> Result<(), FleetError> {
        let [_device, _size, _used, free, _share, mount, ..] = columns else { return Ok(()) };
        let Ok(kilobytes) = free.parse::<u64>() else { return Ok(()) };
        let directory = if mount.starts_with(PARENT) { *mount } else { PARENT };
        let (free, needed) = (kilobytes.saturating_mul(1024), length.saturating_add(PROGRAM_MARGIN_BYTES));
        if free >= needed {
            return Ok(());
        }
        let full = SpaceError::Full { directory: directory.into(), free, needed, copies: Vec::new() };
        Err(FleetError::NoRoom { host: self.name.clone(), reason: full.to_string() })
    }

    /// The error for an agent that has not answered its first request. `said` is what the host has printed.
    fn not_started(&self, program: &Upload, silence: Silence, said: &str) -> FleetError {
        if said.contains(NOT_EXECUTABLE) {
            let reason = format!("Kubewright cannot run from {DIRECTORY}: {NOT_EXECUTABLE}");
            let help = format!(
                "remove noexec from that mount in /etc/fstab, and run on {}: mount -o remount,exec \"$(findmnt -no TARGET -T {DIRECTORY})\"",
                self.name
            );
            return FleetError::unfit(&self.name, &reason, Some(help));
        }
        let mismatch = || c_library::mismatch(&program.whole().ok()?, &self.c_library().ok()?);
        let (reason, help) = match matches!(silence, Silence::Ended).then(mismatch).flatten() {
            Some(mismatch) => (mismatch, c_library::HELP),
            None => (
                said.to_owned(),
                "the user must be root, or have passwordless sudo (NOPASSWD: ALL, no requiretty)",
            ),
        };
        FleetError::unfit(&self.name, &reason, Some(help.into()))
    }

    /// Asks the host's shell which C library it has.
    fn c_library(&self) -> Result<String, FleetError> {
        self.succeed("getconf", &format!("sh -c {}", ShellWord::new(c_library::QUESTION)), &[])
    }

    /// The shell's line for a command of this program.
    fn line(&self, words: &[&str]) -> String {
        format!("{}{} {}", self.prefix, self.program, ShellWord::line(words.iter().copied()))
    }

    /// The shell's line that runs a script as root.
    pub(super) fn as_root(&self, script: &str) -> String {
        format!("{}sh -c {}", self.prefix, ShellWord::new(script))
    }

    fn unfit(&self, reason: &str) -> FleetError {
        FleetError::unfit(&self.name, reason, None)
    }

    /// Runs a line in `sh` on the host. Read both streams of the process through [`WithoutBanner`].
    #[allow(clippy::disallowed_methods, reason = "it runs for minutes, and is read meanwhile")]
    pub(super) fn spawn(&self, line: &str) -> Result<Child, FleetError> {
        let mut ssh = Command::new("ssh");
        ssh.args(&self.ssh).arg(after_banner(line));
        ssh.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        spawn_without_ctrl_c(&mut ssh).map_err(FleetError::NoClient)
    }

    fn link(&self) -> MutexGuard<'_, AgentLink> {
        self.link.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts another agent. The error is what `ssh` has printed.
    fn start_agent(&self) -> Result<Session, String> {
        let line = format!("echo {GREETING}; exec {}", self.line(&["cluster", "agent"]));
        let child = self.spawn(&line).map_err(|e| e.to_string())?;
        let mut session = Session::of(child).map_err(|e| e.to_string())?;
        loop {
            match session.line(LOGIN_TIMEOUT) {
                Ok(line) if line.starts_with(GREETING) => return Ok(session),
                Ok(_) => {}
                Err(silence) => return Err(session.end(silence)),
            }
        }
    }

    /// Makes sure that the run still has its locks, before a command or an upload.
    fn require_agent(&self) -> Result<(), FleetError> {
        self.link().require_agent(&|| self.start_agent())
    }
}

impl Transport for SshTransport {
    fn exchange(&self, requests: &[String], timeout: Duration) -> Result<Vec<String>, FleetError> {
        self.link().exchange(requests, timeout, &|| self.start_agent())
    }

    fn is_open(&self) -> bool {
        self.link().session().is_some()
    }

    fn beat(&self) {
        if let Ok(mut link) = self.link.try_lock()
            && let Some(session) = link.session()
        {
            session.beat();
        }
    }

    fn status(&self) -> Result<String, FleetError> {
        let words = ["status", "--kubeconfig", ADMIN_KUBECONFIG, "-o", "json"];
        // Status 1 says that something is broken.
        let script = format!("{} || [ $? = 1 ]", self.line(&words));
        self.succeed("status", &format!("sh -c {}", ShellWord::new(&script)), &[])
    }

    fn operate(
        &self,
        words: &[&str],
        input: &[u8],
        on_line: &mut dyn FnMut(&str),
    ) -> Result<Option<String>, FleetError> {
        self.require_agent()?;
        let process =
            self.start(&format!("exec {}", self.line(&[words, &["-o", "json"]].concat())), input)?;
        self.attend(&title(words), process, LIVENESS_CHECK_INTERVAL, COMMAND_SILENCE_TIMEOUT, |line| {
            on_line(line);
            Ok(())
        })
    }

    fn execute(&self, words: &[String], line: &(dyn Fn(&str) + Sync)) -> Result<(), FleetError> {
        let words = ShellWord::line(words.iter().map(String::as_str));
        let command = format!("{} sh {words}", self.as_root(&with_program(&self.program, SCRATCH_DIRECTORY)));
        let mut child = self.spawn(&command)?;
        drop(child.stdin.take());
        let (output, errors) =
            (child.stdout.take().map(WithoutBanner::of), child.stderr.take().map(WithoutBanner::of));
        let shown = thread::scope(|scope| {
            let show_errors = || errors.into_iter().for_each(|pipe| each_line(pipe, line));
            let started = thread::Builder::new().spawn_scoped(scope, show_errors);
            started.map(|_| output.into_iter().for_each(|pipe| each_line(pipe, line)))
        });
        match shown.and(child.wait()) {
            Ok(status) if status.success() => Ok(()),
            Ok(status) => Err(failed(&self.name, "the command", &status.to_string())),
            Err(e) => Err(failed(&self.name, "the command", &e.to_string())),
        }
    }

    fn upload(&self, name: &str, file: &Upload) -> Result<String, FleetError> {
        self.require_agent()?;
        self.bring(name, file)
    }

    fn remove(&self, path: &str) -> Result<(), FleetError> {
        let line = format!("{}rm -f {}", self.prefix, ShellWord::new(path));
        self.succeed("removing a file", &line, &[]).map(drop)
    }

    fn start_relay(&self, address: &str) -> Result<Child, FleetError> {
        let relay = self.line(&["cluster", "relay", address]);
        self.spawn(&format!("exec {relay}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::connection::lines::Process;
    use crate::connection::session::tests::shell;

    /// Returns the output of `command`, on a host whose agent is the shell script `answers`.
    fn said(answers: &str, command: &str, silence_timeout: Duration) -> Result<String, String> {
        let host = SshTransport {
            name: "w1".into(),
            processor: "amd64",
            ssh: Vec::new(),
            prefix: "",
            program: String::new(),
            link: Mutex::new(AgentLink::new("w1", Session::of(shell(answers)).ok())),
        };
        let mut said = String::new();
        let on_line = |line: &str| {
            said.push_str(line);
            Ok(())
        };
        let process = Process::of(shell(command)).unwrap();
        let result = host.attend("it", process, Duration::from_millis(20), silence_timeout, on_line);
        result.map(|_| said).map_err(|e| e.to_string())
    }

    #[test]
    #[allow(clippy::disallowed_methods, reason = "a shell stands for the host")]
    fn a_command_finds_the_program_and_leaves_no_link() {
        let place = tempfile::tempdir().unwrap();
        let run = |directory: &Path, script: &str| {
            let wrapper = with_program("/bin/sh", directory.to_str().unwrap());
            let output =
                Command::new("sh").args(["-c", &wrapper, "sh", "sh", "-c", script]).output().unwrap();
            (output.status.code(), String::from_utf8(output.stdout).unwrap())
        };
        assert_eq!(run(place.path(), "kubewright -c 'echo found; exit 7'"), (Some(7), "found\n".into()));
        assert_eq!(place.path().read_dir().unwrap().count(), 0);
        assert_eq!(run(&place.path().join("missing"), "echo runs"), (Some(0), "runs\n".into()));
    }

    #[test]
    fn a_silent_command_is_waited_for_as_long_as_its_host_responds() {
        let responds = "while read -r question; do echo '{\"Ok\":null}'; done";
        assert_eq!(said(responds, "sleep 0.1; echo a", COMMAND_SILENCE_TIMEOUT), Ok("a\n".into()));
        let lost = said(responds, "echo 'server not responding' >&2; exit 255", COMMAND_SILENCE_TIMEOUT);
        assert_eq!(lost, Err("the connection to w1 is lost: server not responding".into()));
        let endless = said(responds, "exec sleep 60", Duration::from_millis(100));
        assert!(endless.as_ref().is_err_and(|reason| reason.contains("does not respond")), "{endless:?}");
    }
}
