use kubeadm::testbed::Testbed;
use kubeadm::testbed::api::{Api, status};
use kubeadm::testbed::fake_host::FakeHost;
use serde_json::{Value, json};

use super::*;

fn node(name: &str, zone: &str) -> Node {
    Node {
        name: name.into(),
        zone: (!zone.is_empty()).then(|| zone.into()),
        addresses: vec![format!("10.0.0.{}", name.len())],
        takes_pods: true,
        capacity: Capacity { cpu: 4000, memory: 8 << 30, pods: 110 },
        ..Node::default()
    }
}

fn parts(zones: &str) -> Vec<Part> {
    let part = |zone: char| Part {
        name: format!("cp-{zone}"),
        zone: (zone != '?').then(|| zone.to_lowercase().to_string()),
        // A capital letter stands for a replica that is down.
        is_healthy: !zone.is_uppercase(),
    };
    zones.chars().map(part).collect()
}

/// A cluster whose control-plane nodes are in these zones, each with one worker node.
fn cluster(control_plane: &str, endpoint: Endpoint) -> Zones {
    let mut names: Vec<char> = control_plane.to_lowercase().chars().filter(|zone| *zone != '?').collect();
    names.sort_unstable();
    names.dedup();
    Zones {
        nodes: names.iter().map(|zone| node(&format!("w-{zone}"), &zone.to_string())).collect(),
        api_servers: parts(control_plane),
        etcd: parts(control_plane),
        dns: parts("ab"),
        endpoint,
        near: Vec::new(),
    }
}

#[test]
fn each_system_needs_nodes_in_several_zones() {
    let mut zones = cluster("abc", Endpoint::Elsewhere("api:6443".into()));
    let messages = |zones: &Zones| -> Vec<String> {
        zones
            .warnings()
            .into_iter()
            .filter(|it| it.code == "system-in-one-zone")
            .map(|it| it.message)
            .collect()
    };
    zones.nodes.push(Node { is_windows: true, ..node("win1", "a") });
    assert_eq!(messages(&zones), ["all Windows nodes that take Pods are in zone a"]);
    zones.nodes.push(Node { is_windows: true, ..node("win2", "b") });
    assert!(messages(&zones).is_empty());
}

#[test]
fn only_three_zones_survive_the_loss_of_any() {
    let balancer = || Endpoint::Elsewhere("api:6443".into());
    let proxies = || Endpoint::EachNode("127.0.0.1:7443".into());
    let check =
        |zones: &str, endpoint, expected| assert_eq!(cluster(zones, endpoint).verdict(), expected, "{zones}");
    check("abc", proxies(), ZoneTolerance::AnyZone);
    check("abc", balancer(), ZoneTolerance::AnyZoneIfEndpoint);
    check("aabbc", proxies(), ZoneTolerance::AnyZone);
    // With two zones, one always has at least half of the members.
    for zones in ["ab", "aab", "aabb", "aaabb", "aaabbb"] {
        check(zones, proxies(), ZoneTolerance::NotEveryZone);
        check(zones, balancer(), ZoneTolerance::NotEveryZone);
    }
    check("a", proxies(), ZoneTolerance::NotEveryZone);
    // A member that is already down does not count.
    check("abC", proxies(), ZoneTolerance::NotEveryZone);
    check("ab?", proxies(), ZoneTolerance::Unknown);
    check("", proxies(), ZoneTolerance::Unknown);
}

#[test]
fn an_endpoint_that_is_one_node_is_lost_with_it() {
    let mut found = cluster("abc", Endpoint::Nodes("10.0.0.1:6443".into(), parts("a")));
    let outcomes = |found: &Zones| found.losses().iter().map(Loss::control_plane).collect::<Vec<_>>();
    assert_eq!(outcomes(&found), [Survival::Lost, Survival::Kept, Survival::Kept]);
    found.endpoint = Endpoint::Nodes("api:6443".into(), parts("abc"));
    assert_eq!(found.verdict(), ZoneTolerance::AnyZone);
}

#[test]
fn what_is_left_is_counted() {
    let found = cluster("aab", Endpoint::EachNode(String::new()));
    let [a, b] = <[Loss; 2]>::try_from(found.losses()).unwrap();
    assert_eq!((a.quorum, a.etcd), (Survival::Lost, Remaining { left: 1, unplaced: 0, all: 3 }));
    assert_eq!((b.quorum, b.api_servers.left, b.dns.left, b.workers.left), (Survival::Kept, 2, 1, 1));
}

