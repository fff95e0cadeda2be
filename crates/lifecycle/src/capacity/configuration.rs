//! The parts of a `ClusterConfiguration` that the rules read.

use cluster::api::ip::Subnet;
use cluster::api::node_ranges::node_mask;
use cluster::artifacts::upload::CLUSTER_CONFIGURATION_KEY;
use serde_json::Value;

/// Arguments with their values, in order.
pub(super) type Arguments = Vec<(String, String)>;

/// The settings of a cluster that decide how large it can be.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Configuration {
    /// `networking.podSubnet`; empty if there is none.
    pub pod_subnet: String,
    /// `controlPlaneEndpoint`; empty if there is none.
    pub endpoint: String,
    pub(super) api_server: Arguments,
    pub(super) controller_manager: Arguments,
    /// `None` if etcd is external.
    pub(super) etcd: Option<Arguments>,
}

/// Reads a `ClusterConfiguration`. Null stands for the defaults.
impl From<&Value> for Configuration {
    fn from(document: &Value) -> Self {
        let etcd = &document["etcd"];
        Self {
            pod_subnet: text(&document["networking"]["podSubnet"]),
            endpoint: text(&document["controlPlaneEndpoint"]),
            api_server: arguments(&document["apiServer"]),
            controller_manager: arguments(&document["controllerManager"]),
            etcd: etcd["external"].is_null().then(|| arguments(&etcd["local"])),
        }
    }
}

impl Configuration {
    /// Reads the ConfigMap `kubeadm-config`.
    pub fn stored(config_map: &Value) -> Option<Self> {
        let document = yaml::parse(config_map["data"][CLUSTER_CONFIGURATION_KEY].as_str()?).ok()?;
        Some(Self::from(&document.root.to_json()))
    }

    /// The Pod ranges that the controller manager divides among nodes, each with the prefix length of one node's range.
    pub(super) fn pod_ranges(&self) -> Vec<(Subnet, u8)> {
        let argument = |name: &str| value_of(&self.controller_manager, name);
        let with_mask = |range: Subnet| Some((range, node_mask(&range, &argument)?));
        Subnet::parse_list(&self.pod_subnet).unwrap_or_default().into_iter().filter_map(with_mask).collect()
    }
}

/// The value of an argument. The last one counts.
fn value_of<'a>(arguments: &'a [(String, String)], name: &str) -> Option<&'a str> {
    arguments.iter().rfind(|(given, _)| given == name).map(|(_, value)| value.as_str())
}

/// The value of a numeric argument, without its fraction.
pub(super) fn number_of(arguments: &[(String, String)], name: &str) -> Option<u64> {
    value_of(arguments, name)?.parse::<f64>().ok().map(|number| number as u64)
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

fn arguments(component: &Value) -> Arguments {
    match &component["extraArgs"] {
        Value::Array(all) => all.iter().map(|it| (text(&it["name"]), text(&it["value"]))).collect(),
        // Up to v1beta3, the arguments are a map.
        Value::Object(all) => all.iter().map(|(name, value)| (name.clone(), text(value))).collect(),
        _ => Vec::new(),
    }
}
