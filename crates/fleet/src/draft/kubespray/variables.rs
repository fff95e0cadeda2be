//! Looks up the variables of a host and evaluates their templates.

use std::collections::{BTreeSet, HashSet};
use std::sync::{Arc, Mutex, PoisonError};

use host::diagnostic::Fault;
use serde_json::Value;

use super::inventory::{Layer, ResolvedInventory, Variable};
use super::template::{self, Templates};
use crate::draft::foreign::{mentions, text};

/// The prefix of values that are encrypted with Ansible Vault.
const VAULT: &str = "$ANSIBLE_VAULT";

/// The variables of all hosts, and which of them were used.
#[derive(Debug)]
pub struct Known {
    pub resolved: ResolvedInventory,
    /// Kubespray's defaults for variables that are not set.
    defaults: Layer,
    pub(super) templates: Templates,
    /// The variables that were looked up, by identity.
    taken: Mutex<HashSet<usize>>,
    /// The position and note for each variable that could not be fully resolved.
    lost: Mutex<BTreeSet<(Option<String>, String)>>,
}

/// A view of the variables of one host.
#[derive(Clone, Debug)]
pub struct Variables {
    pub known: Arc<Known>,
    pub host: String,
}

/// The resolved value of a variable, and where it is set.
#[derive(Clone, Debug, PartialEq)]
pub struct VariableValue {
    pub value: Value,
    pub place: Option<String>,
}

impl Known {
    pub fn new(resolved: ResolvedInventory, defaults: Layer) -> Arc<Self> {
        let (taken, lost) = (Mutex::default(), Mutex::default());
        Arc::new(Self { resolved, defaults, templates: Templates::default(), taken, lost })
    }

    pub fn variables_of(self: &Arc<Self>, host: &str) -> Variables {
        Variables { known: self.clone(), host: host.to_owned() }
    }

    /// Returns the hosts of these groups, in the order in which they are listed.
    pub fn hosts_of(&self, groups: &[&str]) -> Vec<String> {
        let all = groups.iter().filter_map(|group| self.resolved.members.get(*group)).flatten();
        let mut known = HashSet::new();
        all.filter(|host| known.insert(*host)).cloned().collect()
    }

    /// Returns notes for the values that are missing because only Ansible can evaluate or decrypt them.
    pub fn lost(&self) -> Vec<Fault> {
        let lost = std::mem::take(&mut *self.lost.lock().unwrap_or_else(PoisonError::into_inner));
        lost.into_iter().map(|(place, message)| Fault { place, message, suggestion: None }).collect()
    }

    /// Returns the position of a variable whose value contains this name or flag.
    pub fn place_of(&self, word: &str) -> Option<String> {
        let variables = self.resolved.layers.values().flatten().flat_map(|layer| layer.iter());
        let places = variables.filter(|(_, variable)| mentions(&variable.value, word));
        places.filter_map(|(_, variable)| variable.place.clone()).min()
    }

    /// Returns the variables of these hosts that were never looked up, each once, with the first host that has it.
    pub fn rest<'a>(&'a self, hosts: &'a [String]) -> Vec<(&'a str, &'a str, &'a Variable)> {
        let taken = self.taken.lock().unwrap_or_else(PoisonError::into_inner);
        let (mut seen, mut rest) = (HashSet::new(), Vec::new());
        for (host, layers) in hosts.iter().filter_map(|host| Some((host, self.resolved.layers.get(host)?))) {
            for (depth, layer) in layers.iter().enumerate() {
                for (name, variable) in layer.iter() {
                    let number = number(variable);
                    // Skip a variable that a later layer overrides.
                    let counts = || layers.iter().skip(depth + 1).all(|later| !later.contains_key(name));
                    if !taken.contains(&number) && !seen.contains(&number) && counts() {
                        seen.insert(number);
                        rest.push((host.as_str(), name.as_str(), &**variable));
                    }
                }
            }
        }
        rest
    }
}

/// Returns the identity of a variable, which distinguishes variables with equal values.
fn number(variable: &Arc<Variable>) -> usize {
    Arc::as_ptr(variable).addr()
}

impl Variables {
    /// Returns the variable that applies to the host, or else Kubespray's default, and marks it as used.
    pub(super) fn find(&self, name: &str) -> Option<&Arc<Variable>> {
        let layers = self.known.resolved.layers.get(&self.host).into_iter().flatten();
        let found =
            layers.rev().find_map(|layer| layer.get(name)).or_else(|| self.known.defaults.get(name))?;
        self.known.taken.lock().unwrap_or_else(PoisonError::into_inner).insert(number(found));
        Some(found)
    }

    /// Returns the resolved value of a variable. Parts that only Ansible can compute are left out and reported later.
    pub fn take(&self, name: &str) -> Option<VariableValue> {
        let variable = self.find(name)?;
        let mut reasons = BTreeSet::new();
        let value = self.resolve(&variable.value, &mut reasons);
        let lost = reasons.iter().map(|reason| (variable.place.clone(), format!("{name} {reason}")));
        self.known.lost.lock().unwrap_or_else(PoisonError::into_inner).extend(lost);
        let is_nothing = |value: &Value| value.is_null() || value == "";
        value
            .filter(|value| !is_nothing(value))
            .map(|value| VariableValue { value, place: variable.place.clone() })
    }

    /// Like [`Self::take`], but ignores Kubespray's defaults.
    pub fn own(&self, name: &str) -> Option<VariableValue> {
        self.take(name).filter(|found| found.place.is_some())
    }

    /// Takes a scalar variable as text.
    pub fn text(&self, name: &str) -> Option<String> {
        text(&self.take(name)?.value)
    }

    /// Whether a switch is on, as Ansible's filter `bool` understands it.
    pub fn is_on(&self, name: &str) -> bool {
        self.text(name).is_some_and(|text| template::is_true(&text))
    }

    /// Evaluates the templates in a value. Drops the parts that only Ansible can compute, and adds the reasons to
    /// `reasons`.
    fn resolve(&self, value: &Value, reasons: &mut BTreeSet<&'static str>) -> Option<Value> {
        match value {
            Value::String(text) if text.starts_with(VAULT) => {
                reasons.insert("is encrypted, and missing in the new file");
                None
            }
            Value::String(text) if template::is_template(text) => {
                let found =
                    template::evaluate(self, text, 0).ok().and_then(|value| template::to_json(&value));
                if found.is_none() {
                    reasons.insert("has a value that only Ansible can compute");
                }
                found
            }
            Value::Array(items) => {
                Some(items.iter().filter_map(|item| self.resolve(item, reasons)).collect())
            }
            Value::Object(fields) => Some(Value::Object(
                fields
                    .iter()
                    .filter_map(|(name, it)| Some((name.clone(), self.resolve(it, reasons)?)))
                    .collect(),
            )),
            other => Some(other.clone()),
        }
    }
}
