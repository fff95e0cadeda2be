//! A manifest as a list of objects, in an order in which they can be applied.

use serde_json::{Map, Value};

use super::agent::Agent;
use super::error::ManifestError;
use super::fit::FLANNEL;
use crate::config::object_file::{self, kind, rank};

/// The objects of a network plugin.
#[derive(Clone, Debug, PartialEq)]
pub struct Manifest {
    pub(super) objects: Vec<Value>,
}

impl Manifest {
    /// Reads YAML or JSON.
    pub fn parse(text: &str) -> Result<Self, ManifestError> {
        let mut objects = object_file::parse(text)?;
        if objects.is_empty() {
            return Err(ManifestError::Empty);
        }
        objects.sort_by_key(|object| rank(kind(object)));
        Ok(Self { objects })
    }

    /// The DaemonSet of the network plugin.
    pub(super) fn agent(&self) -> Result<Agent<'_>, ManifestError> {
        let found = self.objects.iter().filter(|object| kind(object) == "DaemonSet").find_map(Agent::of);
        found.ok_or(ManifestError::NoAgent)
    }

    pub(super) fn agent_mut(&mut self) -> Option<&mut Value> {
        self.objects.iter_mut().find(|object| kind(object) == "DaemonSet" && Agent::of(object).is_some())
    }

    pub(super) fn of_kind<'a>(&'a self, wanted: &'a str) -> impl Iterator<Item = &'a Value> {
        self.objects.iter().filter(move |object| kind(object) == wanted)
    }

    /// The `data` of the ConfigMap that has this key.
    pub(super) fn entries_with(&mut self, entry: &str) -> Option<&mut Map<String, Value>> {
        let config_maps = self.objects.iter_mut().filter(|object| kind(object) == "ConfigMap");
        let mut entries = config_maps.filter_map(|object| object.get_mut("data")?.as_object_mut());
        entries.find(|entries| entries.contains_key(entry))
    }

    /// The ConfigMap with Flannel's settings.
    pub(super) fn flannel_settings(&self) -> Option<&Value> {
        self.of_kind("ConfigMap").find(|config_map| !config_map["data"][FLANNEL].is_null())
    }

    /// The backend in Flannel's settings.
    pub(super) fn flannel_backend(&self) -> Option<Value> {
        backend_in(self.flannel_settings()?)
    }

    /// The manifest as it would be applied.
    pub fn to_yaml(&self) -> String {
        self.objects.iter().map(|object| format!("---\n{}", yaml::to_string(object))).collect()
    }
}

/// The backend in a ConfigMap with Flannel's settings.
pub(super) fn backend_in(config_map: &Value) -> Option<Value> {
    let mut settings: Value = serde_json::from_str(config_map["data"][FLANNEL].as_str()?).ok()?;
    settings
        .as_object_mut()?
        .iter_mut()
        .rfind(|(key, _)| key.eq_ignore_ascii_case("Backend"))
        .map(|(_, it)| it.take())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn objects_come_in_the_order_in_which_others_need_them() {
        let text = "\
            # comment\n---\n\
            {apiVersion: apps/v1, kind: DaemonSet, metadata: {name: d}, status: {}}\n---\n\
            apiVersion: v1\nkind: List\nitems:\n\
            - {apiVersion: example.org/v1, kind: Pool, metadata: {name: p}}\n\
            - {apiVersion: v1, kind: ServiceAccount, metadata: {name: s, creationTimestamp: null}}\n---\n\
            {apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: c}}\n---\n\
            {apiVersion: v1, kind: Namespace, metadata: {name: ns}}\n";
        let manifest = Manifest::parse(text).unwrap();
        let kinds: Vec<&str> = manifest.objects.iter().map(kind).collect();
        assert_eq!(kinds, ["Namespace", "CustomResourceDefinition", "ServiceAccount", "Pool", "DaemonSet"]);
        assert!(!manifest.to_yaml().contains("creationTimestamp") && !manifest.to_yaml().contains("status"));
    }

    #[test]
    fn what_is_no_list_of_objects_is_refused_with_its_place() {
        let check = |text: &str, expected: &str| {
            assert_eq!(Manifest::parse(text).unwrap_err().to_string(), expected);
        };
        check("# nothing\n", "it contains no objects");
        check("just text", "line 1: an object needs a valid apiVersion");
        check(
            "{apiVersion: v1, kind: Namespace, metadata: {name: a}}\n---\n{apiVersion: v1, kind: Pod, metadata: {name: ../b}}",
            "line 3: an object needs a valid metadata.name",
        );
    }
}
