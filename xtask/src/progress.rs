//! Progress output of a task.

use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use dev::progress::{MovingLine, Screen};

/// Prints lines prefixed with the elapsed time. `tell` writes to standard output; announcements and the updating status line
/// go to standard error.
pub struct Progress {
    begin: Instant,
    moving: Mutex<MovingLine>,
}

impl Progress {
    /// Starts the clock.
    pub fn begin() -> Progress {
        Progress { begin: Instant::now(), moving: Mutex::default() }
    }

    /// Prints a line.
    pub fn tell(&self, line: &str) {
        self.advance("");
        println!("{}", self.timed(line));
    }

    fn advance(&self, line: &str) {
        let mut moving = self.moving.lock().unwrap_or_else(PoisonError::into_inner);
        eprint!("{}", moving.replace(line, Screen::of_standard_error(), Instant::now()));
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
        Progress::advance(self, "");
        eprintln!("{}", self.timed(line));
    }

    fn advance(&mut self, line: &str) {
        let line = if line.is_empty() { String::new() } else { self.timed(line) };
        Progress::advance(self, &line);
    }
}
