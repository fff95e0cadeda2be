//! Tests for what `golden` does not cover: joining members, merge methods and ownership.

use serde_json::json;

use super::*;
use crate::api::internal::{Arg, ArgMergeMethod, Etcd, LocalEtcd};
use crate::artifacts::golden::cluster;
use crate::artifacts::patches::PatchFile;
use crate::release::Release;

const TIMEOUT: Duration = Duration::from_secs(240);

fn local() -> ApiEndpoint {
    ApiEndpoint { advertise_address: "10.0.0.12".into(), bind_port: 6443 }
}

fn etcd_pod(extra_args: Vec<Arg>, members: &[EtcdMember]) -> StaticPod {
    let config = LocalEtcd { data_dir: "/var/lib/etcd".into(), extra_args, ..LocalEtcd::default() };
    let input = EtcdPodInput {
        cluster: &cluster(),
        etcd: &config,
        local: &local(),
        node_name: "node-2",
        members,
        health_check_timeout: TIMEOUT,
    };
    etcd(&input).unwrap()
}

fn value_of(pod: &StaticPod, argument: &str) -> Option<String> {
    let command = pod.document.pointer("/spec/containers/0/command").unwrap().as_array().unwrap();
    let start = format!("--{argument}=");
    command.iter().find_map(|line| line.as_str()?.strip_prefix(&start).map(String::from))
}

#[test]
fn a_joining_member_knows_the_others() {
    let member = |name: &str, host: u8| EtcdMember {
        name: name.into(),
        peer_url: format!("https://10.0.0.{host}:2380"),
    };
    let pod = etcd_pod(Vec::new(), &[member("node-1", 11), member("node-2", 12)]);
    let cluster = "node-1=https://10.0.0.11:2380,node-2=https://10.0.0.12:2380";
    assert_eq!(value_of(&pod, "initial-cluster").as_deref(), Some(cluster));
    assert_eq!(value_of(&pod, "initial-cluster-state").as_deref(), Some("existing"));
    let first = etcd_pod(Vec::new(), &[]);
    assert_eq!(value_of(&first, "initial-cluster").as_deref(), Some("node-2=https://10.0.0.12:2380"));
    assert_eq!(value_of(&first, "initial-cluster-state"), None);
}

#[test]
fn the_probe_follows_the_metrics_url_as_far_as_it_can_be_read() {
    let check = |url: &str, host: &str, port: u16, scheme: &str| {
        let arg = Arg { name: "listen-metrics-urls".into(), value: url.into(), merge_method: None };
        let document = etcd_pod(vec![arg], &[]).document;
        let probe = document.pointer("/spec/containers/0/livenessProbe/httpGet").unwrap();
        let found = document.pointer("/spec/containers/0/ports/0/containerPort").unwrap();
        assert_eq!(
            (&probe["host"], found, &probe["scheme"]),
            (&host.into(), &port.into(), &scheme.into()),
            "{url:?}"
        );
    };
    check("http://[fd00::1]:77", "fd00::1", 77, "HTTP");
    check("https://user@host:1/path?x", "host", 1, "HTTPS");
    check("127.0.0.1:2381", "127.0.0.1", 2381, "HTTP");
    check("https://", "127.0.0.1", 2381, "HTTPS");
    check("http://h:abc", "127.0.0.1", 2381, "HTTP");
    check("http://[::1", "127.0.0.1", 2381, "HTTP");
    check("HTTPS://h:65536", "h", 2381, "HTTPS");
    check("http://h:0", "h", 2381, "HTTP");
    check("", "127.0.0.1", 2381, "HTTP");
    check("http://a b:1", "127.0.0.1", 2381, "HTTP");
    check("http://h:+5", "127.0.0.1", 2381, "HTTP");
    check("//h:5", "h", 5, "HTTP");
    check("h:5", "127.0.0.1", 2381, "HTTP");
    check("https:h", "127.0.0.1", 2381, "HTTPS");
}

