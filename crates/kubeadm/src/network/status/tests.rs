use cluster::artifacts::node::UNINITIALIZED_TAINT;
use serde_json::json;

use super::*;

fn daemon_set() -> Value {
    json!({
        "metadata": { "name": "kube-flannel-ds", "namespace": "n", "uid": "u", "generation": 2 },
        "spec": { "template": { "spec": {
            "hostNetwork": true,
            "tolerations": [{ "operator": "Exists", "effect": "NoSchedule" }],
            "nodeSelector": { "kubernetes.io/arch": "amd64" },
            "volumes": [{ "hostPath": { "path": "/etc/cni/net.d" } }],
            "containers": [{ "image": "flannel:v1" }],
        } } },
        "status": {
            "observedGeneration": 2, "desiredNumberScheduled": 2, "updatedNumberScheduled": 2, "numberAvailable": 1,
        },
    })
}

fn node(name: &str, architecture: &str, ready: &str) -> Value {
    json!({
        "metadata": { "name": name, "labels": { "kubernetes.io/arch": architecture } },
        "status": {
            "nodeInfo": { "architecture": architecture },
            "conditions": [{ "type": "Ready", "status": ready, "message": "cni plugin not initialized" }],
        },
    })
}

fn pod(node: &str, ready: &str, containers: Value) -> Value {
    json!({
        "metadata": { "ownerReferences": [{ "uid": "u" }] },
        "spec": { "nodeName": node },
        "status": { "conditions": [{ "type": "Ready", "status": ready }], "initContainerStatuses": containers },
    })
}

/// The state of a cluster with these nodes and Pods of the plugin.
fn cluster(nodes: &[Value], pods: &[Value]) -> NetworkStatus {
    let daemon_set = daemon_set();
    let agent = Agent::of(&daemon_set);
    let pods = pods.iter().filter_map(|pod| of_pod(pod, agent?)).collect();
    NetworkStatus {
        plugin: agent.map(plugin),
        nodes: with_pods(nodes.iter().map(|node| of_node(node, agent)).collect(), pods),
        dns: Some(Dns { is_available: true, ready: 2, wanted: 2, warning: None }),
    }
}

#[test]
fn the_first_obstacle_is_named_with_its_reason() {
    let check = |status: &NetworkStatus, expected: Option<&str>| {
        assert_eq!(status.obstacle().as_deref(), expected);
    };
    let nodes =
        |ready| [node("a", "amd64", ready), node("off", "amd64", "Unknown"), node("z", "s390x", "False")];
    check(&cluster(&nodes("False"), &[]), Some("Flannel is not on a yet"));
    let waiting = |waiting: Value| pod("a", "False", json!([{ "state": { "waiting": waiting } }]));
    let starting = waiting(json!({ "reason": "PodInitializing" }));
    check(&cluster(&nodes("False"), &[starting]), Some("Flannel is not ready on a: its Pod is starting"));
    let no_image = waiting(json!({ "reason": "ErrImagePull", "message": "no such host" }));
    check(
        &cluster(&nodes("False"), &[no_image]),
        Some("Flannel is not ready on a: ErrImagePull: no such host"),
    );
    let ended = json!([{ "state": { "running": {} }, "lastState": { "terminated": { "message": "no br_netfilter\n" } } }]);
    let crashing = [pod("a", "False", ended)];
    check(
        &cluster(&nodes("False"), &crashing),
        Some("Flannel is not ready on a: restarted: no br_netfilter"),
    );
    let mut evicted = pod("a", "False", json!([]));
    evicted["status"]["phase"] = "Failed".into();
    evicted["status"]["message"] = "The node was low on resource: ephemeral-storage. ".into();
    check(
        &cluster(&nodes("False"), &[evicted]),
        Some("Flannel is not ready on a: The node was low on resource: ephemeral-storage."),
    );
    let running = [pod("a", "True", json!([]))];
    check(&cluster(&nodes("False"), &running), Some("node a is not Ready: cni plugin not initialized"));
    let mut status = cluster(&nodes("True"), &running);
    check(&status, None);
    assert_eq!(status.nodes[2].agent, AgentPod::OtherArchitecture);
    let warning = Some("no plugin bridge".to_owned());
    status.dns = Some(Dns { is_available: false, ready: 0, wanted: 2, warning });
    check(&status, Some("0 of 2 CoreDNS Pods are ready: no plugin bridge"));
    status.plugin.as_mut().unwrap().is_new = true;
    check(&status, Some("Flannel is about to be started"));
    check(&NetworkStatus { plugin: None, ..status }, Some("the cluster has no network plugin"));
}

