//! Converts a schema table to JSON Schema, for editors and linters.
//!
//! The result rejects unknown fields, which kubeadm accepts with a warning. It follows
//! <https://json-schema.org/draft/2020-12>.

use serde_json::{Map, Value as Json, json};

use super::types::{Dialect, Field, Object, Type};

/// The pattern of a Go duration.
const DURATION: &str = r"^([+-]?(\d+(\.\d*)?|\.\d+)(ns|us|µs|ms|s|m|h))+$|^0$";
const TOKEN: &str = r"^[a-z0-9]{6}\.[a-z0-9]{16}$";

/// Describes the documents of a kind, as a release reads them.
pub fn json_schema(object: &Object, api_version: &str, kind: &str, dialect: Dialect<'_>) -> Json {
    let mut schema = object_schema(object, dialect);
    schema["$schema"] = json!("https://json-schema.org/draft/2020-12/schema");
    schema["title"] = json!(kind);
    schema["properties"]["apiVersion"] = json!({ "const": api_version });
    schema["properties"]["kind"] = json!({ "const": kind });
    schema["required"] = json!(["apiVersion", "kind"]);
    schema
}

fn object_schema(object: &Object, dialect: Dialect<'_>) -> Json {
    let known = object.fields.iter().filter(|field| object.field(field.name, dialect).is_some());
    let properties: Map<String, Json> =
        known.map(|field| (field.name.to_owned(), field_schema(field, dialect))).collect();
    json!({ "type": "object", "properties": properties, "additionalProperties": false })
}

fn field_schema(field: &Field, dialect: Dialect<'_>) -> Json {
    let mut schema = type_schema(field.shape, dialect);
    if !field.doc.is_empty() {
        schema["description"] = json!(field.doc.trim().replace('`', ""));
    }
    schema
}

/// The schema of a type. Every value may also be null, as in the output of `config print`.
fn type_schema(shape: &Type, dialect: Dialect<'_>) -> Json {
    let mut schema = value_schema(shape, dialect);
    let types = match schema["type"].take() {
        Json::Array(types) => types,
        single => vec![single],
    };
    schema["type"] = types.into_iter().chain([json!("null")]).collect();
    schema
}

fn value_schema(shape: &Type, dialect: Dialect<'_>) -> Json {
    match shape.underlying() {
        Type::Bool => json!({ "type": "boolean" }),
        Type::Integer { min, max, .. } => json!({ "type": "integer", "minimum": min, "maximum": max }),
        Type::Float32 | Type::Float64 => json!({ "type": "number" }),
        Type::Duration => json!({ "type": "string", "pattern": DURATION }),
        Type::TimeOrDuration => json!({ "type": ["string", "integer"] }),
        Type::Time => json!({ "type": "string", "format": "date-time" }),
        Type::Quantity => json!({ "type": ["string", "number"] }),
        Type::Token => json!({ "type": "string", "pattern": TOKEN }),
        Type::List(item) | Type::Arguments(item) => {
            json!({ "type": "array", "items": type_schema(item, dialect) })
        }
        Type::Map(_, value) => {
            json!({ "type": "object", "additionalProperties": type_schema(value, dialect) })
        }
        Type::Object(object) => object_schema(object, dialect),
        Type::Text(_) | Type::Named(..) | Type::Pointer(_) => json!({ "type": "string" }),
    }
}