#[track_caller]
fn check_merged(method: ArgMergeMethod, client_urls: &str, modes: &str, servers: &str, shown: &str) {
    let arg =
        |name: &str, value: &str, merge_method| Arg { name: name.into(), value: value.into(), merge_method };
    let mut cluster = cluster();
    if let Etcd::Local(etcd) = &mut cluster.etcd {
        etcd.extra_args = vec![arg("advertise-client-urls", client_urls, Some(method))];
    }
    cluster.api_server.component.extra_args = vec![
        arg("authorization-mode", ",Webhook,Bar", Some(method)),
        arg("unknown", "lost", Some(method)),
        arg("v", "1", None),
    ];
    let host = HostFacts {
        ca_directories: Vec::new(),
        proxy_environment: Vec::new(),
        ca_key: CaKey::Local,
        lacks_flex_volumes: false,
    };
    let input =
        ControlPlaneInput { cluster: &cluster, local: &local(), host: &host, health_check_timeout: TIMEOUT };
    let (pod, warnings) = kube_apiserver(&input).unwrap();
    assert_eq!(value_of(&pod, "etcd-servers").as_deref(), Some(servers));
    assert_eq!(value_of(&pod, "authorization-mode").as_deref(), Some(modes));
    assert_eq!((value_of(&pod, "unknown"), value_of(&pod, "v").as_deref()), (None, Some("1")));
    let warnings: Vec<String> = warnings.iter().map(ToString::to_string).collect();
    let merged = format!(
        "the local etcd --advertise-client-urls flag has a merge method \"{shown}\" and value \"{client_urls}\"; \
         merging it with --etcd-servers \"https://127.0.0.1:2379\""
    );
    assert_eq!(warnings, [merged.as_str(), "ignoring unknown kube-apiserver authorization-mode \"Bar\""]);
}

#[test]
fn arguments_that_merge_extend_what_depends_on_them() {
    check_merged(
        ArgMergeMethod::Append,
        ",https://extra:2379",
        "Node,RBAC,Webhook,Bar",
        "https://127.0.0.1:2379,https://extra:2379",
        "append",
    );
    check_merged(
        ArgMergeMethod::Prepend,
        "https://extra:2379,",
        ",Webhook,BarNode,RBAC",
        "https://extra:2379,https://127.0.0.1:2379",
        "prepend",
    );
}

#[test]
fn what_a_rootless_component_needs_becomes_its_own() {
    let check = |component: Component, ca_key: CaKey, expected: &[&str]| {
        let shown: Vec<String> = ownership(component, &cluster(), ca_key)
            .iter()
            .map(|owned| {
                let mode = owned.mode.map_or("-".to_owned(), |mode| format!("{mode:o}"));
                format!("{} {}:{} {mode}", owned.path, owned.user.name(), owned.group.name())
            })
            .collect();
        assert_eq!(shown, expected);
    };
    check(
        Component::KubeApiServer,
        CaKey::Local,
        &[
            "/etc/kubernetes/pki/sa.pub kubeadm-kas:kubeadm-kas 600",
            "/etc/kubernetes/pki/sa.key root:kubeadm-sa-key-readers 640",
            "/etc/kubernetes/pki/apiserver.key kubeadm-kas:kubeadm-kas 600",
            "/etc/kubernetes/pki/apiserver-kubelet-client.key kubeadm-kas:kubeadm-kas 600",
            "/etc/kubernetes/pki/front-proxy-client.key kubeadm-kas:kubeadm-kas 600",
            "/etc/kubernetes/pki/apiserver-etcd-client.key kubeadm-kas:kubeadm-kas 600",
        ],
    );
    check(
        Component::KubeControllerManager,
        CaKey::Local,
        &[
            "/etc/kubernetes/controller-manager.conf kubeadm-kcm:kubeadm-kcm 600",
            "/etc/kubernetes/pki/sa.key root:kubeadm-sa-key-readers 640",
            "/etc/kubernetes/pki/ca.key kubeadm-kcm:kubeadm-kcm 600",
        ],
    );
    check(
        Component::KubeControllerManager,
        CaKey::External,
        &[
            "/etc/kubernetes/controller-manager.conf kubeadm-kcm:kubeadm-kcm 600",
            "/etc/kubernetes/pki/sa.key root:kubeadm-sa-key-readers 640",
        ],
    );
    check(
        Component::KubeScheduler,
        CaKey::Local,
        &["/etc/kubernetes/scheduler.conf kubeadm-ks:kubeadm-ks 600"],
    );
    check(
        Component::Etcd,
        CaKey::Local,
        &[
            "/var/lib/etcd kubeadm-etcd:kubeadm-etcd -",
            "/etc/kubernetes/pki/etcd/server.key kubeadm-etcd:kubeadm-etcd 600",
            "/etc/kubernetes/pki/etcd/peer.key kubeadm-etcd:kubeadm-etcd 600",
        ],
    );
}

#[test]
fn a_value_that_fits_no_pod_is_named() {
    let mut cluster = cluster();
    cluster.scheduler.extra_envs = vec![serde_json::json!({ "name": "A", "value": 1 })];
    let host = HostFacts {
        ca_directories: Vec::new(),
        proxy_environment: Vec::new(),
        ca_key: CaKey::Local,
        lacks_flex_volumes: false,
    };
    let input =
        ControlPlaneInput { cluster: &cluster, local: &local(), host: &host, health_check_timeout: TIMEOUT };
    assert_eq!(
        kube_scheduler(&input).unwrap_err().to_string(),
        "the configuration of kube-scheduler gives an invalid Pod: json: cannot unmarshal number into Go struct field \
         EnvVar.spec.containers.env.value of type string"
    );
}

