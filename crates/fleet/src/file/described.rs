//! Generates both the parser and the description (schema and reference page) of the cluster file from one declaration.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::num::NonZeroU8;

use cluster::api::schema::GoDuration;
use serde::Serialize;
use serde_json::{Map, Value, json};

use crate::file::patches::Patches;

/// A type that can appear in the cluster file.
pub trait Described {
    /// Returns the JSON Schema of the type.
    fn schema() -> Value;

    /// Returns the fields of the type or, for a collection, of its items.
    fn fields() -> Vec<Field> {
        Vec::new()
    }
}

/// What happens if a field changes while the cluster runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Changes {
    Fixed,
    Rolling,
    PerHost,
    ThisRun,
    ByField,
}

impl Changes {
    /// Every variant with its label and explanation for the reference page.
    pub const ALL: [(Self, &str, &str); 5] = [
        (
            Self::Fixed,
            "fixed",
            "A running cluster keeps its value. `plan` says so, or refuses the file, and names the way to change it.",
        ),
        (
            Self::Rolling,
            "rolling",
            "`apply` changes all nodes: one worker first, then each control-plane node, and then the other workers.",
        ),
        (Self::PerHost, "per host", "`apply` changes only the hosts concerned."),
        (Self::ThisRun, "this run", "It decides how the command works, and changes nothing in the cluster."),
        (Self::ByField, "by field", "Each field in it has its own rule."),
    ];

    pub fn word(self) -> &'static str {
        Self::ALL.iter().find(|(changes, ..)| *changes == self).map_or("", |(_, word, _)| word)
    }
}

/// A field of an object.
#[derive(Clone, Debug)]
pub struct Field {
    /// The name as written in the file.
    pub name: String,
    pub meaning: &'static str,
    pub is_required: bool,
    pub changes: Changes,
    /// What happens when the field changes, or how to change it.
    pub how: &'static str,
    /// The JSON Schema of the field's value.
    pub schema: Value,
    pub parts: Vec<Field>,
}

/// Declares an object of the cluster file. Each field needs `#[changes(..)]` with a variant of [`Changes`], optionally
/// followed by details. Fields with `#[serde(default)]` are optional.
macro_rules! described {
    (
        $(#[$meta:meta])*
        pub struct $name:ident {
            $(
                $(#[doc = $doc:literal])*
                #[changes($changes:ident $(, $how:literal)?)]
                $(#[serde($default:ident $(, $($more:tt)*)?)])?
                pub $field:ident: $type:ty,
            )*
        }
    ) => {
        #[derive(Clone, Debug, serde::Deserialize)]
        #[serde(rename_all = "camelCase")]
        $(#[$meta])*
        pub struct $name {
            $(
                $(#[doc = $doc])*
                $(#[serde($default $(, $($more)*)?)])?
                pub $field: $type,
            )*
        }

        impl $crate::file::described::Described for $name {
            fn schema() -> serde_json::Value {
                $crate::file::described::object(Self::fields())
            }

            fn fields() -> Vec<$crate::file::described::Field> {
                use $crate::file::described::{Changes, Described, Field, camel_case};
                vec![$(Field {
                    name: camel_case(stringify!($field)),
                    meaning: concat!($($doc),*).trim(),
                    is_required: concat!($(stringify!($default))?).is_empty(),
                    changes: Changes::$changes,
                    how: concat!($($how)?),
                    schema: <$type as Described>::schema(),
                    parts: <$type as Described>::fields(),
                }),*]
            }
        }
    };
}

pub(super) use described;

/// The schema of an object with these fields.
pub(super) fn object(fields: Vec<Field>) -> Value {
    let mut required = Vec::new();
    let mut properties = Map::new();
    for Field { name, meaning, is_required, changes, how, mut schema, .. } in fields {
        if is_required {
            required.push(name.clone());
        }
        let description = format!("{meaning} When it changes: {}. {how}", changes.word());
        schema["description"] = description.trim_end().replace('`', "").into();
        properties.insert(name, schema);
    }
    json!({ "type": "object", "properties": properties, "required": required, "additionalProperties": false })
}

/// Returns the schema of an enumeration.
pub(super) fn choice<T: Serialize>(words: &[T]) -> Value {
    json!({ "enum": words })
}

/// Converts a field name as serde's `rename_all = "camelCase"` does, but for `UID`, which is renamed.
pub(super) fn camel_case(name: &str) -> String {
    let mut words = name.split('_');
    let first = words.next().unwrap_or_default().to_owned();
    words.fold(first, |name, word| {
        let capitals = if word.starts_with("uid") { "uid".len() } else { 1 };
        let (initial, rest) = word.split_at_checked(capitals).unwrap_or((word, ""));
        name + &initial.to_uppercase() + rest
    })
}

impl Described for String {
    fn schema() -> Value {
        json!({ "type": "string" })
    }
}

impl Described for bool {
    fn schema() -> Value {
        json!({ "type": "boolean" })
    }
}

impl Described for u16 {
    fn schema() -> Value {
        json!({ "type": "integer", "minimum": 0, "maximum": u16::MAX })
    }
}

impl Described for NonZeroU8 {
    fn schema() -> Value {
        json!({ "type": "integer", "minimum": 1, "maximum": u8::MAX })
    }
}

impl Described for IpAddr {
    fn schema() -> Value {
        json!({ "type": "string", "anyOf": [{ "format": "ipv4" }, { "format": "ipv6" }] })
    }
}

impl Described for GoDuration {
    fn schema() -> Value {
        json!({ "type": "string", "pattern": "^([0-9.]+(h|m|s|ms|us|ns))+$" })
    }
}

/// Patches are written as the path of a directory.
impl Described for Patches {
    fn schema() -> Value {
        String::schema()
    }
}

/// An untyped value is a document of another API.
impl Described for Value {
    fn schema() -> Value {
        json!({ "type": "object" })
    }
}

impl<T: Described> Described for Option<T> {
    fn schema() -> Value {
        T::schema()
    }

    fn fields() -> Vec<Field> {
        T::fields()
    }
}

impl<T: Described> Described for Vec<T> {
    fn schema() -> Value {
        json!({ "type": "array", "items": T::schema() })
    }

    fn fields() -> Vec<Field> {
        T::fields()
    }
}

impl<T: Described> Described for BTreeMap<String, T> {
    fn schema() -> Value {
        json!({ "type": "object", "additionalProperties": T::schema() })
    }

    fn fields() -> Vec<Field> {
        T::fields()
    }
}
