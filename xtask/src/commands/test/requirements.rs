//! Checks `tests/requirements.toml`, which maps each requirement to the tests that cover it, against this run.

use super::report::{Outcome, Report};
use crate::error::Error;
use crate::requirements::Requirements;

/// At the end of a test name, matches all tests with that prefix.
const ANY: char = '*';

/// A requirement whose test is absent from the run, or failed, is itself a failure.
pub fn check(report: &mut Report) -> Result<(), Error> {
    let requirements = Requirements::load()?;
    for (requirement, outcome) in judge(&requirements, report) {
        report.add(format!("requirement:{requirement}"), outcome);
    }
    println!(
        "requirements: {}",
        requirements.counts()?.map(|(state, count)| format!("{count} {state}")).join(", ")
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
}
