//! Proposed settings, and their text for a cluster file.

use kubeadm::secrets;
use serde_json::{Map, Value, json};

use super::Configuration;
use super::addon::Resource;

/// One proposed value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Setting {
    Argument(Component, &'static str, u64),
    Addon(Target, Field, u64),
}

/// A component whose `extraArgs` get a proposal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Component {
    ControllerManager,
    Etcd,
}

/// An entry of `addons`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Target {
    pub addon: String,
    /// `None` for the first container.
    pub container: Option<String>,
}

/// A field of an entry of `addons`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Field {
    Replicas,
    Limit(Resource),
    Request(Resource),
    /// In percent.
    MaxUnavailable,
}

/// The fields with their names, in the order in which they are printed.
const FIELDS: [(Field, &str); 6] = [
    (Field::Replicas, "replicas"),
    (Field::Limit(Resource::Memory), "memory"),
    (Field::Request(Resource::Memory), "memoryRequest"),
    (Field::Limit(Resource::Cpu), "cpu"),
    (Field::Request(Resource::Cpu), "cpuRequest"),
    (Field::MaxUnavailable, "maxUnavailable"),
];

/// Renders the fields `kubeadm` and `addons`, as far as they have proposals.
pub(super) fn render(settings: &[Setting], configuration: Option<&Configuration>) -> String {
    let mut text =
        configuration.map(|configuration| kubeadm_field(settings, configuration)).unwrap_or_default();
    let entries = addon_entries(settings);
    if !entries.is_empty() {
        text.push_str(&format!("addons:\n- {}\n", entries.join("\n- ")));
    }
    text
}

/// A list of `extraArgs` replaces the one in the file, so it repeats the arguments that the component has. Those that may hold
/// secrets are only named.
fn kubeadm_field(settings: &[Setting], configuration: &Configuration) -> String {
    let mut hidden = Vec::new();
    let mut list = |component: Component, existing: &[(String, String)]| {
        let of_component = |setting: &Setting| match setting {
            Setting::Argument(of, name, value) if *of == component => {
                Some(json!({ "name": name, "value": value.to_string() }))
            }
            _ => None,
        };
        let proposed: Vec<Value> = settings.iter().filter_map(of_component).collect();
        if proposed.is_empty() {
            return None;
        }
        let mut all = Vec::new();
        for (name, value) in
            existing.iter().filter(|(name, _)| proposed.iter().all(|new| new["name"] != name.as_str()))
        {
            let argument = format!("--{name}={value}");
            if secrets::text(&argument) == argument {
                all.push(json!({ "name": name, "value": value }));
            } else {
                hidden.push(json!(name).to_string());
            }
        }
        all.extend(proposed);
        Some(json!({ "extraArgs": all }))
    };
    let mut document = Map::new();
    if let Some(list) = list(Component::ControllerManager, &configuration.controller_manager) {
        document.insert("controllerManager".into(), list);
    }
    if let Some(list) = list(Component::Etcd, configuration.etcd.as_deref().unwrap_or_default()) {
        document.insert("etcd".into(), json!({ "local": list }));
    }
    if document.is_empty() {
        return String::new();
    }
    document.insert("apiVersion".into(), "kubeadm.k8s.io/v1beta4".into());
    document.insert("kind".into(), "ClusterConfiguration".into());
    let text = yaml::to_string(&json!({ "kubeadm": [document] }));
    if hidden.is_empty() {
        text
    } else {
        format!("# Also keep these arguments, whose values are not shown: {}\n{text}", hidden.join(", "))
    }
}

/// The entries of `addons`, each on one line. If several rules propose a value for the same field, the highest counts.
pub(crate) fn addon_entries(settings: &[Setting]) -> Vec<String> {
    let all = || {
        settings.iter().filter_map(|setting| match setting {
            Setting::Addon(target, field, value) => Some((target, *field, *value)),
            Setting::Argument(..) => None,
        })
    };
    let mut targets: Vec<&Target> = Vec::new();
    for (target, ..) in all() {
        if !targets.contains(&target) {
            targets.push(target);
        }
    }
    let entry = |target: &Target| {
        // Names are quoted, because YAML would read `on` or `123` as something else.
        let mut fields = vec![format!("name: {}", json!(target.addon))];
        fields.extend(target.container.iter().map(|name| format!("container: {}", json!(name))));
        for (field, name) in FIELDS {
            let values = all().filter(|(of, which, _)| *of == target && *which == field);
            let Some(value) = values.map(|(.., value)| value).max() else { continue };
            fields.push(match field {
                Field::Replicas => format!("{name}: {value}"),
                Field::Limit(resource) | Field::Request(resource) => {
                    format!("{name}: {}", resource.render(value))
                }
                Field::MaxUnavailable => format!("{name}: {value}%"),
            });
        }
        format!("{{{}}}", fields.join(", "))
    };
    targets.into_iter().map(entry).collect()
}
