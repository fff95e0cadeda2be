//! The Linux side of a cluster with Windows nodes: the real API server, controllers and scheduler, and a made-up Node.
//!
//! The Node has no address, so nothing connects to it. The scenario reports in place of its kubelet.

use std::time::Duration;

use dev::cluster::{Cluster, ClusterError};
use lab::cluster::TestCluster as _;
use serde_json::{Value, json};

use super::stage::{STEP_TIMEOUT, Stage, expect};
use crate::error::Error;
use crate::fixture::observe_until;

const NODE: &str = "made-up-windows";
const FLANNEL: &str = include_str!("../../../../../crates/kubeadm/src/network/published/kube-flannel.yml");
/// Flannel for Linux selects this label, which only the made-up Node has. So the machines keep their own network, and only the
/// operating system keeps Flannel for Linux off that Node.
const LABEL: &str = "kubewright.dev/made-up";
/// The workloads, each with the number of its Pods on the Windows node and on the two Linux nodes.
const PLACES: [(&str, usize, usize); 5] = [
    ("kube-flannel-ds-windows-amd64", 1, 0),
    ("kube-proxy-windows", 1, 0),
    ("kube-flannel-ds", 0, 0),
    ("kube-proxy", 0, 2),
    ("coredns", 0, 3),
];
const PODS_OF_NODE: &str = "--field-selector=spec.nodeName=made-up-windows";
const CONDITION_TIMEOUT: Duration = Duration::from_secs(60);

/// Prepares the network for Windows, follows a Node from NotReady to Ready, and removes everything again.
pub fn made_up(stage: &mut Stage<'_>) -> Result<(), Error> {
    if stage.is_reference() {
        return Ok(());
    }
    stage.call_by_own_name(stage.cluster.first()?)?;
    stage.cluster.apply(&idle_flannel())?;
    let followed = follow(stage);
    followed.and(remove_all(stage.cluster))
}

/// The manifest of a Flannel that runs on no machine.
pub fn idle_flannel() -> String {
    let selector = format!("      hostNetwork: true\n      nodeSelector: {{{LABEL}: 'true'}}\n");
    FLANNEL.replace("      hostNetwork: true\n", &selector)
}

fn follow(stage: &Stage<'_>) -> Result<(), Error> {
    let cluster = stage.cluster;
    register(cluster)?;
    wait_for_diagnosis(cluster, "False", &["doctor.windows-network"])?;
    // `network apply` would wait for Flannel on this Node.
    cluster.kubectl(&["delete", "node", NODE])?;
    stage.run(
        cluster.first()?,
        &["kubewright", "network", "apply", "flannel", "--windows", "--yes", "--force"],
    )?;
    let settings = [
        "get",
        "configmap/kube-flannel-cfg",
        "--namespace=kube-flannel",
        r"--output=jsonpath={.data.net-conf\.json}",
    ];
    let text = cluster.kubectl(&settings)?.text();
    let settings: Value = serde_json::from_str(&text).unwrap_or_default();
    let backend = json!({ "Type": "vxlan", "VNI": 4096, "Port": 4789 });
    expect(
        "Flannel has the settings for Windows",
        settings["Backend"] == backend && settings["Network"] == "10.244.0.0/16",
        &text,
    )?;

    register(cluster)?;
    wait_for_diagnosis(cluster, "False", &["doctor.windows-network-starting"])?;
    check_status(cluster, "NotReady", true)?;

    report(cluster, "True")?;
    wait_for("the Node loses its taints", || {
        let taints = cluster.kubectl(&["get", "node", NODE, "--output=jsonpath={.spec.taints}"])?.text();
        Ok((taints.trim().is_empty(), taints))
    })?;
    // CoreDNS prefers a node without a replica, so only its selector keeps the third one off Windows.
    scale_coredns(cluster, 3)?;
    wait_for("5 of 5 workloads have their Pods on the right nodes", || {
        let pods = cluster.list(&["pods", "--all-namespaces"])?;
        let found = PLACES.map(|(name, ..)| places(&pods, name));
        Ok((found == PLACES, format!("{found:?}")))
    })?;

    let running =
        json!({ "status": { "phase": "Running", "conditions": [{ "type": "Ready", "status": "True" }] } });
    for pod in cluster.list(&["pods", "--all-namespaces", PODS_OF_NODE])? {
        let [namespace, name] =
            ["namespace", "name"].map(|field| pod["metadata"][field].as_str().unwrap_or_default());
        patch_status(cluster, &["pod", name, "--namespace", namespace], &running)?;
    }
    wait_for_diagnosis(cluster, "True", &[])?;
    check_status(cluster, "Ready", false)
}

/// Creates the Node as a kubelet without a Pod network would.
fn register(cluster: &Cluster<'_>) -> Result<(), Error> {
    let labels = json!({ "kubernetes.io/os": "windows", "kubernetes.io/arch": "amd64", LABEL: "true" });
    let room = json!({ "cpu": "4", "memory": "8Gi", "pods": "110" });
    let status =
        json!({ "capacity": room, "allocatable": room, "nodeInfo": { "operatingSystem": "windows" } });
    let node = json!({ "apiVersion": "v1", "kind": "Node", "metadata": { "name": NODE, "labels": labels }, "status": status });
    cluster.apply(&node.to_string())?;
    report(cluster, "False")
}

