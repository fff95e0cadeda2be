//! Evaluates the templates in variables, as far as the inventory alone allows.
//!
//! The templates are Jinja2. One that needs facts from a host, a lookup, or an Ansible filter that is not implemented
//! here cannot be evaluated.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use minijinja::value::{Object, ValueKind};
use minijinja::{Environment, Error, ErrorKind, UndefinedBehavior, Value};
use minijinja_contrib::pycompat;
use serde_json::Value as Json;

use super::variables::Variables;

/// The limit on chains of templates that refer to other templates. A longer chain may be endless.
const LONGEST_CHAIN: usize = 16;
/// The limits on the work of a template and the size of its result. A few short templates could otherwise fill the
/// memory.
const MAX_TEMPLATE_STEPS: u64 = 10_000;
const MAX_RESULT_BYTES: usize = 16 << 10;

/// The template engine, with a cache of results.
#[derive(Debug)]
pub struct Templates {
    environment: Environment<'static>,
    /// The results by host and variable. `None` marks an evaluation in progress, to detect cycles.
    results: Mutex<HashMap<(String, String), Option<Value>>>,
}

impl Default for Templates {
    fn default() -> Self {
        let mut environment = Environment::new();
        environment.set_undefined_behavior(UndefinedBehavior::Strict);
        environment.set_fuel(Some(MAX_TEMPLATE_STEPS));
        environment.set_unknown_method_callback(pycompat::unknown_method_callback);
        environment.add_filter("bool", |value: Value| is_true(&value.to_string()));
        environment.add_filter("ternary", |value: bool, yes: Value, no: Value| if value { yes } else { no });
        environment.add_filter("extract", |key: Value, from: Value, attribute: Option<Value>| {
            let found = from.get_item(&key)?;
            attribute.map_or(Ok(found.clone()), |attribute| found.get_item(&attribute))
        });
        Self { environment, results: Mutex::default() }
    }
}

/// Whether Ansible would treat a text as a template.
pub fn is_template(text: &str) -> bool {
    text.contains("{{") || text.contains("{%")
}

/// Whether Ansible's `bool` filter takes a text for true.
pub fn is_true(text: &str) -> bool {
    ["true", "yes", "on", "1"].contains(&text.to_lowercase().as_str())
}

fn failure(reason: &'static str) -> Error {
    Error::new(ErrorKind::InvalidOperation, reason)
}

/// Evaluates a template for a host. A template that is a single expression keeps the type of its value.
pub fn evaluate(variables: &Variables, template: &str, depth: usize) -> Result<Value, Error> {
    if depth > LONGEST_CHAIN {
        return Err(failure("the templates lead to too many others"));
    }
    let environment = &variables.known.templates.environment;
    let scope = || Value::from_object(Scope { variables: variables.clone(), depth });
    let expression = template.trim().strip_prefix("{{").and_then(|rest| rest.strip_suffix("}}"));
    let expression = expression.map(|text| text.trim_start_matches('-').trim_end_matches('-'));
    let value = match expression.and_then(|text| environment.compile_expression(text).ok()) {
        Some(expression) => expression.eval(scope())?,
        None => environment.render_str(template, scope())?.into(),
    };
    match value.kind() {
        ValueKind::Undefined => Err(failure("it is not defined")),
        _ if value.as_str().is_some_and(|text| text.len() > MAX_RESULT_BYTES) => {
            Err(failure("the text is too long"))
        }
        _ => Ok(value),
    }
}

/// The names that a template can use.
#[derive(Debug)]
struct Scope {
    variables: Variables,
    depth: usize,
}

impl Object for Scope {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        let (name, host) = (key.as_str()?, &self.variables.host);
        match name {
            "inventory_hostname" => Some(Value::from(host.as_str())),
            "inventory_hostname_short" => host.split('.').next().map(Value::from),
            "group_names" => {
                let groups = self.variables.known.resolved.groups.get(host)?;
                Some(groups.iter().map(String::as_str).map(Value::from).collect())
            }
            "groups" => Some(Value::from_object(Groups(self.variables.clone()))),
            "hostvars" => {
                Some(Value::from_object(Hosts { variables: self.variables.clone(), depth: self.depth }))
            }
            _ => self.variable(name),
        }
    }
}

impl Scope {
    fn variable(&self, name: &str) -> Option<Value> {
        let variable = self.variables.find(name)?;
        let key = (self.variables.host.clone(), name.to_owned());
        let results =
            || self.variables.known.templates.results.lock().unwrap_or_else(PoisonError::into_inner);
        match results().get(&key) {
            Some(Some(value)) => return Some(value.clone()),
            Some(None) => return Some(failure("the template contains itself").into()),
            None => {}
        }
        results().insert(key.clone(), None);
        let value = self.of_json(&variable.value);
        results().insert(key, Some(value.clone()));
        Some(value)
    }

    fn of_json(&self, json: &Json) -> Value {
        match json {
            Json::Null => Value::from(()),
            Json::Bool(value) => Value::from(*value),
            Json::Number(number) => number.as_i64().map_or_else(|| Value::from(number.as_f64()), Value::from),
            Json::String(text) if is_template(text) => {
                evaluate(&self.variables, text, self.depth + 1).unwrap_or_else(Value::from)
            }
            Json::String(text) => Value::from(text.as_str()),
            Json::Array(items) => items.iter().map(|item| self.of_json(item)).collect(),
            Json::Object(fields) => {
                Value::from_pairs(fields.iter().map(|(name, field)| (name.as_str(), self.of_json(field))))
            }
        }
    }
}

