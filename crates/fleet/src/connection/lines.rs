//! Writes to a process on a host, and reads its output line by line. Waiting time and memory are bounded, whatever the host does.

use std::collections::VecDeque;
use std::io::{self, BufRead, BufReader, ErrorKind, Read, Write};
use std::process::Child;
use std::time::{Duration, Instant};
use std::{fmt, mem, thread};

use host::portable::{make_pipes_nonblocking, wait_for_pipes};

use super::banner::remove_banner;

/// How many bytes are read at once. A pipe holds no more.
const READ_BYTES: usize = 64 << 10;
/// The size limit of a line. It fits a list of five thousand nodes with all their labels.
const MAX_LINE_BYTES: usize = 64 << 20;
/// How many bytes at the end of a command's standard error are kept.
const STDERR_TAIL_BYTES: usize = 64 << 10;
/// How many lines at the end of a command's standard error are shown.
const STDERR_TAIL_LINES: usize = 5;
/// Lines that are passed on to the user are split after this many bytes.
const MAX_SHOWN_LINE_BYTES: u64 = 1 << 20;
/// How long a process may take to exit after it has closed its output.
const EXIT_TIMEOUT: Duration = Duration::from_secs(30);
const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Why no line could be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Silence {
    /// The process has ended, or closed its output.
    Ended,
    /// No line arrived before the timeout.
    Late,
    /// The line exceeds the size limit.
    Endless,
}

impl fmt::Display for Silence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Ended => "the connection was closed",
            Self::Late => "the host does not respond",
            Self::Endless => "the host sent a line of more than 64 MiB",
        })
    }
}

/// A process whose output and standard error begin with a banner. It needs no thread, because a run keeps one for each host:
/// all three pipes are served while a caller waits.
#[derive(Debug)]
pub(crate) struct Process {
    /// A pipe that has ended is `None`.
    child: Child,
    unsent: VecDeque<u8>,
    /// Whether the input closes as soon as everything is sent.
    is_input_complete: bool,
    output: Received,
    /// So many bytes at the beginning of the output have no line end.
    searched: usize,
    errors: Received,
}

/// What has arrived on one stream, and has not been taken.
#[derive(Debug, Default)]
struct Received {
    bytes: Vec<u8>,
    is_past_banner: bool,
}

impl Received {
    /// Reads what is available, and closes the pipe at its end or after an error.
    fn read_from(&mut self, pipe: &mut Option<impl Read>) {
        let mut part = [0; READ_BYTES];
        match pipe.as_mut().map(|pipe| pipe.read(&mut part)) {
            Some(Ok(length @ 1..)) => {
                self.bytes.extend_from_slice(part.get(..length).unwrap_or_default());
                self.is_past_banner = self.is_past_banner || remove_banner(&mut self.bytes);
            }
            Some(Err(error)) if is_transient(&error) => {}
            _ => *pipe = None,
        }
    }
}

fn is_transient(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted)
}

impl Process {
    /// Takes over a child process whose standard streams are pipes.
    pub(crate) fn of(child: Child) -> io::Result<Self> {
        make_pipes_nonblocking(&child)?;
        let (unsent, output, errors) = Default::default();
        Ok(Self { child, unsent, is_input_complete: false, output, searched: 0, errors })
    }

    /// Sends what the pipe takes now, and the rest during later calls. A process that has exited is noticed by [`Self::line`].
    pub(crate) fn write(&mut self, bytes: impl AsRef<[u8]>) {
        self.unsent.extend(bytes.as_ref());
        self.transfer(false, Duration::ZERO);
    }

    /// Closes the input after what has been written.
    pub(crate) fn close_input(&mut self) {
        self.is_input_complete = true;
        self.transfer(false, Duration::ZERO);
    }

    /// Returns the next line, including its line ending. Further output waits in the pipe, and not in memory.
    pub(crate) fn line(&mut self, timeout: Duration) -> Result<String, Silence> {
        let (begin, mut is_late) = (Instant::now(), false);
        loop {
            if let Some(line) = self.take_line()? {
                return Ok(line);
            }
            if is_late {
                return Err(Silence::Late);
            }
            let left = timeout.saturating_sub(begin.elapsed());
            is_late = left.is_zero();
            self.transfer(true, left);
        }
    }

