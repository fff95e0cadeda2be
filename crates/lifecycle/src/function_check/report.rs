//! The verdict on a node: what a smoke test has found, and what that means after an operation.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::function::FunctionWeight;
use super::trial_pod::{LACKS_IMAGE, NOT_ADMITTED};
use super::{Function, FunctionDepth};

/// The result of trying one function. Each text is the evidence or the reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FunctionOutcome {
    Works,
    Fails(String),
    /// The attempt has failed, and a network policy can explain that.
    MayBeDenied(String),
    /// Something that may pass has prevented the attempt, such as an API server that is down.
    Unknown(String),
    /// The attempt is not allowed or not possible here, however often it is repeated.
    NotTried(String),
}

impl FunctionOutcome {
    /// The outcome in words, with the reason after a colon; `None` if the function works.
    pub fn sentence(&self, function: &Function) -> Option<String> {
        let (working, failing) = (function.success(), function.failure());
        match self {
            Self::Works => None,
            Self::Fails(reason) | Self::MayBeDenied(reason) => Some(format!("{failing}: {reason}")),
            Self::Unknown(reason) | Self::NotTried(reason) => {
                Some(format!("the smoke test could not check whether {working}: {reason}"))
            }
        }
    }
}

/// The outcomes on one node. A function is missing if it does not apply to the node, or if it needs a Pod that has not started.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FunctionReport(BTreeMap<Function, FunctionOutcome>);

/// What an operation says about a node at its end. Both lists are empty only if Pods, Services and DNS were tried and work, and
/// nothing else has got worse.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FunctionFindings {
    /// What does not work, unless it did not work before either.
    pub errors: Vec<String>,
    /// What did not work before either, or could not be tried.
    pub warnings: Vec<String>,
}

impl FunctionReport {
    /// The report of an attempt that something has prevented as a whole.
    pub fn unknown(depth: FunctionDepth, reason: &str) -> Self {
        Self::all(depth, &FunctionOutcome::Unknown(reason.into()))
    }

    /// The report of a check that is not possible at all.
    pub fn not_tried(depth: FunctionDepth, reason: &str) -> Self {
        Self::all(depth, &FunctionOutcome::NotTried(reason.into()))
    }

    fn all(depth: FunctionDepth, outcome: &FunctionOutcome) -> Self {
        let with_pod = (depth == FunctionDepth::WithPod).then_some(Function::PodStart);
        let functions = [Function::Service, Function::Dns].into_iter().chain(with_pod);
        functions.map(|function| (function, outcome.clone())).collect()
    }

    /// Only the functions that work, and that can be expected of a similar node too.
    pub fn working(&self) -> Self {
        let is_general =
            |it: &&Function| matches!(it.weight(), FunctionWeight::Required | FunctionWeight::Kept);
        self.successes().filter(is_general).map(|it| (it.clone(), FunctionOutcome::Works)).collect()
    }

    pub(super) fn successes(&self) -> impl Iterator<Item = &Function> {
        self.iter().filter(|(_, outcome)| **outcome == FunctionOutcome::Works).map(|(function, _)| function)
    }

    /// The functions that fail, each with a sentence that has the evidence.
    pub fn failures(&self) -> impl Iterator<Item = (&Function, String)> {
        let failing = self.iter().filter(|(_, outcome)| matches!(outcome, FunctionOutcome::Fails(_)));
        failing.filter_map(|(function, outcome)| Some((function, outcome.sentence(function)?)))
    }

    /// The first [vital](Function::is_vital) function that fails.
    pub fn first_fault(&self) -> Option<&Function> {
        self.failures().map(|(function, _)| function).find(|function| function.is_vital())
    }

    /// Whether a new Pod has started.
    pub fn has_started_pod(&self) -> bool {
        self.outcome(&Function::PodStart) == Some(&FunctionOutcome::Works)
    }

    /// Why the start of a Pod could not be tried, unless that has been so before.
    pub fn new_obstacle(&self, before: &Self) -> Option<String> {
        let outcome =
            self.outcome(&Function::PodStart).filter(|it| matches!(it, FunctionOutcome::Unknown(_)))?;
        outcome.sentence(&Function::PodStart).filter(|_| before.outcome(&Function::PodStart) != Some(outcome))
    }

