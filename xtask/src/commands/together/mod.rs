//! `cargo xtask campaign together`: features after and in the middle of each other, on clusters with a past.

mod browser;
mod play;
mod scenario;
mod verdict;

use std::process::ExitCode;

pub use self::play::Options;
pub use self::scenario::Scenario;
pub use self::verdict::{ClaimOutcome, ScenarioVerdict};
use super::build::BuildIdentity;
use super::{BUILD, KEEP, VERBOSE, build};
use crate::arguments::{Arguments, Flag};
use crate::documents::figures;
use crate::error::{Error, report};
use crate::fixture::Supplies;
use crate::jobs::{self, Job};
use crate::progress::Progress;

const ONLY: Flag = Flag { name: "--only", value: Some("NAMES"), help: "only these files of tests/together" };
const FROM: Flag =
    Flag { name: "--from", value: Some("LINE"), help: "go on at this line, on a kept cluster" };
const DUE: Flag = Flag {
    name: "--due",
    value: None,
    help: "leave out the files that have passed with the commit of the program",
};
pub const FLAGS: &[Flag] = &[ONLY, DUE, KEEP, FROM, VERBOSE, BUILD];

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let chosen = match arguments.text(ONLY.name) {
        Some(names) => names.split(',').map(Scenario::named).collect::<Result<_, _>>()?,
        None => Scenario::all()?,
    };
    let features: &[&str] = if chosen.iter().any(|it| it.needs.failpoints) { &["failpoints"] } else { &[] };
    let program = build::chosen_with(&arguments, features)?;
    let build = BuildIdentity::of(&program)?;
    let mut due = Vec::new();
    for scenario in &chosen {
        if !arguments.has(DUE.name) || !ScenarioVerdict::load(scenario)?.has_passed_with(&build) {
            due.push(scenario);
        }
    }
    let progress = Progress::begin();
    let supplies = Supplies::provide(program, &Vec::from_iter(due.iter().map(|it| &it.needs)), &progress)?;
    let options = Options {
        keep: arguments.has(KEEP.name),
        from: arguments.number(FROM.name, 0)?,
        verbose: arguments.has(VERBOSE.name),
    };
    let play = |scenario: &Scenario| {
        let is_resumed = options.from > 0;
        let mut verdict =
            if is_resumed { ScenarioVerdict::load(scenario)? } else { ScenarioVerdict::not_run(scenario) };
        verdict.save(scenario)?;
        scenario.play(&supplies, options, &progress, |claim, outcome| {
            verdict.note(claim, outcome, &build, is_resumed);
            verdict.save(scenario)
        })
    };
    let ends = jobs::run(
        due.iter().map(|it| Job::new(it.needs.load(), || play(it).inspect_err(report).is_ok())).collect(),
    );
    figures::publish()?;
    let mut has_passed = !ends.contains(&false);
    for scenario in &chosen {
        let verdict = ScenarioVerdict::load(scenario)?;
        let [passed, failed, not_run] = ClaimOutcome::ALL.map(|outcome| verdict.count(outcome));
        println!("{}: {passed} claims passed, {failed} failed, {not_run} not run", scenario.name);
        has_passed &= failed + not_run == 0;
    }
    Ok(if has_passed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
