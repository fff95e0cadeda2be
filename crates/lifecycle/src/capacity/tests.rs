use std::path::Path;

use kubeadm::testbed::Testbed;
use kubeadm::testbed::api::{Api, status};
use kubeadm::testbed::fake_host::FakeHost;
use serde_json::{Value, json};

use super::*;

fn dns() -> Addon {
    let resources =
        json!({ "limits": { "memory": "170Mi" }, "requests": { "cpu": "100m", "memory": "70Mi" } });
    let pod = json!({ "containers": [{ "name": "coredns", "resources": resources }] });
    Addon::of(
        &json!({ "metadata": { "name": "coredns" }, "spec": { "replicas": 2, "template": { "spec": pod } } }),
    )
}

fn proxy() -> Addon {
    let update = json!({ "type": "RollingUpdate", "rollingUpdate": { "maxUnavailable": 1 } });
    Addon::of(&json!({ "metadata": { "name": "kube-proxy" }, "spec": { "updateStrategy": update } }))
}

/// A cluster with the default settings, whose nodes have 4 processors and 15 Pods each.
fn cluster(nodes: u64) -> Facts {
    Facts {
        nodes,
        zones: 3,
        processors: Some(nodes * 4),
        control_plane_processors: Some(4),
        max_pods: Some(110),
        pods: Some(nodes * 15),
        containers: Some(nodes * 20),
        services: Some(nodes),
        load_balancers: Some(1),
        volumes: Some(nodes / 2),
        etcd: Some(EtcdSize { used: 100 << 20, quota: 2 << 30 }),
        configuration: Some(Configuration::from(&Value::Null)),
        addons: Some(vec![dns(), proxy()]),
        strains: Some(Vec::new()),
        recommendations: Some(Vec::new()),
        unseen: Vec::new(),
    }
}

fn configured(nodes: u64, document: Value) -> Facts {
    Facts { configuration: Some(Configuration::from(&document)), ..cluster(nodes) }
}

fn row(facts: &Facts, wanted: u64, rule: &str) -> Option<Row> {
    assess(facts, wanted).rows.into_iter().find(|row| row.rule == rule)
}

/// The advice of a rule; empty if it has none.
fn advice(facts: &Facts, wanted: u64, rule: &str) -> String {
    row(facts, wanted, rule).and_then(|row| row.advice).unwrap_or_default()
}

#[test]
fn a_cluster_fits_only_if_everything_was_checked() {
    assert_eq!(assess(&cluster(3), 3).fits(), Some(true));
    let found = assess(&Facts { pods: None, etcd: None, ..cluster(3) }, 3);
    assert_eq!(found.fits(), None);
    assert_eq!(found.unchecked, ["Pods", "etcd database", "CoreDNS memory"]);
    // The etcd of three nodes says nothing about that of ten.
    assert_eq!(assess(&cluster(3), 10).unchecked, ["etcd database"]);
    assert_eq!(assess(&Facts::default(), 0).fits(), None);
}

#[test]
fn each_limit_is_near_from_80_percent_and_exceeded_above_100() {
    let check = |rule: &str, limit: u64, with: fn(u64) -> Facts| {
        let state = |amount: u64| {
            let facts = with(amount);
            let row = row(&facts, facts.nodes, rule).unwrap();
            (
                row.usage.unwrap().percent(),
                row.advice.is_some(),
                assess(&facts, facts.nodes).exceeded().is_some(),
            )
        };
        let found = [limit * 4 / 5 - 1, limit * 4 / 5, limit, limit + 1].map(state);
        assert_eq!(
            found,
            [(79, false, false), (80, true, false), (100, true, false), (100, true, true)],
            "{rule}"
        );
    };
    check("nodes", 5000, cluster);
    check("pods", 150_000, |pods| Facts { pods: Some(pods), ..cluster(2000) });
    check("containers", 300_000, |containers| Facts { containers: Some(containers), ..cluster(2000) });
    check("etcd-size", 1000, |used| Facts { etcd: Some(EtcdSize { used, quota: 1000 }), ..cluster(3) });
}

#[test]
fn amounts_grow_with_the_nodes() {
    let then = |rule: &str| row(&cluster(100), 1000, rule).unwrap().usage.unwrap().to_string();
    assert_eq!(then("pods"), "15000 of 150000 (10 %)");
    assert_eq!(then("containers"), "~20000 of 300000 (6 %)");
    assert_eq!(then("etcd-size"), "1000 MiB of 2048 MiB (48 %)");
    let absurd = Facts { pods: Some(u64::MAX), processors: Some(u64::MAX), ..cluster(1) };
    assert_eq!(assess(&absurd, u64::MAX).exceeded().unwrap().rule, "nodes");
}

