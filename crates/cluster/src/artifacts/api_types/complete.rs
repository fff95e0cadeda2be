//! Reproduces what kubeadm gets when it decodes a document into a Go type and encodes it again.
//!
//! Unknown fields are dropped, empty fields are omitted or written as their zero value, and quantities and
//! times become canonical. Corresponds to the decoders and encoders of `client-go/kubernetes/scheme`.

use serde_json::{Map, Value};
use thiserror::Error;

use super::{Omit, Shape, fields};
use crate::api::schema::{canonical_quantity, parse_rfc3339};
use crate::release::Release;

/// A value that does not fit its field.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum DecodeError {
    /// The value has the wrong type.
    #[error("json: cannot unmarshal {found} into Go struct field {owner}.{path} of type {wanted}")]
    Type {
        found: String,
        /// The type that has the field.
        owner: &'static str,
        /// The path of the field, without indices.
        path: String,
        /// The expected Go type.
        wanted: String,
    },
    /// A string does not parse as the field's type.
    #[error("{reason}")]
    Malformed {
        /// The path of the field, without indices.
        path: String,
        reason: String,
    },
}

/// Decodes a document as a type from the table and encodes it again.
pub fn complete(release: &Release, type_name: &'static str, document: &Value) -> Result<Value, DecodeError> {
    Reader::of(release).object(type_name, document)
}

pub(super) struct Reader<'r> {
    release: &'r Release,
    path: Vec<&'static str>,
}

/// The type that holds a value, for messages.
type Owner = &'static str;

impl<'r> Reader<'r> {
    pub(super) fn of(release: &'r Release) -> Self {
        Self { release, path: Vec::new() }
    }

    fn object(&mut self, type_name: &'static str, value: &Value) -> Result<Value, DecodeError> {
        let mut written = Map::new();
        for (name, field) in fields(self.release, type_name).into_iter().flatten() {
            self.path.push(name);
            let value = self.value(&field.shape, value.get(name).unwrap_or(&Value::Null), type_name)?;
            self.path.pop();
            if field.omit == Omit::Never || !is_empty(&field.shape, &value) {
                written.insert((*name).to_owned(), value);
            }
        }
        Ok(Value::Object(written))
    }

    pub(super) fn value(&mut self, shape: &Shape, value: &Value, owner: Owner) -> Result<Value, DecodeError> {
        Ok(match (shape, value) {
            (Shape::Pointer(_) | Shape::Raw | Shape::Time, Value::Null) => Value::Null,
            (Shape::Pointer(target), _) => self.value(target, value, owner)?,
            (Shape::Object(name), Value::Object(_) | Value::Null) => self.object(name, value)?,
            (Shape::List(item), Value::Array(items)) => {
                items.iter().map(|value| self.value(item, value, owner)).collect::<Result<_, _>>()?
            }
            (Shape::Map(target), Value::Object(entries)) => {
                let entries =
                    entries.iter().map(|(name, value)| Ok((name.clone(), self.value(target, value, owner)?)));
                Value::Object(entries.collect::<Result<_, _>>()?)
            }
            (Shape::List(_) | Shape::Map(_) | Shape::Bytes, Value::Null) => Value::Null,
            (Shape::Bool, Value::Null) => Value::Bool(false),
            (Shape::Integer(_) | Shape::Float | Shape::IntOrString, Value::Null) => Value::from(0),
            (Shape::Text, Value::Null) => Value::from(""),
            (Shape::Quantity, Value::Null) => Value::from("0"),
            (Shape::Quantity, Value::String(text)) => self.quantity(text)?,
            (Shape::Quantity, Value::Number(number)) => self.quantity(&number.to_string())?,
            (Shape::Time, Value::String(text)) => self.time(text)?,
            (Shape::Integer(name), Value::Number(number)) if !number_fits(name, number) => {
                return Err(self.wrong(&format!("number {number}"), owner, shape));
            }
            (Shape::Bool, Value::Bool(_))
            | (Shape::Integer(_) | Shape::Float | Shape::IntOrString, Value::Number(_))
            | (Shape::Text | Shape::Bytes | Shape::IntOrString, Value::String(_))
            | (Shape::Raw, _) => value.clone(),
            _ => return Err(self.wrong(kind_of(value), owner, shape)),
        })
    }

    fn quantity(&self, text: &str) -> Result<Value, DecodeError> {
        canonical_quantity(text).map(Value::from).map_err(|reason| DecodeError::Malformed {
            path: self.path.join("."),
            reason: reason.to_string(),
        })
    }

    fn time(&self, text: &str) -> Result<Value, DecodeError> {
        let time = parse_rfc3339(text)
            .map_err(|reason| DecodeError::Malformed { path: self.path.join("."), reason })?;
        Ok(time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string().into())
    }

    fn wrong(&self, found: &str, owner: Owner, shape: &Shape) -> DecodeError {
        DecodeError::Type {
            found: found.to_owned(),
            owner,
            path: self.path.join("."),
            wanted: go_name(shape),
        }
    }
}

/// Whether a number fits an integer type of Go.
fn number_fits(name: &str, number: &serde_json::Number) -> bool {
    let bounds = match name {
        "int32" => i64::from(i32::MIN)..=i64::from(i32::MAX),
        "uint32" => 0..=i64::from(u32::MAX),
        "uint16" => 0..=i64::from(u16::MAX),
        "uint8" => 0..=i64::from(u8::MAX),
        _ => i64::MIN..=i64::MAX,
    };
    number.as_i64().is_some_and(|number| bounds.contains(&number))
}

fn is_empty(shape: &Shape, value: &Value) -> bool {
    match (shape, value) {
        (_, Value::Null) => true,
        (Shape::Pointer(_) | Shape::Object(_) | Shape::Quantity | Shape::IntOrString, _) => false,
        (_, Value::Bool(value)) => !value,
        (_, Value::Number(number)) => number.as_f64() == Some(0.0),
        (_, Value::String(text)) => text.is_empty(),
        (_, Value::Array(items)) => items.is_empty(),
        (_, Value::Object(entries)) => entries.is_empty(),
    }
}

/// The name of a JSON value's kind, as Go's errors have it.
pub(crate) fn kind_of(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "bool",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    }
}

/// The Go name of a type. All types in the table are in a package called `v1`.
fn go_name(shape: &Shape) -> String {
    match shape {
        Shape::Bool => "bool".to_owned(),
        Shape::Integer(name) => (*name).to_owned(),
        Shape::Float => "float64".to_owned(),
        Shape::Text | Shape::Time | Shape::Quantity => "string".to_owned(),
        Shape::Bytes => "[]uint8".to_owned(),
        Shape::IntOrString => "int32".to_owned(),
        Shape::Raw => "json.RawMessage".to_owned(),
        Shape::Object(name) => format!("v1.{name}"),
        Shape::List(item) => format!("[]{}", go_name(item)),
        Shape::Map(target) => format!("map[string]{}", go_name(target)),
        Shape::Pointer(target) => go_name(target),
    }
}
