//! Finds a user's manual edits in a manifest, and carries them over into its replacement.
//!
//! This is a three-way merge of the manifest as it was generated, the existing one, and the new one. A difference
//! between the first two is a manual edit. kubeadm silently overwrites such edits.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::kube_apiserver::PROBE_PATHS;
use super::probes::PORT_NAME;

/// The arguments with which an etcd member joins. etcd reads them again only if it starts without data, and
/// the code that writes the manifest takes care of that case.
const JOINING: [&str; 2] = ["--initial-cluster", "--initial-cluster-state"];
/// What kubeadm gives etcd 3.5, and in their place later versions. A node's etcd can be older or newer than its release's.
const OF_ETCD_VERSIONS: [&str; 4] = [
    "--experimental-initial-corrupt-check=true",
    "--experimental-watch-progress-notify-interval=5s",
    "--feature-gates=InitialCorruptCheck=true",
    "--watch-progress-notify-interval=5s",
];

/// A manual edit that the new manifest does not have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Edit {
    /// The keys that lead to the setting, such as `spec`, `containers`, `etcd`, `command`, `--data-dir`.
    pub place: Vec<String>,
    /// The existing value, such as `--data-dir=/data`; `None` if the setting was deleted.
    pub found: Option<Value>,
}

impl Edit {
    /// The value of the same setting in a Pod.
    pub fn value_in<'a>(&self, pod: &'a Value) -> Option<&'a Value> {
        self.place.iter().try_fold(pod, |value, key| Parts::of(value)?.values.get(key).copied())
    }

    /// Whether the setting is an argument.
    pub fn is_argument(&self) -> bool {
        self.place.last().is_some_and(|name| name.starts_with("--"))
    }

    /// The name of the environment variable, if the setting is one.
    pub fn variable(&self) -> Option<&str> {
        self.place.iter().skip_while(|key| *key != "env").nth(1).map(String::as_str)
    }

    /// Whether a run or a release of kubeadm has written the value, and not a person.
    fn is_generated(&self, made: &Value) -> bool {
        let keys: Vec<&str> = self.place.iter().map(String::as_str).collect();
        let texts =
            (self.found.as_ref().and_then(Value::as_str), self.value_in(made).and_then(Value::as_str));
        match keys[..] {
            // An upgrade always replaces the image, and each run has its own timeout.
            [.., "image"] | [.., "startupProbe", "failureThreshold"] | [.., "creationTimestamp"] => true,
            // Before 1.34, probes named their port by its number.
            [.., "httpGet", "port"] if texts.1 == Some(PORT_NAME) => {
                self.found.as_ref() == made.pointer("/spec/containers/0/ports/0/containerPort")
            }
            [.., "ports", PORT_NAME] => self.found.is_none(),
            // kubeadm's probes do not leave out the etcd for events.
            [.., "httpGet", "path"] => {
                PROBE_PATHS.iter().any(|(_, usual, ours)| texts == (Some(*usual), Some(*ours)))
            }
            [.., name] => {
                JOINING.contains(&name)
                    || texts.0.or(texts.1).is_some_and(|it| OF_ETCD_VERSIONS.contains(&it))
            }
            [] => false,
        }
    }
}

/// Returns `new` with those differences between `made` and `found` that `keeps` accepts.
pub fn merge_edits(made: &Value, found: &Value, new: &Value, mut keeps: impl FnMut(Edit) -> bool) -> Value {
    let mut keeps = |edit: Edit| !edit.is_generated(made) && keeps(edit);
    merge(Vec::new(), [Some(made), Some(found), Some(new)], &mut keeps).unwrap_or_default()
}

