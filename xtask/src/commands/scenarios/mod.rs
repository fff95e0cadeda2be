//! `cargo xtask campaign scenarios`: runs the files of `tests/scenarios`.

mod browser;
mod guide;
mod play;
mod scenario;

use std::process::ExitCode;

pub use self::play::Options;
pub use self::scenario::Scenario;
use super::{BUILD, KEEP, VERBOSE, build, expect};
use crate::arguments::{Arguments, Flag};
use crate::error::{Error, report};
use crate::fixture::Supplies;
use crate::jobs::{self, Job};
use crate::progress::Progress;

const FROM: Flag =
    Flag { name: "--from", value: Some("LINE"), help: "go on at this line, on a kept cluster" };
pub const FLAGS: &[Flag] = &[KEEP, FROM, VERBOSE, BUILD];

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let chosen = arguments.parts_where(Scenario::all()?, Scenario::is_named_by)?;
    let features: &[&str] = if chosen.iter().any(|it| it.needs.failpoints) { &["failpoints"] } else { &[] };
    let program = build::chosen_with(&arguments, features)?;
    let options = Options {
        keep: arguments.has(KEEP.name),
        from: arguments.number(FROM.name, 0)?,
        verbose: arguments.has(VERBOSE.name),
    };
    let progress = &Progress::begin();
    let provide = |Scenario { name, needs, .. }: &Scenario| {
        let fact = format!("a build with the feature failpoints, which {name} needs");
        expect(&fact, !needs.failpoints || build::has_failpoints(&program), "another build")?;
        Supplies::provide(program.clone(), &[needs], progress)
    };
    // What cannot be built for one scenario does not keep the others from running.
    let jobs = chosen.iter().map(|scenario| {
        let supplies = provide(scenario).inspect_err(report).ok();
        Job::new(scenario.needs.load(), move || {
            let play = |supplies| scenario.play(&supplies, options, progress).inspect_err(report).is_ok();
            (&scenario.name, supplies.is_some_and(play))
        })
    });
    let ends = jobs::run(jobs.collect());
    for (name, has_passed) in &ends {
        println!("{}: {name}", if *has_passed { "passed" } else { "failed" });
    }
    Ok(if ends.iter().all(|(_, has_passed)| *has_passed) { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
