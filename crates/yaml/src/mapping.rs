//! Collects the entries of a mapping and detects duplicate keys.
//!
//! Corresponds to the key handling of `convertToJSONableObject` in sigs.k8s.io/yaml and to the strict mode of go-yaml.

use std::collections::HashMap;

use crate::node::{Entry, Span, Value};
use crate::{go_text, number};

/// A key as go-yaml sees it, where the number 1 and the text "1" differ.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum MapKey {
    Text(String),
    Int(i64),
    Float(f64),
    Bool(bool),
}

impl MapKey {
    /// Converts a value to a key. The error names the type of a value that cannot be one.
    pub(crate) fn new(value: &Value) -> Result<Self, &'static str> {
        match value {
            Value::String(text) => Ok(Self::Text(text.clone())),
            Value::Int(value) => Ok(Self::Int(*value)),
            Value::Float(value) => Ok(Self::Float(*value)),
            Value::Bool(value) => Ok(Self::Bool(*value)),
            Value::Uint(_) => Err("a number above 64 bits with sign"),
            Value::Null | Value::Sequence(_) | Value::Mapping(_) => Err(value.type_name()),
        }
    }

    /// The key in JSON.
    pub(crate) fn name(&self) -> String {
        match self {
            Self::Text(text) => text.clone(),
            Self::Int(value) => value.to_string(),
            Self::Float(value) => number::format_float_key(*value),
            Self::Bool(value) => value.to_string(),
        }
    }

    /// The key as Go's `%#v` prints it.
    pub(crate) fn to_go_syntax(&self) -> String {
        match self {
            Self::Text(text) => go_text::quote(text),
            Self::Float(value) => number::format_float(*value),
            Self::Int(_) | Self::Bool(_) => self.name(),
        }
    }
}

/// How an entry has come into its mapping.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Origin {
    Written,
    /// Through the key `<<`.
    Merged,
}

/// The entries so far.
#[derive(Default)]
pub(crate) struct MappingBuilder {
    entries: Vec<Entry>,
    /// The keys of `entries` before they were converted to strings.
    keys: Vec<MapKey>,
    positions: HashMap<String, (usize, Origin)>,
}

impl MappingBuilder {
    /// Adds an entry. An existing key keeps its position and takes the new value. Returns the earlier key with its
    /// position and origin, unless the two keys have different types, in which case kubeadm does not notice the
    /// duplicate.
    pub(crate) fn insert(
        &mut self,
        key: MapKey,
        entry: Entry,
        origin: Origin,
    ) -> Option<(MapKey, Span, Origin)> {
        let Some((position, known_origin)) = self.positions.get_mut(&entry.key) else {
            self.positions.insert(entry.key.clone(), (self.entries.len(), origin));
            self.entries.push(entry);
            self.keys.push(key);
            return None;
        };
        let first = std::mem::replace(self.entries.get_mut(*position)?, entry).key_span;
        let known = self.keys.get_mut(*position)?;
        let same = *known == key;
        let earlier = (std::mem::replace(known, key), first, std::mem::replace(known_origin, origin));
        same.then_some(earlier)
    }

    /// Returns the entries and their original keys.
    pub(crate) fn finish(mut self) -> (Vec<Entry>, Vec<MapKey>) {
        self.entries.shrink_to_fit();
        (self.entries, self.keys)
    }
}