#[test]
fn what_needs_a_cloud_controller_is_named_and_not_awaited() {
    let mut waiting = node("a", "amd64", "True");
    waiting["spec"] = json!({
        "podCIDR": "10.244.0.0/24",
        "taints": [{ "key": UNINITIALIZED_TAINT, "value": "true", "effect": "NoSchedule" }],
    });
    let without_address = waiting.clone();
    waiting["status"]["addresses"] = json!([{ "type": "InternalIP", "address": "10.0.0.1" }]);
    let obstacles = |nodes: &[&Value], pods: &[Value]| {
        let mut status = cluster(&Vec::from_iter(nodes.iter().copied().cloned()), pods);
        status.dns = Some(Dns { is_available: false, ready: 0, wanted: 2, warning: None });
        [status.obstacle_of_runnable(), status.obstacle()].map(Option::unwrap_or_default)
    };
    let (running, until) = (
        ["a", "b"].map(|name| pod(name, "True", json!([]))),
        "until a cloud controller manager has initialized a",
    );
    assert_eq!(obstacles(&[&waiting], &[]), ["Flannel is not on a yet"; 2]);
    assert_eq!(obstacles(&[&waiting], &running), [String::new(), format!("CoreDNS cannot start {until}")]);
    assert_eq!(
        obstacles(&[&without_address], &[]),
        [String::new(), format!("Flannel and CoreDNS cannot start {until}")]
    );
    assert_eq!(
        obstacles(&[&waiting, &node("b", "amd64", "True")], &running),
        ["0 of 2 CoreDNS Pods are ready"; 2]
    );
    assert_eq!(obstacles(&[&node("b", "amd64", "Unknown")], &[]), ["0 of 2 CoreDNS Pods are ready"; 2]);

    let mut intolerant = daemon_set();
    intolerant["spec"]["template"]["spec"]["tolerations"] = json!([]);
    assert_eq!(Initialization::of(&waiting, Agent::of(&intolerant)), Initialization::BlocksPlugin);
}

#[test]
fn a_windows_node_is_served_by_its_own_daemon_set() {
    let mut for_windows = daemon_set();
    for_windows["metadata"]["name"] = FLANNEL_WINDOWS.into();
    for_windows["spec"]["template"]["spec"]["nodeSelector"] = json!({ "kubernetes.io/os": "windows" });
    let daemon_sets = [for_windows, daemon_set()];
    let on = |daemon_sets: &[Value], system: &str| {
        let node = json!({ "metadata": { "labels": { "kubernetes.io/os": system } } });
        responsible(&with_windows(daemon_sets), &node).map(Agent::path)
    };
    assert_eq!(on(&daemon_sets, "windows").as_deref(), Some("n/kube-flannel-ds-windows-amd64"));
    assert_eq!(on(&daemon_sets, "linux").as_deref(), Some("n/kube-flannel-ds"));
    assert_eq!(on(&daemon_sets[..1], "windows"), None);
}

#[test]
fn of_a_long_reason_the_beginning_and_the_end_are_told() {
    let long = format!("no sandbox: {}: no plugin", "x".repeat(200));
    let short = shortened(&long);
    assert!(
        short.starts_with("no sandbox: xxx") && short.ends_with("xxx: no plugin") && short.len() == 165,
        "{short}"
    );
    assert_eq!(shortened("é: short"), "é: short");
}
