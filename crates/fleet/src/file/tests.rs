use std::path::PathBuf;

use serde_json::json;

use super::*;

const GOOD: &str = "\
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
kubernetesVersion: v1.37.0
hosts:
- name: a
  role: control-plane
- name: b
  ssh: {address: 10.0.0.2, user: admin}
";

fn faults(text: &str) -> Vec<String> {
    match ClusterFile::parse(Path::new("c.yaml"), text) {
        Ok(_) => Vec::new(),
        Err(FleetError::File { faults, .. }) => faults
            .iter()
            .map(|fault| format!("{}: {}", fault.place.as_deref().unwrap_or(""), fault.message))
            .collect(),
        Err(e) => vec![e.to_string()],
    }
}

#[track_caller]
fn check(from: &str, to: &str, expected: &[&str]) {
    let found = faults(&GOOD.replacen(from, to, 1));
    assert_eq!(found.len(), expected.len(), "{found:?}");
    for (found, expected) in found.iter().zip(expected) {
        assert!(found.starts_with(expected), "{found}");
    }
}

#[test]
fn faults_have_a_place() {
    check("", "", &[]);
    check("v1.37.0", "v1.37", &["c.yaml:3:20: \"v1.37\" is not a version"]);
    check("v1.37.0", "1.37", &["c.yaml:3:20: kubernetesVersion: expected a string"]);
    check("role: control-plane", "role: master", &["c.yaml:6:9: "]);
    check("role:", "rolle:", &["c.yaml:6:3: "]);
    check("name: b", "name: a", &["c.yaml:7:9: two hosts have the name a"]);
    check("name: b", "name: B_1", &["c.yaml:7:9: \"B_1\" cannot be the name of a node"]);
    check("hosts:", "hosts: [", &["c.yaml:"]);
    check("hosts:", "options: {maxUnavailable: 0}\nhosts:", &["c.yaml:4:27: it must be"]);
    check("hosts:", "drain: {timeout: soon}\nhosts:", &["c.yaml:4:18: "]);
    check(
        "hosts:",
        "drain: {deleteUnmanaged: false, force: true}\nhosts:",
        &["c.yaml:4:40: force and deleteUnmanaged are the same setting"],
    );
    check("kind: Cluster", "kind: Pod", &["c.yaml:1:13: the file must begin"]);
    check("kind: Cluster\n", "", &["c.yaml:1:1: the required field `kind` is missing"]);
}

#[test]
fn sizes_of_addons_are_checked_where_they_stand() {
    let with = |entries: &str| format!("addons: [{entries}]\nhosts:");
    let check = |entries: &str, expected: &[&str]| check("hosts:", &with(entries), expected);
    check("{name: a, cpu: 0.5, memory: 1.5Gi, maxUnavailable: 2}, {name: b, maxUnavailable: 10%}", &[]);
    check("{name: a, container: b, cpu: 1}, {name: a, container: c, cpu: 1}", &[]);
    check("{name: a, memory: 340m}", &["c.yaml:4:28: memory cannot be \"340m\"; write it like 340Mi"]);
    check("{name: a, cpu: [1]}", &["c.yaml:4:25: cpu cannot be \"[1]\""]);
    check("{name: a, maxUnavailable: 0}", &["c.yaml:4:36: maxUnavailable cannot be \"0\""]);
    check("{name: a, maxUnavailable: 101%}", &["c.yaml:4:36: maxUnavailable cannot be"]);
    check("{name: a, cpu: 1, cpuRequest: 1001m}", &["c.yaml:4:40: cpuRequest must not be above cpu"]);
    check(
        "{name: a, cpu: 1}, {name: a, container: c, cpu: 2}",
        &["c.yaml:4:58: an earlier entry has cpu of a"],
    );
    check("{name: a/b, cpu: 1}", &["c.yaml:4:17: \"a/b\" is not a valid Kubernetes name"]);
    check("{name: a}", &["c.yaml:4:17: a has no size"]);
}

#[test]
fn what_may_be_lost_has_a_present_and_a_former_name() {
    let allowed = |drain: &str| {
        let text = GOOD.replace("hosts:", &format!("drain: {{{drain}}}\nhosts:"));
        ClusterFile::parse(Path::new("c.yaml"), &text).unwrap().drain.allowed()
    };
    for same in ["deleteUnmanaged: true", "force: true", "deleteUnmanaged: true, force: true"] {
        assert_eq!(allowed(same), ["--delete-unmanaged"], "{same}");
    }
    assert_eq!(allowed("deleteUnmanaged: false"), [""; 0]);
    assert_eq!(allowed("deleteEmptydirData: true, timeout: 5m"), ["--delete-emptydir-data"]);
    let schema = schema(cluster::release::Release::newest());
    assert_eq!(schema["properties"]["drain"]["properties"]["force"]["deprecated"], true);
}

