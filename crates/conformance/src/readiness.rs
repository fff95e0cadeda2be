//! Checks, before the first test, for problems that would make tests fail or hang.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster::artifacts::node::CONTROL_PLANE_LABEL;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use host::diagnostic::Fault;
use kubeadm::observed::node_object::{is_ready, is_windows};
use serde_json::{Value, json};

use crate::{ConformanceError, NAME};

/// How long the trial containers may take to start and exit.
const TRIAL_TIMEOUT: Duration = Duration::from_secs(90);
/// How long the trial containers may take if nodes have to pull the images.
const TRIAL_WITH_PULL_TIMEOUT: Duration = Duration::from_secs(900);
/// The name of the container that queries the cluster DNS.
const DNS: &str = "dns";
/// Queries DNS up to eight times, because a new Pod may start before its network works.
const ASK_DNS: &str =
    "for i in 1 2 3 4 5 6 7 8; do nslookup kubernetes.default && exit 0; sleep 1; done; exit 1";
/// The key of the taint that keeps Pods for Linux off a Windows node.
pub(crate) const WINDOWS_TAINT: &str = "os";

/// The operating system of the nodes that are tested.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeSystem {
    Linux,
    Windows,
}

/// A node as it appears in the report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    pub name: String,
    pub kubelet: String,
    pub system: String,
    pub kernel: String,
    pub runtime: String,
    /// Whether tests schedule Pods on this node.
    pub is_tested: bool,
}

/// Whether nodes may download images that they lack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Downloads {
    Allowed,
    Forbidden,
}

/// Checks that tests can run, and that every node that they use has the images. Windows nodes download theirs during the tests.
pub async fn check(
    client: &Client,
    images: &[String],
    downloads: Downloads,
    system: NodeSystem,
) -> Result<Vec<Node>, ConformanceError> {
    let nodes = list(client, "v1", "Node", "").await?;
    let mut faults: Vec<Fault> = nodes.iter().filter_map(|node| blocked(node, system)).collect();
    let nodes: Vec<Node> = nodes.iter().map(|node| describe(node, system)).collect();
    let tested: Vec<&str> =
        nodes.iter().filter(|node| node.is_tested).map(|node| node.name.as_str()).collect();
    if tested.is_empty() {
        let advice = match system {
            NodeSystem::Linux => {
                "add a worker node, or run: kubectl taint nodes --all node-role.kubernetes.io/control-plane-"
            }
            NodeSystem::Windows => "--node-os windows needs a Windows node without taints",
        };
        faults.push(fault(format!("no node accepts Pods of tests; {advice}")));
    }
    faults.extend(list(client, "v1", "Pod", KUBE_SYSTEM).await?.iter().filter_map(unready));
    if faults.is_empty() && system == NodeSystem::Linux {
        faults = try_out(client, &tested, images, downloads).await?;
    }
    if faults.is_empty() { Ok(nodes) } else { Err(ConformanceError::Unready { faults }) }
}

async fn list(client: &Client, version: &str, kind: &str, namespace: &str) -> Result<Vec<Value>, ApiError> {
    client.list(&ObjectPath::collection(version, kind, namespace)?, None).await
}

fn text<'a>(object: &'a Value, pointer: &str) -> &'a str {
    object.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}

fn fault(message: impl Into<String>) -> Fault {
    Fault { place: None, message: message.into(), suggestion: None }
}

fn taints(node: &Value) -> impl Iterator<Item = &Value> {
    let taints = node.pointer("/spec/taints").and_then(Value::as_array);
    taints.into_iter().flatten().filter(|taint| taint["effect"] != "PreferNoSchedule")
}

fn describe(node: &Value, system: NodeSystem) -> Node {
    let info = |field: &str| text(node, &format!("/status/nodeInfo/{field}")).to_owned();
    Node {
        name: text(node, "/metadata/name").to_owned(),
        kubelet: info("kubeletVersion"),
        system: info("osImage"),
        kernel: info("kernelVersion"),
        runtime: info("containerRuntimeVersion"),
        is_tested: taints(node).next().is_none() && is_windows(node) == (system == NodeSystem::Windows),
    }
}

/// The reason why upstream's tests would wait for a node instead of starting, or would fail on it.
fn blocked(node: &Value, system: NodeSystem) -> Option<Fault> {
    let name = text(node, "/metadata/name");
    if !is_ready(node) {
        return Some(fault(format!("node {name} is not Ready")));
    }
    if node.pointer("/spec/unschedulable") == Some(&Value::Bool(true)) {
        return Some(fault(format!("node {name} is cordoned; run: kubectl uncordon {name}")));
    }
    // Conformance tests select no system for their Pods.
    let needs_taint = system == NodeSystem::Linux && is_windows(node);
    if needs_taint && !taints(node).any(|taint| taint["key"] == WINDOWS_TAINT) {
        return Some(fault(format!(
            "node {name} runs Windows, and would get Pods for Linux; run: kubectl taint nodes {name} {WINDOWS_TAINT}=windows:NoSchedule"
        )));
    }
    // Upstream's tests wait for a node with any other taint.
    let expected = if needs_taint { WINDOWS_TAINT } else { CONTROL_PLANE_LABEL };
    let other = taints(node).find(|taint| taint["key"] != expected)?;
    let key = other["key"].as_str().unwrap_or_default();
    Some(fault(format!("node {name} has a taint; run: kubectl taint nodes {name} {key}-")))
}

