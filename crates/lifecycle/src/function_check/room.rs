//! Whether the Pods of a node still fit after a change. A restarted kubelet ends those that do not, while the Pod of a check, which
//! requests nothing, still starts.

use std::collections::BTreeMap;

use cluster::kube::quantity::thousandths;
use cluster::kube::{ApiError, Client, ObjectPath};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The resources that settings of the kubelet can lower. Each has its unit for messages, and that unit's size in thousandths.
const RESOURCES: [(&str, &str, u64); 4] = [
    ("cpu", "m", 1),
    ("memory", "Mi", 1000 << 20),
    ("ephemeral-storage", "Mi", 1000 << 20),
    ("pods", "", 1000),
];

/// What a node offers to Pods, and what its Pods request. Amounts are in thousandths, by resource.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeRoom {
    allocatable: BTreeMap<String, u64>,
    requested: BTreeMap<String, u64>,
}

impl NodeRoom {
    pub(super) async fn observe(client: &Client, node: &str) -> Result<Self, ApiError> {
        let mut room =
            Self::of_node(&client.get(&ObjectPath::collection("v1", "Node", "")?.named(node)).await?);
        let selector = format!("fieldSelector=spec.nodeName={node}");
        client.scan(&ObjectPath::collection("v1", "Pod", "")?, Some(&selector), |pod| room.add(&pod)).await?;
        Ok(room)
    }

    fn of_node(node: &Value) -> Self {
        let amount =
            |name: &str| Some((name.to_owned(), thousandths(node["status"]["allocatable"].get(name)?)));
        Self { allocatable: RESOURCES.iter().filter_map(|it| amount(it.0)).collect(), ..Self::default() }
    }

    fn add(&mut self, pod: &Value) {
        if matches!(pod["status"]["phase"].as_str(), Some("Succeeded" | "Failed")) {
            return;
        }
        for (name, ..) in RESOURCES {
            let sum = self.requested.entry(name.into()).or_default();
            *sum = sum.saturating_add(if name == "pods" { 1000 } else { request_of(&pod["spec"], name) });
        }
    }

    /// A sentence for each resource that has shrunk to what the Pods requested before, or further.
    pub fn shortages(&self, before: &Self) -> Vec<String> {
        let shortage = |&(name, unit, size): &(&str, &str, u64)| {
            let (now, requested) = (*self.allocatable.get(name)?, *before.requested.get(name)?);
            (now < *before.allocatable.get(name)? && now <= requested).then(|| {
                format!(
                    "it has too little room (OutOf{name}): its Pods needed {}{unit} before the change, and {}{unit} are allocatable",
                    requested.div_ceil(size),
                    now / size
                )
            })
        };
        RESOURCES.iter().filter_map(shortage).collect()
    }
}

/// What the kubelet counts for a Pod when it admits it.
fn request_of(spec: &Value, resource: &str) -> u64 {
    let request = |holder: &Value| thousandths(&holder["resources"]["requests"][resource]);
    let list = |field: &str| spec[field].as_array().into_iter().flatten();
    let sidecars = list("initContainers").filter(|container| container["restartPolicy"] == "Always");
    let running = list("containers").chain(sidecars).map(request).fold(0, u64::saturating_add);
    let highest = list("initContainers").map(request).fold(running.max(request(spec)), u64::max);
    highest.saturating_add(thousandths(&spec["overhead"][resource]))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn room(cpu: &str, pods: u32) -> NodeRoom {
        NodeRoom::of_node(&json!({ "status": { "allocatable": { "cpu": cpu, "pods": pods.to_string() } } }))
    }

    #[test]
    fn only_a_resource_that_has_shrunk_below_the_requests_is_short() {
        let container = json!({ "resources": { "requests": { "cpu": "200m" } } });
        let mut before = room("2", 110);
        for phase in ["Running", "Pending", "Succeeded"] {
            before.add(&json!({ "spec": { "containers": [container] }, "status": { "phase": phase } }));
        }
        assert_eq!(room("401m", 3).shortages(&before), [""; 0]);
        assert_eq!(
            room("50m", 1).shortages(&before),
            [
                "it has too little room (OutOfcpu): its Pods needed 400m before the change, and 50m are allocatable",
                "it has too little room (OutOfpods): its Pods needed 2 before the change, and 1 are allocatable"
            ]
        );
        let overfull = NodeRoom { allocatable: room("50m", 1).allocatable, ..before };
        assert_eq!(room("50m", 1).shortages(&overfull), [""; 0]);
    }

    #[test]
    fn a_pod_requests_the_most_that_it_needs_at_one_time() {
        let of = |cpu: &str| json!({ "resources": { "requests": { "cpu": cpu } } });
        let mut sidecar = of("100m");
        sidecar["restartPolicy"] = "Always".into();
        let spec = |init: &str| json!({ "containers": [of("200m")], "initContainers": [sidecar, of(init)], "overhead": { "cpu": "10m" } });
        assert_eq!([spec("50m"), spec("1")].map(|spec| request_of(&spec, "cpu")), [310, 1010]);
    }
}
