//! Windows nodes: as a cluster sees them, and as they see themselves.

use std::collections::BTreeSet;

use std::io::ErrorKind;

use cluster::kube::{Client, Connection};
use cri::{Call, Failure};
use host::windows::{Service, ServiceState};
use jiff::SignedDuration;
use kubeadm::actions::kubelet::windows::service;
use kubeadm::testbed::Testbed;
use kubeadm::testbed::api::{Api, status};

use super::*;
use crate::doctor::windows_objects::{WindowsAddon, WindowsObjects};

/// A Pod on `win1` of this age in seconds, whose container runs or waits for a reason.
fn pod(age: i64, waiting: Option<&str>) -> Value {
    let state =
        waiting.map_or_else(|| json!({ "running": {} }), |reason| json!({ "waiting": { "reason": reason } }));
    let ready = if waiting.is_none() { "True" } else { "False" };
    json!({
        "metadata": { "name": "p", "creationTimestamp": (now() - SignedDuration::from_secs(age)).to_string() },
        "spec": { "nodeName": "win1" },
        "status": { "conditions": [{ "type": "Ready", "status": ready }], "containerStatuses": [{ "state": state }] },
    })
}

fn addon(pod: Option<Value>) -> WindowsAddon {
    let pods = pod.iter().map(|pod| ("win1".to_owned(), SystemPod::from(pod))).collect();
    WindowsAddon {
        namespace: "n".into(),
        image: "r:5000/kube-proxy:v1.37.0-calico-hostprocess".into(),
        pods,
        served: BTreeSet::new(),
    }
}

fn not_ready() -> Kubelet {
    Kubelet::NotReady("no network".into())
}

/// The faults of a cluster with the Windows node `win1`, after `change` to objects that work.
fn found(state: Kubelet, change: impl FnOnce(&mut WindowsObjects)) -> Vec<Fault> {
    let mut objects = WindowsObjects {
        backend: Some(json!({ "Type": "vxlan", "VNI": 4096, "Port": 4789 })),
        flannel: Some(addon(Some(pod(900, None)))),
        proxy: Some(addon(Some(pod(900, None)))),
        ..WindowsObjects::default()
    };
    change(&mut objects);
    let mut case = healthy();
    case.status.cluster.as_mut().unwrap().nodes.push(Node { is_windows: true, state, ..node("win1") });
    case.objects.windows = Some(objects);
    faults(case)
}

/// The codes without their prefix; notes have a leading `-`.
fn codes(faults: &[Fault]) -> Vec<String> {
    faults
        .iter()
        .map(|fault| fault.code.0.replace("doctor.", if fault.is_error() { "" } else { "-" }))
        .collect()
}

#[test]
fn a_missing_or_unfit_network_is_the_cause_with_its_command() {
    assert!(found(Kubelet::Ready, |_| ()).is_empty());
    let missing = found(not_ready(), |objects| objects.flannel = None);
    assert_eq!(codes(&missing), ["windows-network"]);
    assert_eq!(missing[0].steps[0].command.as_deref(), Some("kubewright network apply flannel --windows"));
    let with = |backend: Value| found(Kubelet::Ready, |objects| objects.backend = Some(backend));
    assert_eq!(
        with(json!({ "Type": "vxlan" }))[0].message,
        "Windows node win1 has no Pod network: Flannel uses network 1 at port 8472, and Windows needs VXLAN network 4096 at port 4789"
    );
    assert_eq!(codes(&with(json!({ "Type": "vxlan", "VNI": 4096 }))), ["windows-network"]);
    assert!(with(json!({ "Type": "vxlan", "VNI": 4097, "Port": 4789 })).is_empty());
    assert!(with(json!({ "Type": "host-gw" })).is_empty());
    // A node that is ready has a network from elsewhere, and nothing is known of a lost one.
    assert!(found(Kubelet::Ready, |objects| *objects = WindowsObjects::default()).is_empty());
    assert_eq!(codes(&found(Kubelet::Lost, |objects| objects.flannel = None)), ["node-lost"]);
}

#[test]
fn flannel_has_three_minutes_to_start() {
    let with = |pod: Option<Value>| found(not_ready(), |objects| objects.flannel = Some(addon(pod)));
    let starting = with(Some(pod(40, Some("ContainerCreating"))));
    assert_eq!(codes(&starting), ["-windows-network-starting"]);
    assert_eq!(
        starting[0].message,
        "Flannel on Windows node win1 is starting or pulling its image, for 40 s"
    );
    assert_eq!(codes(&with(Some(pod(40, None)))), ["-windows-network-starting"]);
    assert_eq!(codes(&with(Some(pod(180, Some("ContainerCreating"))))), ["windows-network"]);
    assert_eq!(with(Some(pod(40, Some("ImagePullBackOff"))))[0].seen, ["ImagePullBackOff"]);
    assert_eq!(codes(&with(None)), ["windows-network"]);
    // Flannel runs, so the cause is another.
    assert_eq!(codes(&with(Some(pod(900, None)))), ["node-not-ready"]);
}