/// The reason why upstream's tests would wait for a Pod in `kube-system`.
fn unready(pod: &Value) -> Option<Fault> {
    let is_done = text(pod, "/status/phase") == "Succeeded";
    let is_going = pod.pointer("/metadata/deletionTimestamp").is_some();
    let name = text(pod, "/metadata/name");
    (!is_done && !is_going && !is_ready(pod)).then(|| fault(format!("Pod {KUBE_SYSTEM}/{name} is not Ready")))
}

/// Starts a container of each image on each node, and queries the cluster DNS from there.
async fn try_out(
    client: &Client,
    nodes: &[&str],
    images: &[String],
    downloads: Downloads,
) -> Result<Vec<Fault>, ApiError> {
    let namespace = json!({
        "apiVersion": "v1",
        "kind": "Namespace",
        "metadata": { "name": NAME, "labels": { "pod-security.kubernetes.io/enforce": "privileged" } },
    });
    client.create(&namespace).await?;
    for node in nodes {
        create(client, &trial(node, images, downloads)).await?;
    }
    let deadline = Deadline::after(match downloads {
        Downloads::Allowed => TRIAL_WITH_PULL_TIMEOUT,
        Downloads::Forbidden => TRIAL_TIMEOUT,
    });
    let mut poll = Poll::shared();
    let found = loop {
        let pods = list(client, "v1", "Pod", NAME).await?;
        let found: Vec<Trial> = pods.iter().map(Trial::read).collect();
        if found.iter().all(|trial| trial.is_over) || !poll.pause(deadline).await {
            break found;
        }
    };
    client.delete(&ObjectPath::of(&namespace)?).await?;
    Ok(explain(&found))
}

/// Creates a Pod, and retries while it is forbidden: a new namespace gets its default ServiceAccount only after a moment.
async fn create(client: &Client, pod: &Value) -> Result<Value, ApiError> {
    let create = async |client: &Client| client.create(pod).await;
    client.persist(Deadline::after(TRIAL_TIMEOUT), Poll::shared(), |e| !e.is_forbidden(), create).await
}

/// A Pod with a container for each image. The command does not exist, so each container exits at once if its image is
/// present.
fn trial(node: &str, images: &[String], downloads: Downloads) -> Value {
    let policy = match downloads {
        Downloads::Allowed => "IfNotPresent",
        Downloads::Forbidden => "Never",
    };
    let container = |name: String, image: &String, command: Value| json!({ "name": name, "image": image, "imagePullPolicy": policy, "command": command });
    let images = images.iter().enumerate();
    let asks = images.clone().rfind(|(_, image)| image.contains("/agnhost:"));
    let asks = asks.map(|(_, image)| container(DNS.into(), image, json!(["sh", "-c", ASK_DNS])));
    let containers =
        images.map(|(number, image)| container(format!("image-{number}"), image, json!(["/nothing"])));
    json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": { "name": node, "namespace": NAME },
        "spec": {
            "nodeName": node,
            "restartPolicy": "Never",
            "automountServiceAccountToken": false,
            "terminationGracePeriodSeconds": 0,
            "containers": containers.chain(asks).collect::<Vec<_>>(),
        },
    })
}

/// The result of the trial Pod on one node.
#[derive(Debug, Default, PartialEq, Eq)]
struct Trial {
    node: String,
    missing: Vec<String>,
    is_over: bool,
    /// Whether the Pod network and the cluster DNS work; `None` if the query did not run.
    has_dns: Option<bool>,
}

impl Trial {
    fn read(pod: &Value) -> Self {
        let mut trial = Self { node: text(pod, "/spec/nodeName").to_owned(), ..Self::default() };
        let statuses = pod.pointer("/status/containerStatuses").and_then(Value::as_array);
        let statuses = statuses.map(Vec::as_slice).unwrap_or_default();
        trial.is_over = !statuses.is_empty();
        for status in statuses {
            let ended = status.pointer("/state/terminated");
            match text(status, "/state/waiting/reason") {
                "ErrImageNeverPull" | "ErrImagePull" | "ImagePullBackOff" | "InvalidImageName" => {
                    trial.missing.push(text(status, "/image").to_owned());
                }
                _ if ended.is_none() => trial.is_over = false,
                _ => {}
            }
            if status["name"] == DNS {
                trial.has_dns = ended.map(|ended| ended["exitCode"] == 0);
            }
        }
        trial.missing.sort();
        trial.missing.dedup();
        trial
    }
}

