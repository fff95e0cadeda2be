//! Finds the fields that `kubectl apply` once set, and that the manifest of an object lacks.
//!
//! Server-side apply removes only the fields of its own manager. These others stay, and no run removes them, because the
//! administrator may have taken over an add-on with a manifest that is not the one that was installed.

use cluster::artifacts::object::LAST_APPLIED;
use cluster::kube::{Client, ObjectPath};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::comparison::MANAGER;

/// The manager of `kubectl apply --server-side`.
const SERVER_SIDE_MANAGER: &str = "kubectl";
/// The managers of a plain `kubectl apply`. They also own the server's defaults, so only the annotation says what a file has set.
const CLIENT_SIDE_MANAGERS: [&str; 2] = ["kubectl-client-side-apply", "before-first-apply"];

/// Fields of one object that only `kubectl apply` has set.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KubectlFields {
    /// The names of the fields, such as `spec.template.spec.containers[web].env[DEBUG]`.
    pub names: Vec<String>,
    /// A JSON patch that removes the fields. It fails if an item of a list has moved, and has no values but the keys of such items.
    pub removal: Value,
}

/// The way to a field, in the keys of `managedFields`: `f:NAME` in a map, and `k:{"NAME":VALUE}` in a list.
type FieldKeys = Vec<String>;

/// A field that an object has.
struct Field<'a> {
    name: String,
    /// The steps of its JSON pointer.
    pointer: Vec<PointerStep>,
    /// Operations of a JSON patch that test whether the pointer still leads to this field.
    tests: Vec<Value>,
    value: &'a Value,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum PointerStep {
    Name(String),
    Index(usize),
}

impl KubectlFields {
    /// `applied` is the result of applying the manifest to `present`.
    pub(super) async fn observe(
        client: &Client,
        path: &ObjectPath,
        present: &Value,
        applied: &Value,
    ) -> Option<Self> {
        let mut fields = only_of_kubectl(applied);
        let all = Self::of(present, &fields)?;
        // A field that has its default value comes back at once, so nothing would be gained. If the dry run fails, all are named.
        let Ok(without) = client.dry_run_json_patch(path, &all.removal).await else { return Some(all) };
        let value = |object, keys| Field::find(object, keys).map(|field| field.value);
        fields =
            fields.iter().filter(|keys| value(&without, keys) != value(present, keys)).cloned().collect();
        Self::of(present, &fields)
    }

    fn of(object: &Value, keys: &[FieldKeys]) -> Option<Self> {
        let mut fields: Vec<Field<'_>> = keys.iter().filter_map(|keys| Field::find(object, keys)).collect();
        fields.sort_by(|one, other| one.pointer.cmp(&other.pointer));
        // A field goes with the item that holds it.
        fields.dedup_by(|later, earlier| later.pointer.starts_with(&earlier.pointer));
        let mut patch: Vec<Value> = fields.iter().flat_map(|field| field.tests.clone()).collect();
        patch.sort_by_cached_key(Value::to_string);
        patch.dedup();
        // A removal moves the later items of its list.
        patch.extend(fields.iter().rev().map(|field| json!({ "op": "remove", "path": field.path() })));
        let names: Vec<String> = fields.into_iter().map(|field| field.name).collect();
        (!names.is_empty()).then(|| Self { names, removal: patch.into() })
    }
}

impl<'a> Field<'a> {
    fn find(object: &'a Value, keys: &[String]) -> Option<Self> {
        let root = Self { name: String::new(), pointer: Vec::new(), tests: Vec::new(), value: object };
        keys.iter().try_fold(root, |field, key| field.descend(key))
    }

    fn descend(mut self, key: &str) -> Option<Self> {
        if let Some(name) = key.strip_prefix("f:") {
            self.value = self.value.get(name)?;
            self.name = if self.name.is_empty() { name.into() } else { format!("{}.{name}", self.name) };
            self.pointer.push(PointerStep::Name(name.into()));
            return Some(self);
        }
        let keys: Map<String, Value> = serde_json::from_str(key.strip_prefix("k:")?).ok()?;
        // A file may leave out a key that has a default, such as the protocol of a port.
        let is_meant =
            |item: &Value| keys.iter().all(|(name, key)| item.get(name).is_none_or(|found| found == key));
        let (index, item) = self.value.as_array()?.iter().enumerate().find(|(_, item)| is_meant(item))?;
        self.pointer.push(PointerStep::Index(index));
        let path = self.path();
        let test = |(name, key)| json!({ "op": "test", "path": format!("{path}/{name}"), "value": key });
        self.tests.extend(keys.iter().map(test));
        let texts: Vec<String> =
            keys.values().map(|key| key.as_str().map_or_else(|| key.to_string(), str::to_owned)).collect();
        Some(Self { name: format!("{}[{}]", self.name, texts.join(",")), value: item, ..self })
    }

    fn path(&self) -> String {
        let step = |step: &PointerStep| match step {
            PointerStep::Name(name) => format!("/{}", name.replace('~', "~0").replace('/', "~1")),
            PointerStep::Index(index) => format!("/{index}"),
        };
        self.pointer.iter().map(step).collect()
    }
}

