//! Checks `tests/requirements.toml`, which maps each requirement to the tests that cover it, against this run.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::report::{Outcome, Report};
use crate::documents::{in_tree, read_toml};
use crate::error::Error;

const PATH: &str = "tests/requirements.toml";
/// At the end of a test name, matches all tests with that prefix.
const ANY: char = '*';

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Requirements {
    /// The tests that cover each requirement.
    by_test: BTreeMap<String, Vec<String>>,
    /// The campaigns that cover each requirement.
    by_campaign: BTreeMap<String, Vec<String>>,
    /// The reason why a requirement does not apply.
    does_not_apply: BTreeMap<String, String>,
    /// The text of each requirement.
    texts: BTreeMap<String, String>,
}

/// A requirement whose test is absent from the run, or failed, is itself a failure.
pub fn check(report: &mut Report) -> Result<(), Error> {
    let requirements: Requirements = read_toml(&in_tree(PATH))?;
    for (requirement, outcome) in judge(&requirements, report) {
        report.add(format!("requirement:{requirement}"), outcome);
    }
    let Requirements { by_test, by_campaign, does_not_apply, .. } = requirements;
    println!(
        "requirements: {} shown by tests, {} by campaigns, {} do not apply",
        by_test.len(),
        by_campaign.len(),
        does_not_apply.len()
    );
    Ok(())
}

fn judge(requirements: &Requirements, report: &Report) -> Vec<(String, Outcome)> {
    let judge_one = |(requirement, tests): (&String, &Vec<String>)| {
        let missing: Vec<&String> = tests.iter().filter(|test| !has_passed(report, test)).collect();
        let outcome = if tests.is_empty() {
            Outcome::Failed("no test shows it".into())
        } else if !missing.is_empty() {
            let text = requirements.texts.get(requirement).map_or("", String::as_str);
            Outcome::Failed(format!("{text} These tests did not pass in this run: {missing:?}"))
        } else {
            Outcome::Passed
        };
        (requirement.clone(), outcome)
    };
    requirements.by_test.iter().map(judge_one).collect()
}

/// Whether the named test passed or, for a name that ends in `*`, every test with that prefix.
fn has_passed(report: &Report, test: &str) -> bool {
    match test.strip_suffix(ANY) {
        Some(beginning) => report.have_passed(beginning),
        None => report.has_passed(test),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::campaigns::CAMPAIGNS;

    #[test]
    fn a_requirement_is_shown_when_all_its_tests_passed() {
        let mut report = Report::default();
        report.add("unit:a", Outcome::Passed);
        report.add("files/a/1", Outcome::Passed);
        report.add("files/a/2", Outcome::Passed);
        report.add("files/b/1", Outcome::Passed);
        report.add("files/b/2", Outcome::Failed("why".into()));
        let check = |tests: &[&str], passed: bool| {
            let tests = tests.iter().map(|test| (*test).to_owned()).collect();
            let by_test = [("X-01".to_owned(), tests)].into();
            let requirements = Requirements { by_test, ..Requirements::default() };
            let outcomes = judge(&requirements, &report);
            assert_eq!(outcomes[0].1 == Outcome::Passed, passed, "{outcomes:?}");
        };
        check(&["unit:a"], true);
        check(&["unit:a", "files/a/*"], true);
        check(&["files/b/*"], false);
        check(&["files/b/2"], false);
        check(&["files/c/*"], false);
        check(&["unit:a", "unit:b"], false);
        check(&[], false);
    }

    #[test]
    fn the_requirements_of_this_tree_are_well_formed() {
        let Requirements { by_test, by_campaign, does_not_apply, texts } = read_toml(&in_tree(PATH)).unwrap();
        for id in texts.keys() {
            let (group, number) = id.split_once('-').unwrap();
            assert!(group.bytes().all(|b| b.is_ascii_uppercase()) && number.parse::<u8>().is_ok(), "{id}");
        }
        for (id, names) in &by_campaign {
            let exists = |name| CAMPAIGNS.iter().any(|campaign| campaign.name == name);
            assert!(!names.is_empty() && names.iter().map(String::as_str).all(exists), "{id}");
        }
        assert!(does_not_apply.values().all(|reason| !reason.is_empty()));
        let mut all: Vec<_> = by_test.keys().chain(by_campaign.keys()).chain(does_not_apply.keys()).collect();
        all.sort();
        assert_eq!(all, texts.keys().collect::<Vec<_>>(), "each is in one table, and has a text");
    }
}
