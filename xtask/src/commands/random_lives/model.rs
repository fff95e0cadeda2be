//! What a cluster must be like after some steps. This knows nothing of the product, and has no side effects.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::rules::{Data, Operation, Rules, split};

/// A cluster at one time.
#[derive(Clone, Default, Deserialize, Serialize)]
pub struct State {
    pub facts: BTreeSet<String>,
    /// The Secrets that must be there.
    pub secrets: BTreeSet<String>,
}

/// When a write or a backup began, and when it was known to be complete, in milliseconds. All machines have this host's clock.
#[derive(Clone, Copy, Default, Deserialize, Serialize)]
pub struct Period {
    pub begin: u64,
    pub end: u64,
}

/// A cluster and its past.
#[derive(Clone, Default, Deserialize, Serialize)]
pub struct Model {
    pub now: State,
    /// All steps so far, also those that were refused.
    pub steps: Vec<String>,
    /// The operations that have taken effect on the present cluster.
    pub effects: BTreeSet<String>,
    /// Every Secret that was ever acknowledged.
    pub written: BTreeMap<String, Period>,
    snapshots: BTreeMap<String, State>,
    new: State,
}

impl Model {
    /// A new cluster.
    pub fn new(facts: BTreeSet<String>) -> Self {
        let new = State { facts, ..State::default() };
        Self { now: new.clone(), new, ..Self::default() }
    }

    /// Whether a step can be tried.
    pub fn allows(&self, step: &str, row: &Operation) -> bool {
        let is_met = |need: &String| match need.strip_prefix('!') {
            Some(fact) => !self.now.facts.contains(fact),
            None => self.now.facts.contains(need),
        };
        let needs_snapshot = matches!(row.data, Data::Restored | Data::Rebuilt);
        let fits = |by: &String| self.steps.contains(&format!("{by}:{}", split(step).1));
        row.needs.iter().all(is_met)
            && row.saved_by.as_ref().is_none_or(fits)
            && needs_snapshot == self.snapshots.contains_key(split(step).1)
    }

