//! An audit policy in `files`: the log without which it would have no effect, and the fields that the API server would ignore.

use cluster::artifacts::static_pod::Component;
use std::path::Path;

use host::diagnostic::Fault;
use kubeadm::config::user_file;
use kubeadm::control_plane::hardened::{AUDIT_LOG_VOLUME, settings};
use serde_json::{Value as Json, json};
use yaml::{Entry, Node, Value};

use super::ClusterFile;
use super::features::{CLUSTER, add_argument, add_volume};

/// The argument of the API server that names the policy.
pub(crate) const POLICY_ARGUMENT: &str = "audit-policy-file";
/// The arguments that say where audit events go.
const DESTINATIONS: [&str; 2] = ["audit-log-path", "audit-webhook-config-file"];

const POLICY_FIELDS: &[&str] =
    &["apiVersion", "kind", "metadata", "rules", "omitStages", "omitManagedFields"];
const RULE_FIELDS: &[&str] = &[
    "level",
    "users",
    "userGroups",
    "verbs",
    "resources",
    "namespaces",
    "nonResourceURLs",
    "omitStages",
    "omitManagedFields",
];
const RESOURCE_FIELDS: &[&str] = &["group", "resources", "resourceNames"];

impl ClusterFile {
    /// Gives a policy in `files` the rotated log of `hardened`, unless its events already go somewhere.
    pub(super) fn add_audit_log(&mut self) {
        let arguments = self.arguments_of("apiServer");
        let is_set = |name: &&str| {
            arguments.iter().any(|it| it.name.replace('_', "-") == *name)
                || self.is_in_patches(Component::KubeApiServer, name)
        };
        if !self.files.iter().any(|file| file.flag() == Some(POLICY_ARGUMENT))
            || DESTINATIONS.iter().any(is_set)
        {
            return;
        }
        let cluster = self.kubeadm.document(CLUSTER);
        let of_log = settings::API_SERVER.iter().filter(|(name, _)| name.starts_with("audit-log-"));
        of_log.for_each(|(name, value)| add_argument(cluster, "apiServer", name, value));
        let (usual_name, path, kind, is_read_only) = AUDIT_LOG_VOLUME;
        let volumes = cluster["apiServer"]["extraVolumes"].as_array().map(Vec::as_slice).unwrap_or_default();
        // The kubelet rejects a Pod with two volumes at one path.
        if volumes.iter().any(|volume| volume["mountPath"].as_str().map(Path::new) == Some(Path::new(path))) {
            return;
        }
        let is_taken = volumes.iter().any(|volume: &Json| volume["name"] == usual_name);
        let name = if is_taken { "kubewright-audit-logs" } else { usual_name };
        add_volume(
            cluster,
            json!({ "name": name, "hostPath": path, "mountPath": path, "pathType": kind, "readOnly": is_read_only }),
        );
    }
}

/// The API server ignores unknown fields of a policy, so a rule with a misspelled condition matches more than it should.
pub(super) fn unknown_fields(path: &Path, policy: &Node) -> Vec<Fault> {
    let mut mappings = vec![(String::new(), policy, POLICY_FIELDS)];
    for (field, rule) in items(policy, "rules") {
        mappings.push((field.clone(), rule, RULE_FIELDS));
        mappings.extend(
            items(rule, "resources").map(|(inner, it)| (format!("{field}{inner}"), it, RESOURCE_FIELDS)),
        );
    }
    let mut faults = Vec::new();
    for (field, node, known) in mappings {
        let Value::Mapping(entries) = &node.value else { continue };
        for Entry { key, key_span, .. } in entries.iter().filter(|entry| !known.contains(&entry.key.as_str()))
        {
            let help = host::nearest(key, known.iter().copied()).map_or_else(
                || format!("the fields are {}", known.join(", ")),
                |meant| format!("did you mean `{meant}`?"),
            );
            let message = format!("{field}{key}: unknown field, which the API server ignores; {help}");
            faults.push(user_file::fault(path, Some(*key_span), message));
        }
    }
    faults
}

/// The items of a list in a mapping, each with the beginning of the paths of its fields.
fn items<'a>(node: &'a Node, name: &'a str) -> impl Iterator<Item = (String, &'a Node)> {
    let items = match node.get(name).map(|list| &list.value) {
        Some(Value::Sequence(items)) => items.as_slice(),
        _ => &[],
    };
    items.iter().enumerate().map(move |(number, item)| (format!("{name}[{number}]."), item))
}