#[test]
fn what_a_node_cannot_get_is_refused() {
    let host = |settings: &str| format!("- name: b\n  {settings}");
    let check = |settings: &str, expected: &[&str]| check("- name: b", &host(settings), expected);
    check("zone: ''", &["c.yaml:8:9: zone is empty"]);
    check("zone: a b", &["c.yaml:8:9: \"a b\" cannot be the value of a label"]);
    check("zone: a\n  labels: {topology.kubernetes.io/zone: a}", &[]);
    check(
        "zone: a\n  labels: {topology.kubernetes.io/zone: b}",
        &["c.yaml:9:41: zone says a, and this label says b"],
    );
    check("labels: {node-role.kubernetes.io/worker: ''}", &[]);
    check("labels: {topology.kubernetes.io/rack: a}", &["c.yaml:8:41: Kubernetes reserves the label"]);
    check(
        "kubeletExtraArgs: [{name: node-labels, value: a=b}]",
        &["c.yaml:8:21: write node-labels under labels"],
    );
    check("taints: [{key: gpu, effect: Never}]", &["c.yaml:8:31: hosts[1].taints[0].effect"]);
}

const GROUPS: &str = "\
groups:
  edge:
    zone: a
    region: north
    labels: {disk: ssd, rack: r1}
    taints: [{key: edge, effect: NoSchedule}]
    kubeletExtraArgs: [{name: max-pods, value: '50'}]
    patches: patches/edge
    ssh: {user: admin, port: 2222}
  plain:
hosts:
- name: a
  role: control-plane
- name: b
  group: edge
  zone: b
  labels: {rack: r2}
  taints: [{key: gpu, value: a100, effect: NoExecute}]
  kubeletExtraArgs: [{name: max-pods, value: '60'}]
  ssh: {address: 10.0.0.2, port: 22}
- {name: c, group: edge}
- {name: d, group: plain}
";

fn grouped(from: &str, to: &str) -> String {
    let head = GOOD.split_once("hosts:").map_or("", |(head, _)| head);
    format!("{head}{}", GROUPS.replacen(from, to, 1))
}

#[test]
fn a_host_gets_what_its_group_says_and_adds_its_own() {
    let file = ClusterFile::parse(Path::new("dir/c.yaml"), &grouped("", "")).unwrap();
    let host = |name: &str| file.hosts.iter().find(|host| host.name == name).unwrap();
    let edge = json!({ "key": "edge", "effect": "NoSchedule" });
    assert_eq!(
        host("b").joining()["nodeRegistration"],
        json!({
            "name": "b",
            "taints": [edge, { "key": "gpu", "value": "a100", "effect": "NoExecute" }],
            "kubeletExtraArgs": [
                {
                    "name": "node-labels",
                    "value": "disk=ssd,rack=r2,topology.kubernetes.io/region=north,topology.kubernetes.io/zone=b",
                },
                { "name": "max-pods", "value": "50" },
                { "name": "max-pods", "value": "60" },
            ],
        })
    );
    assert_eq!(host("c").joining()["nodeRegistration"]["taints"], json!([edge]));
    assert_eq!(host("c").labels["topology.kubernetes.io/zone"], "a");
    assert_eq!(host("c").patches, Some(PathBuf::from("dir/patches/edge").into()));
    assert_eq!((host("b").ssh.user.as_deref(), host("b").ssh.port), (Some("admin"), Some(22)));
    for name in ["a", "d"] {
        assert_eq!(host(name).joining()["nodeRegistration"], json!({ "name": name }));
    }
}

#[test]
fn a_node_with_several_addresses_says_which_one_others_use() {
    let text = GOOD.replace("role: control-plane", "role: control-plane\n  internalAddress: 10.9.0.1");
    let file = ClusterFile::parse(Path::new("c.yaml"), &text).unwrap();
    let host = &file.hosts[0];
    let endpoint = json!({ "advertiseAddress": "10.9.0.1" });
    assert_eq!(host.creating()["localAPIEndpoint"], endpoint);
    assert_eq!(host.joining()["controlPlane"], json!({ "localAPIEndpoint": endpoint }));
    let argument = json!([{ "name": "node-ip", "value": "10.9.0.1" }]);
    assert_eq!(host.creating()["nodeRegistration"]["kubeletExtraArgs"], argument);
    assert_eq!(file.hosts[1].joining().get("controlPlane"), None);
}

#[test]
fn faults_of_a_group_are_told_once_and_where_they_are() {
    let check = |from: &str, to: &str, expected: &str| {
        let found = faults(&grouped(from, to));
        assert!(matches!(found.as_slice(), [one] if one.starts_with(expected)), "{found:?}");
    };
    check("zone: a", "zone: a b", "c.yaml:6:11: \"a b\" cannot be the value of a label");
    check("zone: a", "zoone: a", "c.yaml:6:5: groups.edge.zoone: unknown field");
    check("zone: a", "state: absent", "c.yaml:6:12: state belongs to a host");
    check("port: 2222", "address: x", "c.yaml:12:33: ssh.address belongs to a host");
    check("group: plain", "group: plane", "c.yaml:25:20: there is no group plane; did you mean plain?");
}