/// Merges the three versions of one setting.
fn merge(
    place: Vec<String>,
    versions: [Option<&Value>; 3],
    keeps: &mut dyn FnMut(Edit) -> bool,
) -> Option<Value> {
    let [made, found, new] = versions;
    if found == made || found == new {
        return new.cloned();
    }
    // A missing list is an empty one, so that each of its items is an edit of its own.
    let empty = Value::Array(Vec::new());
    if let [Some(made), Some(found), Some(new)] = versions.map(|value| Parts::of(value.unwrap_or(&empty)))
        && (made.is_list, found.is_list) == (new.is_list, new.is_list)
    {
        let of_others = found.order.iter().filter(|key| !new.values.contains_key(*key));
        let merged = new.order.iter().chain(of_others).filter_map(|key| {
            let there = [&made, &found, &new].map(|parts| parts.values.get(key).copied());
            Some((key.clone(), merge(place.iter().chain([key]).cloned().collect(), there, keeps)?))
        });
        return if new.is_list {
            Some(merged.map(|(_, value)| value).collect()).filter(|list| *list != empty)
        } else {
            Some(merged.collect::<Map<_, _>>().into())
        };
    }
    if keeps(Edit { place, found: found.cloned() }) { found } else { new }.cloned()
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
        // A program is the same with or without its directory.
        Value::String(program) if program.starts_with('/') => program.rsplit('/').next().map(str::to_owned),
        Value::String(argument) => Some(argument.split('=').next().unwrap_or_default().to_owned()),
        Value::Object(fields) => {
            Some(fields.get("mountPath").or_else(|| fields.get("name"))?.as_str()?.to_owned())
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn pod(image: &str, arguments: &[&str]) -> Value {
        let command: Vec<&str> = ["kube-apiserver"].into_iter().chain(arguments.iter().copied()).collect();
        json!({ "spec": { "containers": [{ "name": "kube-apiserver", "image": image, "command": command }] } })
    }

    /// The merged Pod, and the last key of each edit.
    fn keep(made: &Value, found: &Value, new: &Value) -> (Value, Vec<String>) {
        let mut edits = Vec::new();
        let merged = merge_edits(made, found, new, |mut edit| {
            edits.extend(edit.place.pop());
            true
        });
        (merged, edits)
    }

    #[track_caller]
    fn check(made: &[&str], found: &[&str], new: &[&str], kept: &[&str], edits: &[&str]) {
        let (merged, told) = keep(&pod("a:1", made), &pod("mine/a:1", found), &pod("a:2", new));
        assert_eq!(merged, pod("a:2", kept));
        assert_eq!(told, edits);
    }

    #[test]
    fn what_somebody_has_changed_goes_along() {
        check(&["--a=1"], &["--a=1"], &["--a=2", "--b"], &["--a=2", "--b"], &[]);
        check(&["--a=1"], &["--a=1", "--max=8"], &["--a=2"], &["--a=2", "--max=8"], &["--max"]);
        check(&["--a=1"], &["--a=5"], &["--a=2"], &["--a=5"], &["--a"]);
        check(&["--a=1"], &["--a=2"], &["--a=2"], &["--a=2"], &[]);
        check(&["--a=1", "--b"], &["--a=1"], &["--a=1", "--b"], &["--a=1"], &["--b"]);
    }

    #[test]
    fn what_only_matters_while_a_member_joins_is_no_change() {
        let (alone, found) =
            (["--initial-cluster=b=y"], ["--initial-cluster=a=x,b=y", "--initial-cluster-state=existing"]);
        check(&alone, &found, &alone, &alone, &[]);
    }

    #[test]
    fn what_an_older_kubeadm_has_written_is_no_change() {
        let (older, newer) = OF_ETCD_VERSIONS.split_at(2);
        check(newer, older, newer, newer, &[]);
        let probe = |port: Value, threshold: u8| json!({ "httpGet": { "port": port }, "failureThreshold": threshold });
        let ports = json!([{ "name": PORT_NAME, "containerPort": 2381 }]);
        let container =
            json!({ "name": "etcd", "ports": ports, "startupProbe": probe(PORT_NAME.into(), 24) });
        let made = json!({ "metadata": {}, "spec": { "containers": [container] } });
        let found = |port: u16| {
            let container = json!({ "name": "etcd", "startupProbe": probe(port.into(), 60) });
            json!({ "metadata": { "creationTimestamp": null }, "spec": { "containers": [container] } })
        };
        assert_eq!(keep(&made, &found(2381), &made), (made.clone(), Vec::new()));
        assert_eq!(keep(&made, &found(9000), &made).1, ["port"]);
    }

    #[test]
    fn arguments_can_be_given_again() {
        check(&["--a=1"], &["--a=1", "--a=3"], &["--a=2"], &["--a=2", "--a=3"], &["--a "]);
    }

    #[test]
    fn a_program_with_its_directory_stays_the_first_word() {
        let found = json!(["/bin/etcd", "--a"]);
        assert_eq!(
            keep(&json!(["etcd", "--a"]), &found, &json!(["etcd", "--b"])).0,
            json!(["/bin/etcd", "--b"])
        );
    }

    #[test]
    fn lists_whose_parts_cannot_be_told_apart_are_kept_whole() {
        let of = |values: &[u8]| json!({ "groups": values });
        assert_eq!(keep(&of(&[1]), &of(&[1, 1]), &of(&[2])), (of(&[1, 1]), vec!["groups".into()]));
    }
}
