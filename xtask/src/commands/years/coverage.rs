//! The pairs of operations that have passed in any run, and the choice of a step that adds to them.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;

use dev::random::Random;
use serde::{Deserialize, Serialize};

use super::model::Model;
use super::rules::{Operation, Rules, split};
use crate::documents::{in_tree, read_toml, write_toml};
use crate::error::Error;

const PATH: &str = "tests/years/covered.toml";
/// How much more likely each new pair makes an operation.
const WEIGHT_OF_A_PAIR: usize = 3;
/// More new pairs than these add no weight, or long lives would consist of milestones.
const MOST_PAIRS: usize = 5;

/// For each operation, those that came directly before it. For a milestone, also those that had taken effect earlier.
#[derive(Default, Deserialize, Serialize)]
pub struct Coverage(BTreeMap<String, BTreeSet<String>>);

impl Coverage {
    /// Changes or reads the stored coverage, which all lives share.
    pub fn with<T>(work: impl FnOnce(&mut Self) -> T) -> Result<T, Error> {
        let path = in_tree(PATH);
        let failed = |source| Error::File { path: path.clone(), source };
        let lock = File::options().create(true).append(true).open(&path).map_err(failed)?;
        lock.lock().map_err(failed)?;
        let mut coverage = read_toml(&path)?;
        let result = work(&mut coverage);
        write_toml(&path, &coverage).map(|()| result)
    }

    /// Notes that a step has passed on this model.
    pub fn add(&mut self, model: &Model, step: &str, row: &Operation) {
        self.0.entry(split(step).0.to_owned()).or_default().extend(predecessors(model, row));
    }

    /// Chooses the next step. The more new pairs it makes, the more likely it is.
    pub fn choose(&self, model: &Model, rules: &Rules, random: &mut Random) -> Option<String> {
        let choices = model.choices(rules);
        let lots = choices.iter().flat_map(|(name, row, steps)| {
            let new = self
                .0
                .get(*name)
                .map_or(MOST_PAIRS, |seen| predecessors(model, row).difference(seen).count());
            std::iter::repeat_n(steps, 1 + WEIGHT_OF_A_PAIR * new.min(MOST_PAIRS))
        });
        let lots: Vec<_> = lots.collect();
        let steps = lots.get(random.below(lots.len()))?;
        steps.get(random.below(steps.len())).cloned()
    }

    /// A few lines for the report.
    pub fn summary(&self, rules: &Rules) -> String {
        let pairs: usize = self.0.values().map(BTreeSet::len).sum();
        let milestones = rules.operations.iter().filter(|(_, row)| row.milestone).map(|(name, _)| {
            let is_missing = |it: &&str| !self.0.get(name).is_some_and(|seen| seen.contains(*it));
            let missing: Vec<_> = rules.operations.keys().map(String::as_str).filter(is_missing).collect();
            format!("- Not yet before `{name}` ({}): {}", missing.len(), missing.join(", "))
        });
        let (passed, all, milestones) =
            (self.0.len(), rules.operations.len(), milestones.collect::<Vec<_>>().join("\n"));
        format!("In all runs, {passed} of {all} operations have passed, in {pairs} pairs.\n\n{milestones}")
    }
}

fn predecessors(model: &Model, row: &Operation) -> BTreeSet<String> {
    if !row.milestone {
        return model.steps.last().map(|step| split(step).0.to_owned()).into_iter().collect();
    }
    if model.obstacles(row).is_empty() { model.effects.clone() } else { BTreeSet::new() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lives_never_get_stuck_and_reach_every_operation() {
        let (rules, mut coverage, mut random) = (Rules::read().unwrap(), Coverage::default(), Random::new(1));
        for shape in rules.clusters.values().cycle().take(40) {
            let mut model = Model::new(shape.facts.clone());
            for _ in 0..30 {
                let step = coverage.choose(&model, &rules, &mut random).unwrap();
                let row = rules.operation(&step).unwrap();
                coverage.add(&model, &step, row);
                model = model.after(&step, row);
            }
            let endings = model.endings(&rules);
            assert_eq!(endings.is_empty(), shape.facts.contains("guest") || shape.facts.contains("external"));
            endings.concat().iter().for_each(|step| coverage.add(&model, step, &rules.operations[step]));
        }
        assert_eq!(Vec::from_iter(coverage.0.keys()), Vec::from_iter(rules.operations.keys()));
    }
}
