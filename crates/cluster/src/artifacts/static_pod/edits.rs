//! Finds a user's manual edits in a manifest, and carries them over into its replacement.
//!
//! This is a three-way merge of the manifest that this program would generate for the current state, the
//! existing one, and the new one. A difference between the first two is a manual edit. kubeadm silently
//! overwrites such edits.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use super::kube_apiserver::PROBE_PATHS;

/// The arguments with which an etcd member joins. etcd reads them again only if it starts without data, and
/// the code that writes the manifest takes care of that case.
const JOINING: [&str; 2] = ["--initial-cluster", "--initial-cluster-state"];
/// This field is derived from the health check timeout, which each run sets for itself, so it is not a manual edit.
const STARTUP_FAILURE_THRESHOLD: &str = "startupProbe.failureThreshold";
/// An upgrade always replaces the image, even an edited one.
const IMAGE: &str = "image";

/// A manual edit that the new manifest does not have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Edit {
    /// The path, such as `spec.containers.kube-apiserver.command`.
    pub place: String,
    /// The existing value, such as `--max-requests-inflight=800`.
    pub found: String,
    /// The value that would replace it, if any.
    pub new: Option<String>,
}

/// The new manifest with the manual edits applied, and the list of those edits.
#[derive(Clone, Debug, PartialEq)]
pub struct Merged {
    pub document: Value,
    pub edits: Vec<Edit>,
}

/// Applies the differences between `made` and `found` to `new`.
pub fn keep_edits(made: &Value, found: &Value, new: &Value) -> Merged {
    let mut edits = Vec::new();
    let document = merge("", [Some(made), Some(found), Some(new)], &mut edits);
    Merged { document: document.unwrap_or_default(), edits }
}

/// Merges the three versions of the value at one path.
fn merge(place: &str, versions: [Option<&Value>; 3], edits: &mut Vec<Edit>) -> Option<Value> {
    let [made, found, new] = versions;
    // A missing value is not an edit: it may have been added to the cluster configuration since, and the
    // upgrade applies it.
    let Some(found) = found.filter(|_| found != made && found != new) else { return new.cloned() };
    if let [Some(made), Some(of_found), Some(new)] = versions.map(|value| value.and_then(Parts::of))
        && (made.is_list, of_found.is_list) == (new.is_list, new.is_list)
    {
        return Some(merge_parts(place, [&made, &of_found, &new], edits));
    }
    let name = place.rsplit('.').next().unwrap_or_default();
    let is_of_a_run =
        JOINING.contains(&name) || place.ends_with(STARTUP_FAILURE_THRESHOLD) || is_proxy(place, found);
    if is_of_a_run || is_probe_of_kubeadm(made, found) || (name == IMAGE && new.is_some()) {
        return new.cloned();
    }
    edits.push(Edit { place: place.to_owned(), found: text(found), new: new.map(text) });
    Some(found.clone())
}

/// Whether a value is the path that kubeadm gives a probe, in the place of one that leaves out the etcd for events.
fn is_probe_of_kubeadm(made: Option<&Value>, found: &Value) -> bool {
    let paths = (found.as_str(), made.and_then(Value::as_str));
    PROBE_PATHS.iter().any(|(_, usual, without_events)| paths == (Some(*usual), Some(*without_events)))
}

/// Whether a value sets only proxy variables. These come from the environment of the run that wrote the manifest.
fn is_proxy(place: &str, found: &Value) -> bool {
    let sets_proxy = |variable: &Value| {
        variable["name"].as_str().is_some_and(|name| name.to_lowercase().ends_with("_proxy"))
    };
    match found {
        Value::Array(variables) => place.ends_with(".env") && variables.iter().all(sets_proxy),
        variable => place.contains(".env.") && sets_proxy(variable),
    }
}

fn merge_parts(place: &str, versions: [&Parts<'_>; 3], edits: &mut Vec<Edit>) -> Value {
    let [_, found, new] = versions;
    let inner = |key: &str| if place.is_empty() { key.to_owned() } else { format!("{place}.{key}") };
    let of_others = found.order.iter().filter(|key| !new.values.contains_key(*key));
    let keys = new.order.iter().chain(of_others);
    let merged = keys.filter_map(|key| {
        let there = versions.map(|parts| parts.values.get(key).copied());
        Some((key.clone(), merge(&inner(key), there, edits)?))
    });
    if new.is_list {
        Value::Array(merged.map(|(_, value)| value).collect())
    } else {
        Value::Object(merged.collect::<Map<_, _>>())
    }
}

/// The fields of an object or the elements of a list, by key.
struct Parts<'a> {
    is_list: bool,
    order: Vec<String>,
    values: BTreeMap<String, &'a Value>,
}

