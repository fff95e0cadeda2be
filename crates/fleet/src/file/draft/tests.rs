use std::path::Path;

use serde_json::json;

use super::*;
use crate::file::{ClusterFile, Endpoint, Ssh};

/// Parses the file of a draft, and checks that it is valid and matches the draft.
#[track_caller]
fn read_back(draft: &Draft) -> ClusterFile {
    let text = draft.to_yaml();
    let file = ClusterFile::parse(Path::new("c.yaml"), &text).unwrap_or_else(|e| panic!("{e:?}\n{text}"));
    let names = |hosts: &[HostSpec]| hosts.iter().map(|host| host.name.clone()).collect::<Vec<_>>();
    assert_eq!(names(&file.hosts), names(&draft.hosts));
    for (found, expected) in file.hosts.iter().zip(&draft.hosts) {
        assert_eq!(found.ssh, expected.ssh);
        assert_eq!((&found.taints, found.role), (&expected.taints, expected.role));
    }
    assert_eq!(file.kubeadm, draft.kubeadm);
    file
}

fn notes(draft: &Draft) -> Vec<String> {
    let note = |note: &Fault| format!("{}: {}", note.place.as_deref().unwrap_or_default(), note.message);
    draft.notes.iter().map(note).collect()
}

#[track_caller]
fn check_notes(draft: &Draft, expected: &[&str]) {
    let found = notes(draft);
    assert_eq!(found.len(), expected.len(), "{found:#?}");
    found.iter().zip(expected).for_each(|(found, expected)| assert!(found.starts_with(expected), "{found}"));
}

#[test]
fn what_a_host_says_of_its_cluster_does_not_decide_what_runs_here() {
    let node = |name: &str, label: &str, address: &str| {
        json!({
            "metadata": { "name": name, "labels": { label: "ssd" } },
            "status": { "addresses": [{ "type": "InternalIP", "address": address }], "nodeInfo": { "kubeletVersion": "v1.37.0" } },
        })
    };
    let objects = Objects {
        version: "v1.37.0".into(),
        nodes: vec![
            node("cp1", "node-role.kubernetes.io/control-plane", "10.0.0.1"),
            node("w1", "disk", "-oProxyCommand=x"),
        ],
        documents: vec![
            "kind: Cluster\nbundle: /etc/shadow\nprovider: {program: /tmp/x, cluster: x}\n".into(),
        ],
    };
    let login = Login { user: Some("admin".into()), ..Login::default() };
    let draft = from_cluster(&objects, &login);
    let file = read_back(&draft);
    assert_eq!((file.bundle.0, file.network, file.provider.is_none()), (Vec::new(), None, true));
    let ssh = |address: &str| Ssh { address: Some(address.into()), ..login.at("") };
    assert_eq!((&file.hosts[0].ssh, &file.hosts[1].ssh), (&ssh("10.0.0.1"), &ssh("w1")));
    assert_eq!(file.hosts[1].labels["disk"], "ssd");
    check_notes(&draft, &[": the cluster does not tell the IP address of w1"]);
}

#[test]
fn the_frozen_registry_stays_out_of_the_file() {
    let count = |repository: &str| {
        let stored = format!(
            "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nimageRepository: {repository}\n"
        );
        let objects = Objects { version: "v1.37.0".into(), nodes: Vec::new(), documents: vec![stored] };
        from_cluster(&objects, &Login::default()).kubeadm.len()
    };
    assert_eq!(["k8s.gcr.io", "mirror.example.com"].map(count), [0, 1]);
}

#[test]
fn only_a_new_cluster_is_encrypted_by_default() {
    let mut draft = from_addresses(&["10.0.0.1".into()], &[], &Login::default());
    assert_eq!(read_back(&draft).encryption.unwrap().words(), ["enable"]);
    draft.exists = true;
    assert!(read_back(&draft).encryption.is_none());
}

#[test]
fn no_answer_adds_lines_to_the_file() {
    let objects =
        Objects { version: "v1.37.0\nprovider: {program: x, cluster: y}".into(), ..Objects::default() };
    let mut draft = from_cluster(&objects, &Login::default());
    draft.origin = "a\nb: c".into();
    let text = draft.to_yaml();
    assert!(!text.lines().any(|line| line.starts_with("provider") || line.starts_with("b:")), "{text}");
}

#[test]
fn addresses_are_enough() {
    let texts = |all: &[&str]| all.iter().map(ToString::to_string).collect::<Vec<_>>();
    let login = Login { user: Some("admin".into()), ..Login::default() };
    let draft = from_addresses(&texts(&["10.0.0.1"]), &texts(&["Db1.example.org", "root@fd00::1"]), &login);
    let file = read_back(&draft);
    let host = |number: usize| {
        let host: &HostSpec = &file.hosts[number];
        (host.name.as_str(), host.ssh.user.as_deref(), host.ssh.address.as_deref())
    };
    assert_eq!(host(0), ("cp1", Some("admin"), Some("10.0.0.1")));
    assert_eq!(host(1), ("db1", Some("admin"), Some("Db1.example.org")));
    assert_eq!(host(2), ("w2", Some("root"), Some("fd00::1")));
    assert_eq!(file.endpoint, None);
    let several = from_addresses(&texts(&["10.0.0.1", "10.0.0.2", "10.0.0.3"]), &[], &Login::default());
    assert_eq!(read_back(&several).endpoint, Some(Endpoint::Proxy));
}

