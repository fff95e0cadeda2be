//! The variables that a host has, with what their templates say.

use std::collections::{BTreeSet, HashSet};
use std::sync::{Arc, Mutex, PoisonError};

use host::diagnostic::Fault;
use serde_json::Value;

use super::inventory::{Layer, Settled, Variable};
use super::template::{self, Templates};
use crate::draft::foreign::{mentions, text};

/// How the values of Ansible's vault begin.
const VAULT: &str = "$ANSIBLE_VAULT";

/// Everything that is known of all hosts.
#[derive(Debug)]
pub struct Known {
    pub settled: Settled,
    /// What Kubespray has for variables that nobody sets.
    defaults: Layer,
    pub(super) templates: Templates,
    /// Variables that somebody has asked for.
    taken: Mutex<HashSet<usize>>,
    /// Variables of which something is missing, with the reason.
    lost: Mutex<BTreeSet<(Option<String>, String)>>,
}

/// The variables of a host.
#[derive(Clone, Debug)]
pub struct Variables {
    pub known: Arc<Known>,
    pub host: String,
}

/// The value of a variable.
#[derive(Clone, Debug, PartialEq)]
pub struct VariableValue {
    pub value: Value,
    pub place: Option<String>,
}

impl Known {
    pub fn new(settled: Settled, defaults: Layer) -> Arc<Self> {
        let (taken, lost) = (Mutex::default(), Mutex::default());
        Arc::new(Self { settled, defaults, templates: Templates::default(), taken, lost })
    }

    /// The variables of a host.
    pub fn variables_of(self: &Arc<Self>, host: &str) -> Variables {
        Variables { known: self.clone(), host: host.to_owned() }
    }

    /// The hosts of groups, in the order in which they are named.
    pub fn hosts_of(&self, groups: &[&str]) -> Vec<String> {
        let all = groups.iter().filter_map(|group| self.settled.members.get(*group)).flatten();
        let mut known = HashSet::new();
        all.filter(|host| known.insert(*host)).cloned().collect()
    }

    /// What is missing, because only Ansible can compute or decrypt it.
    pub fn lost(&self) -> Vec<Fault> {
        let lost = std::mem::take(&mut *self.lost.lock().unwrap_or_else(PoisonError::into_inner));
        lost.into_iter().map(|(place, message)| Fault { place, message, suggestion: None }).collect()
    }

    /// Where a name or a flag stands among the variables.
    pub fn place_of(&self, word: &str) -> Option<String> {
        let variables = self.settled.layers.values().flatten().flat_map(|layer| layer.iter());
        let places = variables.filter(|(_, variable)| mentions(&variable.value, word));
        places.filter_map(|(_, variable)| variable.place.clone()).min()
    }

    /// Variables of these hosts that nobody has asked for, each once, with the first host that has it.
    pub fn rest<'a>(&'a self, hosts: &'a [String]) -> Vec<(&'a str, &'a str, &'a Variable)> {
        let taken = self.taken.lock().unwrap_or_else(PoisonError::into_inner);
        let (mut seen, mut rest) = (HashSet::new(), Vec::new());
        for (host, layers) in hosts.iter().filter_map(|host| Some((host, self.settled.layers.get(host)?))) {
            for (depth, layer) in layers.iter().enumerate() {
                for (name, variable) in layer.iter() {
                    let number = number(variable);
                    // Others that count more may say something else.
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

/// Tells variables apart that say the same.
fn number(variable: &Arc<Variable>) -> usize {
    Arc::as_ptr(variable).addr()
}

impl Variables {
    /// What somebody has set, and the value that Kubespray has otherwise.
    pub(super) fn find(&self, name: &str) -> Option<&Arc<Variable>> {
        let layers = self.known.settled.layers.get(&self.host).into_iter().flatten();
        let found =
            layers.rev().find_map(|layer| layer.get(name)).or_else(|| self.known.defaults.get(name))?;
        self.known.taken.lock().unwrap_or_else(PoisonError::into_inner).insert(number(found));
        Some(found)
    }

    /// Takes a variable. What only Ansible can compute is missing in it, and told later.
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

    /// The same, if somebody has set it.
    pub fn own(&self, name: &str) -> Option<VariableValue> {
        self.take(name).filter(|found| found.place.is_some())
    }

    /// Takes a single value.
    pub fn text(&self, name: &str) -> Option<String> {
        text(&self.take(name)?.value)
    }

    /// Whether a switch is on, as Ansible's filter `bool` understands it.
    pub fn is_on(&self, name: &str) -> bool {
        self.text(name).is_some_and(|text| template::is_true(&text))
    }

    /// A value without what only Ansible knows.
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