#[test]
fn the_schema_says_what_the_reader_takes() {
    let schema = schema(cluster::release::Release::newest());
    let at = |place: &str| schema.pointer(place).unwrap_or_else(|| panic!("{place}"));
    let fields = |place: &str| at(place).as_object().unwrap().keys().cloned().collect::<Vec<_>>();
    // The parser may reject `{}` as a value of the wrong type, but it must not report an unknown field.
    let is_known = |place: &str, field: &str| {
        let text = match place {
            "host" => GOOD.replace("- name: b", &format!("- name: b\n  {field}: {{}}")),
            "group" => grouped("zone: a", &format!("{field}: {{}}")),
            _ => format!("{GOOD}{field}: {{}}\n"),
        };
        !faults(&text)
            .iter()
            .any(|fault| fault.contains("unknown field") || fault.contains("belongs to a host"))
    };
    let (host, group) = ("/properties/hosts/items", "/properties/groups/additionalProperties");
    for (place, name) in [(host, "host"), (group, "group"), ("", "file")] {
        let known = fields(&format!("{place}/properties"));
        assert!(known.iter().all(|field| is_known(name, field)), "{known:?}");
        assert!(!is_known(name, "somethingElse") && at(place)["additionalProperties"] == false);
    }
    assert!(!is_known("group", "state") && at(group).pointer("/properties/state").is_none());
    assert_eq!(at(host)["required"], json!(["name"]));
    assert_eq!(at("/required"), &json!(["apiVersion", "kind", "kubernetesVersion", "hosts"]));
    let wrong = faults(&GOOD.replace("control-plane", "master"));
    for role in at(host)["properties"]["role"]["enum"].as_array().unwrap() {
        assert!(wrong[0].contains(role.as_str().unwrap()), "{wrong:?}");
    }
    assert_eq!(at("/$defs/KubeletConfiguration/properties/maxPods/minimum"), i64::from(i32::MIN));
}

#[test]
fn files_and_hardening_become_settings_that_yield_to_the_users() {
    let text = format!(
        "{GOOD}hardened: true\nfiles: [{{from: audit.yaml, flag: audit-policy-file}}]\nkubeadm:\n- {{apiVersion: kubeadm.k8s.io/v1beta4, \
         kind: ClusterConfiguration, apiServer: {{extraArgs: [{{name: profiling, value: 'true'}}]}}}}\n"
    );
    let api_server = |policy: &[u8]| {
        let (directory, local) = (tempfile::tempdir().unwrap(), host::local::LocalHost::new(None));
        host::Host::write_file(
            &local,
            &host::files::FileSpec::new(&directory.path().join("audit.yaml"), 0o600, policy),
        )
        .unwrap();
        let path = directory.path().join("c.yaml");
        let mut file = ClusterFile::parse(&path, &text).unwrap();
        file.read_features(&path, &local).unwrap();
        file.kubeadm.document(("kubeadm.k8s.io/v1beta4", "ClusterConfiguration"))["apiServer"].clone()
    };
    let first = api_server(b"kind: Policy");
    let values = |name: &str| -> Vec<_> {
        first["extraArgs"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|it| it["name"] == name)
            .map(|it| &it["value"])
            .collect()
    };
    assert_eq!(values("audit-policy-file"), ["/etc/kubernetes/files/audit.yaml"]);
    assert_eq!(values("profiling"), ["true"]);
    assert_eq!(values("kubelet-certificate-authority").len(), 1);
    // Other content is another volume, so the API server restarts. A byte order mark is no content.
    assert_ne!(first["extraVolumes"], api_server(b"kind: Other")["extraVolumes"]);
    assert_eq!(first, api_server(b"\xef\xbb\xbfkind: Policy"));
}

#[test]
fn a_url_that_would_leak_its_password_or_add_a_source_is_refused() {
    for (field, expected) in [
        ("network: 'https://ann:hunter2@m/a.yaml'", "the URL cannot have a login"),
        ("packages: {repository: \"http://ann:hunter2@m\\ndeb http://other\"}", "it must be one URL"),
        ("manifests: [{name: a, chart: 'oci://ann:hunter2@m/a', version: 1.0.0}]", "helm registry login"),
        (
            "manifests: [{name: a, chart: a, repository: 'oci://ann:hunter2@m', version: 1.0.0}]",
            "helm registry login",
        ),
    ] {
        let found = faults(&GOOD.replace("\nhosts:", &format!("\n{field}\nhosts:"))).concat();
        assert!(found.contains(expected) && !found.contains("hunter2"), "{found}");
    }
}
