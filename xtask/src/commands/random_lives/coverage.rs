//! The pairs of operations that a life has passed, and the choice of a step that adds to them.

use std::collections::{BTreeMap, BTreeSet};

use fastrand::Rng;

use super::model::Model;
use super::rules::{Operation, Rules, split};

/// How much more likely each new pair makes an operation.
const WEIGHT_OF_A_PAIR: usize = 3;
/// More new pairs than these add no weight, or long lives would consist of milestones.
const MOST_PAIRS: usize = 5;

/// For each operation, those that came directly before it. For a milestone, also those that had taken effect earlier.
#[derive(Default)]
pub struct Coverage(BTreeMap<String, BTreeSet<String>>);

impl Coverage {
    /// Notes that a step has passed on this model.
    pub fn add(&mut self, model: &Model, step: &str, row: &Operation) {
        self.0.entry(split(step).0.to_owned()).or_default().extend(predecessors(model, row));
    }

    /// Chooses the next step. The more new pairs it makes, the more likely it is.
    pub fn choose(&self, model: &Model, rules: &Rules, random: &mut Rng) -> Option<String> {
        let choices = model.choices(rules);
        let lots = choices.iter().flat_map(|(name, row, steps)| {
            let new = self
                .0
                .get(*name)
                .map_or(MOST_PAIRS, |seen| predecessors(model, row).difference(seen).count());
            std::iter::repeat_n(steps, 1 + WEIGHT_OF_A_PAIR * new.min(MOST_PAIRS))
        });
        let lots: Vec<_> = lots.collect();
        let steps = random.choice(lots)?;
        random.choice(steps).cloned()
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
        let (rules, mut coverage, mut random) =
            (Rules::read().unwrap(), Coverage::default(), Rng::with_seed(1));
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
