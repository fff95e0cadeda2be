//! Shows the progress of long work: results on standard output, announcements and the status line on standard error.

use std::time::{Duration, Instant};

use super::JsonReporter;
use super::output::{has_status, print, print_error, show_status};

/// The interval between status lines in a log.
const LOG_INTERVAL: Duration = Duration::from_secs(30);

/// Prints each line with the elapsed time, or as a JSON event.
pub struct Progress {
    begin: Instant,
    /// If this is set, only the lines of [`Progress::tell`] are printed, as events.
    events: Option<JsonReporter>,
    /// When the last status line was written to a log.
    logged: Option<Instant>,
}

impl Progress {
    /// Starts the clock for lines of text.
    pub fn text() -> Self {
        Self { begin: Instant::now(), events: None, logged: None }
    }

    /// Reports progress as the events of an operation such as `dev up`.
    pub fn json(operation: &str) -> Self {
        Self { begin: Instant::now(), events: Some(JsonReporter::new(operation)), logged: None }
    }

    /// Reports that something has started or ended.
    pub fn tell(&mut self, line: &str) {
        self.advance("");
        match &self.events {
            Some(events) => events.notice(line),
            None => print(&format!("{}\n", self.timed(line))),
        }
    }

    /// Announces in advance that something will take long.
    pub fn announce(&mut self, line: &str) {
        if self.events.is_none() {
            self.advance("");
            print_error(&format!("{}\n", self.timed(line)));
        }
    }

    /// Reports how far the work is. On a terminal, each line replaces the previous one, and an empty line only removes it.
    pub fn advance(&mut self, line: &str) {
        if self.events.is_some() {
            return;
        }
        if line.is_empty() {
            show_status("");
        } else if has_status() {
            show_status(&self.timed(line));
        } else if self.is_log_due(Instant::now()) {
            print_error(&format!("{}\n", self.timed(line)));
        }
    }

    /// Whether a log gets a status line now. If so, the interval begins again.
    fn is_log_due(&mut self, now: Instant) -> bool {
        let is_due = self.logged.is_none_or(|logged| now.duration_since(logged) >= LOG_INTERVAL);
        if is_due {
            self.logged = Some(now);
        }
        is_due
    }

    fn timed(&self, line: &str) -> String {
        format!("{:7.1} s  {line}", self.begin.elapsed().as_secs_f64())
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.advance("");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_gets_a_status_line_now_and_then() {
        let (mut progress, begin) = (Progress::text(), Instant::now());
        let are_due =
            [0, 29, 30, 31].map(|seconds| progress.is_log_due(begin + Duration::from_secs(seconds)));
        assert_eq!(are_due, [true, false, true, false]);
    }
}
