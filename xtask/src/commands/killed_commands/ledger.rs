//! The outcomes of a campaign. They are saved after each round, so that an interrupted campaign resumes.

use std::collections::BTreeMap;
use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use super::arena::{Operation, Sequel};
use super::round::{Outcome, Unbroken, Verdict};
use super::trace::{Point, Side};
use crate::error::Error;

/// Outcomes by the number of their point.
pub struct Ledger {
    path: PathBuf,
    outcomes: BTreeMap<usize, Outcome>,
}

impl Ledger {
    /// Opens the ledger of a program and an operation. Each build, with each version of Kubernetes, has its own ledger.
    pub fn open(
        directory: &Path,
        program: &Path,
        version: &str,
        operation: Operation,
        sequel: Sequel,
    ) -> Result<Self, Error> {
        let mut hasher = DefaultHasher::new();
        (read(program)?, version, sequel).hash(&mut hasher);
        let path = directory.join(format!("{}-{:016x}.jsonl", operation.name(), hasher.finish()));
        let text = if path.exists() { read(&path)? } else { Vec::new() };
        let parsed = text.split(|byte| *byte == b'\n').filter_map(|line| serde_json::from_slice(line).ok());
        let outcomes = parsed.map(|outcome: Outcome| (outcome.number, outcome)).collect();
        Ok(Self { path, outcomes })
    }

    /// Whether a point was visited and passed.
    pub fn has_passed(&self, number: usize) -> bool {
        self.outcomes.get(&number).is_some_and(|outcome| outcome.verdict == Verdict::Equal)
    }

    /// Saves an outcome.
    pub fn add(&mut self, outcome: Outcome) -> Result<(), Error> {
        let append = || -> io::Result<()> {
            let mut file = fs::OpenOptions::new().create(true).append(true).open(&self.path)?;
            let mut line = serde_json::to_vec(&outcome)?;
            line.push(b'\n');
            file.write_all(&line)
        };
        append().map_err(|source| Error::File { path: self.path.clone(), source })?;
        self.outcomes.insert(outcome.number, outcome);
        Ok(())
    }

    /// Forgets what interrupted campaigns have seen at other points.
    pub fn limit_to(&mut self, chosen: &[usize]) {
        self.outcomes.retain(|number, _| chosen.contains(number));
    }

    /// Deletes the ledger, so that the next campaign visits its points itself.
    pub fn close(self) -> Result<(), Error> {
        fs::remove_file(&self.path).map_err(|source| Error::File { path: self.path, source })
    }

    /// The number of points that were visited, and the number that passed.
    pub fn tally(&self) -> (usize, usize) {
        let visited = self.outcomes.values().filter(|outcome| outcome.verdict != Verdict::Strayed);
        let equal = self.outcomes.values().filter(|outcome| outcome.verdict == Verdict::Equal);
        (visited.count(), equal.count())
    }

    /// Renders a table of the points that did not pass, or nothing if there are none.
    pub fn render_faults(&self, unbroken: &Unbroken, points: &[Point]) -> String {
        let mut rows = String::new();
        for (number, point) in (1..).zip(points) {
            let Some(mutation) = unbroken.trace.get(point.mutation - 1) else { continue };
            let side = match point.side {
                Side::Before => "before",
                Side::After => "after",
            };
            let verdict = match self.outcomes.get(&number).map(|outcome| &outcome.verdict) {
                None | Some(Verdict::Equal) => continue,
                Some(Verdict::Different(_)) => "different",
                Some(Verdict::Strayed) => "the run took another way before",
            };
            let (step, kind, what) = (&mutation.step, &mutation.kind, &mutation.what);
            rows.push_str(&format!("| {number} | {step} | {side} {kind} `{what}` | {verdict} |\n"));
        }
        if rows.is_empty() {
            rows
        } else {
            format!("\n| point | step | killed | result |\n|---|---|---|---|\n{rows}")
        }
    }
}

fn read(path: &Path) -> Result<Vec<u8>, Error> {
    fs::read(path).map_err(|source| Error::File { path: path.to_owned(), source })
}