/// Sets the Node's `Ready` condition. Each report differs from the last, so that the Node does not count as lost.
fn report(cluster: &Cluster<'_>, ready: &str) -> Result<(), Error> {
    let now =
        cluster.first()?.command(&["date", "--utc", "+%FT%TZ"]).succeed().map_err(ClusterError::from)?.text();
    let condition = json!({ "type": "Ready", "status": ready, "lastHeartbeatTime": now.trim(), "lastTransitionTime": now.trim() });
    patch_status(cluster, &["node", NODE], &json!({ "status": { "conditions": [condition] } }))
}

fn patch_status(cluster: &Cluster<'_>, object: &[&str], patch: &Value) -> Result<(), Error> {
    let patch = format!("--patch={patch}");
    cluster.kubectl(&[&["patch", "--subresource=status", patch.as_str()], object].concat())?;
    Ok(())
}

fn scale_coredns(cluster: &Cluster<'_>, replicas: usize) -> Result<(), Error> {
    cluster.kubectl(&[
        "scale",
        "deployment/coredns",
        "--namespace=kube-system",
        &format!("--replicas={replicas}"),
    ])?;
    Ok(())
}

/// A workload, with the number of its Pods on the Windows node and on other nodes.
fn places<'a>(pods: &[Value], workload: &'a str) -> (&'a str, usize, usize) {
    let is_own = |pod: &&Value| {
        let metadata = &pod["metadata"];
        // A ReplicaSet is named after its Deployment and this hash.
        let owner = match metadata["labels"]["pod-template-hash"].as_str() {
            Some(hash) => format!("{workload}-{hash}"),
            None => workload.to_owned(),
        };
        metadata["ownerReferences"][0]["name"] == owner
    };
    let nodes = pods.iter().filter(is_own).filter_map(|pod| pod["spec"]["nodeName"].as_str());
    let (windows, others): (Vec<&str>, Vec<&str>) = nodes.partition(|node| *node == NODE);
    (workload, windows.len(), others.len())
}

/// The JSON output of `doctor` or `status`, which fail if something is broken.
fn output_of(cluster: &Cluster<'_>, command: &str) -> Result<Value, Error> {
    let output = cluster.first()?.command(&["kubewright", command, "-o", "json"]).timeout(STEP_TIMEOUT).run();
    let output = output.map_err(ClusterError::from)?;
    serde_json::from_str(&output.text()).map_err(|e| Error::Scenario {
        fact: format!("`{command}` prints JSON"),
        found: format!("{e}: {}", output.both()),
    })
}

/// Waits until `doctor` names exactly these causes on the Node.
fn wait_for_diagnosis(cluster: &Cluster<'_>, ready: &str, codes: &[&str]) -> Result<(), Error> {
    wait_for(&format!("`doctor` finds {codes:?} on the Windows node"), || {
        report(cluster, ready)?;
        let found = output_of(cluster, "doctor")?;
        let causes = found["causes"].as_array().into_iter().flatten().filter(|cause| cause["node"] == NODE);
        let named: Vec<&str> = causes.filter_map(|cause| cause["code"].as_str()).collect();
        Ok((named == codes, found.to_string()))
    })
}

fn check_status(cluster: &Cluster<'_>, state: &str, is_starting: bool) -> Result<(), Error> {
    wait_for(
        &format!("`status` shows one Windows node, which is {state}, and whether it is starting"),
        || {
            let found = output_of(cluster, "status")?;
            let nodes =
                found["nodes"].as_array().into_iter().flatten().filter(|node| node["system"] == "windows");
            let states: Vec<&str> = nodes.filter_map(|node| node["state"].as_str()).collect();
            let mut attention = found["attention"].as_array().into_iter().flatten();
            let has_note = attention.any(|it| it["code"] == "doctor.windows-network-starting");
            Ok((states == [state] && has_note == is_starting, found.to_string()))
        },
    )
}

/// Polls until `observe` says that a fact holds. It also returns what it found.
fn wait_for(fact: &str, observe: impl Fn() -> Result<(bool, String), Error>) -> Result<(), Error> {
    observe_until(CONDITION_TIMEOUT, fact, observe)
}

fn remove_all(cluster: &Cluster<'_>) -> Result<(), Error> {
    let delete = |what: &[&str]| cluster.kubectl(&[&["delete", "--ignore-not-found"], what].concat());
    scale_coredns(cluster, 2)?;
    delete(&["node", NODE])?;
    delete(&["--namespace=kube-system", "daemonset/kube-proxy-windows"])?;
    delete(&["--namespace=kube-flannel", "daemonsets", "--all"])?;
    // No kubelet confirms that these Pods have ended.
    delete(&["pods", "--all-namespaces", PODS_OF_NODE, "--force", "--grace-period=0"])?;
    delete(&["clusterrolebinding/flannel", "clusterrole/flannel", "namespace/kube-flannel"])?;
    Ok(())
}
