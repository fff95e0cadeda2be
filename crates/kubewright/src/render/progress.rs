//! Shows the progress of external programs: results on standard output, announcements and the updating line on standard error.

use std::time::Instant;

use dev::progress::{MovingLine, Progress, Screen};

use super::output::{print, print_error, print_progress};

/// Prints each line with the elapsed time.
pub struct TextProgress {
    begin: Instant,
    moving: MovingLine,
}

impl TextProgress {
    /// Starts the clock.
    pub fn begin() -> Self {
        Self { begin: Instant::now(), moving: MovingLine::default() }
    }

    fn timed(&self, line: &str) -> String {
        format!("{:7.1} s  {line}", self.begin.elapsed().as_secs_f64())
    }
}

impl Progress for TextProgress {
    fn tell(&mut self, line: &str) {
        self.advance("");
        print(&format!("{}\n", self.timed(line)));
    }

    fn announce(&mut self, line: &str) {
        self.advance("");
        print_error(&format!("{}\n", self.timed(line)));
    }

    fn advance(&mut self, line: &str) {
        let line = if line.is_empty() { String::new() } else { self.timed(line) };
        print_progress(&self.moving.replace(&line, Screen::of_standard_error(), Instant::now()));
    }
}
