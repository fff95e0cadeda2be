//! Files of Kubernetes objects, as `kubectl apply` takes them.

use std::collections::BTreeSet;

use serde_json::{Map, Value};
use yaml::{StreamDocument, StreamReader};

/// The kinds that are applied first, in order, because other objects depend on them.
const ORDER: [&[&str]; 5] = [
    &["Namespace", "PriorityClass"],
    &["CustomResourceDefinition"],
    &["ServiceAccount", "Secret", "ConfigMap", "ClusterRole", "Role"],
    &["ClusterRoleBinding", "RoleBinding"],
    &["Service"],
];
const WORKLOADS: [&str; 3] = ["Deployment", "StatefulSet", "DaemonSet"];

/// The size limit of a file, a download or Helm's output, in bytes.
pub const FILE_SIZE_LIMIT: usize = yaml::MAX_STREAM_BYTES;
/// The API server's limit for a request. It concerns the object as JSON, without comments and indentation.
const OBJECT_SIZE_LIMIT: usize = yaml::MAX_BYTES;
/// An API group has at most 253 characters, and a version at most 63.
const TYPE_LENGTH_LIMIT: usize = 253 + 1 + 63;

/// Why a text is not a list of objects.
#[derive(Debug, thiserror::Error)]
pub enum ObjectFileError {
    /// The text is neither YAML nor JSON, or exceeds a limit.
    #[error(transparent)]
    Yaml(#[from] yaml::ParseError),
    /// A document lacks a field that every object has.
    #[error("line {line}: an object needs a valid {field}")]
    NoObject { line: usize, field: &'static str },
    /// The API server would reject an object for its size.
    #[error(
        "line {line}: {object} has {bytes} bytes as JSON, and the API server accepts at most {} MiB; make it smaller",
        OBJECT_SIZE_LIMIT >> 20
    )]
    TooLarge { line: usize, object: String, bytes: usize },
}

/// Parses YAML or JSON, such as Helm's output. The objects keep their order.
///
/// Helm also creates objects whose name the API server generates. Such an object gets its prefix and `*` as a name.
pub fn parse(text: &str) -> Result<Vec<Value>, ObjectFileError> {
    objects_of(StreamReader::default().yaml_or_json(text)?, |object| {
        if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut)
            && metadata.get("name").is_none_or(is_unset)
            && let Some(prefix) = metadata.get("generateName").and_then(Value::as_str)
        {
            metadata.insert("name".into(), format!("{prefix}*").into());
        }
    })
}

/// Parses one of several files that share the limits of `reader`. As for `kubectl apply`, each object needs a name.
pub fn parse_next(reader: &mut StreamReader, text: &str) -> Result<Vec<Value>, ObjectFileError> {
    objects_of(reader.yaml_or_json(text)?, |_| {})
}

