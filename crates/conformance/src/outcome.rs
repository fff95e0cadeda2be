//! The results of a test run.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::ginkgo::{Ending, Spec, State};

/// How many lines of a failure message the summary shows.
const LINES: usize = 3;
/// The summary cuts lines to this many characters.
const WIDTH: usize = 240;

/// The results of the selected tests.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct TestResults {
    pub passed: Vec<Passed>,
    pub failed: Vec<Failed>,
    pub skipped: Vec<Skipped>,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub struct Passed {
    pub name: String,
    pub took: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub struct Failed {
    pub name: String,
    pub took: Duration,
    /// The failure message of the test.
    pub message: String,
    /// The file and line in upstream's source at which the test failed.
    pub place: String,
}

/// A test that did not run.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub struct Skipped {
    pub name: String,
    pub reason: String,
}

impl TestResults {
    /// Records a finished test.
    pub fn take(&mut self, spec: &Spec) {
        let (name, took) = (spec.name(), spec.took());
        let failure = spec.failure.clone().unwrap_or_default();
        match spec.state {
            State::Passed if spec.is_test() => self.passed.push(Passed { name, took }),
            State::Skipped if !spec.is_unselected() => {
                self.skipped.push(Skipped { name, reason: beginning(&failure.message) });
            }
            state if state.is_failure() => {
                let place = format!("{}:{}", failure.location.file_name, failure.location.line_number);
                self.failed.push(Failed { name, took, message: failure.message, place });
            }
            _ => {}
        }
    }

    /// Whether no test has reported a result.
    pub fn is_empty(&self) -> bool {
        self.passed.is_empty() && self.failed.is_empty() && self.skipped.is_empty()
    }

    /// Adds the selected tests that never reported a result. They count as failed, unless the user interrupted the run.
    pub fn complete(&mut self, selected: &[String], ending: &Ending) {
        let is_known = |name: &String| {
            self.passed.iter().any(|test| test.name == *name)
                || self.failed.iter().any(|test| test.name == *name)
                || self.skipped.iter().any(|test| test.name == *name)
        };
        let missing: Vec<String> = selected.iter().filter(|name| !is_known(name)).cloned().collect();
        let Ending::Itself { crashed } = ending else {
            let reason = || "the run was interrupted".to_owned();
            self.skipped.extend(missing.into_iter().map(|name| Skipped { name, reason: reason() }));
            return;
        };
        let message = match crashed.as_slice() {
            [] => "it did not run".to_owned(),
            crashed => format!("it did not end; processes did: {}", crashed.join(", ")),
        };
        let place = "output.log";
        let failed =
            |name| Failed { name, took: Duration::ZERO, message: message.clone(), place: place.to_owned() };
        self.failed.extend(missing.into_iter().map(failed));
    }

    /// Sorts the tests by name, so that the report does not depend on the order in which they finished.
    pub fn sort(&mut self) {
        self.passed.sort_by(|a, b| a.name.cmp(&b.name));
        self.failed.sort_by(|a, b| a.name.cmp(&b.name));
        self.skipped.sort_by(|a, b| a.name.cmp(&b.name));
    }
}

/// The first lines of a message.
pub fn beginning(message: &str) -> String {
    let lines = message.lines().map(str::trim_end).filter(|line| !line.trim().is_empty()).take(LINES);
    lines.map(|line| line.chars().take(WIDTH).collect::<String>()).collect::<Vec<_>>().join("\n")
}

/// The log file with the output of all tests.
pub struct Log(File);

impl Log {
    pub fn create(path: &Path) -> io::Result<Self> {
        #[allow(clippy::disallowed_methods, reason = "it grows for hours")]
        OpenOptions::new().create(true).append(true).open(path).map(Self)
    }

    /// Appends a finished test.
    pub fn add(&mut self, spec: &Spec) -> io::Result<()> {
        if spec.is_unselected() {
            return Ok(());
        }
        let state = format!("{:?}", spec.state).to_uppercase();
        let head = format!("{state} {} [{:.1} s]\n", spec.name(), spec.took().as_secs_f64());
        let failure =
            spec.failure.as_ref().map(|failure| format!("{}\n", failure.message)).unwrap_or_default();
        self.0.write_all(format!("{head}{failure}{}\n", spec.output).as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_selected_test_is_accounted_for() {
        let mut outcome = TestResults::default();
        for report in [
            r#"{"LeafNodeType":"It","LeafNodeText":"a","State":"passed"}"#,
            r#"{"LeafNodeType":"It","LeafNodeText":"not selected","State":"skipped"}"#,
            r#"{"LeafNodeType":"It","LeafNodeText":"b","State":"skipped","Failure":{"Message":"needs two nodes"}}"#,
            r#"{"LeafNodeType":"It","LeafNodeText":"c","State":"failed","Failure":{"Message":"no","Location":{"FileName":"c.go","LineNumber":3}}}"#,
            r#"{"LeafNodeType":"AfterSuite","State":"passed"}"#,
        ] {
            outcome.take(&serde_json::from_str::<Spec>(report).unwrap());
        }
        let selected = ["a", "b", "c", "d"].map(str::to_owned);
        let mut interrupted = outcome.clone();
        interrupted.complete(&selected, &Ending::Stopped);
        outcome.complete(&selected, &Ending::Itself { crashed: vec!["signal: killed".into()] });
        assert_eq!((outcome.passed.len(), outcome.failed[0].place.as_str()), (1, "c.go:3"));
        assert_eq!(outcome.failed[1].message, "it did not end; processes did: signal: killed");
        let skipped: Vec<(&str, &str)> =
            interrupted.skipped.iter().map(|test| (test.name.as_str(), test.reason.as_str())).collect();
        assert_eq!(skipped, [("b", "needs two nodes"), ("d", "the run was interrupted")]);
    }

    #[test]
    fn a_message_is_known_by_its_first_lines() {
        assert_eq!(beginning("a \n\n  b\nc\nd"), "a\n  b\nc");
    }
}