fn explain(trials: &[Trial]) -> Vec<Fault> {
    let mut faults = Vec::new();
    let mut lacking: BTreeMap<&[String], Vec<&str>> = BTreeMap::new();
    for trial in trials {
        let node = trial.node.as_str();
        if !trial.missing.is_empty() {
            lacking.entry(&trial.missing).or_default().push(node);
        } else if trial.has_dns == Some(false) {
            faults.push(fault(format!("Pods on node {node} get no answer from the cluster's DNS")));
        } else if !trial.is_over {
            faults.push(fault(format!("node {node} does not start Pods")));
        }
    }
    for (images, nodes) in lacking {
        let advice = "run there: kubewright bundle load FILE; or let nodes download them: --pull";
        let (nodes, images) = (nodes.join(", "), images.join(", "));
        faults.push(fault(format!("images are missing on {nodes}; {advice}; they are {images}")));
    }
    faults
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(spec: Value, ready: &str) -> Value {
        let conditions = json!([{ "type": "Ready", "status": ready }]);
        json!({ "metadata": { "name": "w1" }, "spec": spec, "status": { "conditions": conditions } })
    }

    #[test]
    fn a_node_that_tests_would_wait_for_is_named() {
        let check = |spec: Value, ready, expected: Option<&str>| {
            assert_eq!(
                blocked(&node(spec, ready), NodeSystem::Linux).map(|fault| fault.message).as_deref(),
                expected
            );
        };
        let taint = |key: &str| json!({ "taints": [{ "key": key, "effect": "NoSchedule" }] });
        check(json!({}), "True", None);
        check(taint(CONTROL_PLANE_LABEL), "True", None);
        check(taint("gpu"), "True", Some("node w1 has a taint; run: kubectl taint nodes w1 gpu-"));
        check(
            json!({ "unschedulable": true }),
            "True",
            Some("node w1 is cordoned; run: kubectl uncordon w1"),
        );
        check(json!({}), "Unknown", Some("node w1 is not Ready"));
        assert!(!describe(&node(taint(CONTROL_PLANE_LABEL), "True"), NodeSystem::Linux).is_tested);
    }

    #[test]
    fn a_windows_node_needs_a_taint_only_while_linux_is_tested() {
        let windows = |spec: Value| {
            let mut node = node(spec, "True");
            node["metadata"]["labels"] = json!({ "kubernetes.io/os": "windows" });
            node
        };
        let (open, tainted) =
            (windows(json!({})), windows(json!({ "taints": [{ "key": "os", "effect": "NoSchedule" }] })));
        let advice =
            |node: &Value, system| Some(blocked(node, system)?.message.split_once("run: ")?.1.to_owned());
        assert_eq!(advice(&open, NodeSystem::Linux).unwrap(), "kubectl taint nodes w1 os=windows:NoSchedule");
        assert_eq!(advice(&tainted, NodeSystem::Windows).unwrap(), "kubectl taint nodes w1 os-");
        assert_eq!((advice(&open, NodeSystem::Windows), advice(&tainted, NodeSystem::Linux)), (None, None));
        assert!(
            describe(&open, NodeSystem::Windows).is_tested && !describe(&open, NodeSystem::Linux).is_tested
        );
        assert!(!describe(&node(json!({}), "True"), NodeSystem::Windows).is_tested);
    }

    /// A Pod whose containers are in these states.
    fn tried(statuses: Value) -> Trial {
        Trial::read(&json!({ "spec": { "nodeName": "w1" }, "status": { "containerStatuses": statuses } }))
    }

    #[test]
    fn a_trial_is_over_when_every_container_has_ended_or_never_will_begin() {
        let over =
            json!({ "name": "image-0", "image": "a:1", "state": { "terminated": { "exitCode": 128 } } });
        let missing = json!({ "name": "image-1", "image": "b:1", "state": { "waiting": { "reason": "ErrImageNeverPull" } } });
        let begins = json!({ "name": "dns", "image": "a:1", "state": { "waiting": { "reason": "ContainerCreating" } } });
        assert!(!tried(json!([over, begins])).is_over);
        assert!(!tried(json!([])).is_over);
        let trial = tried(json!([over, missing]));
        assert_eq!((trial.is_over, trial.missing.as_slice()), (true, &["b:1".to_owned()][..]));
        let faults = explain(&[trial]);
        assert!(faults[0].message.starts_with("images are missing on w1; "), "{}", faults[0].message);
        assert!(faults[0].message.ends_with("; they are b:1"), "{}", faults[0].message);
    }

    #[test]
    fn dns_is_asked_from_every_node() {
        let ended = |code: i32| json!([{ "name": "dns", "state": { "terminated": { "exitCode": code } } }]);
        assert!(explain(&[tried(ended(0))]).is_empty());
        let faults = explain(&[tried(ended(1))]);
        assert_eq!(faults[0].message, "Pods on node w1 get no answer from the cluster's DNS");
    }
}
