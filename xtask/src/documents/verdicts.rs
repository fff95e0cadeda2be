//! What the results page says of scenarios and campaigns.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use super::records::{Part, Record};
use crate::commands::all::has_passed_whole;
use crate::commands::campaigns::CAMPAIGNS;
use crate::commands::scenarios::{ClaimOutcome, Scenario, ScenarioVerdict};
use crate::error::Error;

const PASSED: &str = "passed";
const PASSED_WITH_EARLIER_SETUP: &str = "passed with an earlier setup";

/// The counts of claims, and the scenarios and campaigns by their verdicts.
pub fn render() -> Result<String, Error> {
    let (mut rows, mut outcomes) = (BTreeMap::<_, [Vec<String>; 2]>::new(), Vec::new());
    for scenario in Scenario::all()? {
        let verdict = ScenarioVerdict::load(&scenario)?;
        rows.entry(of_scenario(&scenario)?).or_default()[0].push(scenario.name);
        outcomes.extend(verdict.claims.iter().map(|it| it.outcome));
    }
    for campaign in CAMPAIGNS {
        rows.entry(of_campaign(campaign.name)?).or_default()[1].push(campaign.name.into());
    }
    let [passed, failed, not_run] =
        ClaimOutcome::ALL.map(|outcome| outcomes.iter().filter(|it| **it == outcome).count());
    let mut text = format!(
        "Of the claims, {passed} have passed, {failed} have failed, and {not_run} have no recorded run.\n\n"
    );
    text.push_str("| latest verdict | scenarios | campaigns |\n|---|---|---|\n");
    for (verdict, [scenarios, campaigns]) in rows {
        let _ = writeln!(
            text,
            "| {verdict} | {} | {} |",
            names_or_count(verdict, &scenarios),
            campaigns.join(", ")
        );
    }
    Ok(text)
}

/// Scenarios that have passed are only counted, so that the others stand out.
fn names_or_count(verdict: &str, scenarios: &[String]) -> String {
    match verdict {
        PASSED | PASSED_WITH_EARLIER_SETUP => scenarios.len().to_string(),
        _ => scenarios.join(", "),
    }
}

/// A scenario's verdict in a few words.
pub fn of_scenario(scenario: &Scenario) -> Result<&'static str, Error> {
    let verdict = ScenarioVerdict::load(scenario)?;
    Ok(match ClaimOutcome::ALL.map(|outcome| verdict.count(outcome)) {
        [_, failed, _] if failed > 0 => "**failed**",
        [0, ..] => "no recorded run",
        [.., not_run] if not_run > 0 => "ran only in part",
        _ if verdict.claims.iter().any(|it| it.resumed) => "passed, but was resumed",
        _ if !verdict.has_setup_of(scenario) => PASSED_WITH_EARLIER_SETUP,
        _ => PASSED,
    })
}

/// The verdict of these parts of a campaign in a few words.
pub fn of_parts(parts: &[Part], is_whole: bool) -> &'static str {
    match parts {
        [] => "no recorded run",
        _ if parts.iter().any(|it| !it.passed) => "**failed**",
        _ if !parts.iter().all(Part::has_passed) => "**missed a target**",
        _ if is_whole => PASSED,
        _ => "ran only in part",
    }
}

fn of_campaign(name: &str) -> Result<&'static str, Error> {
    Ok(of_parts(&Record::of(name)?.parts, has_passed_whole(name)?))
}
