//! Redacts documents whose fields are known.

use cluster::artifacts::object::LAST_APPLIED;
use serde_json::{Map, Value};

use super::known::Known;
use super::names::is_telling;
use super::{Cover, REST, arguments, file, line};

/// Fields whose values are secrets.
const COVERED: [&str; 7] = [
    "bootstrapTokens",
    "certificate-authority-data",
    "certificateKey",
    "managedFields",
    "password",
    "tlsBootstrapToken",
    "token",
];
/// Free-form maps, which may contain anything.
const FREE: [&str; 3] = ["options", "staticPodURLHeader", "volumeAttributes"];
/// Lists of names and values whose values are secrets, whatever their names are.
const VARIABLES: [&str; 3] = ["env", "extraEnvs", "httpHeaders"];
/// Fields that change with every renewal, which must not look like a changed setting.
const RENEWED: [&str; 2] = ["client-certificate-data", "client-key-data"];
/// The annotation domains whose meaning is known. `kubectl apply`'s annotation is an exception, because it contains whole
/// objects.
const ANNOTATIONS: [&str; 3] = ["k8s.io/", "kubernetes.io/", "kubewright.dev/"];

/// Redacts the secrets of documents.
pub(super) struct Cleaner {
    pub cover: Cover,
}

impl Cleaner {
    /// A document without its secrets.
    pub fn document(&self, known: Known, document: &Value) -> Value {
        match (known, document) {
            (Known::Texts, Value::Object(fields)) => {
                let text = |(name, value): (&String, &Value)| {
                    let shown = value.as_str().map(|text| file(name, text, self.cover));
                    (name.clone(), shown.unwrap_or_else(|| self.cover.value(value)))
                };
                let data = fields.get("data").and_then(Value::as_object);
                let texts: Map<String, Value> = data.into_iter().flatten().map(text).collect();
                let rest = fields
                    .iter()
                    .filter(|(name, _)| !["apiVersion", "data", "kind"].contains(&name.as_str()));
                let rest: Map<String, Value> =
                    rest.map(|(name, value)| (name.clone(), self.cover.value(value))).collect();
                Value::Object([("data".to_owned(), texts.into())].into_iter().chain(rest).collect())
            }
            _ => self.value(known, document),
        }
    }

    fn value(&self, known: Known, value: &Value) -> Value {
        match value {
            Value::Object(fields) => self.object(known, fields),
            Value::Array(items) => match known.item() {
                Some(item) => items.iter().map(|value| self.value(item, value)).collect(),
                None => self.cover.value(value),
            },
            Value::String(text) if known.is_text() => self.cover.partly(text, line::value(text)).into(),
            Value::String(_) => self.cover.value(value),
            Value::Null | Value::Bool(_) | Value::Number(_) => value.clone(),
        }
    }

    fn object(&self, known: Known, fields: &Map<String, Value>) -> Value {
        let (mut shown, mut rest) = (Map::new(), Map::new());
        for (name, value) in fields {
            if RENEWED.contains(&name.as_str()) {
                shown.insert(name.clone(), self.cover.over("").into());
                continue;
            }
            let Some(below) = known.field(name) else {
                rest.insert(name.clone(), value.clone());
                continue;
            };
            let value = match (name.as_str(), value) {
                (name, _) if COVERED.contains(&name) => self.cover.value(value),
                (name, Value::Object(_)) if FREE.contains(&name) => self.cover.value(value),
                ("command" | "args", Value::Array(words)) => {
                    arguments::clean(words, arguments::is_known(fields), self.cover)
                }
                ("annotations", Value::Object(all)) => self.annotations(all),
                (name, Value::Array(all)) if VARIABLES.contains(&name) => {
                    all.iter().map(|variable| self.variable(below, variable)).collect()
                }
                ("value", Value::String(text)) => {
                    let name = fields.get("name").and_then(Value::as_str).unwrap_or_default();
                    arguments::value(name, text, self.cover).into()
                }
                _ => self.value(below, value),
            };
            shown.insert(name.clone(), value);
        }
        if !rest.is_empty() {
            // The name of an unknown field may be a secret too.
            shown.insert(REST.into(), self.cover.value(&Value::Object(rest)));
        }
        Value::Object(shown)
    }

    fn variable(&self, known: Known, variable: &Value) -> Value {
        let mut variable = variable.clone();
        let value = variable.get_mut("value").map(Value::take);
        let mut shown =
            known.item().map_or_else(|| self.cover.value(&variable), |item| self.value(item, &variable));
        if let Some(value) = value {
            shown["value"] = self.cover.value(&value);
        }
        shown
    }

    fn annotations(&self, all: &Map<String, Value>) -> Value {
        let shown = |(name, value): (&String, &Value)| {
            let domain = name.split_inclusive('/').next().unwrap_or_default();
            let is_known = ANNOTATIONS.iter().any(|known| domain.ends_with(known)) && name != LAST_APPLIED;
            let value = match value {
                Value::String(text) if is_known && !is_telling(name) => {
                    self.cover.partly(text, line::value(text)).into()
                }
                other => self.cover.value(other),
            };
            (name.clone(), value)
        };
        Value::Object(all.iter().map(shown).collect())
    }
}