#[test]
fn a_pod_that_the_kubelet_refuses_is_none() {
    let check = |change: fn(&mut Value), expected: Option<&str>| {
        let mut pod = etcd_pod(Vec::new(), &[]);
        change(&mut pod.document["spec"]);
        let expected = expected.map(|reason| format!("the kubelet would reject the Pod of etcd: {reason}"));
        assert_eq!(pod.check().err().map(|error| error.to_string()), expected);
    };
    fn push(list: &mut Value, item: Value) {
        list.as_array_mut().unwrap().push(item);
    }
    check(|_| {}, None);
    check(
        |spec| push(&mut spec["volumes"], json!({ "name": "etcd-data", "emptyDir": {} })),
        Some("two volumes are named etcd-data"),
    );
    check(
        |spec| {
            push(&mut spec["volumes"], json!({ "name": "mine", "emptyDir": {} }));
            let mounts = &mut spec["containers"][0]["volumeMounts"];
            push(mounts, json!({ "name": "mine", "mountPath": "/var/lib/etcd" }));
        },
        Some("the volumes etcd-data and mine are both mounted at /var/lib/etcd"),
    );
    check(
        |spec| {
            let mounts = &mut spec["containers"][0]["volumeMounts"];
            push(mounts, json!({ "name": "no", "mountPath": "/a" }));
        },
        Some("there is no volume no to mount at /a"),
    );
}

#[test]
fn a_patch_makes_no_other_kind_of_it() {
    let check = |patch: &str, expected: bool| {
        let file = PatchFile { path: "/p/etcd.yaml".into(), content: patch.into() };
        let patches = Patches::parse("/p", vec![file], Release::newest()).unwrap();
        assert_eq!(etcd_pod(Vec::new(), &[]).patched(&patches).is_ok(), expected, "{patch}");
    };
    check("metadata: {labels: {a: b}}", true);
    check("kind: pod", false);
    check("apiVersion: apps/v1\nkind: Deployment", false);
}

/// An API server with this value of `--etcd-servers-overrides`, as kubeadm renders it.
fn with_overrides(value: Option<&str>) -> StaticPod {
    let mut cluster = cluster();
    let argument =
        |value: &str| Arg { name: "etcd-servers-overrides".into(), value: value.into(), merge_method: None };
    cluster.api_server.component.extra_args = value.map(argument).into_iter().collect();
    let host = HostFacts {
        ca_directories: Vec::new(),
        proxy_environment: Vec::new(),
        ca_key: CaKey::Local,
        lacks_flex_volumes: false,
    };
    let input =
        ControlPlaneInput { cluster: &cluster, local: &local(), host: &host, health_check_timeout: TIMEOUT };
    kube_apiserver(&input).unwrap().0
}

#[test]
fn probes_leave_out_only_an_etcd_for_events() {
    for value in [None, Some("/pods#https://a:1"), Some("/events#https://a:1,/pods#https://a:1")] {
        assert_eq!(with_overrides(value).surviving_loss_of_events(), with_overrides(value));
    }
    let mut pod = with_overrides(Some("/events#https://a:1;https://b:1"));
    pod.document["spec"]["containers"][0]["startupProbe"]["httpGet"]["path"] = "/healthz".into();
    let rendered = yaml::parse(&pod.surviving_loss_of_events().render()).unwrap().root.to_json();
    let path = |probe: &str| &rendered["spec"]["containers"][0][probe]["httpGet"]["path"];
    assert_eq!(path("livenessProbe"), "/livez?exclude=etcd-override-0");
    assert_eq!(path("readinessProbe"), "/readyz?exclude=etcd-override-0&exclude=etcd-override-readiness-0");
    assert_eq!(path("startupProbe"), "/healthz");
}

#[test]
fn the_probes_of_kubeadm_are_no_manual_edit() {
    let mut found = with_overrides(Some("/events#https://a:1"));
    let made = found.clone().surviving_loss_of_events().document;
    assert_eq!(merge_edits(&made, &found.document, &made, |_| true), made);
    found.document["spec"]["containers"][0]["livenessProbe"]["httpGet"]["path"] =
        "/livez?exclude=etcd".into();
    let merged = merge_edits(&made, &found.document, &made, |_| true);
    assert_eq!(merged["spec"]["containers"][0]["livenessProbe"]["httpGet"]["path"], "/livez?exclude=etcd");
}
