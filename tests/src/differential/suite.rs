//! Runs the tests in parallel and records their verdicts.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::thread;
use std::time::Instant;

use dev::causes::in_a_line;
use dev::components::ComponentSet;

use super::arms::Arms;
use super::case::Case;
use super::command_lines::{self, CommandLines};
use super::compare::{Documents, Side, compare, render};
use super::differences::Differences;
use super::mask::Mask;
use super::{files, objects, refusals};
use crate::report::Report;
use crate::sandbox::SandboxError;

/// The maximum number of characters in the name of a kept file.
const NAME_LENGTH: usize = 200;

/// What all tests share.
pub struct Suite {
    /// The two programs.
    pub arms: Arms,
    /// What may differ between any two runs.
    pub mask: Mask,
    /// What differs on purpose.
    pub differences: Differences,
    /// Only tests with one of these texts, separated by commas, in their names are run.
    pub filter: Option<String>,
    /// The directory in which to save the compared texts, if any.
    pub keep: Option<PathBuf>,
    pub report: Report,
}

impl Suite {
    /// Runs the tests of files and output; returns their number.
    pub fn run_files(&self, cases: &[Case]) -> usize {
        let mut tests = self.selected("files", cases);
        tests.retain(|(_, case)| files::has_commands(case));
        self.side_by_side(&tests, |test, case| {
            let run = |side| files::run(&self.arms, side, case);
            Ok(self.differing(test, &run(Side::Reference)?, &run(Side::Ours)?))
        })
    }

    /// Runs the tests of refusals; returns their number.
    pub fn run_refusals(&self, cases: &[Case]) -> usize {
        self.side_by_side(&self.selected("refusals", cases), |test, case| {
            let (reference, mut problems) = refusals::run(&self.arms, Side::Reference, case)?;
            let (ours, more) = refusals::run(&self.arms, Side::Ours, case)?;
            problems.extend(more);
            problems.extend(self.differing(test, &reference, &ours));
            Ok(problems)
        })
    }

    /// Runs the tests of command lines; returns their number.
    pub fn run_command_lines(&self, tests: &[CommandLines]) -> usize {
        let selected = tests.iter().filter(|test| self.is_selected(test.name));
        selected
            .map(|test| {
                let begin = Instant::now();
                let run = |side| command_lines::run(&self.arms, side, test);
                let problems = run(Side::Reference)
                    .and_then(|reference| Ok(self.differing(test.name, &reference, &run(Side::Ours)?)))
                    .unwrap_or_else(|error| vec![in_a_line(&error)]);
                self.report.add(test.name, begin.elapsed(), &problems);
            })
            .count()
    }

    fn is_selected(&self, test: &str) -> bool {
        self.filter.as_ref().is_none_or(|filter| filter.split(',').any(|text| test.contains(text)))
    }

    /// Runs the tests of cluster objects; returns their number.
    pub fn run_objects(&self, cases: &[Case], set: &ComponentSet) -> usize {
        let mut tests = self.selected("objects", cases);
        tests.retain(|(_, case)| objects::has_commands(case));
        let tests = objects::in_order(tests);
        let cases: Vec<&Case> = tests.iter().map(|(_, case)| *case).collect();
        // One thread for each program, so that both clusters work at the same time.
        let (reference, from_reference) = mpsc::channel();
        let (ours, from_ours) = mpsc::channel();
        thread::scope(|scope| {
            for (side, to) in [(Side::Reference, reference), (Side::Ours, ours)] {
                let cases = &cases;
                scope.spawn(move || {
                    // Sending cannot fail, because the receiver listens until the last case.
                    objects::run(&self.arms, side, set, cases, &self.mask, |run| drop(to.send(run)));
                });
            }
            for ((test, _), (reference, ours)) in tests.iter().zip(from_reference.iter().zip(from_ours)) {
                let problems = match (&reference.documents, &ours.documents) {
                    (Ok(reference), Ok(ours)) => self.differing(test, reference, ours),
                    (Err(error), _) | (_, Err(error)) => vec![in_a_line(error)],
                };
                self.report.add(test, reference.took.max(ours.took), &problems);
            }
        });
        tests.len()
    }

    /// The cases that match the filter, each with its test name.
    fn selected<'a>(&self, part: &str, cases: &'a [Case]) -> Vec<(String, &'a Case)> {
        let named = cases.iter().map(|case| (format!("{part}/{}", case.name), case));
        named.filter(|(test, _)| self.is_selected(test)).collect()
    }

    fn side_by_side(
        &self,
        tests: &[(String, &Case)],
        run: impl Fn(&str, &Case) -> Result<Vec<String>, SandboxError> + Sync,
    ) -> usize {
        let next = AtomicUsize::new(0);
        let work = || {
            while let Some((test, case)) = tests.get(next.fetch_add(1, Ordering::Relaxed)) {
                let begin = Instant::now();
                let problems = run(test, case).unwrap_or_else(|error| vec![in_a_line(&error)]);
                self.report.add(test, begin.elapsed(), &problems);
            }
        };
        thread::scope(|scope| {
            for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
                scope.spawn(work);
            }
        });
        tests.len()
    }

    /// Returns the differences that are not listed as intended, one per line.
    fn differing(&self, test: &str, reference: &Documents, ours: &Documents) -> Vec<String> {
        let mut problems = Vec::new();
        if let Some(directory) = &self.keep {
            let kept = keep(&directory.join(test), reference, ours);
            problems.extend(kept.err().map(|error| format!("what was compared can't be kept: {error}")));
        }
        let odd = compare(&self.mask, reference, ours);
        problems.extend(render(&self.differences.unexplained(test, odd)));
        problems
    }
}

/// Writes the texts of both programs, each to a directory of its own.
fn keep(directory: &Path, reference: &Documents, ours: &Documents) -> io::Result<()> {
    for (side, documents) in [("reference", reference), ("ours", ours)] {
        let directory = directory.join(side);
        fs::create_dir_all(&directory)?;
        for (name, text) in documents {
            let name = name.trim_start_matches('/').replace('/', "_");
            fs::write(directory.join(name.chars().take(NAME_LENGTH).collect::<String>()), text)?;
        }
    }
    Ok(())
}
