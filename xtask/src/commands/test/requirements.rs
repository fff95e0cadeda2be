//! Checks `tests/requirements.toml`, which maps each requirement to the tests that cover it, against this run.

use std::collections::BTreeMap;
use std::fs;
use std::io;

use serde::Deserialize;

use super::report::{Outcome, Report};
use crate::error::Error;

const PATH: &str = "tests/requirements.toml";
/// At the end of a test name, matches all tests with that prefix.
const ANY: char = '*';

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Requirements {
    /// The tests that cover each requirement.
    shown: BTreeMap<String, Vec<String>>,
    /// For each requirement without a test, the reason.
    not_shown: BTreeMap<String, String>,
    /// The text of each requirement.
    texts: BTreeMap<String, String>,
}

/// A requirement whose test is absent from the run, or failed, is itself a failure.
pub fn check(report: &mut Report) -> Result<(), Error> {
    let failed = |source| Error::File { path: PATH.into(), source };
    let text = fs::read_to_string(PATH).map_err(failed)?;
    let requirements: Requirements = toml::from_str(&text).map_err(|e| failed(io::Error::other(e)))?;
    for (requirement, outcome) in judge(&requirements, report) {
        report.add(format!("requirement:{requirement}"), outcome);
    }
    println!("{} requirements shown, {} not", requirements.shown.len(), requirements.not_shown.len());
    Ok(())
}

fn judge(requirements: &Requirements, report: &Report) -> Vec<(String, Outcome)> {
    let judge_one = |(requirement, tests): (&String, &Vec<String>)| {
        let missing: Vec<&String> = tests.iter().filter(|test| !has_passed(report, test)).collect();
        let outcome = if requirements.not_shown.contains_key(requirement) {
            Outcome::Failed("it is said to be shown and not to be".into())
        } else if tests.is_empty() {
            Outcome::Failed("no test shows it".into())
        } else if !missing.is_empty() {
            let text = requirements.texts.get(requirement).map_or("", String::as_str);
            Outcome::Failed(format!("{text} These tests did not pass in this run: {missing:?}"))
        } else {
            Outcome::Passed
        };
        (requirement.clone(), outcome)
    };
    requirements.shown.iter().map(judge_one).collect()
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
            let shown = [("X-01".to_owned(), tests)].into();
            let requirements = Requirements { shown, not_shown: BTreeMap::new(), texts: BTreeMap::new() };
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
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/requirements.toml");
        let requirements: Requirements = toml::from_str(&fs::read_to_string(path).unwrap()).unwrap();
        let is_id = |id: &str| {
            id.split_once('-').is_some_and(|(group, number)| {
                group.bytes().all(|b| b.is_ascii_uppercase()) && number.parse::<u8>().is_ok()
            })
        };
        let ids = requirements.shown.keys().chain(requirements.not_shown.keys());
        let wrong: Vec<_> = ids.filter(|id| !is_id(id)).collect();
        assert!(wrong.is_empty(), "{wrong:?}");
        let both: Vec<_> =
            requirements.shown.keys().filter(|id| requirements.not_shown.contains_key(*id)).collect();
        assert!(both.is_empty(), "both shown and not: {both:?}");
        assert!(requirements.not_shown.values().all(|reason| !reason.is_empty()));
        let mut all: Vec<_> = requirements.shown.keys().chain(requirements.not_shown.keys()).collect();
        all.sort();
        assert_eq!(all, requirements.texts.keys().collect::<Vec<_>>(), "each has a text");
    }
}
