//! Nodes and control-plane components, as the API server sees them.

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, ObjectPath};
use jiff::Timestamp;
use kubeadm::network::Kubelet;
use kubeadm::observed::node_object::{condition, is_control_plane, is_of_control_plane};
use serde_json::Value;

/// Node conditions that should be false, each with its message.
const PRESSURES: [(&str, &str); 4] = [
    ("MemoryPressure", "memory is short"),
    ("DiskPressure", "disk space is short"),
    ("PIDPressure", "process ids are short"),
    ("NetworkUnavailable", "its network is not set up"),
];

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    pub name: String,
    pub is_control_plane: bool,
    pub state: Kubelet,
    /// When the `Ready` condition last changed.
    pub since: Option<Timestamp>,
    /// The kubelet's version.
    pub version: String,
    /// `containerd://2.4.2`
    pub runtime: String,
    pub is_cordoned: bool,
    /// The messages of the pressure conditions that are true.
    pub pressures: Vec<&'static str>,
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

pub(super) async fn observe(client: &Client) -> Result<(Vec<Node>, Vec<Component>), ApiError> {
    let nodes = ObjectPath::collection("v1", "Node", "")?;
    let pods = ObjectPath::collection("v1", "Pod", KUBE_SYSTEM)?;
    let (nodes, pods) =
        tokio::join!(client.list(&nodes, None), client.list(&pods, Some("labelSelector=tier=control-plane")));
    let nodes = nodes?;
    let pods = pods?.into_iter().filter(|pod| is_of_control_plane(pod, &nodes));
    let components = pods.map(|pod| component(&pod)).collect();
    Ok((nodes.iter().map(node).collect(), components))
}

fn changed(condition: &Value) -> Option<Timestamp> {
    condition["lastTransitionTime"].as_str()?.parse().ok()
}

fn node(object: &Value) -> Node {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let ready = condition(object, "Ready");
    let is_short =
        |(kind, _): &&(&str, &str)| condition(object, kind).is_some_and(|it| it["status"] == "True");
    let info = &object["status"]["nodeInfo"];
    Node {
        name: text(&object["metadata"]["name"]),
        is_control_plane: is_control_plane(object),
        state: Kubelet::of(object),
        since: ready.and_then(changed),
        version: text(&info["kubeletVersion"]),
        runtime: text(&info["containerRuntimeVersion"]),
        is_cordoned: object["spec"]["unschedulable"] == true,
        pressures: PRESSURES.iter().filter(is_short).map(|(_, sentence)| *sentence).collect(),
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
            "GET /api/v1/nodes" => {
                let labels = json!({ CONTROL_PLANE_LABEL: "" });
                let first = json!({ "metadata": { "name": "cp1", "labels": labels } });
                (200, json!({ "items": [first, { "metadata": { "name": "w1" } }] }))
            }
            "GET pods?labelSelector=tier=control-plane" => (200, json!({ "items": [pod("cp1"), pod("w1")] })),
            _ => status(404, "NotFound"),
        });
        let (found, _) = Testbed::new(FakeHost::ready()).run(async |_| {
            let client = Client::from_kubeconfig(&api.kubeconfig(""), &Connection::default()).await.unwrap();
            observe(&client).await.unwrap()
        });
        let (nodes, components) = found;
        assert_eq!(nodes.len(), 2);
        let components: Vec<_> = components.iter().map(|it| (it.name.as_str(), it.node.as_str())).collect();
        assert_eq!(components, [("etcd", "cp1")]);
    }

    #[test]
    fn a_node_is_what_its_conditions_say() {
        let check = |conditions: Value, state: Kubelet, pressures: &[&str]| {
            let found = node(&json!({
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
