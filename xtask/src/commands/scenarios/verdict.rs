//! How each claim of a scenario has ended, and with which build. The files are in `tests/results/scenarios`.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::scenario::{Claim, Scenario};
use crate::commands::build::BuildIdentity;
use crate::documents::{in_tree, read_toml, write_toml};
use crate::error::Error;

/// How a claim has ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ClaimOutcome {
    Passed,
    Failed,
    /// The latest run has ended before the claim, or the claim's steps have changed since.
    #[default]
    NotRun,
}

impl ClaimOutcome {
    /// In the order of tables and summaries.
    pub const ALL: [Self; 3] = [Self::Passed, Self::Failed, Self::NotRun];
}

/// The latest run of one claim.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct ClaimVerdict {
    pub text: String,
    pub outcome: ClaimOutcome,
    /// See [`Claim::digest`].
    steps: String,
    /// Whether it ran on a kept cluster, which a person may have changed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub resumed: bool,
    #[serde(flatten)]
    pub build: Option<BuildIdentity>,
}

/// The verdicts of all claims that a scenario has now, in their order.
#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub struct ScenarioVerdict {
    /// See [`Scenario::setup`].
    setup: String,
    #[serde(rename = "claim")]
    pub claims: Vec<ClaimVerdict>,
}

impl ScenarioVerdict {
    /// The verdict of a run that has just begun.
    pub fn not_run(scenario: &Scenario) -> Self {
        Self { setup: scenario.setup.clone(), claims: Vec::new() }.fitted_to(scenario)
    }

    /// Reads what is recorded of a scenario.
    pub fn load(scenario: &Scenario) -> Result<Self, Error> {
        Ok(read_toml::<Self>(&path(scenario))?.fitted_to(scenario))
    }

    /// Replaces what is recorded of a scenario.
    pub fn save(&self, scenario: &Scenario) -> Result<(), Error> {
        write_toml(&path(scenario), self)
    }

    /// Keeps the verdicts up to the first claim that has changed or moved, because the later ones ran on what it left.
    fn fitted_to(&self, scenario: &Scenario) -> Self {
        let not_run = |claim: &Claim| ClaimVerdict {
            text: claim.text.clone(),
            steps: claim.digest(),
            ..ClaimVerdict::default()
        };
        let mut claims: Vec<_> = scenario.claims.iter().map(not_run).collect();
        let pairs = claims.iter_mut().zip(&self.claims);
        for (claim, recorded) in
            pairs.take_while(|(claim, it)| it.text == claim.text && it.steps == claim.steps)
        {
            claim.clone_from(recorded);
        }
        Self { setup: self.setup.clone(), claims }
    }

    /// Whether the run had the present needs and functions of the scenario.
    pub fn has_setup_of(&self, scenario: &Scenario) -> bool {
        self.setup == scenario.setup
    }

    /// Notes the end of a claim.
    pub fn note(&mut self, claim: &Claim, outcome: ClaimOutcome, build: &BuildIdentity, resumed: bool) {
        for verdict in self.claims.iter_mut().filter(|it| it.text == claim.text) {
            *verdict = ClaimVerdict { outcome, resumed, build: Some(build.clone()), ..verdict.clone() };
        }
    }

    /// The number of claims with this outcome.
    pub fn count(&self, outcome: ClaimOutcome) -> usize {
        self.claims.iter().filter(|it| it.outcome == outcome).count()
    }

    /// Whether all claims have passed in one run, with the sources of this build and the present setup.
    pub fn has_passed_with(&self, build: &BuildIdentity, scenario: &Scenario) -> bool {
        let stands_for_build = |tested: &BuildIdentity| {
            tested.has_sources_of(build)
                && (scenario.needs.failpoints || tested.failpoints == build.failpoints)
        };
        self.has_setup_of(scenario)
            && self.claims.iter().all(|it| {
                it.outcome == ClaimOutcome::Passed
                    && !it.resumed
                    && it.build.as_ref().is_some_and(stands_for_build)
            })
    }
}

fn path(scenario: &Scenario) -> PathBuf {
    in_tree(&format!("tests/results/scenarios/{}.toml", scenario.name))
}

#[cfg(test)]
mod tests {
    use super::ClaimOutcome::{NotRun, Passed};
    use super::*;

    const TEXT: &str = "= A\ncp1 does a\n= B\ncp1 does b\n> c";

    fn after_run(resumed: bool) -> ScenarioVerdict {
        let scenario = Scenario::parse("name", TEXT).unwrap();
        let mut verdict = ScenarioVerdict::not_run(&scenario);
        scenario
            .claims
            .iter()
            .for_each(|claim| verdict.note(claim, Passed, &BuildIdentity::default(), resumed));
        toml::from_str(&toml::to_string(&verdict).unwrap()).unwrap()
    }

    #[test]
    fn a_claim_that_was_changed_has_not_run() {
        for (from, to) in [
            ("= B", "= C"),
            ("does b", "does d"),
            ("does b", "refuses b"),
            ("> c", ""),
            ("cp1 does b", "w1 does b"),
        ] {
            let changed =
                Scenario::parse("name", &format!("# A comment.\n{}", TEXT.replace(from, to))).unwrap();
            let outcomes: Vec<_> =
                after_run(false).fitted_to(&changed).claims.iter().map(|it| it.outcome).collect();
            assert_eq!(outcomes, [Passed, NotRun], "{to}");
        }
    }

    #[test]
    fn a_claim_has_not_run_after_a_change_of_an_earlier_one() {
        for (from, to) in [("does a", "does d"), ("= A\ncp1 does a\n", "")] {
            let changed = Scenario::parse("name", &TEXT.replace(from, to)).unwrap();
            assert_eq!(after_run(false).fitted_to(&changed).count(Passed), 0, "{from}");
        }
    }

    #[test]
    fn builds_with_and_without_failpoints_do_not_stand_for_each_other() {
        let build = BuildIdentity { failpoints: true, ..BuildIdentity::default() };
        assert!(!after_run(false).has_passed_with(&build, &Scenario::parse("name", TEXT).unwrap()));
    }

    #[test]
    fn a_scenario_is_due_after_a_resumed_run_and_for_another_commit_or_setup() {
        let has_passed = |resumed, commit: &str, needs: &str| {
            let build = BuildIdentity { commit: commit.into(), ..BuildIdentity::default() };
            after_run(resumed)
                .has_passed_with(&build, &Scenario::parse("name", &[needs, TEXT].concat()).unwrap())
        };
        assert!(has_passed(false, "", ""));
        assert!(
            !has_passed(true, "", "")
                && !has_passed(false, "other", "")
                && !has_passed(false, "", "workers = 1\n")
        );
    }
}