/// `groups`: the hosts of each group.
#[derive(Debug)]
struct Groups(Variables);

impl Object for Groups {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        let members = self.0.known.resolved.members.get(key.as_str()?)?;
        Some(members.iter().map(String::as_str).map(Value::from).collect())
    }
}

/// `hostvars`: the variables of each host.
#[derive(Debug)]
struct Hosts {
    variables: Variables,
    depth: usize,
}

impl Object for Hosts {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        let host = key.as_str()?;
        let known = &self.variables.known;
        known
            .resolved
            .groups
            .contains_key(host)
            .then(|| Value::from_object(Scope { variables: known.variables_of(host), depth: self.depth }))
    }
}

/// Converts a result to JSON. Returns `None` if it has no JSON form or is too large.
pub fn to_json(value: &Value) -> Option<Json> {
    let mut budget = MAX_RESULT_BYTES;
    json_within(value, &mut budget)
}

fn json_within(value: &Value, budget: &mut usize) -> Option<Json> {
    *budget = budget.checked_sub(1 + value.as_str().map_or(0, str::len))?;
    match value.kind() {
        ValueKind::None => Some(Json::Null),
        ValueKind::Bool => Some(value.is_true().into()),
        ValueKind::Number => match value.as_i64().filter(|_| value.is_integer()) {
            Some(number) => Some(number.into()),
            None => f64::try_from(value.clone()).ok().map(Json::from),
        },
        ValueKind::String => value.as_str().map(Json::from),
        ValueKind::Seq | ValueKind::Iterable => {
            value.try_iter().ok()?.map(|item| json_within(&item, budget)).collect()
        }
        ValueKind::Map => {
            let field =
                |key: Value| Some((key.to_string(), json_within(&value.get_item(&key).ok()?, budget)?));
            value.try_iter().ok()?.map(field).collect::<Option<_>>().map(Json::Object)
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::inventory::{Inventory, Layer, Variable};
    use super::super::variables::Known;
    use super::*;

    fn layer(variables: Json) -> Layer {
        let Json::Object(fields) = variables else { panic!() };
        let variable = |value| Arc::new(Variable { value, place: Some(String::new()) });
        fields.into_iter().map(|(name, value)| (name, variable(value))).collect()
    }

    #[track_caller]
    fn check(template: &str, expected: Json) {
        let mut inventory = Inventory::default();
        inventory
            .add_hosts("cp1", "kube_control_plane", layer(json!({ "ansible_host": "192.0.2.11" })), "")
            .unwrap();
        inventory
            .add_hosts("cp2", "kube_control_plane", layer(json!({ "ansible_host": "192.0.2.12" })), "")
            .unwrap();
        inventory.group("all").inline = layer(json!({
            "vip": "192.0.2.10", "port": 8443, "flag": "yes", "chain": "{{ vip }}", "longer": "{{ chain }}:{{ port }}",
            "circle": "{{ circle }}", "one": "{{ two }}", "two": "{{ one }}", "list": ["a", "{{ vip }}"],
            "laugh0": "xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx",
            "laugh1": "{{ laugh0 }}".repeat(200), "laugh2": "{{ laugh1 }}".repeat(200),
        }));
        let known = Known::new(inventory.resolve().unwrap(), Layer::new());
        let found = evaluate(&known.variables_of("cp1"), template, 0).ok().and_then(|value| to_json(&value));
        assert_eq!(found.unwrap_or_default(), expected, "{template}");
    }

    #[test]
    fn what_the_inventory_says_is_computed() {
        check("{{ vip }}:6443", json!("192.0.2.10:6443"));
        check("{{ port }}", json!(8443));
        check("{{ longer }}", json!("192.0.2.10:8443"));
        check("{{ list }}", json!(["a", "192.0.2.10"]));
        check("{{ hostvars['cp2'].ansible_host }}", json!("192.0.2.12"));
        check("{{ hostvars[groups['kube_control_plane'][0]]['ansible_host'] }}", json!("192.0.2.11"));
        check(
            "{{ groups['kube_control_plane'] | map('extract', hostvars, 'ansible_host') | list }}",
            json!(["192.0.2.11", "192.0.2.12"]),
        );
        check("{% if flag | bool %}on{% else %}off{% endif %}", json!("on"));
        check("{{ missing | default(vip) }}", json!("192.0.2.10"));
        check("{{ longer.split(':')[0] }}", json!("192.0.2.10"));
        check("{{ ('kube_control_plane' in group_names) | ternary(inventory_hostname, '') }}", json!("cp1"));
        check("{{ vip }}{{ port }}", json!("192.0.2.108443"));
    }

    #[test]
    fn everything_else_has_no_value() {
        for template in [
            "{{ missing }}",
            "{{ ansible_default_ipv4.address }}",
            "{{ lookup('env', 'HOME') }}",
            "{{ vip | ansible.utils.ipaddr }}",
            "{{ circle }}",
            "{{ one }}",
            "{{ circle | default('x') }}",
            "{{ hostvars['w9'].ip }}",
            "{{ vip",
            "{{ laugh2 }}",
        ] {
            check(template, Json::Null);
        }
    }
}