    /// For each operation that can be tried in the middle of a life, its steps.
    pub fn choices<'a>(&self, rules: &'a Rules) -> Vec<(&'a str, &'a Operation, Vec<String>)> {
        let choice = |(name, row): (&'a String, &'a Operation)| {
            let mut steps = match row.data {
                Data::Kept | Data::BackedUp | Data::Lost => vec![name.clone()],
                Data::Saved => vec![format!("{name}:s{}", self.steps.len())],
                Data::Restored | Data::Rebuilt => {
                    self.snapshots.keys().map(|it| format!("{name}:{it}")).collect()
                }
            };
            steps.retain(|step| self.allows(step, row));
            (!steps.is_empty()).then_some((name.as_str(), row, steps))
        };
        rules.operations.iter().filter(|(_, row)| !row.ending).filter_map(choice).collect()
    }

    /// For each way in which this life can end, the steps that clear the way, and then the ending.
    pub fn endings(&self, rules: &Rules) -> Vec<Vec<String>> {
        let steps_to = |(name, row): (&String, &Operation)| {
            let (mut model, facts) =
                (self.clone(), row.needs.iter().filter_map(|need| need.strip_prefix('!')));
            for way_out in facts.filter_map(|fact| rules.facts.get(fact)?.way_out.as_ref()) {
                if let Some(row) = rules.operations.get(way_out).filter(|row| model.allows(way_out, row)) {
                    model = model.after(way_out, row);
                }
            }
            model.allows(name, row).then(|| model.after(name, row).steps.split_off(self.steps.len()))
        };
        rules.operations.iter().filter(|(_, row)| row.ending).filter_map(steps_to).collect()
    }

    /// The facts because of which an operation must be refused.
    pub fn obstacles<'a>(&self, row: &'a Operation) -> Vec<&'a String> {
        row.refused.iter().filter(|fact| self.now.facts.contains(*fact)).collect()
    }

    /// The model after a step has succeeded, or was refused as it must be.
    pub fn after(&self, step: &str, row: &Operation) -> Self {
        let (mut next, (name, snapshot)) = (self.clone(), split(step));
        next.steps.push(step.to_owned());
        if !self.obstacles(row).is_empty() {
            return next;
        }
        let saved = || self.snapshots.get(snapshot).cloned().unwrap_or_default();
        match row.data {
            Data::Kept | Data::BackedUp => {}
            Data::Saved => drop(next.snapshots.insert(snapshot.to_owned(), self.now.clone())),
            Data::Restored => next.now.secrets = saved().secrets,
            Data::Rebuilt => next.now = saved(),
            Data::Lost => (next.now, next.snapshots, next.effects) = (self.new.clone(), [].into(), [].into()),
        }
        for fact in &row.gives {
            match fact.strip_prefix('!') {
                Some(fact) => next.now.facts.remove(fact),
                None => next.now.facts.insert(fact.clone()),
            };
        }
        next.effects.insert(name.to_owned());
        next
    }

    /// Notes that the cluster has acknowledged a Secret.
    pub fn acknowledge(&mut self, secret: String, period: Period) {
        self.now.secrets.insert(secret.clone());
        self.written.insert(secret, period);
    }

    /// Sets the Secrets back to those of a backup. Of those that were written while it was made, it has the `readable` ones.
    pub fn rewind(&mut self, backup: Period, readable: &BTreeSet<String>) {
        self.now.secrets.retain(|secret| {
            let write = self.written.get(secret).copied().unwrap_or_default();
            write.end < backup.begin || write.begin <= backup.end && readable.contains(secret)
        });
    }

    /// What is wrong if, of all Secrets that were written, these can be read.
    pub fn judge(&self, readable: &BTreeSet<String>) -> Option<String> {
        let lost: Vec<_> = self.now.secrets.difference(readable).collect();
        let returned: Vec<_> = readable.difference(&self.now.secrets).collect();
        (*readable != self.now.secrets).then(|| format!("lost: {lost:?}; not rewound: {returned:?}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Writes a Secret before each step, named by its number.
    fn after(steps: &str) -> Model {
        let rules = Rules::read().unwrap();
        steps.split(' ').fold(Model::new(rules.clusters["single"].facts.clone()), |mut model, step| {
            model.acknowledge(model.steps.len().to_string(), Period::default());
            model.after(step, rules.operation(step).unwrap())
        })
    }

    #[test]
    fn a_restore_rewinds_the_data_and_a_rebuild_the_node_too() {
        for (last, is_encrypted) in [("restore:a", true), ("rebuild:a", false)] {
            let model = after(&format!("snapshot:a encrypt snapshot:b {last}"));
            assert_eq!(model.now.facts.contains("encrypted"), is_encrypted);
            assert_eq!(model.judge(&["0".to_owned()].into()), None);
            assert_eq!(model.judge(&["1".to_owned()].into()).unwrap(), r#"lost: ["0"]; not rewound: ["1"]"#);
        }
    }

    #[test]
    fn a_backup_has_the_writes_from_before_it_and_none_from_after_it() {
        let mut model = Model::default();
        for (secret, begin, end) in [("before", 1, 9), ("in", 8, 11), ("out", 19, 22), ("after", 21, 23)] {
            model.acknowledge(secret.into(), Period { begin, end });
        }
        let readable = ["in", "after"].map(String::from).into();
        model.rewind(Period { begin: 10, end: 20 }, &readable);
        assert_eq!(model.judge(&readable).unwrap(), r#"lost: ["before"]; not rewound: ["after"]"#);
    }

    #[test]
    fn an_ending_follows_the_ways_out_of_unfinished_operations() {
        let endings = after("target-off rotation-start").endings(&Rules::read().unwrap());
        assert_eq!(endings[0], ["target-on", "rotation-finish", "disaster"]);
    }

    #[test]
    fn a_refused_step_has_no_effect() {
        let model = after("rotation-start encrypt");
        assert!(!model.now.facts.contains("encrypted") && !model.effects.contains("encrypt"));
        assert_eq!(model.steps.len(), 2);
    }
}
