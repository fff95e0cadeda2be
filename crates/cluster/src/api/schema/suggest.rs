//! Suggestions for unknown fields.

use super::types::{Field, Object, Type};
use crate::api::api_version::ApiVersion;

/// Suggests the field that an unknown name was meant to be: one with a similar spelling, the successor of a
/// removed field, or one elsewhere in the document.
pub fn meant(name: &str, object: &Object, root: &Object) -> Option<String> {
    let near = host::nearest(name, object.fields.iter().map(|field| field.name));
    match object.fields.iter().find(|field| Some(field.name) == near) {
        Some(field) if is_current(field) => Some(field.name.to_owned()),
        Some(former) => Some(former.successor.to_owned()).filter(|successor| !successor.is_empty()),
        None => find_in_document(name, object, root),
    }
}

/// Finds a field of this name elsewhere in the document. If several components have such a field, there is no
/// suggestion, because the user meant it for this component.
pub fn find_in_document(name: &str, object: &Object, root: &Object) -> Option<String> {
    let is_clear =
        |path: &String| std::ptr::eq(object, root) || !path.contains('.') || owners(name, root) == 1;
    find_elsewhere(name, root).filter(is_clear)
}

/// How many objects have a field of that name.
fn owners(name: &str, object: &Object) -> usize {
    let fields = object.fields.iter().filter(|field| is_current(field));
    let count = |field: &Field| match field.shape.underlying() {
        _ if field.name.eq_ignore_ascii_case(name) => 1,
        Type::Object(inner) => owners(name, inner),
        _ => 0,
    };
    fields.map(count).sum()
}

/// The field of this object whose name is nearest, if one is near.
pub fn nearest(name: &str, object: &Object) -> Option<String> {
    let fields = object.fields.iter().filter(|field| is_current(field));
    host::nearest(name, fields.map(|field| field.name)).map(str::to_owned)
}

/// The path of a field with this name in an object or in its nested objects.
pub fn find_elsewhere(name: &str, object: &Object) -> Option<String> {
    let mut fields = object.fields.iter().filter(|field| is_current(field));
    if let Some(field) = fields.clone().find(|field| field.name.eq_ignore_ascii_case(name)) {
        return Some(field.name.to_owned());
    }
    fields.find_map(|field| match field.shape.underlying() {
        Type::Object(inner) => find_elsewhere(name, inner).map(|path| format!("{}.{path}", field.name)),
        _ => None,
    })
}

/// Whether `v1beta4` has the field.
fn is_current(field: &Field) -> bool {
    field.is_in(ApiVersion::V1Beta4)
}
