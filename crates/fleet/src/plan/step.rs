//! The steps of a plan.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::Action;
use crate::observed::drift::Difference;

/// One thing to do on one host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    /// The name of the host in the cluster file.
    pub host: String,
    /// What is done on the host.
    pub action: Action,
    /// The entry of the field `manifests` that the step is for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entry: Option<String>,
    /// The values that the step changes, for actions that list them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<Difference>,
}

impl Step {
    /// Creates a step without a list of changes.
    pub fn new(host: &str, action: Action) -> Self {
        Self { host: host.into(), action, entry: None, changes: Vec::new() }
    }

    /// The action whose place in a run this step has. A node that is `down` is removed before the add-ons change, because they may
    /// wait for it. Other nodes leave afterwards, because a changed add-on may be what lets them be drained.
    pub(crate) fn place(&self, down: &BTreeSet<String>) -> Action {
        match self.action {
            Action::Remove if down.contains(&self.host) => Action::FinishRemoval,
            // The steps of `manifests` have an order of their own.
            Action::RemoveManifests => Action::ApplyManifests,
            action => action,
        }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(entry) = &self.entry {
            return write!(f, "{}: {entry}", self.action);
        }
        match self.changes.as_slice() {
            [] => write!(f, "{}", self.action),
            changes => {
                let drain = self.action.drains().then(|| "drain the node".to_owned());
                let parts = drain.into_iter().chain(changes.iter().map(ToString::to_string));
                f.write_str(&parts.collect::<Vec<_>>().join("; "))
            }
        }
    }
}