    /// Counts it as a failure if the Pod is not admitted or lacks its image, as a setting can cause. A node may be full for other reasons.
    pub fn with_rejected_pod_as_failure(mut self) -> Self {
        if let Some(FunctionOutcome::NotTried(reason)) = self.outcome(&Function::PodStart)
            && [LACKS_IMAGE, NOT_ADMITTED].iter().any(|start| reason.starts_with(start))
        {
            self.0.insert(Function::PodStart, FunctionOutcome::Fails(reason.clone()));
        }
        self
    }

    /// Adds the outcomes of `other` for the functions that this report lacks.
    pub fn or(self, other: &Self) -> Self {
        other.0.clone().into_iter().chain(self.0).collect()
    }

    /// The functions with their outcomes, in the order in which to investigate.
    pub fn iter(&self) -> impl Iterator<Item = (&Function, &FunctionOutcome)> {
        self.0.iter()
    }

    pub(crate) fn outcome(&self, function: &Function) -> Option<&FunctionOutcome> {
        self.0.get(function)
    }

    /// Lists what of Pods, Services and DNS is neither known to work nor to fail, as `whether ...: REASON`. Functions with the same reason share a line.
    pub fn unseen(&self) -> Vec<String> {
        let mut by_reason: Vec<(&String, Vec<String>)> = Vec::new();
        for (function, outcome) in self.iter().filter(|(it, _)| it.weight() == FunctionWeight::Required) {
            use FunctionOutcome::{MayBeDenied, NotTried, Unknown};
            let (MayBeDenied(reason) | Unknown(reason) | NotTried(reason)) = outcome else { continue };
            match by_reason.iter_mut().find(|(known, _)| *known == reason) {
                Some((_, clauses)) => clauses.push(function.success()),
                None => by_reason.push((reason, vec![function.success()])),
            }
        }
        by_reason
            .iter()
            .map(|(reason, clauses)| format!("whether {}: {reason}", clauses.join(" and ")))
            .collect()
    }

    /// The outcome in this earlier report that a new one is compared with. No policy denies a node its own Pods, so its query may have
    /// worked only because a name server ran there, which a drain or a rollout has since moved.
    pub(super) fn comparable(&self, function: &Function, now: &FunctionOutcome) -> Option<&FunctionOutcome> {
        let may_have_moved = *function == Function::Dns && matches!(now, FunctionOutcome::MayBeDenied(_));
        self.outcome(function).filter(|former| !may_have_moved || **former != FunctionOutcome::Works)
    }

    /// Compares this report with the one from before an operation, which is empty if nothing is known of that time.
    pub fn findings(&self, before: &Self) -> FunctionFindings {
        use FunctionOutcome::{Fails, MayBeDenied, Unknown, Works};
        let (mut findings, mut doubts) = (FunctionFindings::default(), Self::default());
        for (function, outcome) in self.iter() {
            let Some(sentence) = outcome.sentence(function) else { continue };
            let former = before.comparable(function, outcome);
            if function.weight() != FunctionWeight::Required {
                match (function.weight(), outcome, former) {
                    (FunctionWeight::Informative, ..) => {}
                    (_, Fails(_) | Unknown(_), Some(Works)) => findings.errors.push(sentence),
                    (_, _, Some(Works)) => findings.warnings.push(sentence),
                    (_, Fails(_), None)
                        if matches!(function, Function::DaemonSet(_) | Function::CgroupDriver) =>
                    {
                        findings.warnings.push(sentence);
                    }
                    _ => {}
                }
                continue;
            }
            match (outcome, former) {
                (Fails(_), Some(Fails(_) | MayBeDenied(_))) => {
                    findings.warnings.push(format!("already before the change, {sentence}"))
                }
                // Some networks lose only the node's own datagrams, which matters just for Pods on the host's network.
                (Fails(_), None | Some(Unknown(_)))
                    if *function == Function::Dns && self.outcome(&Function::PodDns) == Some(&Works) =>
                {
                    findings.warnings.push(format!("for Pods on the host's network, {sentence}"));
                }
                (Fails(_), _) | (MayBeDenied(_) | Unknown(_), Some(Works)) => findings.errors.push(sentence),
                _ => _ = doubts.0.insert(function.clone(), outcome.clone()),
            }
        }
        findings.warnings.extend(doubts.unseen().iter().map(|line| format!("it was not checked {line}")));
        findings
    }
}

impl FromIterator<(Function, FunctionOutcome)> for FunctionReport {
    fn from_iter<I: IntoIterator<Item = (Function, FunctionOutcome)>>(outcomes: I) -> Self {
        Self(outcomes.into_iter().collect())
    }
}