fn objects_of(
    documents: Vec<StreamDocument>,
    complete: fn(&mut Value),
) -> Result<Vec<Value>, ObjectFileError> {
    let mut objects = Vec::new();
    for StreamDocument { first_line, value } in documents {
        for mut object in flatten(value) {
            complete(&mut object);
            objects.push(checked(object, first_line)?);
        }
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

fn is_unset(field: &Value) -> bool {
    field.is_null() || field == ""
}

/// Whether a value is a list of objects. A custom resource may have a field `items` too.
fn is_list(value: &Value) -> bool {
    let has_objects = match value.get("items") {
        Some(Value::Array(items)) => items.iter().all(Value::is_object),
        Some(Value::Null) => true,
        _ => return false,
    };
    is_unset(&value["metadata"]["name"]) || (has_objects && kind(value).ends_with("List"))
}

/// Returns an object, or the items of a list. An item that names no type has that of its list, as in the API server's answers.
fn flatten(mut value: Value) -> Vec<Value> {
    if !is_list(&value) {
        return vec![value];
    }
    let Some(Value::Array(mut items)) = value.get_mut("items").map(Value::take) else { return Vec::new() };
    items.retain(|item| !item.is_null());
    // Each item gets a copy, so the length of these texts is limited.
    let short = |text: &str| Value::from(Some(text).filter(|text| text.len() <= TYPE_LENGTH_LIMIT));
    for item in items.iter_mut().filter(|item| is_unset(&item["kind"]) && is_unset(&item["apiVersion"])) {
        if let Some(fields) = item.as_object_mut() {
            fields.insert("kind".into(), short(kind(&value).strip_suffix("List").unwrap_or(kind(&value))));
            fields.insert("apiVersion".into(), short(value["apiVersion"].as_str().unwrap_or_default()));
        }
    }
    items.into_iter().flat_map(flatten).collect()
}

/// Checks what is needed to address and send an object, and removes what the API server sets.
fn checked(mut object: Value, line: usize) -> Result<Value, ObjectFileError> {
    let is_word = |value: &Value, further: &str| {
        let letters = |letter: char| letter.is_ascii_alphanumeric() || further.contains(letter);
        value.as_str().is_some_and(|text| !text.is_empty() && text.chars().all(letters))
    };
    // Some kinds, such as roles, have no other rule for their names.
    let is_path_segment = |value: &Value| {
        value.as_str().is_some_and(|text| !["", ".", ".."].contains(&text) && !text.contains(['/', '%']))
    };
    let metadata = &object["metadata"];
    let missing = [
        ("apiVersion", is_word(&object["apiVersion"], "./-")),
        ("kind", is_word(&object["kind"], "-")),
        ("metadata.name", is_path_segment(&metadata["name"])),
        ("metadata.namespace", is_unset(&metadata["namespace"]) || is_path_segment(&metadata["namespace"])),
    ];
    if let Some((field, _)) = missing.into_iter().find(|(_, is_right)| !is_right) {
        return Err(ObjectFileError::NoObject { line, field });
    }
    if let Some(fields) = object.as_object_mut() {
        fields.remove("status");
        // The name of the core group is empty.
        fields.get_mut("apiVersion").filter(|it| *it == "/v1").into_iter().for_each(|it| *it = "v1".into());
    }
    if let Some(metadata) = fields_at(&mut object, &["metadata"]) {
        metadata.retain(|field, value| match field.as_str() {
            "managedFields" | "creationTimestamp" => false,
            "namespace" => !is_unset(value),
            _ => true,
        });
    }
    let bytes = object.to_string().len();
    if bytes > OBJECT_SIZE_LIMIT {
        let name = object["metadata"]["name"].as_str().unwrap_or_default();
        return Err(ObjectFileError::TooLarge { line, object: format!("{} {name}", kind(&object)), bytes });
    }
    Ok(object)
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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn names(text: &str) -> Vec<Value> {
        parse(text).unwrap().into_iter().map(|object| object["metadata"]["name"].clone()).collect()
    }

    #[test]
    fn whatever_helm_has_installed_is_read() {
        let manifest = "---\n# Source: a/empty.yaml\n\n---\n# Source: a/role.yaml\n\
            apiVersion: rbac.authorization.k8s.io/v1\nkind: ClusterRole\n\
            metadata: {name: first, name: 'Zoë & co (all)', namespace: ''}\n---\n\
            {apiVersion: batch/v1, kind: Job, metadata: {generateName: migrate-}}\n---\n\
            {apiVersion: v1, kind: List, items: null}\n---\n\
            {apiVersion: v1, kind: SecretList, metadata: {name: all}, items: [{metadata: {name: s}}]}\n";
        assert_eq!(names(manifest), ["Zoë & co (all)", "migrate-*", "s"]);
        let objects = parse(manifest).unwrap();
        assert_eq!(objects[0]["metadata"].get("namespace"), None);
        assert_eq!(objects[2], json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s"}}));
        let error = parse_next(&mut StreamReader::default(), manifest).unwrap_err();
        assert_eq!(error.to_string(), "line 10: an object needs a valid metadata.name");
    }

    #[test]
    fn the_limit_of_an_object_concerns_its_json_and_not_its_document() {
        let object = |bytes: usize| {
            let of = |text: String| json!({"apiVersion": "v1", "kind": "A", "metadata": {"name": "a"}, "text": text});
            of("x".repeat(bytes - of(String::new()).to_string().len()))
        };
        let largest = object(3 << 20);
        assert_eq!(names(&format!("# comment\nkind: List\nitems:\n- {largest}\n- {largest}")), ["a", "a"]);
        assert_eq!(
            parse(&format!("{largest}\n{}", object((3 << 20) + 1))).unwrap_err().to_string(),
            "line 2: A a has 3145729 bytes as JSON, and the API server accepts at most 3 MiB; make it smaller"
        );
    }
}
