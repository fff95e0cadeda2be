//! The schemas of Kubernetes API objects, as data.
//!
//! `types.txt` of each release mirrors the struct tags of `k8s.io/api` and `k8s.io/kubelet`. For each field it has the type,
//! whether an empty value is omitted, and the patch strategy. Two things depend on this: how patches merge
//! ([`super::patches`]), and which parts of a patched document are written ([`complete()`]).
//!
//! The configuration API has separate tables, because it has to report unknown fields.

mod complete;
mod fault;

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::OnceLock;

pub(crate) use complete::kind_of;
pub use complete::{DecodeError, complete};
pub use fault::{DecodeFault, first_fault};

use crate::release::Release;

/// The fields of a type, by JSON name.
pub type Fields = BTreeMap<&'static str, Field>;

/// A field of a type.
#[derive(Clone, Debug, PartialEq)]
pub struct Field {
    pub shape: Shape,
    pub omit: Omit,
    /// What a strategic merge patch does with it, if it is a list.
    pub list_patch: ListPatch,
}

/// When a field is omitted from the output.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Omit {
    Never,
    /// When it is empty. A struct never counts as empty.
    Empty,
}

/// What a strategic merge patch does with a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListPatch {
    /// Replaces it.
    Replace,
    /// Merges plain values.
    MergeValues,
    /// Merges objects, matching them by this key.
    MergeByKey(&'static str),
}

/// The type of a field.
#[derive(Clone, Debug, PartialEq)]
pub enum Shape {
    Bool,
    /// An integer, with the name of its Go type.
    Integer(&'static str),
    Float,
    Text,
    /// Bytes, as base64.
    Bytes,
    /// `resource.Quantity`.
    Quantity,
    /// `metav1.Time`.
    Time,
    /// `intstr.IntOrString`.
    IntOrString,
    /// Any JSON value.
    Raw,
    /// A type of the table.
    Object(&'static str),
    List(Box<Shape>),
    /// A map with string keys.
    Map(Box<Shape>),
    /// A Go pointer, for which absent and empty are different.
    Pointer(Box<Shape>),
}

type Table = BTreeMap<&'static str, Fields>;

/// The table of each release, parsed on first use.
static TABLES: [OnceLock<Table>; upstream::RELEASES.len()] = [const { OnceLock::new() }; _];

/// The fields that a type has in a release.
pub fn fields(release: &Release, type_name: &str) -> Option<&'static Fields> {
    let index = Release::all().iter().position(|known| known.version.minor == release.version.minor)?;
    TABLES.get(index)?.get_or_init(|| parse(release.facts.types)).get(type_name)
}

fn parse(text: &'static str) -> Table {
    let mut table = BTreeMap::new();
    let mut current = "";
    for line in text.lines() {
        match line.strip_prefix("  ").and_then(|line| line.split_once(": ")) {
            Some((name, description)) => {
                table.entry(current).or_insert_with(Fields::new).insert(name, parse_field(description));
            }
            None => {
                current = line;
                table.entry(current).or_default();
            }
        }
    }
    table
}

fn parse_field(description: &'static str) -> Field {
    let (shape, flags) = description.split_once(' ').unwrap_or((description, ""));
    let mut field = Field { shape: parse_shape(shape), omit: Omit::Never, list_patch: ListPatch::Replace };
    for flag in flags.split_whitespace() {
        match flag.split_once('=') {
            Some((_, key)) => field.list_patch = ListPatch::MergeByKey(key),
            None if flag == "merge" => field.list_patch = ListPatch::MergeValues,
            None => field.omit = Omit::Empty,
        }
    }
    field
}

fn parse_shape(text: &'static str) -> Shape {
    let inner = |text| Box::new(parse_shape(text));
    if let Some(item) = text.strip_prefix("[]") {
        return Shape::List(inner(item));
    }
    if let Some(value) = text.strip_prefix("{}") {
        return Shape::Map(inner(value));
    }
    if let Some(target) = text.strip_prefix('*') {
        return Shape::Pointer(inner(target));
    }
    match text {
        "bool" => Shape::Bool,
        "string" => Shape::Text,
        "float" => Shape::Float,
        "bytes" => Shape::Bytes,
        "quantity" => Shape::Quantity,
        "time" => Shape::Time,
        "intOrString" => Shape::IntOrString,
        "raw" => Shape::Raw,
        "int" | "int32" | "int64" | "uint8" | "uint16" | "uint32" => Shape::Integer(text),
        name => Shape::Object(name),
    }
}