    /// Returns `None` if the next line has not arrived whole.
    fn take_line(&mut self) -> Result<Option<String>, Silence> {
        let (has_ended, bytes) = (self.child.stdout.is_none(), &mut self.output.bytes);
        if !has_ended && !self.output.is_past_banner {
            return Ok(None);
        }
        let mut unsearched = bytes.get(self.searched..).unwrap_or_default();
        self.searched += unsearched.skip_until(b'\n').unwrap_or_default();
        match bytes.get(..self.searched).and_then(<[u8]>::last) {
            _ if self.searched >= MAX_LINE_BYTES => {
                (self.child.stdout, *bytes, self.searched) = (None, Vec::new(), 0);
                Err(Silence::Endless)
            }
            None if has_ended => Err(Silence::Ended),
            last if has_ended || last == Some(&b'\n') => {
                let rest = bytes.split_off(mem::take(&mut self.searched));
                Ok(Some(String::from_utf8_lossy_owned(mem::replace(bytes, rest))))
            }
            _ => Ok(None),
        }
    }

    /// Waits until a pipe is ready, and moves what can be moved. Only a caller that `reads` receives output.
    fn transfer(&mut self, reads: bool, timeout: Duration) {
        let Self { child, unsent, .. } = self;
        if wait_for_pipes(child, !unsent.is_empty(), reads, timeout).is_err() {
            thread::sleep(timeout.min(EXIT_POLL_INTERVAL));
        }
        if !unsent.is_empty() {
            match child.stdin.as_mut().map(|input| input.write(unsent.as_slices().0)) {
                Some(Ok(length)) => _ = unsent.drain(..length),
                Some(Err(error)) if is_transient(&error) => {}
                _ => unsent.clear(),
            }
        }
        if unsent.is_empty() {
            unsent.shrink_to_fit();
            child.stdin.take_if(|_| self.is_input_complete);
        }
        if reads {
            self.output.read_from(&mut child.stdout);
        }
        self.errors.read_from(&mut child.stderr);
        keep_tail(&mut self.errors.bytes);
    }

    /// Discards the output until the child `is_done`, or for [`EXIT_TIMEOUT`].
    fn discard_until(&mut self, is_done: impl Fn(&mut Child) -> bool) {
        let begin = Instant::now();
        while !is_done(&mut self.child) && begin.elapsed() < EXIT_TIMEOUT {
            self.transfer(true, EXIT_POLL_INTERVAL);
            (self.output.bytes, self.searched) = (Vec::new(), 0);
        }
    }

    /// Closes the input, and then does what [`end`] does.
    pub(crate) fn end(&mut self) -> Option<i32> {
        self.close_input();
        self.discard_until(|child| !matches!(child.try_wait(), Ok(None)));
        stop(&mut self.child)
    }

    /// Kills the process.
    pub(crate) fn stop(mut self) {
        stop(&mut self.child);
    }

    /// Returns the last lines of the standard error. The wait is limited, because another process may keep the pipe open.
    pub(crate) fn last_errors(mut self) -> String {
        self.discard_until(|child| child.stderr.is_none());
        last_lines(self.errors.bytes.as_slice())
    }
}

/// Passes each line to `line`, for display. Invalid UTF-8 is replaced.
pub(crate) fn each_line(pipe: impl Read, line: impl Fn(&str)) {
    let (mut pipe, mut found) = (BufReader::new(pipe), Vec::new());
    while let Ok(1..) = pipe.by_ref().take(MAX_SHOWN_LINE_BYTES).read_until(b'\n', &mut found) {
        line(String::from_utf8_lossy(&mem::take(&mut found)).trim_end_matches('\n'));
    }
}

