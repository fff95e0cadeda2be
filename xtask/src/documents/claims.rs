//! What the results page says of the claims of scenarios, and of the requirements.

use std::collections::BTreeSet;
use std::fmt::Write;

use crate::commands::together::{ClaimOutcome, Scenario, ScenarioVerdict};
use crate::error::Error;
use crate::requirements::Requirements;

/// A row for each scenario that has a verdict, and the counts of the rest.
pub fn render() -> Result<String, Error> {
    let mut text =
        "| scenario | claims passed | failed | not run | commit |\n|---|---|---|---|---|\n".to_owned();
    let mut unrecorded = Vec::new();
    for scenario in Scenario::all()? {
        let verdict = ScenarioVerdict::load(&scenario)?;
        let [passed, failed, not_run] = ClaimOutcome::ALL.map(|outcome| verdict.count(outcome));
        if passed + failed == 0 {
            unrecorded.push(not_run);
            continue;
        }
        let commits: BTreeSet<&str> =
            verdict.claims.iter().filter_map(|it| Some(it.build.as_ref()?.commit.as_str())).collect();
        let commits = Vec::from_iter(commits).join(", ");
        let resumed = if verdict.claims.iter().any(|it| it.resumed) { " (resumed)" } else { "" };
        let name = &scenario.name;
        let _ = writeln!(
            text,
            "| [{name}](../tests/results/scenarios/{name}.toml) | {passed} | {failed} | {not_run} | {commits}{resumed} |"
        );
    }
    if !unrecorded.is_empty() {
        let claims: usize = unrecorded.iter().sum();
        let _ = writeln!(text, "| {} scenarios without a verdict | 0 | 0 | {claims} | |", unrecorded.len());
    }
    text.push_str("\n| [requirements](../tests/requirements.toml) | |\n|---|---|\n");
    for (state, count) in Requirements::load()?.counts()? {
        let _ = writeln!(text, "| {state} | {count} |");
    }
    Ok(text)
}
