//! How many nodes get a part of a cluster's Pod range.

use cluster::api::ip::Subnet;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A Pod range that the controller manager divides among the nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PodRange {
    pub range: String,
    /// The prefix length of each node's part.
    pub node_mask: u8,
    /// The number of parts.
    pub nodes: usize,
}

impl PodRange {
    /// Returns the one of `ranges` with the fewest parts, by the arguments in a `ClusterConfiguration`. Returns `None` if
    /// nodes get no parts.
    pub fn tightest(ranges: &str, configuration: &Value) -> Option<Self> {
        let arguments =
            configuration["controllerManager"]["extraArgs"].as_array().map_or(&[][..], Vec::as_slice);
        let argument =
            |name: &str| arguments.iter().rfind(|it| it["name"] == name).and_then(|it| it["value"].as_str());
        if argument("allocate-node-cidrs") == Some("false") {
            return None;
        }
        let divided = |range: Subnet| {
            let (flag, usual) = if range.address.is_ipv4() {
                ("node-cidr-mask-size-ipv4", 24)
            } else {
                ("node-cidr-mask-size-ipv6", 64)
            };
            let given = argument(flag).or(argument("node-cidr-mask-size"));
            let node_mask = given.and_then(|mask| mask.parse::<u8>().ok()).unwrap_or(usual);
            let nodes = 2_usize.saturating_pow(node_mask.checked_sub(range.prefix)?.into());
            Some(Self { range: range.to_string(), node_mask, nodes })
        };
        Subnet::parse_list(ranges)?.into_iter().filter_map(divided).min_by_key(|range| range.nodes)
    }
}