#[test]
fn kube_proxy_must_run_and_fit_the_cluster() {
    let with = |proxy: Option<WindowsAddon>| codes(&found(Kubelet::Ready, |objects| objects.proxy = proxy));
    assert_eq!(with(None), ["windows-proxy"]);
    assert_eq!(with(Some(addon(Some(pod(40, Some("CrashLoopBackOff")))))), ["windows-proxy"]);
    assert_eq!(with(Some(addon(Some(pod(40, Some("ContainerCreating")))))), ["-windows-network-starting"]);
    let waiting = addon(Some(pod(900, Some("ImagePullBackOff"))));
    assert_eq!(with(Some(WindowsAddon { served: ["win1".into()].into(), ..waiting })), ["-windows-proxy"]);
    let tagged = |tag: &str| with(Some(WindowsAddon { image: format!("r/kube-proxy:{tag}"), ..addon(None) }));
    assert_eq!(tagged("v1.36.3-calico-hostprocess"), ["-windows-proxy-version"]);
    assert_eq!(tagged("v1.38.0@sha256:00"), ["windows-proxy-version"]);
    assert_eq!(tagged("v1.33.0"), ["windows-proxy-version"]);
    assert!(tagged("v1.37.0").is_empty() && tagged("latest").is_empty());
}

#[test]
fn the_objects_are_read_from_the_cluster() {
    let api = Api::start(|request| {
        let daemon_set = |name: &str, system: Option<&str>| {
            let selector = system.map_or_else(|| json!({}), |system| json!({ "kubernetes.io/os": system }));
            let spec = json!({ "selector": { "matchLabels": { "a": "b" } }, "template": { "spec": { "nodeSelector": selector } } });
            json!({ "metadata": { "namespace": "n", "name": name }, "spec": spec })
        };
        let items = if request.contains("daemonsets") {
            vec![
                daemon_set("kube-flannel-ds", Some("linux")),
                daemon_set("kube-flannel-ds-windows-amd64", Some("windows")),
                daemon_set("logs", None),
            ]
        } else if request.ends_with("nodes?labelSelector=kubernetes.io/os=windows") {
            vec![json!({ "metadata": { "name": "win1", "labels": { "kubernetes.io/os": "windows" } } })]
        } else if request.ends_with("pods?labelSelector=a=b") {
            vec![pod(900, None)]
        } else if request.ends_with("configmaps/kube-flannel-cfg") {
            return (200, json!({ "data": { "net-conf.json": r#"{"Backend": {"VNI": 7}}"# } }));
        } else {
            return status(404, "NotFound");
        };
        (200, json!({ "items": items }))
    });
    let (objects, _) = Testbed::new(FakeHost::ready()).run(async |_| {
        let client = Client::from_kubeconfig(&api.kubeconfig(""), &Connection::default()).await.unwrap();
        WindowsObjects::gather(&client).await.unwrap()
    });
    assert_eq!(objects.backend, Some(json!({ "VNI": 7 })));
    assert!(objects.proxy.is_none() && objects.flannel.unwrap().pods.contains_key("win1"));
    let notes = found(Kubelet::Ready, |working| working.for_any_system = objects.for_any_system);
    assert_eq!(codes(&notes), ["-daemon-set-system"]);
    assert!(notes[0].message.starts_with("DaemonSet n/logs selects no operating system"));
}

/// The faults that a Windows node with this service of the kubelet finds in itself.
fn on_the_node(kubelet: Option<(Service, ServiceState)>, unreachable: Option<cri::Error>) -> Vec<Fault> {
    let mut machine = FakeHost::plain_windows();
    machine.file("/var/lib/kubelet/kubeadm-flags.env", "KUBELET_KUBEADM_ARGS=\"--node-ip=10.0.0.5\"\n");
    machine.windows.as_mut().unwrap().services.extend(kubelet);
    faults(Case { machine, unreachable, ..healthy() })
}

#[test]
fn a_windows_node_checks_its_services_and_nothing_of_linux() {
    let kubelet = |flag: &str, state| Some((service(&[flag.to_owned()]), state));
    let messages = |faults: Vec<Fault>| faults.into_iter().map(|fault| fault.message).collect::<Vec<_>>();
    let in_state = |state| messages(on_the_node(kubelet("--node-ip=10.0.0.5", state), None));
    assert!(in_state(ServiceState::Running).is_empty());
    assert_eq!(in_state(ServiceState::Stopped), ["the service kubelet is stopped"]);
    assert_eq!(in_state(ServiceState::Paused), ["the service kubelet is paused"]);
    assert_eq!(messages(on_the_node(None, None)), ["the service kubelet does not exist"]);
    let failure = Failure::Dial { socket: "pipe".into(), kind: ErrorKind::NotFound, reason: "no".into() };
    let unreachable = cri::Error { call: Call::Status, failure };
    assert_eq!(messages(on_the_node(None, Some(unreachable))), ["the service containerd does not exist"]);
    let edited = on_the_node(kubelet("--v=2", ServiceState::Running), None);
    assert_eq!(codes(&edited), ["-windows-kubelet-flags"]);
    assert_eq!(edited[0].seen, ["the service lacks: --node-ip=10.0.0.5", "only the service has: --v=2"]);
}
