//! `cargo xtask campaign scenarios`: features after and in the middle of each other, on clusters with a past.

mod browser;
mod guide;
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

const FROM: Flag =
    Flag { name: "--from", value: Some("LINE"), help: "go on at this line, on a kept cluster" };
const DUE: Flag = Flag {
    name: "--due",
    value: None,
    help: "leave out the files that have passed with the sources of the program",
};
pub const FLAGS: &[Flag] = &[DUE, KEEP, FROM, VERBOSE, BUILD];

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let mut chosen = arguments.parts_where(Scenario::all()?, Scenario::is_named_by)?;
    chosen.sort_by_key(|it| (it.cluster.clone(), it.name != it.cluster));
    let features: &[&str] = if chosen.iter().any(|it| it.needs.failpoints) { &["failpoints"] } else { &[] };
    let program = build::chosen_with(&arguments, features)?;
    let build = BuildIdentity::of(&program)?;
    let (mut due, mut has_passed) = (Vec::new(), true);
    for scenario in &chosen {
        if arguments.has(DUE.name) && ScenarioVerdict::load(scenario)?.has_passed_with(&build, scenario) {
            continue;
        }
        if scenario.needs.failpoints && !build.failpoints {
            println!("{} cannot run: it needs a build with the feature failpoints", scenario.name);
            has_passed = false;
        } else {
            due.push(scenario);
        }
    }
    let progress = Progress::begin();
    // What cannot be built for one cluster does not keep the others from running.
    let mut clusters = Vec::new();
    for scenarios in due.chunk_by(|one, next| one.cluster == next.cluster) {
        let needs = Vec::from_iter(scenarios.first().map(|it| &it.needs));
        let supplies = Supplies::provide(program.clone(), &needs, &progress).inspect_err(report);
        has_passed &= supplies.is_ok();
        clusters.extend(supplies.map(|supplies| (scenarios, supplies)));
    }
    let options = Options {
        keep: arguments.has(KEEP.name),
        from: arguments.number(FROM.name, 0)?,
        verbose: arguments.has(VERBOSE.name),
    };
    // A failure ends the scenarios of its cluster, and leaves their further claims as not run.
    let play = |scenarios: &[&Scenario], supplies: &Supplies| {
        let (is_resumed, mut cluster) = (options.from > 0, None);
        for scenario in scenarios.iter().filter(|_| !is_resumed) {
            ScenarioVerdict::not_run(scenario).save(scenario)?;
        }
        for scenario in scenarios {
            let mut verdict = ScenarioVerdict::load(scenario)?;
            cluster = Some(scenario.play(supplies, cluster, options, &progress, |claim, outcome| {
                verdict.note(claim, outcome, &build, is_resumed);
                verdict.save(scenario)
            })?);
        }
        Ok(())
    };
    let jobs = clusters.iter().map(|(scenarios, supplies)| {
        let load = scenarios.first().map_or(1, |it| it.needs.load());
        Job::new(load, || play(scenarios, supplies).inspect_err(report).is_ok())
    });
    let ends = jobs::run(jobs.collect());
    figures::publish()?;
    has_passed &= !ends.contains(&false);
    for scenario in &chosen {
        let verdict = ScenarioVerdict::load(scenario)?;
        let [passed, failed, not_run] = ClaimOutcome::ALL.map(|outcome| verdict.count(outcome));
        println!("{}: {passed} claims passed, {failed} failed, {not_run} not run", scenario.name);
        has_passed &= failed + not_run == 0;
    }
    Ok(if has_passed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
