//! Nodes and control-plane components, as the API server sees them.

use cluster::api::ip::Subnet;
use cluster::artifacts::node::UNINITIALIZED_TAINT;
use cluster::artifacts::node_labels::ZONE;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, ObjectPath};
use cluster::ports::KUBELET_PORT;
use jiff::Timestamp;
use kubeadm::actions::node::drain::closed_for;
use kubeadm::network::Kubelet;
use kubeadm::observed::node_object::{
    condition, internal_addresses, is_control_plane, is_of_control_plane, is_windows,
};
use serde_json::Value;

use crate::function_check::UNCHECKED_ANNOTATION;

use cluster::kube::quantity::thousandths;

/// Node conditions that should be false, each with its message.
const PRESSURES: [(&str, &str); 4] = [
    ("MemoryPressure", "memory is short"),
    ("DiskPressure", "disk space is short"),
    ("PIDPressure", "process ids are short"),
    ("NetworkUnavailable", "its network is not set up"),
];

/// The summary of a Node object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    pub name: String,
    pub is_control_plane: bool,
    pub is_windows: bool,
    pub state: Kubelet,
    /// When the `Ready` condition last changed.
    pub since: Option<Timestamp>,
    /// The kubelet's version.
    pub version: String,
    /// `containerd://2.4.2`
    pub runtime: String,
    pub is_cordoned: bool,
    /// A command of Kubewright has cordoned the node, and has not uncordoned it yet.
    pub is_in_maintenance: bool,
    /// The node has not passed a check since a `cluster` command changed it.
    pub is_unchecked: bool,
    /// The messages of the pressure conditions that are true.
    pub pressures: Vec<&'static str>,
    pub zone: Option<String>,
    /// The `InternalIP` addresses.
    pub addresses: Vec<String>,
    /// The ranges that the controller manager has given it for Pods.
    pub pod_ranges: Vec<Subnet>,
    pub kubelet_port: u16,
    /// The node waits for a cloud controller manager.
    pub is_uninitialized: bool,
    /// 0 until the kubelet has reported.
    pub processors: u64,
    /// The kubelet's `maxPods`.
    pub max_pods: u64,
}

/// A control-plane component.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Component {
    pub name: String,
    pub node: String,
    pub is_ready: bool,
    /// When the `Ready` condition last changed.
    pub since: Option<Timestamp>,
    pub restarts: u64,
}

pub(super) async fn components(client: &Client, nodes: &[Node]) -> Result<Vec<Component>, ApiError> {
    let control_planes = || nodes.iter().filter(|node| node.is_control_plane).map(|node| node.name.as_str());
    let summary = |pod: Value| is_of_control_plane(&pod, control_planes()).then(|| component(&pod));
    let pods = ObjectPath::collection("v1", "Pod", KUBE_SYSTEM)?;
    client.summarize(&pods, Some("labelSelector=tier=control-plane"), summary).await
}

fn changed(condition: &Value) -> Option<Timestamp> {
    condition["lastTransitionTime"].as_str()?.parse().ok()
}

impl Node {
    /// The operating system, as Kubernetes names it.
    pub fn system(&self) -> &'static str {
        if self.is_windows { "windows" } else { "linux" }
    }
}