/// Reads everything and returns the last lines, where a command says why it has failed.
pub(crate) fn last_lines(mut printed: impl Read) -> String {
    let (mut tail, mut part) = (Vec::new(), vec![0; READ_BYTES]);
    // On a read error, keep what has arrived so far.
    while let Ok(length @ 1..) = printed.read(&mut part) {
        tail.extend_from_slice(part.get(..length).unwrap_or_default());
        keep_tail(&mut tail);
    }
    let text = String::from_utf8_lossy(&tail);
    let lines: Vec<&str> = text.trim().lines().collect();
    let from = lines.len().saturating_sub(STDERR_TAIL_LINES);
    match lines.get(from..) {
        Some([]) | None => "it printed nothing".into(),
        Some(last) => last.join("; "),
    }
}

fn keep_tail(errors: &mut Vec<u8>) {
    errors.drain(..errors.len().saturating_sub(STDERR_TAIL_BYTES));
}

/// Waits for a process to exit, and kills it after a timeout. Returns its exit status, unless it was killed.
pub(crate) fn end(child: &mut Child) -> Option<i32> {
    let begin = Instant::now();
    while matches!(child.try_wait(), Ok(None)) && begin.elapsed() < EXIT_TIMEOUT {
        thread::sleep(EXIT_POLL_INTERVAL);
    }
    stop(child)
}

/// Kills a process and reaps it. Returns its exit status if it had already exited.
pub(crate) fn stop(child: &mut Child) -> Option<i32> {
    let _ = child.kill();
    child.wait().ok()?.code()
}

#[cfg(test)]
mod tests {
    use lifecycle::settings::KnownNode;
    use lifecycle::settings::labels_and_taints::Marks;

    use super::*;
    use crate::connection::session::tests::shell;

    fn process(script: &str) -> Process {
        Process::of(shell(script)).unwrap()
    }

    #[test]
    fn lines_are_heard_one_by_one_and_then_the_end() {
        let mut lines = process(r"printf 'a\nb\377\nc'");
        let heard: Vec<_> = (0..4).map(|_| lines.line(EXIT_TIMEOUT)).collect();
        assert_eq!(heard, [Ok("a\n".into()), Ok("b\u{fffd}\n".into()), Ok("c".into()), Err(Silence::Ended)]);
    }

    #[test]
    fn a_line_without_an_end_is_no_answer() {
        let mut lines = process("cat /dev/zero");
        assert_eq!(lines.line(Duration::from_secs(60)), Err(Silence::Endless));
        assert_eq!(lines.line(EXIT_TIMEOUT), Err(Silence::Ended));
    }

    #[test]
    fn a_line_has_room_for_five_thousand_nodes_with_a_hundred_labels_each() {
        let label =
            |number: u8| (format!("feature.node.kubernetes.io/cpu-cpuid.FEATURE{number}"), "true".to_owned());
        let marks = Marks { labels: (0..100).map(label).collect(), ..Marks::default() };
        let node = KnownNode { name: "n".repeat(253), applied: marks.clone(), marks, ..KnownNode::default() };
        assert!(serde_json::to_vec(&node).unwrap().len() * 5000 < MAX_LINE_BYTES);
    }

    #[test]
    fn whoever_says_nothing_is_not_waited_for() {
        assert_eq!(process("read -r line").line(Duration::from_millis(20)), Err(Silence::Late));
    }

    #[test]
    fn no_full_pipe_blocks_another() {
        let mut echo = process("head -c 1000000 /dev/zero >&2; cat");
        let long = "x".repeat(1_000_000);
        echo.write(&long);
        echo.close_input();
        assert!(echo.line(EXIT_TIMEOUT) == Ok(long));
        assert_eq!(echo.end(), Some(0));
    }

    #[test]
    fn only_the_end_of_a_long_complaint_is_kept() {
        let mut failing =
            process("head -c 200000 /dev/zero | tr '\\0' x | tee /dev/stderr; printf why >&2; exit 3");
        assert_eq!(failing.end(), Some(3));
        let last = failing.last_errors();
        assert_eq!(last.len(), STDERR_TAIL_BYTES);
        assert!(last.ends_with("xwhy"));
    }
}
