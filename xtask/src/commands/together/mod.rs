//! `cargo xtask campaign together`: features after and in the middle of each other, on clusters with a past.

mod browser;
mod play;
mod scenario;

use std::process::ExitCode;

pub use self::play::Options;
pub use self::scenario::Scenario;
use super::{BUILD, KEEP, VERBOSE, build};
use crate::arguments::{Arguments, Flag};
use crate::documents::results::{WRITE, publish};
use crate::error::{Error, report};
use crate::fixture::Supplies;
use crate::jobs::{self, Job};
use crate::progress::Progress;
use crate::story::Story;

const ONLY: Flag = Flag { name: "--only", value: Some("NAMES"), help: "only these files of tests/together" };
const FROM: Flag =
    Flag { name: "--from", value: Some("LINE"), help: "go on at this line, on a kept cluster" };
pub const FLAGS: &[Flag] = &[WRITE, ONLY, KEEP, FROM, VERBOSE, BUILD];

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let mut scenarios = Scenario::all()?;
    scenarios.retain(|scenario| {
        arguments.text(ONLY.name).is_none_or(|only| only.split(',').any(|name| name == scenario.name))
    });
    arguments.check_only(|_| !scenarios.is_empty())?;
    let progress = Progress::begin();
    let needs: Vec<_> = scenarios.iter().map(|scenario| &scenario.needs).collect();
    let features: &[&str] = if needs.iter().any(|it| it.failpoints) { &["failpoints"] } else { &[] };
    let supplies = Supplies::provide(build::chosen_with(&arguments, features)?, &needs, &progress)?;
    let options = Options {
        keep: arguments.has(KEEP.name),
        from: arguments.number(FROM.name, 0)?,
        verbose: arguments.has(VERBOSE.name),
    };
    let play = |scenario: &Scenario| scenario.play(&supplies, options, &progress).inspect_err(report).is_ok();
    let passed =
        jobs::run(scenarios.iter().map(|it| Job::new(it.needs.control_planes(), || play(it))).collect());
    let mut story = Story::begin(&progress);
    for (Scenario { name, claims, .. }, passed) in scenarios.iter().zip(&passed) {
        if *passed {
            claims.iter().for_each(|claim| story.tell(name, &claim.text));
        } else {
            story.tell(name, "FAILED");
        }
    }
    let body = format!("| cluster | shown |\n|---|---|\n{}", story.rows());
    publish(&arguments, "together", "Features together", &body)?;
    Ok(if passed.contains(&false) { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}
