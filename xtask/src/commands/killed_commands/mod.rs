//! `cargo xtask campaign killed-commands`: proves that a run that is killed at any point resumes when the command is repeated.
//!
//! `docs/contributing/testing.md` explains how the points are counted and the runs are killed.

mod arena;
pub mod files;
mod ledger;
mod mask;
pub mod objects;
pub mod round;
pub mod trace;

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use arena::{Arena, Operation, Sequel};
use ledger::Ledger;
use round::{Unbroken, Verdict};

use super::build;
use super::{BUILD, DEFAULT_VERSION, VERSION, open_lab};
use crate::arguments::{Arguments, Flag};
use crate::error::Error;
use crate::progress::Progress;

pub const FLAGS: &[Flag] = &[
    VERSION,
    BUILD,
    Flag { name: "--points", value: Some("A-B"), help: "only these points" },
    Flag { name: "--every", value: Some("N"), help: "only each N-th of them" },
    Flag { name: "--without-record", value: None, help: "delete the record after each kill" },
    Flag {
        name: "--undo",
        value: None,
        help: "undo what was killed, and prove that the host is as it was before it",
    },
];

/// The number of attempts at a point, if the run deviates from the uninterrupted one before it is killed.
const ATTEMPTS: usize = 3;

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let progress = Progress::begin();
    let mut tell = |line: &str| progress.tell(line);
    let operation = arguments.part(Operation::ALL, |it| it.name())?.unwrap_or(Operation::Init);
    let lab = open_lab()?;
    let version = arguments.text(VERSION.name).unwrap_or(DEFAULT_VERSION);
    let set = dev::components::ensure(&lab.dirs().cache, version, &mut &progress)?;
    let directory = lab.dirs().state.join("kill-campaign");
    let program = keep(&build::chosen_with(&arguments, &["failpoints"])?, &directory)?;
    let sequel = match (arguments.has("--undo"), arguments.has("--without-record")) {
        (true, _) => Sequel::Undo,
        (false, true) => Sequel::AgainWithoutRecord,
        (false, false) => Sequel::Again,
    };
    let mut ledger = Ledger::open(&directory, &program, version, operation, sequel)?;
    let arena = Arena::prepare(&lab, &set, &program, operation, sequel)?;
    let unbroken = round::run_unbroken(&arena)?;
    let points = trace::points(&unbroken.trace);
    let (mutations, counted) = (unbroken.trace.len(), points.len());
    tell(&format!(
        "{}: {mutations} mutations, {counted} points, unbroken in {:.1} s",
        operation.name(),
        unbroken.took.as_secs_f64()
    ));
    let every = arguments.count("--every", 1_usize)?;
    let chosen: Vec<usize> = range(&arguments, counted)?.step_by(every).collect();
    super::expect("at least one point is chosen", !chosen.is_empty(), &format!("{counted} points in all"))?;
    ledger.limit_to(&chosen);
    for number in &chosen {
        if !ledger.has_passed(*number) {
            visit(&arena, &unbroken, &mut ledger, *number, &mut tell)?;
        }
    }

    let (visited, equal) = ledger.tally();
    let judged = match sequel {
        Sequel::Again | Sequel::AgainWithoutRecord => "ended like an uninterrupted run",
        Sequel::Undo => "left the host as it was before",
    };
    println!("Of {counted} points, {visited} were visited, and {equal} {judged}.");
    print!("{}", ledger.render_faults(&unbroken, &points));
    ledger.close()?;
    Ok(if equal == chosen.len() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn visit(
    arena: &Arena<'_>,
    unbroken: &Unbroken,
    ledger: &mut Ledger,
    number: usize,
    tell: &mut dyn FnMut(&str),
) -> Result<(), Error> {
    let points = trace::points(&unbroken.trace);
    let Some(point) = points.get(number - 1).copied() else { return Ok(()) };
    let mut outcome = round::run(arena, unbroken, number, point)?;
    for _ in 1..ATTEMPTS {
        if outcome.verdict == Verdict::Strayed {
            outcome = round::run(arena, unbroken, number, point)?;
        }
    }
    let (step, what) = unbroken.trace.get(point.mutation - 1).map_or(("", String::new()), |mutation| {
        (mutation.step.as_str(), format!("{} {}", mutation.kind, mutation.what))
    });
    let (word, faults) = match &outcome.verdict {
        Verdict::Equal => ("equal", [].as_slice()),
        Verdict::Different(faults) => ("DIFFERENT", faults.as_slice()),
        Verdict::Strayed => ("strayed", [].as_slice()),
    };
    tell(&format!("{number}: {point} {step}, {what}: resumed in {:.1} s, {word}", outcome.resumed));
    faults.iter().for_each(|fault| tell(fault));
    ledger.add(outcome)
}

fn range(arguments: &Arguments, counted: usize) -> Result<RangeInclusive<usize>, Error> {
    const FLAG: &str = "--points";
    let Some(text) = arguments.text(FLAG) else { return Ok(1..=counted) };
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    match (first.parse(), last.parse::<usize>()) {
        (Ok(first @ 1..), Ok(last)) => Ok(first..=last.min(counted)),
        _ => Err(Error::NoNumber { flag: FLAG, value: text.to_owned() }),
    }
}

/// Copies the program, so that the next build does not replace it.
fn keep(program: &Path, directory: &Path) -> Result<PathBuf, Error> {
    let kept = directory.join("program");
    let copy = || std::fs::create_dir_all(directory).and_then(|()| std::fs::copy(program, &kept));
    copy().map_err(|source| Error::File { path: kept.clone(), source })?;
    Ok(kept)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn points_are_chosen_by_their_numbers() {
        let check = |line: &str, expected: Option<RangeInclusive<usize>>| {
            let words = line.split_ascii_whitespace().map(str::to_owned);
            let arguments = Arguments::parse(words, FLAGS).unwrap();
            assert_eq!(range(&arguments, 20).ok(), expected, "{line}");
        };
        check("", Some(1..=20));
        check("--points 3-7", Some(3..=7));
        check("--points 3", Some(3..=3));
        check("--points 3-99", Some(3..=20));
        check("--points 0-3", None);
        check("--points x", None);
    }
}