fn ranges(pod_subnet: &str, argument: &str, value: &str) -> Value {
    json!({ "networking": { "podSubnet": pod_subnet }, "controllerManager": { "extraArgs": [{ "name": argument, "value": value }] } })
}

#[test]
fn max_pods_is_compared_with_110_and_with_the_range_of_a_node() {
    let check = |max_pods: u64, mask: &str, expected: [bool; 2]| {
        let document = ranges("10.244.0.0/16", "node-cidr-mask-size", mask);
        let facts = Facts { max_pods: Some(max_pods), ..configured(3, document) };
        assert_eq!(["max-pods", "node-range"].map(|rule| !advice(&facts, 3, rule).is_empty()), expected);
        assert_eq!(assess(&facts, 3).exceeded(), None);
    };
    check(110, "24", [false, false]);
    check(111, "24", [true, false]);
    check(250, "25", [true, true]);
    check(62, "26", [false, true]);
    check(61, "26", [false, false]);
    check(110, "200", [false, false]);
}

#[test]
fn the_smallest_pod_range_limits_the_nodes() {
    let limit = |document| row(&configured(3, document), 3, "pod-range").map(|row| row.usage.unwrap().limit);
    assert_eq!(limit(ranges("10.244.0.0/16", "v", "2")), Some(256));
    assert_eq!(limit(ranges("10.244.0.0/16", "node-cidr-mask-size-ipv4", "25")), Some(512));
    assert_eq!(limit(ranges("10.240.0.0/12,fd00::/56", "v", "2")), Some(256));
    assert_eq!(limit(ranges("10.244.0.0/16", "allocate-node-cidrs", "false")), None);
    assert_eq!(limit(Value::Null), None);
    let usual = configured(3, ranges("10.244.0.0/16", "v", "2"));
    assert_eq!(advice(&usual, 204, "pod-range"), "");
    assert!(advice(&usual, 205, "pod-range").ends_with("with 10.244.0.0/15 or larger"));
    assert!(advice(&usual, 3000, "pod-range").ends_with("with 10.240.0.0/12 or larger"));
    assert_eq!(advice(&configured(1, ranges("10.244.0.0/24", "v", "2")), 1, "pod-range"), "");
}

#[test]
fn control_plane_nodes_grow_with_the_cluster() {
    let small = Facts { control_plane_processors: Some(2), ..cluster(3) };
    assert_eq!(advice(&small, 10, "control-plane"), "");
    for (nodes, needed) in [(11, 4), (50, 4), (51, 8), (101, 16), (500, 16), (501, 32), (5000, 32)] {
        let found = advice(&small, nodes, "control-plane");
        assert!(
            found.starts_with(&format!("each needs {needed} processors; the smallest has 2.")),
            "{found}"
        );
    }
}

#[test]
fn quotas_are_estimated_for_the_whole_cluster() {
    let amounts =
        |wanted| assess(&cluster(10), wanted).quotas.iter().map(|it| it.amount.unwrap()).collect::<Vec<_>>();
    assert_eq!(amounts(100), [100, 400, 150, 100, 100, 11, 3, 100]);
    assert_eq!(amounts(5000), [5000, 20_000, 7500, 5000, 5000, 501, 3, 5000]);
    assert!(amounts(10).is_empty());
    assert_eq!(assess(&cluster(10), 5000).quotas[6].basis, "one in each zone, /21 or larger");
}

#[test]
fn settings_repeat_existing_arguments_and_show_no_secret() {
    let argument = |name: &str, value: &str| json!({ "name": name, "value": value });
    let existing = [argument("v", "2"), argument("kube-api-qps", "50"), argument("db-password", "hunter2")];
    let facts = configured(100, json!({ "controllerManager": { "extraArgs": existing } }));
    let text = assess(&facts, 3000).cluster_file;
    assert!(
        text.starts_with("# Also keep these arguments, whose values are not shown: \"db-password\"\n"),
        "{text}"
    );
    let arguments = [argument("v", "2"), argument("kube-api-qps", "100"), argument("kube-api-burst", "100")];
    let expected = json!({
        "kubeadm": [{
            "apiVersion": "kubeadm.k8s.io/v1beta4",
            "kind": "ClusterConfiguration",
            "controllerManager": { "extraArgs": arguments },
            "etcd": { "local": { "extraArgs": [argument("quota-backend-bytes", "8589934592")] } },
        }],
        "addons": [{ "name": "coredns", "replicas": 188, "memory": "340Mi" }, { "name": "kube-proxy", "maxUnavailable": "10%" }],
    });
    assert_eq!(yaml::parse(&text).unwrap().root.to_json(), expected);
    assert!(
        advice(&cluster(100), 501, "controller-manager")
            .contains("10 nodes join in a second, and at most 2400")
    );
    assert_eq!(advice(&cluster(100), 500, "controller-manager"), "");
}

