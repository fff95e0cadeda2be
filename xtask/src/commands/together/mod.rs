//! `cargo xtask campaign together`: features after and in the middle of each other, on clusters with a past.

mod scenario;

use std::process::ExitCode;

use self::scenario::{Scenario, Step, Verb};
use super::test::expect;
use super::{BUILD, build};
use crate::arguments::{Arguments, Flag};
use crate::documents::results::{WRITE, publish};
use crate::error::Error;
use crate::fixture::{Fixture, Supplies};
use crate::progress::Progress;
use crate::story::Story;

const ONLY: Flag = Flag { name: "--only", value: Some("NAME"), help: "only this file of tests/together" };
const KEEP: Flag = Flag { name: "--keep", value: None, help: "leave the cluster running after a failure" };
const FROM: Flag =
    Flag { name: "--from", value: Some("LINE"), help: "go on at this line, on a kept cluster" };
const VERBOSE: Flag = Flag { name: "--verbose", value: None, help: "print the output of every step" };
pub const FLAGS: &[Flag] = &[WRITE, ONLY, KEEP, FROM, VERBOSE, BUILD];

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let mut scenarios = Scenario::all()?;
    scenarios.retain(|scenario| arguments.text(ONLY.name).is_none_or(|only| only == scenario.name));
    arguments.check_only(|_| !scenarios.is_empty())?;
    let progress = Progress::begin();
    let needs: Vec<_> = scenarios.iter().map(|scenario| &scenario.needs).collect();
    let supplies = Supplies::provide(build::chosen(&arguments)?, &needs, &progress)?;
    let (mut story, from) = (Story::begin(&progress), arguments.number(FROM.name, 0)?);
    for Scenario { name, needs, claims } in &scenarios {
        let open = if from == 0 { Fixture::new } else { Fixture::open };
        let fixture = open(&supplies, &format!("together-{name}"), needs)?;
        for claim in claims.iter().filter(|claim| claim.steps.iter().any(|step| step.line >= from)) {
            for step in claim.steps.iter().filter(|step| step.line >= from) {
                progress.tell(&format!("{name}:{} {}: {}", step.line, step.machine, step.script));
                match perform(&fixture, step) {
                    Ok(said) if arguments.has(VERBOSE.name) => print!("{said}"),
                    Ok(_) => {}
                    Err(error) => {
                        if arguments.has(KEEP.name) {
                            fixture.keep();
                        }
                        return Err(error);
                    }
                }
            }
            story.tell(name, &claim.text);
        }
    }
    let body = format!("| cluster | shown |\n|---|---|\n{}", story.rows());
    publish(&arguments, "together", "Features together", &body)?;
    Ok(ExitCode::SUCCESS)
}

/// Runs and checks a step, and returns its output.
fn perform(fixture: &Fixture<'_>, step: &Step) -> Result<String, Error> {
    let Step { machine, verb, script, .. } = step;
    let is_refusal = *verb == Verb::Refuses;
    let fingerprint = || fixture.run(machine, "fingerprint").map(|output| output.text());
    let before = is_refusal.then(fingerprint).transpose()?;
    let output = match verb {
        Verb::Does | Verb::Refuses => fixture.run(machine, script)?,
        Verb::Awaits => fixture.wait_for(machine, script)?,
    };
    let said = output.both();
    expect(if is_refusal { "a refusal" } else { "success" }, output.success() != is_refusal, &said)?;
    if let Some(before) = before {
        let after = fingerprint()?;
        let changed: Vec<_> = after.lines().filter(|line| !before.contains(line)).collect();
        expect("the refusal changes nothing", before == after, &format!("{changed:?}\n{said}"))?;
    }
    let unwrapped = said.split_whitespace().collect::<Vec<_>>().join(" ");
    for text in &step.says {
        expect(&format!("the output has {text:?}"), unwrapped.contains(text), &said)?;
    }
    Ok(said)
}
