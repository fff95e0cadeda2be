//! Finds unknown fields and invalid values in a document.

use serde_json::Value;

use super::complete::Reader;
use super::{DecodeError, Shape, fields};
use crate::release::Release;

/// A field that would be dropped or rejected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DecodeFault {
    /// The field, `spec.containers[0].resource`.
    pub path: String,
    pub problem: String,
    /// What was probably meant.
    pub suggestion: Option<String>,
}

/// The first unknown field or invalid value. Patch directives such as `$patch` do not count.
pub fn first_fault(release: &Release, type_name: &'static str, document: &Value) -> Option<DecodeFault> {
    fault(release, &Shape::Object(type_name), document, "")
}

fn fault(release: &Release, shape: &Shape, value: &Value, path: &str) -> Option<DecodeFault> {
    let below = |name: &str| if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") };
    match (shape, value) {
        (_, Value::Null) | (Shape::Raw, _) => None,
        (Shape::Pointer(target), _) => fault(release, target, value, path),
        (Shape::Object(type_name), Value::Object(given)) => {
            let known = fields(release, type_name)?;
            let mut given = given.iter().filter(|(name, _)| !name.starts_with('$'));
            given.find_map(|(name, value)| match known.get(name.as_str()) {
                Some(field) => fault(release, &field.shape, value, &below(name)),
                None => Some(DecodeFault {
                    path: below(name),
                    problem: "unknown field".into(),
                    suggestion: host::nearest(name, known.keys().copied()).map(str::to_owned),
                }),
            })
        }
        (Shape::List(item), Value::Array(items)) => {
            let mut items = items.iter().enumerate();
            items.find_map(|(index, value)| fault(release, item, value, &format!("{path}[{index}]")))
        }
        (Shape::Map(target), Value::Object(entries)) => {
            entries.iter().find_map(|(name, value)| fault(release, target, value, &below(name)))
        }
        _ => {
            let problem = match Reader::of(release).value(shape, value, "").err()? {
                DecodeError::Type { found, wanted, .. } => format!("wanted {wanted}, found {found}"),
                DecodeError::Malformed { reason, .. } => reason,
            };
            Some(DecodeFault { path: path.to_owned(), problem, suggestion: None })
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_first_thing_wrong_is_named_with_its_place() {
        let check = |document: Value, expected: Option<(&str, &str, Option<&str>)>| {
            let found = first_fault(Release::newest(), "Pod", &document);
            let found = found.as_ref();
            let found = found.map(|it| (it.path.as_str(), it.problem.as_str(), it.suggestion.as_deref()));
            assert_eq!(found, expected, "{document}");
        };
        let container = |fields: Value| json!({ "spec": { "containers": [fields] } });
        check(container(json!({ "name": "a", "$patch": "delete" })), None);
        check(json!({ "metadata": { "labels": { "any": "b" } }, "spec": { "hostNetwork": null } }), None);
        let path = "spec.containers[0].resource";
        check(container(json!({ "resource": {} })), Some((path, "unknown field", Some("resources"))));
        check(
            json!({ "spec": { "hostNetwork": "yes" } }),
            Some(("spec.hostNetwork", "wanted bool, found string", None)),
        );
        check(
            container(json!({ "ports": [{ "containerPort": "80" }] })),
            Some(("spec.containers[0].ports[0].containerPort", "wanted int32, found string", None)),
        );
    }
}
