//! Runs a scenario on a fixture.

use super::browser;
use super::scenario::{Scenario, Step, Verb};
use crate::commands::test::expect;
use crate::error::Error;
use crate::fixture::{Fixture, Supplies};
use crate::progress::Progress;

/// What helps to work on a scenario.
#[derive(Clone, Copy, Default)]
pub struct Options {
    /// Whether the cluster stays after a failure.
    pub keep: bool,
    /// The line at which to go on with a kept cluster; 0 makes a new cluster.
    pub from: usize,
    /// Whether the output of every step is printed.
    pub verbose: bool,
}

impl Scenario {
    /// Runs the steps, up to the first failure.
    pub fn play(&self, supplies: &Supplies, options: Options, progress: &Progress) -> Result<(), Error> {
        let Self { name, needs, claims, .. } = self;
        let has_step = claims.iter().flat_map(|claim| &claim.steps).any(|step| step.line >= options.from);
        expect(&format!("{name} has a step at line {} or later", options.from), has_step, "none")?;
        let open = if options.from == 0 { Fixture::new } else { Fixture::open };
        let fixture = open(supplies, &self.cluster_name(), needs)?;
        for claim in claims {
            for step in claim.steps.iter().filter(|step| step.line >= options.from) {
                let place = format!("{name}:{} {}: {}", step.line, step.machine, step.script);
                progress.tell(&place);
                match perform(&fixture, step, progress) {
                    Ok(said) if options.verbose && !said.is_empty() => println!("{said}"),
                    Ok(_) => {}
                    Err(error) => {
                        if options.keep {
                            fixture.keep();
                        }
                        let place = format!("{place}; its claim is: {}", claim.text);
                        return Err(Error::Step { place, source: error.into() });
                    }
                }
            }
        }
        Ok(())
    }
}

/// Runs and checks a step, and returns its output.
fn perform(fixture: &Fixture<'_>, step: &Step, progress: &Progress) -> Result<String, Error> {
    let Step { machine, verb, script, .. } = step;

    let said = match verb {
        Verb::Does => fixture.succeed(machine, "success", script)?.both(),
        Verb::Awaits => fixture.wait_for(machine, "success", script)?.both(),
        Verb::Refuses => fixture.refused(machine, "fingerprint", script)?,
        Verb::Shows => {
            let read = |extension| fixture.succeed(machine, "a file", &format!("cat {script}.{extension}"));
            browser::show(script, &read("html")?.text(), &read("json")?.text(), progress)?
        }
        Verb::ChecksNetwork => fixture.check_network().map(|()| String::new())?,
        Verb::IsOff => fixture.power_off(machine).map(|()| String::new())?,
        Verb::IsOn => fixture.power_on(machine).map(|()| String::new())?,
        Verb::IsNew => fixture.replace(&[machine]).map(|()| String::new())?,
    };
    let unwrapped = said.split_whitespace().collect::<Vec<_>>().join(" ");
    for text in &step.says {
        expect(&format!("the output has {text:?}"), unwrapped.contains(text), &said)?;
    }
    Ok(said)
}
