//! Reads a document of another tool and tracks which values were taken, so that all others can be reported at the end.

use std::cell::RefCell;
use std::collections::HashSet;
use std::path::Path;

use host::diagnostic::Fault;
use serde_json::Value as Json;
use yaml::{Node, Span, Value};

use crate::document;

/// A document, and the set of its values that were taken.
pub(super) struct Foreign<'a> {
    path: &'a Path,
    pub root: &'a Node,
    /// The values that need no note, one path and value per line. `*` matches any value.
    defaults: &'static str,
    taken: RefCell<HashSet<*const Node>>,
}

impl<'a> Foreign<'a> {
    pub fn new(path: &'a Path, root: &'a Node, defaults: &'static str) -> Self {
        Self { path, root, defaults, taken: RefCell::default() }
    }

    /// Formats a position in the file.
    pub fn place(&self, span: Span) -> String {
        document::place(self.path, span)
    }

    /// Returns a field, and marks it and everything in it as taken.
    pub fn take(&self, node: &'a Node, name: &str) -> Option<&'a Node> {
        let field = node.get(name)?;
        self.taken.borrow_mut().insert(field);
        Some(field).filter(|field| field.value != Value::Null)
    }

    /// Marks a value and everything in it as taken.
    pub fn take_all(&self, node: &'a Node) {
        self.taken.borrow_mut().insert(node);
    }

    /// Takes a scalar field as text.
    pub fn text(&self, node: &'a Node, name: &str) -> Option<String> {
        text(&self.take(node, name)?.to_json())
    }

    /// Returns the position of a name or flag within a part of the document.
    pub fn place_of(&self, part: &Node, word: &str) -> Option<String> {
        fn find(node: &Node, word: &str) -> Option<Span> {
            match &node.value {
                Value::Mapping(fields) => fields.iter().find_map(|field| {
                    if field.key == word { Some(field.key_span) } else { find(&field.value, word) }
                }),
                Value::Sequence(items) => items.iter().find_map(|item| find(item, word)),
                _ => mentions(&node.to_json(), word).then_some(node.span),
            }
        }
        find(part, word).map(|span| self.place(span))
    }

    /// Returns a note for each value that was not taken. A subtree of which nothing was taken gets a single note.
    pub fn rest(&self) -> Vec<Fault> {
        let mut rest = Vec::new();
        self.collect(self.root, "", &mut rest);
        rest
    }

    fn collect(&self, node: &Node, path: &str, rest: &mut Vec<Fault>) {
        let parts: Vec<(String, Span, &Node)> = match &node.value {
            Value::Mapping(fields) => {
                let dot = if path.is_empty() { "" } else { "." };
                fields
                    .iter()
                    .map(|field| (format!("{path}{dot}{}", field.key), field.key_span, &field.value))
                    .collect()
            }
            Value::Sequence(items) => items
                .iter()
                .enumerate()
                .map(|(number, item)| (format!("{path}[{number}]"), item.span, item))
                .collect(),
            _ => Vec::new(),
        };
        for (path, span, part) in parts {
            if self.is_taken(part) || self.is_silent(&path, part) {
                continue;
            }
            if self.has_handled_part(part, &path) {
                self.collect(part, &path, rest);
            } else {
                let message = format!("{path} has no equivalent");
                rest.push(Fault { place: Some(self.place(span)), message, suggestion: None });
            }
        }
    }

    /// Whether this value was taken as a whole.
    pub fn is_taken(&self, node: &Node) -> bool {
        self.taken.borrow().contains(&std::ptr::from_ref(node))
    }

    /// Whether any part of this value was taken, or needs no note.
    fn has_handled_part(&self, node: &Node, path: &str) -> bool {
        let is_handled = |part: &Node, path: &str| {
            self.is_taken(part) || self.is_silent(path, part) || self.has_handled_part(part, path)
        };
        match &node.value {
            Value::Mapping(fields) => {
                fields.iter().any(|field| is_handled(&field.value, &format!("{path}.{}", field.key)))
            }
            // A list of which nothing was taken is reported as a whole, even if its items contain disabled settings.
            Value::Sequence(_) => self.has_taken(node),
            _ => false,
        }
    }

    /// Whether any part of this value was taken.
    fn has_taken(&self, node: &Node) -> bool {
        let is_taken = |part: &Node| self.is_taken(part) || self.has_taken(part);
        match &node.value {
            Value::Mapping(fields) => fields.iter().any(|field| is_taken(&field.value)),
            Value::Sequence(items) => items.iter().any(is_taken),
            _ => false,
        }
    }

    /// Whether a value needs no note, because it is empty, a default, or disables something.
    pub fn is_silent(&self, path: &str, node: &Node) -> bool {
        let json = match &node.value {
            Value::Null | Value::Bool(false) => return true,
            Value::Mapping(fields) if fields.is_empty() => return true,
            Value::Sequence(items) if items.is_empty() => return true,
            Value::Mapping(_) if node.get("enabled").is_some_and(|it| it.value == Value::Bool(false)) => {
                return true;
            }
            Value::Mapping(_) | Value::Sequence(_) => None,
            _ => text(&node.to_json()),
        };
        if json.as_deref() == Some("") {
            return true;
        }
        // The paths of the defaults have no list indexes.
        let path: String =
            path.split('[').map(|part| part.split_once(']').map_or(part, |(_, rest)| rest)).collect();
        let mut rows = self.defaults.lines().filter_map(|line| line.split_once('\t'));
        rows.any(|(known, usual)| known == path && (usual == "*" || json.as_deref() == Some(usual)))
    }
}

/// Whether a name or flag occurs anywhere in a value.
pub(super) fn mentions(value: &Json, word: &str) -> bool {
    match value {
        Json::String(text) => {
            let is_inner = |c: char| c.is_alphanumeric() || ['-', '_', '.'].contains(&c);
            text.split(|c: char| !is_inner(c)).any(|part| part.trim_start_matches('-') == word)
        }
        Json::Array(items) => items.iter().any(|item| mentions(item, word)),
        Json::Object(fields) => fields.iter().any(|(name, value)| name == word || mentions(value, word)),
        _ => false,
    }
}

/// Returns a scalar as text, because other tools treat `22` and `"22"` alike.
pub(super) fn text(value: &Json) -> Option<String> {
    match value {
        Json::String(text) => Some(text.clone()),
        Json::Number(_) | Json::Bool(_) => Some(value.to_string()),
        _ => None,
    }
}

/// Returns a scalar as written in the source, because `1.30` would otherwise become the number 1.3.
pub(super) fn written(source: &str, node: &Node) -> String {
    let line = source.lines().nth(node.span.line.saturating_sub(1)).unwrap_or_default();
    let rest: String = line.chars().skip(node.span.column.saturating_sub(1)).collect();
    let end = rest.find(|c: char| c.is_whitespace() || ",}]#".contains(c)).unwrap_or(rest.len());
    match &node.value {
        Value::Float(_) => rest.get(..end).unwrap_or_default().to_owned(),
        _ => text(&node.to_json()).unwrap_or_default(),
    }
}
