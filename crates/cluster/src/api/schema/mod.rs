//! The schemas of documents as data: one table per object, one line per field.
//!
//! This module has the schema types ([`Type`], [`Object`], [`Field`]), strict decoding ([`decode()`]) and
//! encoding ([`encode()`]). The tables mirror upstream's Go struct tags, because three things depend on them:
//! which fields are unknown, how an error names the position of a wrong type, and which zero values are
//! written. Defaults and validation are elsewhere.
//!
//! Corresponds to upstream `sigs.k8s.io/json`, `encoding/json` and `apimachinery/pkg/runtime/serializer/json`.

mod decode;
mod duration;
mod encode;
mod json_schema;
mod macros;
mod problem;
mod quantity;
mod suggest;
mod time;
mod types;

#[cfg(test)]
mod tests;

pub use decode::{Decoded, decode};
pub use duration::{DurationError, GoDuration};
pub use encode::encode;
pub use json_schema::json_schema;
pub(in crate::api) use macros::api_type;
pub use problem::{MOST_UNKNOWN, Problem, ProblemKind, Severity};
pub use quantity::{QuantityError, canonical as canonical_quantity};
pub use suggest::{find_elsewhere, find_in_document, nearest};
pub use time::parse_rfc3339;
pub use types::{Dialect, Field, Object, Shaped, Type};
