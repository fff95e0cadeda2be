//! A session with a process on a host: the agent, for as long as the run on this machine, or the receiver of a file.

use std::io;
use std::process::Child;
use std::time::{Duration, Instant};

use crate::connection::agent::{HEARTBEAT_INTERVAL, LAST_PART_PREFIX, PART_PREFIX, REQUEST_SEPARATOR};
use crate::connection::lines::{Process, Silence};
use crate::connection::pace::Pace;

/// The largest part of the program or of a request. Both go to many hosts at once, and `sshd` spends more time on a long
/// queue than on everything else.
pub(crate) const LARGEST_PART_BYTES: usize = 512 << 10;
/// The timeout for a host to acknowledge one part.
const PART_TIMEOUT: Duration = Duration::from_secs(120);

/// An `ssh` process that carries requests or files to a host, and answers back.
#[derive(Debug)]
pub(crate) struct Session(Process);

impl Session {
    /// Takes over a child process whose standard streams are pipes, and whose output begins with a banner.
    pub(crate) fn of(child: Child) -> io::Result<Self> {
        Process::of(child).map(Self)
    }

    /// Writes one part, waits for its acknowledgement, and adapts the pace.
    fn write_part(&mut self, part: &[u8], pace: &mut Pace) -> Result<(), Silence> {
        let begin = Instant::now();
        self.0.write(part);
        self.line(PART_TIMEOUT)?;
        pace.adapt(begin.elapsed());
        Ok(())
    }

    /// Sends the line of a short request without waiting for the answer.
    pub(crate) fn ask(&mut self, line: &str) {
        self.0.write(format!("{line}\n"));
    }

    /// Sends requests to the agent in one line, and returns the lines of their answers. A long line is paced like a file.
    pub(crate) fn exchange(
        &mut self,
        requests: &[String],
        timeout: Duration,
    ) -> Result<Vec<String>, Silence> {
        let request = &requests.join(REQUEST_SEPARATOR);
        let (mut rest, mut pace) = (request.as_str(), Pace::up_to(LARGEST_PART_BYTES));
        while rest.len() > pace.part_bytes() {
            let (part, later) = rest.split_at(rest.floor_char_boundary(pace.part_bytes()));
            self.write_part(format!("{PART_PREFIX}{part}\n").as_bytes(), &mut pace)?;
            rest = later;
        }
        if rest.len() < request.len() {
            self.ask(&format!("{LAST_PART_PREFIX}{rest}"));
        } else {
            self.ask(request);
        }
        requests.iter().map(|_| self.await_answer(timeout, HEARTBEAT_INTERVAL)).collect()
    }

    /// Sends heartbeats meanwhile, because the agent expects them as soon as it has written an answer, however long that
    /// takes to arrive.
    fn await_answer(&mut self, timeout: Duration, heartbeat_interval: Duration) -> Result<String, Silence> {
        let begin = Instant::now();
        loop {
            match self.line(timeout.saturating_sub(begin.elapsed()).min(heartbeat_interval)) {
                Err(Silence::Late) if begin.elapsed() < timeout => self.beat(),
                answer => return answer,
            }
        }
    }

    /// Sends a heartbeat.
    pub(crate) fn beat(&mut self) {
        self.0.write("\n");
    }

    /// Sends the program, and waits until the host has accepted it.
    pub(crate) fn send_program(&mut self, mut program: &[u8], timeout: Duration) -> Result<(), Silence> {
        let mut pace = Pace::up_to(LARGEST_PART_BYTES);
        while !program.is_empty() {
            let (part, later) = program.split_at(program.len().min(pace.part_bytes()));
            self.send_part(part, &mut pace)?;
            program = later;
        }
        self.finish_file(timeout)
    }

    /// Sends a part of a file after a line with its length, and waits for the acknowledgement. On some hosts, `head -c`
    /// would read past the end of this part if the next one had arrived.
    pub(crate) fn send_part(&mut self, part: &[u8], pace: &mut Pace) -> Result<(), Silence> {
        self.0.write(format!("{}\n", part.len()));
        self.write_part(part, pace)
    }

    /// Says that a file has no further part, and waits until the host has accepted the file.
    pub(crate) fn finish_file(&mut self, timeout: Duration) -> Result<(), Silence> {
        self.0.write("0\n");
        self.line(timeout).map(drop)
    }

    pub(crate) fn line(&mut self, timeout: Duration) -> Result<String, Silence> {
        self.0.line(timeout)
    }

    /// Ends the session, and returns a message that says why there was no answer.
    pub(crate) fn end(mut self, silence: Silence) -> String {
        match silence {
            Silence::Ended => {
                self.0.end();
                self.0.last_errors()
            }
            silence => {
                self.0.stop();
                silence.to_string()
            }
        }
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "a shell stands for the host")]
pub(crate) mod tests {
    use std::process::{Command, Stdio};

    use super::*;
    use crate::connection::banner::after_banner;

    const TIMEOUT: Duration = Duration::from_secs(60);

    /// Runs a script after a login script that prints an escape sequence, invalid UTF-8 and no line end on both streams.
    pub(crate) fn shell(script: &str) -> Child {
        let login = r"printf '\033[0m\377'; printf '\033[0m\377' >&2";
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("{login}; {}", after_banner(script))]);
        shell.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
    }

    #[test]
    fn a_long_request_is_sent_in_acknowledged_parts() {
        let agent = r#"while read -r line; do case $line in
            +*) whole=$whole${line#+}; echo ;; =*) echo "$whole${line#=}" ;; ?*) echo short ;; esac; done"#;
        let mut session = Session::of(shell(agent)).unwrap();
        assert_eq!(session.exchange(&["\"facts\"".into()], TIMEOUT), Ok(vec!["short\n".into()]));
        let long = "+ä".repeat(20_000);
        assert!(session.exchange(std::slice::from_ref(&long), TIMEOUT) == Ok(vec![format!("{long}\n")]));
    }

    #[test]
    fn heartbeats_continue_while_an_answer_is_under_way() {
        let mut session =
            Session::of(shell("read -r one; read -r two; echo answer; cat >/dev/null")).unwrap();
        let interval = Duration::from_millis(10);
        assert_eq!(session.await_answer(TIMEOUT, interval), Ok("answer\n".into()));
        assert_eq!(session.await_answer(3 * interval, interval), Err(Silence::Late));
    }

    #[test]
    fn an_error_has_nothing_of_the_login_script() {
        let session = Session::of(shell("echo 'sudo: a password is required' >&2")).unwrap();
        assert_eq!(session.end(Silence::Ended), "sudo: a password is required");
    }
}