#[test]
fn nodes_of_several_providers_are_warned_of() {
    let mut found = cluster("abc", Endpoint::EachNode(String::new()));
    found.nodes[0].provider = Some("aws".into());
    assert!(found.warnings().is_empty());
    found.nodes[1].provider = Some("gce".into());
    assert_eq!(found.warnings()[0].code, "several-providers");
}

#[test]
fn uneven_and_unknown_zones_are_warned_of() {
    let mut found = cluster("abc", Endpoint::EachNode(String::new()));
    let codes = |found: &Zones| found.warnings().iter().map(|warning| warning.code).collect::<Vec<_>>();
    assert_eq!(codes(&found), [""; 0]);
    assert_eq!(codes(&cluster("abC", Endpoint::EachNode(String::new()))), ["not-responding"; 2]);
    found.nodes.extend(["a", "a", "b", "b"].map(|zone| node("more", zone)));
    assert_eq!(codes(&found), ["small-zone"]);
    assert!(found.warnings()[0].message.contains("zone c has 33 %"));
    found.nodes.push(node("lost", ""));
    found.nodes[0].region = Some("north".into());
    found.nodes[1].region = Some("south".into());
    found.nodes[1].old[1] = Some("west".into());
    found.nodes[2].old[1] = Some("west".into());
    (found.api_servers, found.etcd, found.dns) = (parts("a"), parts("a"), parts("aa"));
    assert_eq!(
        codes(&found),
        [
            "no-zone",
            "labels-differ",
            "old-label",
            "several-regions",
            "one-control-plane-zone",
            "one-dns-zone",
            "small-zone"
        ]
    );
}

#[test]
fn a_zone_without_a_control_plane_node_is_warned_of() {
    let messages = |control_plane: &str| {
        let mut found = cluster(control_plane, Endpoint::EachNode(String::new()));
        found.nodes = ["a", "b", "c", "d"].map(|zone| node("w", zone)).to_vec();
        found.warnings().into_iter().map(|warning| warning.message).collect::<Vec<_>>()
    };
    assert_eq!(messages("abcd"), [""; 0]);
    assert_eq!(messages("abc"), ["there is no control-plane node in zone d"]);
    assert_eq!(messages("aab"), ["there is no control-plane node in zone c or d"]);
    assert_eq!(messages("a"), ["the whole control plane is in zone a"]);
    assert_eq!(messages("abc?"), [""; 0]);
}

/// A kubelet can run Pods that pose as control-plane components or as CoreDNS.
#[test]
fn no_kubelet_adds_an_api_server_or_a_dns_server() {
    let pod = |node: &str, labels: Value, annotations: Value| json!({ "metadata": { "labels": labels, "annotations": annotations }, "spec": { "nodeName": node } });
    let mirror = || json!({ "kubernetes.io/config.mirror": "1a2b" });
    let api_server = |node| pod(node, json!({ "component": "kube-apiserver" }), mirror());
    let api_servers = json!({ "items": [api_server("cp1"), api_server("w1")] });
    let dns = json!({ "items": [pod("w1", json!({}), json!({})), pod("w2", json!({}), mirror())] });
    let node = |name: &str, labels: Value| json!({ "metadata": { "name": name, "labels": labels } });
    let first = node("cp1", json!({ "node-role.kubernetes.io/control-plane": "" }));
    let nodes = json!({ "items": [first, node("w1", json!({})), node("w2", json!({}))] });
    let api = Api::start(move |request| match request {
        "GET /api/v1/nodes" => (200, nodes.clone()),
        "GET /api/v1/services" => (200, json!({ "items": [] })),
        "GET pods?labelSelector=tier=control-plane" => (200, api_servers.clone()),
        "GET pods?labelSelector=k8s-app=kube-dns" => (200, dns.clone()),
        _ => status(404, "NotFound"),
    });
    let mut machine = FakeHost::ready();
    machine.file("/k.conf", api.kubeconfig(""));
    let (found, _) =
        Testbed::new(machine).run(async |context| zones(context, Path::new("/k.conf")).await.unwrap());
    let names = |parts: &[Part]| parts.iter().map(|part| part.name.clone()).collect::<Vec<_>>();
    assert_eq!((names(&found.api_servers), names(&found.dns)), (vec!["cp1".into()], vec!["w1".into()]));
}