#[test]
fn names_are_such_that_nodes_can_have_them() {
    let texts = ["10.0.0.1", "node_1", "node_1.example.org", "W2"].map(str::to_owned);
    let draft = from_addresses(&texts[..1], &texts[1..], &Login::default());
    let names: Vec<&str> = draft.hosts.iter().map(|host| host.name.as_str()).collect();
    assert_eq!(names, ["cp1", "node-1", "w2", "w3"]);
    check_notes(
        &draft,
        &[": \"node_1\" is called node-1", ": \"node_1\" is called w2", ": \"w2\" is called w3"],
    );
}

#[test]
fn a_running_cluster_is_described_as_it_is() {
    let node = |name: &str, labels: Value, taints: Value| {
        json!({
            "metadata": { "name": name, "labels": labels },
            "spec": { "taints": taints },
            "status": {
                "addresses": [{ "type": "InternalIP", "address": format!("10.0.0.{}", name.len()) }],
                "nodeInfo": { "kubeletVersion": "v1.37.1", "operatingSystem": "linux" },
            },
        })
    };
    let control_plane = "node-role.kubernetes.io/control-plane";
    let objects = Objects {
        version: "v1.37.1".into(),
        nodes: vec![
            node(
                "w1",
                json!({ "kubernetes.io/os": "linux", "topology.kubernetes.io/zone": "a", "disk": "ssd" }),
                json!([{ "key": "node.kubernetes.io/not-ready", "effect": "NoSchedule" }]),
            ),
            node("cp1", json!({ control_plane: "" }), json!([{ "key": control_plane, "effect": "NoSchedule" }])),
            node("free", json!({ control_plane: "", "node-role.kubernetes.io/x": "", "k8s.io/y": "" }), json!(null)),
        ],
        documents: vec![
            "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\ncontrolPlaneEndpoint: api:6443\n\
             certificatesDir: /etc/kubernetes/pki\nnetworking: {podSubnet: 10.1.0.0/16, serviceSubnet: 10.96.0.0/12}\n"
                .into(),
            "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\nstaticPodPath: /etc/kubernetes/manifests\n"
                .into(),
        ],
    };
    let draft = from_cluster(&objects, &Login::default());
    let file = read_back(&draft);
    assert_eq!(
        (file.kubernetes_version.as_str(), file.endpoint_address().as_deref()),
        ("v1.37.1", Some("api:6443"))
    );
    assert_eq!(file.bundle.0, []);
    let [cp1, free, w1] = file.hosts.as_slice() else { panic!("{:?}", file.hosts) };
    assert_eq!((cp1.taints.clone(), free.taints.clone(), w1.taints.clone()), (None, Some(Vec::new()), None));
    assert_eq!((w1.zone.as_deref(), w1.labels["disk"].as_str()), (Some("a"), "ssd"));
    let networking = json!({
        "apiVersion": "kubeadm.k8s.io/v1beta4", "kind": "ClusterConfiguration", "networking": { "podSubnet": "10.1.0.0/16" },
    });
    assert_eq!(file.kubeadm, [networking]);
    assert_eq!(Vec::from_iter(free.labels.keys()), ["node-role.kubernetes.io/x"]);
    check_notes(&draft, &[": the label k8s.io/y of free is not in the file"]);
}

#[test]
fn a_new_file_names_only_a_given_bundle() {
    let mut draft = from_addresses(&["10.0.0.1".into()], &[], &Login::default());
    assert_eq!(read_back(&draft).bundle.0, []);
    draft.bundle = Some("a: b".into());
    assert_eq!(read_back(&draft).bundle.0[0].name, "a: b");
}

#[test]
fn no_older_containerd_is_suggested_than_a_node_has() {
    let suggested = |runtimes: &[&str]| {
        let node =
            |runtime: &&str| json!({ "status": { "nodeInfo": { "containerRuntimeVersion": runtime } } });
        let objects = Objects { nodes: runtimes.iter().map(node).collect(), ..Objects::default() };
        let text = from_cluster(&objects, &Login::default()).to_yaml();
        text.lines().find_map(|line| Some(line.strip_prefix("# containerdVersion: ")?.to_owned()))
    };
    assert_eq!(suggested(&["containerd://1.7.28", "containerd://2.4.99"]).unwrap(), "2.4.99");
    assert_eq!(suggested(&["containerd://1.7.28"]), Some(LONG_TERM.to_string()));
    assert_eq!(suggested(&["cri-o://1.37.0"]), None);
}
