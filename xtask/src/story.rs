//! Collects the observations of a campaign as table rows.

use std::fmt::Write as _;

use crate::progress::Progress;

/// Prints each row when it is added, and keeps it for the report.
pub struct Story<'a> {
    progress: &'a Progress,
    rows: String,
}

impl<'a> Story<'a> {
    pub fn begin(progress: &'a Progress) -> Self {
        Self { progress, rows: String::new() }
    }

    /// Adds a row of two columns.
    pub fn tell(&mut self, what: &str, seen: &str) {
        self.progress.tell(&format!("{what}: {seen}"));
        let _ = writeln!(self.rows, "| {what} | {seen} |");
    }

    pub fn rows(&self) -> &str {
        &self.rows
    }
}
