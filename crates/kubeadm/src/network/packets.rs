//! Detects whether a plugin uses its default transport between nodes, which decides the ports that a firewall must allow.

use serde_json::Value;

use super::manifest::Manifest;
use super::source::Source;

/// The settings that mean the default transport: plugin, ConfigMap key, JSON pointer into the value, and accepted values.
/// An empty value means that the setting may be missing.
const USUAL: [(&str, &str, &str, &[&str]); 6] = [
    ("flannel", "net-conf.json", "/Backend/Type", &["vxlan"]),
    ("flannel", "net-conf.json", "/Backend/Port", &["", "8472"]),
    ("calico", "calico_backend", "", &["bird"]),
    ("cilium", "routing-mode", "", &["tunnel"]),
    ("cilium", "tunnel-protocol", "", &["vxlan"]),
    ("cilium", "tunnel-port", "", &["", "0", "8472"]),
];

impl Source {
    /// The name of the plugin, if it is known and uses its default transport. `read` reads a manifest file.
    pub fn usual_network(
        &self,
        read: impl FnOnce(&std::path::Path) -> Option<String>,
    ) -> Option<&'static str> {
        match self {
            Self::Known(choice, _) => Some(choice.name),
            Self::File(path) => usual(&read(path)?),
            Self::Url(_) => None,
        }
    }
}

fn usual(text: &str) -> Option<&'static str> {
    let manifest = Manifest::parse(text).ok()?;
    let name = manifest.agent().ok()?.known()?.name;
    let value = |entry: &str, place: &str| {
        let text =
            manifest.of_kind("ConfigMap").find_map(|map| map["data"][entry].as_str()).unwrap_or_default();
        if place.is_empty() {
            return text.to_owned();
        }
        let json: Value = serde_json::from_str(text).unwrap_or_default();
        json.pointer(place)
            .map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned))
            .unwrap_or_default()
    };
    if name == "calico" && value("calico_backend", "") == "vxlan" {
        return Some("calico-vxlan");
    }
    let mut rows = USUAL.iter().filter(|(network, ..)| *network == name);
    rows.all(|(_, entry, place, values)| values.contains(&value(entry, place).as_str())).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_manifest_says_how_packets_travel() {
        let manifest = |daemon_set: &str, data: &str| {
            format!(
                "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: a, namespace: kube-system}}\ndata: {{{data}}}\n---\n\
                 apiVersion: apps/v1\nkind: DaemonSet\nmetadata: {{name: {daemon_set}, namespace: kube-system}}\nspec: {{template: {{spec: \
                 {{hostNetwork: true, volumes: [{{hostPath: {{path: /etc/cni/net.d}}}}]}}}}}}\n"
            )
        };
        let check = |daemon_set: &str, data: &str, expected: Option<&str>| {
            assert_eq!(usual(&manifest(daemon_set, data)), expected, "{data}");
        };
        check("cilium", "routing-mode: tunnel, tunnel-protocol: vxlan", Some("cilium"));
        check("cilium", "routing-mode: tunnel, tunnel-protocol: vxlan, tunnel-port: '4789'", None);
        check("cilium", "routing-mode: native, tunnel-protocol: vxlan", None);
        check("calico-node", "calico_backend: bird", Some("calico"));
        check("calico-node", "calico_backend: vxlan", Some("calico-vxlan"));
        check("calico-node", "calico_backend: none", None);
        check("kube-flannel-ds", "net-conf.json: '{\"Backend\": {\"Type\": \"vxlan\"}}'", Some("flannel"));
        check(
            "kube-flannel-ds",
            "net-conf.json: '{\"Backend\": {\"Type\": \"vxlan\", \"Port\": 4789}}'",
            None,
        );
        check("other", "", None);
        assert_eq!(Source::parse("cilium.yaml").usual_network(|_| None), None);
        assert_eq!(Source::parse("calico").usual_network(|_| None), Some("calico"));
    }
}
