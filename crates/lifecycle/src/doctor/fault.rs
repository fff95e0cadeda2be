//! The findings of rules.

use host::Code;
use serde::{Deserialize, Serialize};

use super::advice::{Step, render_steps};
use super::fix::Fix;
use super::part::Part;

/// How a fault relates to other faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Weight {
    /// A root cause, from which other faults may follow.
    Cause,
    /// A symptom. It counts as a cause only if no other fault explains it.
    Effect,
    /// Everything works, but the administrator should know about this.
    Note,
}

/// One thing that a rule has found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
pub struct Fault {
    pub code: Code,
    pub part: Part,
    pub weight: Weight,
    /// The affected node; `None` for the whole cluster.
    pub node: Option<String>,
    pub message: String,
    /// The evidence.
    pub seen: Vec<String>,
    /// What to do, in this order.
    pub steps: Vec<Step>,
    /// The automatic fix, if the repair needs no judgement.
    pub fix: Option<Fix>,
    /// Whether the fault is only that something responds too late, which is all that load can explain.
    pub is_slowness: bool,
}

impl Fault {
    fn new(weight: Weight, part: Part, code: Code, message: String) -> Self {
        Self {
            code,
            part,
            weight,
            node: None,
            message,
            seen: Vec::new(),
            steps: Vec::new(),
            fix: None,
            is_slowness: false,
        }
    }

    pub(super) fn cause(part: Part, code: Code, message: impl Into<String>) -> Self {
        Self::new(Weight::Cause, part, code, message.into())
    }

    pub(super) fn effect(part: Part, code: Code, message: impl Into<String>) -> Self {
        Self::new(Weight::Effect, part, code, message.into())
    }

    pub(super) fn note(part: Part, code: Code, message: impl Into<String>) -> Self {
        Self::new(Weight::Note, part, code, message.into())
    }

    pub(super) fn on(self, node: &str) -> Self {
        Self { node: Some(node.to_owned()), ..self }
    }

    pub(super) fn seen(mut self, evidence: impl Into<String>) -> Self {
        self.seen.push(evidence.into());
        self
    }

    pub(super) fn seen_if(mut self, evidence: Option<String>) -> Self {
        self.seen.extend(evidence);
        self
    }

    pub(super) fn slowness_if(self, is_slowness: bool) -> Self {
        Self { is_slowness, ..self }
    }

    pub(super) fn advise(mut self, step: Step) -> Self {
        self.steps.push(step);
        self
    }

    pub(super) fn advise_all(self, steps: impl IntoIterator<Item = Step>) -> Self {
        steps.into_iter().fold(self, Self::advise)
    }

    pub(super) fn repair(self, text: impl Into<String>, command: impl Into<String>) -> Self {
        self.advise(Step::repair(text, command))
    }

    pub(super) fn inspect(self, text: impl Into<String>, command: impl Into<String>) -> Self {
        self.advise(Step::inspection(text, command))
    }

    pub(super) fn decide(self, text: impl Into<String>) -> Self {
        self.advise(Step::decision(text))
    }

    pub(super) fn repaired_by(self, fix: Fix) -> Self {
        Self { fix: Some(fix), ..self }
    }

    /// The steps in words, one on each line.
    pub fn help(&self) -> Option<String> {
        (!self.steps.is_empty()).then(|| render_steps(&self.steps))
    }

    /// Whether something is broken.
    pub fn is_error(&self) -> bool {
        self.weight != Weight::Note
    }

    /// Whether another fault may follow from this one.
    pub(super) fn explains(&self, other: &Self) -> bool {
        let is_near = self.node.is_none() || other.node.is_none() || self.node == other.node;
        let is_below =
            other.part.needs(self.part) || (other.part == self.part && self.weight == Weight::Cause);
        self.is_error() && other.weight == Weight::Effect && is_near && is_below
    }
}
