//! The test report.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use dev::causes::in_a_line;
use serde_json::{Value, json};

use crate::error::Error;

const PATH: &str = "target/test-report.json";

/// The outcome of every test, by name: `unit:host::files`, `differential:files/ipv6`, `end-to-end:ours/cluster`.
#[derive(Default)]
pub struct Report(BTreeMap<String, Outcome>);

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    Passed,
    /// Holds the reason, as far as it is known.
    Failed(String),
}

impl Outcome {
    /// The outcome of a test that has returned this.
    pub fn of(result: Result<(), Error>) -> Self {
        result.map_or_else(|error| Self::Failed(in_a_line(&error)), |()| Self::Passed)
    }
}

impl Report {
    /// Records the outcome of a test, and prints it if the test failed.
    pub fn add(&mut self, name: impl Into<String>, outcome: Outcome) {
        let name = name.into();
        if let Outcome::Failed(reason) = &outcome {
            println!("FAILED {name}: {reason}");
        }
        self.0.insert(name, outcome);
    }

    /// Merges another report into this one.
    pub fn take_in(&mut self, other: Report) {
        self.0.extend(other.0);
    }

    /// The names of the failed tests.
    pub fn failures(&self) -> impl Iterator<Item = &str> {
        let failed = self.0.iter().filter(|(_, outcome)| **outcome != Outcome::Passed);
        failed.map(|(name, _)| name.as_str())
    }

    pub fn passed(&self) -> usize {
        self.0.values().filter(|outcome| **outcome == Outcome::Passed).count()
    }

    pub fn failed(&self) -> usize {
        self.0.len() - self.passed()
    }

    /// Writes the report as JSON.
    pub fn write(&self) -> Result<(), Error> {
        let tests: BTreeMap<&String, Value> = self
            .0
            .iter()
            .map(|(name, outcome)| {
                let value = match outcome {
                    Outcome::Passed => json!({ "outcome": "passed" }),
                    Outcome::Failed(reason) => json!({ "outcome": "failed", "reason": reason }),
                };
                (name, value)
            })
            .collect();
        let failed = |source| Error::File { path: PATH.into(), source };
        if let Some(parent) = Path::new(PATH).parent() {
            fs::create_dir_all(parent).map_err(failed)?;
        }
        fs::write(PATH, json!({ "schema": "kubewright.dev/test-report/v1", "tests": tests }).to_string())
            .map_err(failed)
    }
}