impl<'a> Parts<'a> {
    /// `None` if the value is a scalar, or a list whose elements have no keys.
    fn of(value: &'a Value) -> Option<Self> {
        let (is_list, parts): (bool, Vec<(String, &Value)>) = match value {
            Value::Object(fields) => {
                (false, fields.iter().map(|(key, value)| (key.clone(), value)).collect())
            }
            Value::Array(items) => {
                (true, items.iter().map(|item| Some((identity(item)?, item))).collect::<Option<_>>()?)
            }
            _ => return None,
        };
        let mut this = Self { is_list, order: Vec::new(), values: BTreeMap::new() };
        for (mut key, value) in parts {
            // An argument can be repeated, so make its key unique.
            while this.values.contains_key(&key) {
                key.push(' ');
            }
            this.order.push(key.clone());
            this.values.insert(key, value);
        }
        Some(this)
    }
}

/// The key of a list element: the name of an argument, the path of a mount, or else the `name` field.
fn identity(item: &Value) -> Option<String> {
    match item {
        Value::String(argument) => Some(argument.split('=').next().unwrap_or_default().to_owned()),
        Value::Object(fields) => {
            Some(fields.get("mountPath").or_else(|| fields.get("name"))?.as_str()?.to_owned())
        }
        _ => None,
    }
}

fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn pod(image: &str, arguments: &[&str]) -> Value {
        let command: Vec<&str> = ["kube-apiserver"].into_iter().chain(arguments.iter().copied()).collect();
        json!({ "spec": { "containers": [{ "name": "kube-apiserver", "image": image, "command": command }] } })
    }

    #[track_caller]
    fn check(made: &[&str], found: &[&str], new: &[&str], kept: &[&str], edits: &[(&str, &str)]) {
        let merged = keep_edits(&pod("a:1", made), &pod("a:1", found), &pod("a:2", new));
        assert_eq!(merged.document, pod("a:2", kept));
        let told: Vec<_> = merged
            .edits
            .iter()
            .map(|edit| (edit.place.rsplit('.').next().unwrap(), edit.found.as_str()))
            .collect();
        assert_eq!(told, edits);
    }

    #[test]
    fn what_somebody_has_changed_goes_along() {
        check(&["--a=1"], &["--a=1"], &["--a=2", "--b"], &["--a=2", "--b"], &[]);
        check(&["--a=1"], &["--a=1", "--max=8"], &["--a=2"], &["--a=2", "--max=8"], &[("--max", "--max=8")]);
        check(&["--a=1"], &["--a=5"], &["--a=2"], &["--a=5"], &[("--a", "--a=5")]);
        check(&["--a=1"], &["--a=2"], &["--a=2"], &["--a=2"], &[]);
    }

    #[test]
    fn what_the_configuration_has_got_since_is_nobody_s_change() {
        check(&["--a=1", "--b"], &["--a=1"], &["--a=1", "--b"], &["--a=1", "--b"], &[]);
    }

    #[test]
    fn what_only_matters_while_a_member_joins_is_no_change() {
        let found = ["--initial-cluster=a=x,b=y", "--initial-cluster-state=existing"];
        check(
            &["--initial-cluster=b=y"],
            &found,
            &["--initial-cluster=b=y"],
            &["--initial-cluster=b=y"],
            &[],
        );
    }

    #[test]
    fn how_long_a_run_waits_is_no_change() {
        let pod =
            |threshold: u8| json!({ "startupProbe": { "failureThreshold": threshold, "periodSeconds": 10 } });
        let merged = keep_edits(&pod(24), &pod(60), &pod(24));
        assert_eq!((merged.document, merged.edits), (pod(24), Vec::new()));
    }

    #[test]
    fn arguments_can_be_given_again() {
        check(&["--a=1", "--a=3"], &["--a=1"], &["--a=2", "--a=3"], &["--a=2", "--a=3"], &[]);
        check(&["--a=1"], &["--a=1", "--a=3"], &["--a=2"], &["--a=2", "--a=3"], &[("--a ", "--a=3")]);
    }

    #[test]
    fn the_new_image_counts() {
        let merged = keep_edits(&pod("a:1", &[]), &pod("mine/a:1", &[]), &pod("a:2", &[]));
        assert_eq!((merged.document, merged.edits), (pod("a:2", &[]), Vec::new()));
    }

    #[test]
    fn lists_whose_parts_cannot_be_told_apart_are_kept_whole() {
        let of = |values: &[u8]| json!({ "groups": values });
        let merged = keep_edits(&of(&[1]), &of(&[1, 1]), &of(&[2]));
        assert_eq!(merged.document, of(&[1, 1]));
        assert_eq!(merged.edits.len(), 1);
    }
}
