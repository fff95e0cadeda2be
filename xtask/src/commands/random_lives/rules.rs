//! The table `tests/random-lives/rules.toml`: what can happen to a cluster, and what must be true afterwards.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;

use crate::documents::{in_tree, read_toml};
use crate::error::Error;
use crate::fixture::Needs;

/// The whole table.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rules {
    pub clusters: BTreeMap<String, Shape>,
    pub facts: BTreeMap<String, Fact>,
    pub operations: BTreeMap<String, Operation>,
}

/// A kind of cluster.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Shape {
    pub needs: Needs,
    /// What is true of a new one.
    pub facts: BTreeSet<String>,
}

/// Something that is true of a cluster or not.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Fact {
    /// A script that must succeed after every step, as long as the fact is true.
    pub holds: String,
    /// Whether `doctor` may have something to say.
    pub unwell: bool,
    /// What a refusal because of this fact must say.
    pub advice: String,
    /// The operation that follows the advice.
    pub way_out: Option<String>,
}

/// A row of the table. In lists of facts, `!` before a name means that the fact is not true.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Operation {
    /// When it can be tried.
    pub needs: Vec<String>,
    /// The facts beside which it must be refused. Otherwise it must succeed.
    pub refused: Vec<String>,
    /// What is true after it has succeeded.
    pub gives: Vec<String>,
    pub data: Data,
    /// The operation whose snapshots alone it can restore.
    pub saved_by: Option<String>,
    /// Whether it is to be tried some time after every other operation.
    pub milestone: bool,
    /// Whether it is the last step of a life, and no other.
    pub ending: bool,
    /// A script that runs first, while all machines are still there.
    pub before: String,
    /// The machines that are destroyed before the script, as far as the cluster has them. Empty ones take their places.
    pub replace: Vec<String>,
    /// The machines that lose power before the script.
    pub power_off: Vec<String>,
    /// The machines that start before the script.
    pub power_on: Vec<String>,
    pub script: String,
}

/// What an operation may do to the data.
#[derive(Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Data {
    /// Nothing is lost, not even what a client writes meanwhile.
    #[default]
    Kept,
    /// It goes into a snapshot.
    Saved,
    /// It becomes that of a snapshot. The nodes stay as they are.
    Restored,
    /// Data and facts become those of a snapshot.
    Rebuilt,
    /// It becomes that of the newest backup, whose times the script leaves in the file `newest-backup`.
    BackedUp,
    /// The machines get a new cluster.
    Lost,
}

impl Rules {
    /// Reads the table of this tree.
    pub fn read() -> Result<Self, Error> {
        read_toml(&in_tree("tests/random-lives/rules.toml"))
    }

    /// The row of a step, which is the name of an operation, or `operation:snapshot`.
    pub fn operation(&self, step: &str) -> Result<&Operation, Error> {
        self.operations.get(split(step).0).ok_or_else(|| Error::UnexpectedWord { word: step.to_owned() })
    }
}

/// The operation of a step, and its snapshot, which may be empty.
pub fn split(step: &str) -> (&str, &str) {
    step.split_once(':').unwrap_or((step, ""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_name_declared_facts_and_every_refusal_has_a_way_out() {
        let rules = Rules::read().unwrap();
        for (name, row) in &rules.operations {
            for fact in row.needs.iter().chain(&row.gives) {
                assert!(rules.facts.contains_key(fact.trim_start_matches('!')), "{name}: {fact}");
            }
            for fact in &row.refused {
                let way_out = rules.facts[fact].way_out.as_ref().unwrap();
                assert!(rules.operations[way_out].gives.contains(&format!("!{fact}")), "{name}: {fact}");
            }
        }
    }
}
