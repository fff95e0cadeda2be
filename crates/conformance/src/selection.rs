//! Which of upstream's tests are run.

use regex::Regex;

use crate::ConformanceError;

const QUICK: &str = include_str!("quick.txt");

/// How much is tested.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Some tests of each area.
    Quick,
    /// Every conformance test.
    Full,
}

/// The user's choice of tests.
#[derive(Clone, Debug)]
pub struct TestFilter {
    pub mode: Mode,
    /// Run only tests whose name matches.
    pub focus: Option<Regex>,
    /// Skip tests whose name matches.
    pub skip: Option<Regex>,
}

/// Reads a regular expression that was given with a flag.
pub fn pattern(flag: &'static str, text: &str) -> Result<Option<Regex>, ConformanceError> {
    match text {
        "" => Ok(None),
        text => match Regex::new(text) {
            Ok(pattern) => Ok(Some(pattern)),
            // Keep only the last line: the others repeat the expression and point at the mistake.
            Err(e) => {
                let reason = e.to_string();
                let reason =
                    reason.lines().last().unwrap_or_default().trim_start_matches("error: ").to_owned();
                Err(ConformanceError::Pattern { flag, text: text.to_owned(), reason })
            }
        },
    }
}

impl TestFilter {
    /// Returns the tests to run, and the tests that only `skip` excludes.
    pub fn select(&self, tests: &[String]) -> (Vec<String>, Vec<String>) {
        let quick: Vec<&str> = quick().collect();
        let matches =
            |pattern: &Option<Regex>, name: &str| pattern.as_ref().map(|pattern| pattern.is_match(name));
        let wanted = tests
            .iter()
            .filter(|name| self.mode == Mode::Full || quick.contains(&without_marks(name).as_str()))
            .filter(|name| matches(&self.focus, name) != Some(false));
        wanted.cloned().partition(|name| matches(&self.skip, name) != Some(true))
    }
}

fn quick() -> impl Iterator<Item = &'static str> {
    QUICK.lines().filter(|line| line.starts_with('['))
}

/// Removes the bracketed tags from a test name, except for the leading `[sig-...]`.
fn without_marks(name: &str) -> String {
    let (area, rest) = name.split_once(']').unwrap_or(("", name));
    let mut plain = if area.is_empty() { String::new() } else { format!("{area}]") };
    let mut rest = rest;
    while let Some((before, mark)) = rest.split_once(" [") {
        plain.push_str(before);
        rest = mark.split_once(']').map_or("", |(_, after)| after);
    }
    plain + rest
}

/// An expression that matches these tests and no others.
pub fn expression(tests: &[String]) -> String {
    let names: Vec<String> = tests.iter().map(|name| regex::escape(name)).collect();
    // The suite puts its own name before that of the test.
    format!(" (?:{})$", names.join("|"))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn names(names: &[&str]) -> Vec<String> {
        names.iter().map(|name| (*name).to_owned()).collect()
    }

    #[test]
    fn tests_are_those_of_the_mode_that_match() {
        let tests = names(&[
            "[sig-apps] Daemon set [Serial] should run and stop simple daemon [Conformance]",
            "[sig-apps] Job should delete a job [Conformance]",
            "[sig-node] Pods should be submitted and removed [Conformance] [NodeConformance]",
        ]);
        let check = |mode, focus: &str, skip: &str, expected: (&[usize], &[usize])| {
            let wanted = TestFilter {
                mode,
                focus: pattern("focus", focus).unwrap(),
                skip: pattern("skip", skip).unwrap(),
            };
            let of =
                |numbers: &[usize]| numbers.iter().map(|number| tests[*number].clone()).collect::<Vec<_>>();
            assert_eq!(wanted.select(&tests), (of(expected.0), of(expected.1)));
        };
        check(Mode::Full, "", "", (&[0, 1, 2], &[]));
        check(Mode::Quick, "", "", (&[0, 2], &[]));
        check(Mode::Full, "sig-apps", r"\[Serial\]", (&[1], &[0]));
        check(Mode::Quick, "Job", "", (&[], &[]));
    }

    #[test]
    fn the_quick_tests_are_of_all_areas() {
        let all: Vec<&str> = quick().collect();
        assert!((30..=40).contains(&all.len()), "{}", all.len());
        assert_eq!(all.iter().collect::<BTreeSet<_>>().len(), all.len(), "a test is listed twice");
        for name in &all {
            assert_eq!(without_marks(name), *name);
        }
        let areas: BTreeSet<&str> = all.iter().filter_map(|name| name.split(']').next()).collect();
        assert_eq!(areas.len(), 9, "{areas:?}");
    }

    #[test]
    fn an_expression_matches_whole_names_alone() {
        let expression = Regex::new(&expression(&names(&["[a] b (c)", "[a] d.e"]))).unwrap();
        let check = |name: &str, expected| {
            assert_eq!(expression.is_match(&format!("Kubernetes e2e suite {name}")), expected, "{name}");
        };
        check("[a] b (c)", true);
        check("[a] d.e", true);
        check("[a] d.e f", false);
        check("[a] dxe", false);
    }

    #[test]
    fn a_wrong_expression_is_an_error_with_its_reason() {
        let error = pattern("focus", "(a").unwrap_err().to_string();
        assert_eq!(error, "--focus \"(a\" is not a regular expression: unclosed group");
    }
}
