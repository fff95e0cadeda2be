//! Reads the output of a process on a host line by line. Waiting time and memory are bounded, whatever the host does.

use std::fmt;
use std::io::{BufRead, BufReader, Read};
use std::process::Child;
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::thread;
use std::time::{Duration, Instant};

/// The size limit of a line. It fits a list of five thousand nodes with all their labels.
const MAX_LINE_BYTES: usize = 64 << 20;
/// How many bytes at the end of a command's standard error are kept.
const STDERR_TAIL_BYTES: usize = 64 << 10;
/// How many lines at the end of a command's standard error are shown.
const STDERR_TAIL_LINES: usize = 5;
/// Lines that are passed on to the user are split after this many bytes.
const MAX_SHOWN_LINE_BYTES: usize = 1 << 20;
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

/// The output of a process.
#[derive(Debug)]
pub(crate) struct Lines(Receiver<Option<Vec<u8>>>);

impl Lines {
    pub(crate) fn of(pipe: impl Read + Send + 'static) -> Self {
        // The channel has no buffer, so further output waits in the pipe and not in memory.
        let (sender, receiver) = sync_channel(0);
        thread::spawn(move || {
            let mut pipe = BufReader::new(pipe);
            while let Some(line) = read_line(&mut pipe, MAX_LINE_BYTES) {
                let is_endless = line.len() >= MAX_LINE_BYTES;
                if sender.send((!is_endless).then_some(line)).is_err() || is_endless {
                    break;
                }
            }
        });
        Self(receiver)
    }

    /// Returns the next line, including its line ending.
    pub(crate) fn next(&self, timeout: Duration) -> Result<String, Silence> {
        match self.0.recv_timeout(timeout) {
            Ok(Some(line)) => Ok(String::from_utf8_lossy(&line).into_owned()),
            Ok(None) => Err(Silence::Endless),
            Err(RecvTimeoutError::Disconnected) => Err(Silence::Ended),
            Err(RecvTimeoutError::Timeout) => Err(Silence::Late),
        }
    }
}

/// Reads one line, or its first `longest` bytes. Returns `None` at the end of the input or on an error.
fn read_line(pipe: &mut impl BufRead, longest: usize) -> Option<Vec<u8>> {
    let mut line = Vec::new();
    let read = pipe.by_ref().take(longest as u64).read_until(b'\n', &mut line);
    (read.is_ok() && !line.is_empty()).then_some(line)
}

/// Passes each line to `line`, for display. Invalid UTF-8 is replaced.
pub(crate) fn each_line(pipe: impl Read, line: impl Fn(&str)) {
    let mut pipe = BufReader::new(pipe);
    while let Some(found) = read_line(&mut pipe, MAX_SHOWN_LINE_BYTES) {
        line(String::from_utf8_lossy(&found).trim_end_matches('\n'));
    }
}

/// The end of a command's standard error, available once the pipe has closed.
#[derive(Debug)]
pub(crate) struct Complaint(Receiver<String>);

impl Complaint {
    pub(crate) fn of(pipe: impl Read + Send + 'static) -> Self {
        let (sender, receiver) = sync_channel(1);
        thread::spawn(move || sender.send(read_last(pipe)));
        Self(receiver)
    }

    /// Returns the last lines. The wait is limited, because another process may keep the pipe open.
    pub(crate) fn last_lines(self) -> String {
        last_lines(&self.0.recv_timeout(EXIT_TIMEOUT).unwrap_or_default())
    }
}

fn last_lines(text: &str) -> String {
    let lines: Vec<&str> = text.trim().lines().collect();
    let from = lines.len().saturating_sub(STDERR_TAIL_LINES);
    match lines.get(from..) {
        Some([]) | None => "it printed nothing".into(),
        Some(last) => last.join("; "),
    }
}

/// Reads everything and keeps the end, where a command says why it has failed.
fn read_last(mut pipe: impl Read) -> String {
    let (mut last, mut part) = (Vec::new(), vec![0; STDERR_TAIL_BYTES]);
    // On a read error, keep what has arrived so far.
    while let Ok(length @ 1..) = pipe.read(&mut part) {
        last.extend_from_slice(part.get(..length).unwrap_or_default());
        let surplus = last.len().saturating_sub(STDERR_TAIL_BYTES);
        last.drain(..surplus);
    }
    String::from_utf8_lossy(&last).into_owned()
}

/// Waits for a process to exit, and kills it after a timeout. Returns its exit status, unless it was killed.
pub(crate) fn end(child: &mut Child) -> Option<i32> {
    let begin = Instant::now();
    while begin.elapsed() < EXIT_TIMEOUT {
        match child.try_wait().ok()? {
            Some(status) => return status.code(),
            None => thread::sleep(EXIT_POLL_INTERVAL),
        }
    }
    stop(child);
    None
}

/// Kills a process and reaps it.
pub(crate) fn stop(child: &mut Child) {
    // It does not matter if the process has already exited.
    let _ = child.kill();
    let _ = child.wait();
}

#[cfg(test)]
mod tests {
    use std::io::{Cursor, repeat};

    use lifecycle::settings::KnownNode;
    use lifecycle::settings::labels_and_taints::Marks;

    use super::*;

    #[test]
    fn lines_are_heard_one_by_one_and_then_the_end() {
        let lines = Lines::of(Cursor::new(b"a\nb\xff\nc".to_vec()));
        let heard: Vec<_> = (0..4).map(|_| lines.next(EXIT_TIMEOUT)).collect();
        assert_eq!(heard, [Ok("a\n".into()), Ok("b\u{fffd}\n".into()), Ok("c".into()), Err(Silence::Ended)]);
    }

    #[test]
    fn a_line_without_an_end_is_no_answer() {
        let lines = Lines::of(repeat(b'y'));
        assert_eq!(lines.next(Duration::from_secs(60)), Err(Silence::Endless));
        assert_eq!(lines.next(EXIT_TIMEOUT), Err(Silence::Ended));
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
        let (reader, _writer) = std::io::pipe().unwrap();
        assert_eq!(Lines::of(reader).next(Duration::from_millis(20)), Err(Silence::Late));
    }

    #[test]
    fn only_the_end_of_a_long_complaint_is_kept() {
        let text = "x".repeat(3 * STDERR_TAIL_BYTES) + "why";
        let last = read_last(Cursor::new(text));
        assert_eq!(last.len(), STDERR_TAIL_BYTES);
        assert!(last.ends_with("xwhy"));
    }
}