#[test]
fn advice_follows_how_the_cluster_is_built() {
    let external = configured(100, json!({ "etcd": { "external": {} } }));
    assert!(advice(&external, 2000, "etcd-quota").contains("on the hosts of etcd"));
    assert!(!assess(&external, 2000).cluster_file.contains("quota"));
    let overrides = json!({ "etcd-servers-overrides": "/events#https://10.0.0.31:2379" });
    assert_eq!(
        advice(&configured(100, json!({ "apiServer": { "extraArgs": overrides } })), 2000, "events"),
        ""
    );
    assert!(advice(&cluster(100), 2000, "events").contains("etcd create --events"));
    let behind = |endpoint: &str| configured(100, json!({ "controlPlaneEndpoint": endpoint }));
    assert!(advice(&behind("127.0.0.1:7443"), 1000, "proxy").contains("every 10 s"));
    assert!(advice(&behind("127.0.0.1:7443"), 5000, "proxy").contains("every 20 s"));
    assert_eq!(advice(&behind("127.0.0.1:7443"), 100, "proxy"), "");
    assert_eq!(advice(&behind("api.example.org:6443"), 1000, "proxy"), "");
}

#[test]
fn the_numbers_of_a_recommender_are_proposed() {
    let proposed = |mode: &str, cpu: &str, memory: &str| {
        let container = json!({ "containerName": "coredns", "target": { "cpu": cpu, "memory": memory } });
        let autoscaler = json!({
            "spec": { "targetRef": { "kind": "Deployment", "name": "coredns" }, "updatePolicy": { "updateMode": mode } },
            "status": { "recommendation": { "containerRecommendations": [container] } },
        });
        assess(&Facts { recommendations: Some(Recommendation::all_of(&autoscaler)), ..cluster(3) }, 3)
            .cluster_file
    };
    assert_eq!(
        proposed("Off", "25m", "262144k"),
        "addons:\n- {name: \"coredns\", memory: 608Mi, memoryRequest: 250Mi, cpuRequest: 25m}\n"
    );
    assert_eq!(proposed("Off", "105m", "72Mi"), "");
    assert_eq!(proposed("Recreate", "25m", "262144k"), "");
}

fn observed(api: &Api) -> Result<Facts, String> {
    let mut machine = FakeHost::ready();
    machine.file("/k.conf", api.kubeconfig(""));
    let testbed = Testbed::new(machine);
    let (facts, _) = testbed.run(async |context| observe(context, Path::new("/k.conf")).await);
    facts
}

#[test]
fn all_pods_are_counted_with_two_requests() {
    let node = |cpu: &str, pods: &str| json!({ "status": { "capacity": { "cpu": cpu, "pods": pods } } });
    let nodes = json!({ "items": [node("4", "110"), node("8", "250"), {}] });
    let sidecar = json!({ "containers": [{}], "initContainers": [{}, { "restartPolicy": "Always" }] });
    let more = json!({ "continue": "x", "remainingItemCount": 149_999 });
    let sample =
        json!({ "metadata": more, "items": [{ "spec": sidecar }, { "spec": { "containers": [{}] } }] });
    let api = Api::start(move |request| match request {
        "GET /api/v1/nodes" => (200, nodes.clone()),
        "GET /api/v1/pods?limit=1" => (200, json!({ "metadata": more, "items": [{}] })),
        "GET /api/v1/pods" => (200, sample.clone()),
        "GET configmaps/kubeadm-config" => status(403, "Forbidden"),
        _ if request.ends_with("verticalpodautoscalers") => status(404, "NotFound"),
        _ => (200, json!({ "items": [] })),
    });
    let facts = observed(&api).unwrap();
    assert_eq!((facts.nodes, facts.processors, facts.max_pods), (3, Some(12), Some(250)));
    assert_eq!((facts.pods, facts.containers), (Some(150_000), Some(225_000)));
    assert_eq!(api.requests().iter().filter(|request| request.starts_with("GET /api/v1/pods")).count(), 2);
    assert_eq!(
        facts.unseen,
        [
            "the cluster's configuration: Forbidden",
            "etcd: run the command as root on a control-plane node of the cluster"
        ]
    );
    assert!(observed(&Api::start(|_| status(403, "Forbidden"))).is_err());
}
