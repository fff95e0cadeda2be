//! The one place that redacts secrets from files, objects and logs.
//!
//! The format of a text decides what is shown:
//!
//! - a document with a known schema: its known fields, except for those that hold secrets;
//! - a file with one setting per line: its known settings;
//! - a file of an unknown format: nothing;
//! - a log: everything but words that look like a secret or follow the name of one. In doubt, more is redacted.

mod arguments;
mod below;
mod document;
mod known;
mod line;
mod names;
mod settings;

#[cfg(test)]
mod tests;

use aws_lc_rs::digest::{SHA256, digest};
use serde_json::{Map, Value};

use document::Cleaner;
use known::Known;
pub use line::{text, value};

/// The placeholder for a secret that may have changed.
pub const HIDDEN: &str = "(hidden)";
/// The placeholder for a secret in output that is meant to be shared.
const LEFT_OUT: &str = "<left out>";
/// The key under which all unknown fields of a document are collected.
pub(crate) const REST: &str = "the rest";

/// What replaces a secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cover {
    /// A fixed placeholder, for readers.
    Remark,
    /// [`HIDDEN`] and a digest of the secret, so that changes can be detected. Not for readers.
    Fingerprint,
}

impl Cover {
    fn over(self, secret: &str) -> String {
        match self {
            Self::Remark => LEFT_OUT.to_owned(),
            Self::Fingerprint => {
                format!("{HIDDEN} {}", hex::encode(digest(&SHA256, secret.as_bytes())))
            }
        }
    }

    /// Returns the redacted text. A fingerprint replaces the whole text if anything in it was redacted.
    fn partly(self, text: &str, without_secrets: String) -> String {
        match self {
            Self::Fingerprint if without_secrets != text => self.over(text),
            _ => without_secrets,
        }
    }

    fn value(self, secret: &Value) -> Value {
        match secret {
            // An unset or empty value is no secret.
            Value::Null => Value::Null,
            Value::String(text) if text.is_empty() => text.as_str().into(),
            Value::String(text) => self.over(text).into(),
            other => self.over(&other.to_string()).into(),
        }
    }
}

/// Redacts a file, or a text that an object holds under a file name. A text of an unknown format is redacted as a whole.
pub fn file(place: &str, text: &str, cover: Cover) -> Value {
    // A line of a PEM key could be mistaken for a setting.
    if text.contains("-----BEGIN ") {
        return cover.value(&text.into());
    }
    if let Some(syntax) = settings::Syntax::of(place) {
        return syntax.read(text, cover);
    }
    let documents = yaml::parse_documents(text).unwrap_or_default();
    let documents: Vec<Value> = documents.iter().map(|document| document.root.to_json()).collect();
    let shown = |document: &Value| {
        let known = match document["kind"].as_str() {
            Some(kind) => Known::of_kind(kind)?,
            None => Known::of_place(place)?,
        };
        document.is_object().then(|| Cleaner { cover }.document(known, document))
    };
    let found = match documents.as_slice() {
        [] | [Value::Null] if text.trim().is_empty() => Some(Value::Object(Map::new())),
        [Value::Object(empty)] if empty.is_empty() => Some(Value::Object(Map::new())),
        [only] => shown(only),
        all => all.iter().map(shown).collect(),
    };
    found.unwrap_or_else(|| cover.value(&text.into()))
}

/// Redacts an object of the given kind, or a part of one.
pub fn object(kind: &str, object: &Value, cover: Cover) -> Value {
    match Known::of_kind(kind) {
        Some(known) => Cleaner { cover }.document(known, object),
        None => cover.value(object),
    }
}

/// Makes a name unique by appending a number. A setting may occur twice, and then both occurrences matter.
pub fn free_name(name: String, is_taken: impl Fn(&str) -> bool) -> String {
    let others = (2..).map(|number| format!("{name} ({number})"));
    let free = std::iter::once(name.clone()).chain(others).find(|name| !is_taken(name));
    free.unwrap_or(name)
}

/// Whether a text is a kubeconfig, in YAML or JSON.
pub fn is_kubeconfig(text: &str) -> bool {
    yaml::parse(text).is_ok_and(|document| document.root.to_json()["kind"] == "Config")
}

/// Removes the digests of fingerprints from a text.
pub fn for_readers(text: &str) -> String {
    let mut parts = text.split(HIDDEN);
    let begin = parts.next().unwrap_or_default().to_owned();
    parts.fold(begin, |begin, part| {
        let digest =
            part.strip_prefix(' ').map(|rest| rest.trim_start_matches(|one: char| one.is_ascii_hexdigit()));
        format!("{begin}{HIDDEN}{}", digest.unwrap_or(part))
    })
}
