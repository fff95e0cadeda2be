//! The APIs that earlier entries add to a cluster. A chart that is rendered without a cluster may ask for them.

use std::collections::BTreeSet;

use kubeadm::config::object_file::kind;
use lifecycle::addons::manifests::DEFINITION;
use serde_json::Value;

/// APIs and their kinds, as a chart finds them in `.Capabilities.APIVersions`.
#[derive(Clone, Debug, Default)]
pub(crate) struct ProvidedKinds(BTreeSet<String>);

impl ProvidedKinds {
    /// Adds what the CRDs and APIServices among these objects serve.
    pub fn add(&mut self, objects: &[Value]) {
        for object in objects {
            let spec = &object["spec"];
            let api = |version: &Value| Some(format!("{}/{}", spec["group"].as_str()?, version.as_str()?));
            match kind(object) {
                DEFINITION => {
                    let versions = spec["versions"].as_array().into_iter().flatten();
                    for api in versions.filter(|it| it["served"] == true).filter_map(|it| api(&it["name"])) {
                        self.0.extend(spec["names"]["kind"].as_str().map(|kind| format!("{api}/{kind}")));
                        self.0.insert(api);
                    }
                }
                "APIService" => self.0.extend(api(&spec["version"])),
                _ => {}
            }
        }
    }

    /// Adds names such as [`Self::names`] returns.
    pub fn add_names(&mut self, names: impl IntoIterator<Item = String>) {
        self.0.extend(names);
    }

    /// Whether the kind of an object is provided in its version.
    pub fn has_kind_of(&self, object: &Value) -> bool {
        self.0.contains(&format!("{}/{}", object["apiVersion"].as_str().unwrap_or_default(), kind(object)))
    }

    /// Each `group/version` and `group/version/Kind`.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn served_versions_and_their_kinds_are_provided() {
        let versions = json!([{ "name": "v1", "served": true }, { "name": "v1beta1", "served": false }]);
        let mut provided = ProvidedKinds::default();
        provided.add(&[
            json!({ "kind": DEFINITION, "spec": { "group": "example.org", "names": { "kind": "Pool" }, "versions": versions } }),
            json!({ "kind": "APIService", "spec": { "group": "metrics.example.org", "version": "v2" } }),
            json!({ "kind": "Pool", "spec": { "group": "other.example.org", "version": "v1" } }),
            json!({ "kind": DEFINITION, "spec": 1 }),
        ]);
        assert_eq!(
            Vec::from_iter(provided.names()),
            ["example.org/v1", "example.org/v1/Pool", "metrics.example.org/v2"]
        );
    }
}