/// The fields that kubectl has applied, and that the cluster file's manager does not own.
fn only_of_kubectl(object: &Value) -> Vec<FieldKeys> {
    let metadata = &object["metadata"];
    let entries = || metadata["managedFields"].as_array().into_iter().flatten();
    let own =
        entries().find(|entry| entry["manager"] == MANAGER.name).map_or(&Value::Null, |it| &it["fieldsV1"]);
    let mut found = Vec::new();
    for entry in entries().filter(|entry| entry["subresource"].is_null()) {
        if entry["manager"] == SERVER_SIDE_MANAGER && entry["operation"] == "Apply" {
            found.extend(difference(&entry["fieldsV1"], own, &[]));
        } else if CLIENT_SIDE_MANAGERS.iter().any(|name| entry["manager"] == *name) {
            let file = last_applied(metadata);
            let is_in_file =
                |keys: &FieldKeys| Field::find(&file, keys).is_some_and(|field| !is_empty(field.value));
            found.extend(difference(&entry["fieldsV1"], own, &[]).into_iter().filter(is_in_file));
        }
    }
    // A map that was applied empty looks like a value, but may hold the fields of others by now.
    let holds_fields = |keys: &FieldKeys| {
        let below = |entry: &Value| !is_empty(keys.iter().fold(&entry["fieldsV1"], |tree, key| &tree[key]));
        keys.last().is_some_and(|key| key.starts_with("f:")) && entries().any(below)
    };
    found.retain(|keys| !holds_fields(keys));
    found
}

/// The object as kubectl has last applied it. The server stores the `stringData` of a Secret as `data`.
fn last_applied(metadata: &Value) -> Value {
    let text = metadata["annotations"][LAST_APPLIED].as_str().unwrap_or_default();
    let mut file: Map<String, Value> = serde_json::from_str(text).unwrap_or_default();
    if let Some(Value::Object(plain)) = file.remove("stringData")
        && let Value::Object(data) = file.entry("data").or_insert_with(|| json!({}))
    {
        data.extend(plain);
    }
    file.into()
}

fn is_empty(value: &Value) -> bool {
    value.is_null() || value.as_object().is_some_and(Map::is_empty)
}

/// The values and whole items that `theirs` has and `own` lacks. Both are trees of `managedFields`, at the field `above`.
fn difference(theirs: &Value, own: &Value, above: &[String]) -> Vec<FieldKeys> {
    let mut found = Vec::new();
    for (key, below) in theirs.as_object().into_iter().flatten().filter(|(key, _)| *key != ".") {
        let keys = [above, std::slice::from_ref(key)].concat();
        // A map may also hold the fields of others, so it is never removed as a whole.
        let is_whole = key.starts_with("k:") || is_empty(below);
        if is_whole && own.get(key).is_none() {
            found.push(keys);
        } else {
            found.extend(difference(below, &own[key], &keys));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A Pod whose manifest has only the variable B, after kubectl has applied A, B, C and a toleration.
    fn pod(manager: &str, operation: &str) -> Value {
        let spec = json!({
            "containers": [{ "name": "web", "env": [{ "name": "A", "value": "hunter2" }, { "name": "B" }, { "name": "C" }] }],
            "tolerations": [{ "operator": "Exists" }],
        });
        let fields = |variables: &[&str], further: Value| {
            let key = |name: &&str| (format!(r#"k:{{"name":"{name}"}}"#), json!({ ".": {}, "f:name": {} }));
            let mut spec = further;
            spec["f:containers"][r#"k:{"name":"web"}"#]["f:env"] = variables.iter().map(key).collect();
            json!({ "f:spec": spec })
        };
        let further = json!({ "f:tolerations": {}, "f:dnsPolicy": {} });
        let managers = json!([
            { "manager": manager, "operation": operation, "fieldsV1": fields(&["A", "B", "C"], further) },
            { "manager": MANAGER.name, "operation": "Apply", "fieldsV1": fields(&["B"], json!({})) },
        ]);
        let annotations = json!({ LAST_APPLIED: json!({ "spec": spec }).to_string() });
        let mut pod =
            json!({ "metadata": { "annotations": annotations, "managedFields": managers }, "spec": spec });
        pod["spec"]["dnsPolicy"] = "ClusterFirst".into();
        pod
    }

    fn fields_of(pod: &Value) -> Option<KubectlFields> {
        KubectlFields::of(pod, &only_of_kubectl(pod))
    }

    #[test]
    fn the_fields_of_the_former_file_are_named_without_defaults_and_values() {
        let KubectlFields { names, removal } =
            fields_of(&pod("kubectl-client-side-apply", "Update")).unwrap();
        assert_eq!(names, ["spec.containers[web].env[A]", "spec.containers[web].env[C]", "spec.tolerations"]);
        let test = |path: &str, value: &str| json!({ "op": "test", "path": path, "value": value });
        let remove = |path: &str| json!({ "op": "remove", "path": path });
        let expected = [
            test("/spec/containers/0/env/0/name", "A"),
            test("/spec/containers/0/env/2/name", "C"),
            test("/spec/containers/0/name", "web"),
            remove("/spec/tolerations"),
            remove("/spec/containers/0/env/2"),
            remove("/spec/containers/0/env/0"),
        ];
        assert_eq!(removal, json!(expected));
    }

    #[test]
    fn server_side_apply_owns_only_what_its_file_has() {
        assert!(fields_of(&pod("kubectl", "Apply")).unwrap().names.contains(&"spec.dnsPolicy".into()));
    }

    #[test]
    fn the_fields_of_people_and_controllers_are_not_named() {
        for manager in ["kubectl-edit", "kubectl", "kube-controller-manager"] {
            assert_eq!(fields_of(&pod(manager, "Update")), None);
        }
    }
}