impl From<&Value> for Node {
    fn from(object: &Value) -> Self {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let ready = condition(object, "Ready");
        let is_short =
            |(kind, _): &&(&str, &str)| condition(object, kind).is_some_and(|it| it["status"] == "True");
        let info = &object["status"]["nodeInfo"];
        let port = object["status"]["daemonEndpoints"]["kubeletEndpoint"]["Port"].as_u64();
        let mut taints = object["spec"]["taints"].as_array().into_iter().flatten();
        Self {
            name: text(&object["metadata"]["name"]),
            is_control_plane: is_control_plane(object),
            is_windows: is_windows(object),
            state: Kubelet::of(object),
            since: ready.and_then(changed),
            version: text(&info["kubeletVersion"]),
            runtime: text(&info["containerRuntimeVersion"]),
            is_cordoned: object["spec"]["unschedulable"] == true,
            is_unchecked: object["metadata"]["annotations"][UNCHECKED_ANNOTATION].is_string(),
            is_in_maintenance: closed_for(object).is_some(),
            pressures: PRESSURES.iter().filter(is_short).map(|(_, sentence)| *sentence).collect(),
            zone: object["metadata"]["labels"][ZONE].as_str().map(str::to_owned),
            addresses: internal_addresses(object),
            pod_ranges: object["spec"]["podCIDRs"]
                .as_array()
                .into_iter()
                .flatten()
                .filter_map(|it| Subnet::parse(it.as_str()?))
                .collect(),
            kubelet_port: port.and_then(|port| u16::try_from(port).ok()).unwrap_or(KUBELET_PORT),
            is_uninitialized: taints.any(|taint| taint["key"] == UNINITIALIZED_TAINT),
            processors: thousandths(&object["status"]["capacity"]["cpu"]) / 1000,
            max_pods: thousandths(&object["status"]["capacity"]["pods"]) / 1000,
        }
    }
}

fn component(pod: &Value) -> Component {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let ready = condition(pod, "Ready");
    let containers = pod["status"]["containerStatuses"].as_array();
    let restarts =
        containers.into_iter().flatten().filter_map(|container| container["restartCount"].as_u64());
    Component {
        name: text(&pod["metadata"]["labels"]["component"]),
        node: text(&pod["spec"]["nodeName"]),
        is_ready: ready.is_some_and(|ready| ready["status"] == "True"),
        since: ready.and_then(changed),
        restarts: restarts.sum(),
    }
}

#[cfg(test)]
mod tests {
    use cluster::artifacts::node::CONTROL_PLANE_LABEL;
    use cluster::kube::Connection;
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::api::{Api, status};
    use kubeadm::testbed::fake_host::FakeHost;
    use serde_json::json;

    use super::*;

    /// A worker node's kubelet can run a Pod that is labelled as a control-plane component.
    #[test]
    fn components_are_on_control_plane_nodes_alone() {
        let pod = |node: &str| json!({ "metadata": { "labels": { "component": "etcd" } }, "spec": { "nodeName": node } });
        let api = Api::start(move |request| match request {
            "GET pods?labelSelector=tier=control-plane" => (200, json!({ "items": [pod("cp1"), pod("w1")] })),
            _ => status(404, "NotFound"),
        });
        let first = json!({ "metadata": { "name": "cp1", "labels": { CONTROL_PLANE_LABEL: "" } } });
        let nodes = [first, json!({ "metadata": { "name": "w1" } })].each_ref().map(Node::from);
        let (components, _) = Testbed::new(FakeHost::ready()).run(async |_| {
            let client = Client::from_kubeconfig(&api.kubeconfig(""), &Connection::default()).await.unwrap();
            components(&client, &nodes).await.unwrap()
        });
        let components: Vec<_> = components.iter().map(|it| (it.name.as_str(), it.node.as_str())).collect();
        assert_eq!(components, [("etcd", "cp1")]);
    }

    #[test]
    fn a_node_is_what_its_conditions_say() {
        let check = |conditions: Value, state: Kubelet, pressures: &[&str]| {
            let found = Node::from(&json!({
                "metadata": { "name": "a" },
                "spec": { "unschedulable": true },
                "status": { "conditions": conditions, "nodeInfo": { "kubeletVersion": "v1.37.0" } },
            }));
            assert_eq!((found.state, found.pressures.as_slice()), (state, pressures));
            assert_eq!((found.is_cordoned, found.version.as_str()), (true, "v1.37.0"));
        };
        let ready = |status: &str| json!({ "type": "Ready", "status": status, "message": "no CNI" });
        check(json!([ready("True")]), Kubelet::Ready, &[]);
        check(json!([ready("Unknown")]), Kubelet::Lost, &[]);
        let short = json!({ "type": "DiskPressure", "status": "True" });
        check(json!([short, ready("False")]), Kubelet::NotReady("no CNI".into()), &["disk space is short"]);
        check(json!([]), Kubelet::NotReady("its kubelet has not reported yet".into()), &[]);
    }
}
