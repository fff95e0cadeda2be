//! Progress output of a task.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressStyle};

/// The interval between status lines in a log.
const LOG_INTERVAL: Duration = Duration::from_secs(30);

/// Prints lines prefixed with the elapsed time. `tell` writes to standard output; announcements and the updating status line
/// go to standard error.
pub struct Progress {
    begin: Instant,
    status: ProgressBar,
    /// When the last status line was written to a log.
    logged: Mutex<Option<Instant>>,
}

impl Progress {
    /// Starts the clock.
    pub fn begin() -> Progress {
        let style =
            ProgressStyle::with_template("{msg}").unwrap_or_else(|_| ProgressStyle::default_spinner());
        Progress {
            begin: Instant::now(),
            status: ProgressBar::no_length().with_style(style),
            logged: Mutex::default(),
        }
    }

    /// Prints a line.
    pub fn tell(&self, line: &str) {
        self.status.suspend(|| println!("{}", self.timed(line)));
    }

    fn timed(&self, line: &str) -> String {
        format!("{:7.1} s  {line}", self.begin.elapsed().as_secs_f64())
    }
}

impl dev::progress::Progress for &Progress {
    fn tell(&mut self, line: &str) {
        Progress::tell(self, line);
    }

    fn announce(&mut self, line: &str) {
        self.status.suspend(|| eprintln!("{}", self.timed(line)));
    }

    fn advance(&mut self, line: &str) {
        let mut logged = self.logged.lock().unwrap_or_else(PoisonError::into_inner);
        if line.is_empty() {
            self.status.set_message("");
        } else if !self.status.is_hidden() {
            self.status.set_message(self.timed(line));
        } else if logged.is_none_or(|logged| logged.elapsed() >= LOG_INTERVAL) {
            *logged = Some(Instant::now());
            eprintln!("{}", self.timed(line));
        }
    }
}
