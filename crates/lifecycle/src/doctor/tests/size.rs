//! Tests of the rules for the size of a cluster and of its add-ons.

use super::*;
use crate::capacity::PodCount;

#[test]
fn a_limit_is_noted_from_80_percent() {
    let nodes = |count: usize| {
        move |case: &mut Case| case.status.cluster.as_mut().unwrap().nodes.resize(count, node("c"))
    };
    check(nodes(3999), &[]);
    check(nodes(4000), &["-limit"]);
    let mut case = healthy();
    case.objects.load.count = Some(PodCount { pods: 120_000, containers: Some(330_000) });
    let messages: Vec<String> = faults(case).into_iter().map(|fault| fault.message).collect();
    assert_eq!(
        messages,
        [
            "the cluster is near a limit: Pods, 120000 of 150000 (80 %)",
            "the cluster is above a limit: containers, ~330000 of 300000 (110 %)"
        ]
    );
    let stored = json!({ "ClusterConfiguration": "networking: {podSubnet: 10.244.0.0/16}" });
    let in_usual_range = |count: usize| {
        let stored = json!({ "metadata": { "name": "kubeadm-config" }, "data": stored });
        move |case: &mut Case| {
            nodes(count)(case);
            case.objects.config_maps = Some(vec![stored]);
        }
    };
    check(in_usual_range(204), &[]);
    check(in_usual_range(205), &["-limit"]);
}

/// An add-on whose second container was killed at its memory limit. Without replicas, it is a DaemonSet.
fn killed(name: &str, replicas: Option<u64>, limit: &str, restarts: u64, last: &str) -> Case {
    let resources = json!({ "limits": { "memory": limit }, "requests": { "memory": "10Mi" } });
    let spec = json!({ "nodeName": "b", "containers": [{ "name": "first" }, { "name": "c", "resources": resources }] });
    let workload = json!({ "metadata": { "name": name }, "spec": { "replicas": replicas, "template": { "spec": spec } } });
    let owner = match replicas {
        Some(_) => json!({ "kind": "ReplicaSet", "name": format!("{name}-5d78c"), "controller": true }),
        None => json!({ "kind": "DaemonSet", "name": name, "controller": true }),
    };
    let ended = json!({ "terminated": { "reason": "OOMKilled", "finishedAt": last } });
    let pod = json!({
        "metadata": { "labels": { "pod-template-hash": "5d78c" }, "ownerReferences": [owner] },
        "spec": spec,
        "status": { "containerStatuses": [{ "name": "c", "restartCount": restarts, "lastState": ended }] },
    });
    let mut case = healthy();
    case.objects.pods = Some(vec![SystemPod::from(&pod), SystemPod::from(&pod)]);
    case.objects.deployments = Some(vec![workload]);
    case
}

const JUST_NOW: &str = "2026-11-20T11:59:00Z";

#[test]
fn an_add_on_that_is_killed_again_and_again_is_a_cause() {
    let with = |limit: &'static str, restarts: u64, last: &'static str| {
        move |case: &mut Case| *case = killed("log", None, limit, restarts, last)
    };
    check(with("20Mi", 3, JUST_NOW), &["addon-killed"]);
    check(with("20Mi", 2, JUST_NOW), &[]);
    check(with("20Mi", 3, "2026-11-20T10:00:00Z"), &["-addon-killed"]);
    check(with("20Mi", 3, "2026-11-18T10:00:00Z"), &[]);
    check(with("0", 3, JUST_NOW), &[]);
    let fault = faults(killed("log", None, "20Mi", 7, JUST_NOW)).remove(0);
    assert_eq!(
        fault.message,
        "container c of log was killed at its memory limit of 20Mi, and has restarted 7 times"
    );
    assert_eq!(fault.node.as_deref(), Some("b"));
}

#[test]
fn each_kind_of_add_on_gets_its_own_proposal() {
    let proposal = |name: &str, replicas: Option<u64>, limit: &str| {
        let mut found = faults(killed(name, replicas, limit, 3, JUST_NOW)).into_iter();
        let help = found.find(|fault| fault.code.0 == "doctor.addon-killed").unwrap().help().unwrap();
        help.split_once("addons: ").unwrap().1.replace('"', "")
    };
    assert_eq!(
        proposal("one", Some(1), "400Mi"),
        "[{name: one, container: c, memory: 800Mi, memoryRequest: 20Mi}]"
    );
    assert_eq!(
        proposal("coredns", Some(2), "400Mi"),
        "[{name: coredns, replicas: 3}, {name: coredns, container: c, memory: 500Mi}]"
    );
    assert_eq!(proposal("kube-proxy", None, "400Mi"), "[{name: kube-proxy, container: c, memory: 500Mi}]");
    assert_eq!(proposal("kube-proxy", None, "10Mi"), "[{name: kube-proxy, container: c, memory: 200Mi}]");
}
