//! Files of Kubernetes objects, as `kubectl apply` takes them.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

/// The kinds that are applied first, in order, because other objects depend on them.
const ORDER: [&[&str]; 5] = [
    &["Namespace", "PriorityClass"],
    &["CustomResourceDefinition"],
    &["ServiceAccount", "Secret", "ConfigMap", "ClusterRole", "Role"],
    &["ClusterRoleBinding", "RoleBinding"],
    &["Service"],
];
const WORKLOADS: [&str; 3] = ["Deployment", "StatefulSet", "DaemonSet"];

/// Why a text is not a list of objects.
#[derive(Debug, thiserror::Error)]
pub enum ObjectFileError {
    /// The text is neither YAML nor JSON.
    #[error(transparent)]
    Yaml(#[from] yaml::ParseError),
    /// A document lacks a field that every object has.
    #[error("line {line}: an object needs a valid {field}")]
    NoObject { line: usize, field: &'static str },
}

/// Parses YAML or JSON. The objects keep their order.
pub fn parse(text: &str) -> Result<Vec<Value>, ObjectFileError> {
    of_documents(yaml::parse_documents(text)?)
}

/// The objects in parsed documents.
pub fn of_documents(documents: Vec<yaml::Document>) -> Result<Vec<Value>, ObjectFileError> {
    let mut objects = Vec::new();
    for document in documents {
        flatten(document.root.to_json(), document.first_line, &mut objects)?;
    }
    Ok(objects)
}

/// The kind of an object.
pub fn kind(object: &Value) -> &str {
    object["kind"].as_str().unwrap_or_default()
}

/// The place of a kind in an order in which objects can be applied. Workloads come last.
pub fn rank(kind: &str) -> usize {
    match ORDER.iter().position(|kinds| kinds.contains(&kind)) {
        Some(place) => place,
        None => ORDER.len() + usize::from(WORKLOADS.contains(&kind)),
    }
}

/// Adds an object, or the items of a list. A document with only comments is skipped.
fn flatten(mut object: Value, line: usize, objects: &mut Vec<Value>) -> Result<(), ObjectFileError> {
    if object.is_null() {
        return Ok(());
    }
    if object["metadata"]["name"].is_null()
        && let Some(Value::Array(items)) = object.get_mut("items").map(Value::take)
    {
        return items.into_iter().try_for_each(|item| flatten(item, line, objects));
    }
    let is_word = |value: &Value, further: &str| {
        let letters = |letter: char| letter.is_ascii_alphanumeric() || further.contains(letter);
        value.as_str().is_some_and(|text| !text.is_empty() && text.chars().all(letters))
    };
    let metadata = &object["metadata"];
    let missing = [
        ("apiVersion", is_word(&object["apiVersion"], "./-")),
        ("kind", is_word(&object["kind"], "")),
        ("metadata.name", is_word(&metadata["name"], "-.:_@")),
        ("metadata.namespace", metadata["namespace"].is_null() || is_word(&metadata["namespace"], "-")),
    ];
    if let Some((field, _)) = missing.into_iter().find(|(_, is_right)| !is_right) {
        return Err(ObjectFileError::NoObject { line, field });
    }
    // The API server sets these fields, and rejects them in a request.
    for (path, field) in
        [(&[][..], "status"), (&["metadata"], "managedFields"), (&["metadata"], "creationTimestamp")]
    {
        fields_at(&mut object, path).map(|fields| fields.remove(field));
    }
    objects.push(object);
    Ok(())
}

/// The object at `path`, which is created if it is missing. Returns `None` if a value of another type is there.
pub fn fields_at<'a>(object: &'a mut Value, path: &[&str]) -> Option<&'a mut Map<String, Value>> {
    let inner = path.iter().try_fold(object, |outer, name| {
        let inner = outer.as_object_mut()?.entry(*name).or_insert(Value::Null);
        if inner.is_null() {
            *inner = Map::new().into();
        }
        Some(inner)
    });
    inner?.as_object_mut()
}

/// An object without its status and the metadata that the API server maintains.
pub fn substance(mut object: Value) -> Value {
    if let Some(fields) = object.as_object_mut() {
        fields.remove("status");
    }
    if let Some(metadata) = fields_at(&mut object, &["metadata"]) {
        metadata
            .retain(|field, _| !["managedFields", "resourceVersion", "generation"].contains(&field.as_str()));
    }
    object
}

/// Adds the images of all containers that an object describes, at any depth.
pub fn add_images(object: &Value, images: &mut BTreeSet<String>) {
    let containers =
        ["containers", "initContainers"].into_iter().filter_map(|list| object[list].as_array()).flatten();
    images.extend(containers.filter_map(|container| container["image"].as_str()).map(str::to_owned));
    let parts =
        object.as_object().into_iter().flat_map(Map::values).chain(object.as_array().into_iter().flatten());
    parts.for_each(|part| add_images(part, images));
}
