//! Tests of the rules on simulated machines and clusters, including states that cannot be set up for real.

mod addresses;
mod advice;
mod cut_off;
mod dns;
mod events_etcd;
mod function;
mod kubectl;
mod machine;
mod messages;
mod outside;
mod planned_stops;
mod proxy_versions;
mod size;
mod this_node;
mod verdict;
mod windows;

use std::path::PathBuf;

use cluster::etcd::{self, AlarmKind, Member};
use host::Observe;
use host::service::ServiceManager;
use kubeadm::network::{Dns, Kubelet, NetworkStatus};
use kubeadm::observed::etcd::events::EventsEtcdHealth;
use kubeadm::observed::etcd::status::{Answer, ClusterStatus, MemberStatus, Raised};
use kubeadm::observed::kubelet_service::KubeletService;
use kubeadm::testbed::fake_host::{FakeHost, output};
use kubeadm::testbed::{Testbed, now};
use serde_json::{Value, json};

use super::configured::ConfiguredManifests;
use super::connections::ConnectionView;
use super::fault::Fault;
use super::kubectl_config::{FileReferences, KubectlConfig};
use super::load::Load;
use super::look::{Complaint, ComponentView, KubeletView, Look, RuntimeView};
use super::objects::{Objects, OpenRequest, Storage, Webhook};
use super::own_node::OwnNode;
use super::system_pod::SystemPod;
use super::unseen::{self, FailedObservations};
use super::{causes, rules};
use crate::etcd::utility::UtilityShortage;
use crate::function_check::FunctionReport;
use crate::readdress::Whereabouts;
use crate::repair::{self, RepairPlan};
use crate::status::{Certificates, ClusterView, Component, Node, Status};

/// A worker node and its cluster, with all observations.
struct Case {
    machine: FakeHost,
    status: Status,
    kubelet: KubeletView,
    whereabouts: Whereabouts,
    endpoint_complaint: Option<(String, Complaint)>,
    missing: Vec<cri::Condition>,
    /// The runtime's endpoint. `unreachable` is the error if it does not respond.
    endpoint: &'static str,
    unreachable: Option<cri::Error>,
    components: Vec<ComponentView>,
    cut_off: Vec<ConnectionView>,
    own_node: Option<OwnNode>,
    restore_shortage: Option<UtilityShortage>,
    configured: ConfiguredManifests,
    now: jiff::Timestamp,
    events_etcd: Option<EventsEtcdHealth>,
    etcd_hosts: Vec<(String, pki::Validity)>,
    /// The files that the user's `kubectl` reads.
    kubeconfigs: Vec<PathBuf>,
    kubectl_reaches_cluster: bool,
    objects: Objects,
    repair: RepairPlan,
    function: FunctionReport,
}

impl From<&str> for Complaint {
    fn from(reason: &str) -> Self {
        Self { reason: reason.into(), is_timeout: false }
    }
}

fn node(name: &str) -> Node {
    Node {
        name: name.into(),
        state: Kubelet::Ready,
        since: Some(now() - jiff::SignedDuration::from_hours(50)),
        version: "v1.37.0".into(),
        runtime: "containerd://2.4.2".into(),
        ..Node::from(&json!({}))
    }
}

fn healthy() -> Case {
    let mut machine = FakeHost::ready();
    machine
        .file("/var/lib/kubelet/config.yaml", "kind: KubeletConfiguration\n")
        .file("/etc/kubernetes/kubelet.conf", "kind: Config\n")
        .file("/etc/cni/net.d/10-x.conflist", r#"{"plugins": [{"type": "bridge", "hairpinMode": true}]}"#)
        .file("/opt/cni/bin/bridge", "");
    machine.programs.extend(["journalctl", "kubectl", "sed", "systemctl"]);
    machine.manager = Some(ServiceManager::Systemd);
    let network = NetworkStatus { plugin: None, nodes: Vec::new(), dns: None };
    Case {
        machine,
        status: Status {
            kubeconfig: "/etc/kubernetes/admin.conf".into(),
            server: Some("10.0.0.1:6443".into()),
            cluster: Ok(ClusterView {
                version: "v1.37.0".into(),
                nodes: vec![node("a"), node("b")],
                components: Vec::new(),
                network,
            }),
            etcd: None,
            etcd_unseen: None,
            is_cluster_slow: false,
            is_etcd_slow: false,
            unseen: Vec::new(),
            certificates: Certificates::default(),
            backups: Vec::new(),
            under_way: None,
            situation: Default::default(),
            has_control_plane: false,
            missing: Vec::new(),
            kubelet_runs: Some(true),
        },
        whereabouts: Whereabouts::default(),
        endpoint_complaint: None,
        kubelet: KubeletView {
            service: KubeletService(None),
            config: json!({"kind": "KubeletConfiguration"}),
            complaint: None,
        },
        missing: Vec::new(),
        endpoint: cri::endpoint::CONTAINERD,
        unreachable: None,
        components: Vec::new(),
        cut_off: Vec::new(),
        own_node: None,
        restore_shortage: None,
        events_etcd: None,
        etcd_hosts: Vec::new(),
        kubeconfigs: Vec::new(),
        kubectl_reaches_cluster: true,
        configured: ConfiguredManifests::default(),
        now: now(),
        repair: RepairPlan::default(),
        function: FunctionReport::default(),
        objects: Objects {
            pods: Some(Vec::new()),
            own_pods: Some(Vec::new()),
            daemon_sets: Some(Vec::new()),
            deployments: Some(Vec::new()),
            services: Some(Vec::new()),
            config_maps: Some(Vec::new()),
            leases: Some(Vec::new()),
            unenforced_policies: None,
            requests: Some(Vec::new()),
            api_services: Some(Vec::new()),
            storage: None,
            pending_claims: Vec::new(),
            load_balancers: Some(Vec::new()),
            refusing: Vec::new(),
            dead_webhooks: Vec::new(),
            workload_hold: None,
            missing_join_rights: Vec::new(),
            load: Load {
                count: Some(crate::capacity::PodCount { pods: 0, containers: None }),
                ..Load::default()
            },
            unreachable: Vec::new(),
            traffic: Default::default(),
            windows: None,
        },
    }
}

/// The root causes, in order.
fn faults(case: Case) -> Vec<Fault> {
    diagnosis(case).0
}

/// The root causes, and what was not seen.
fn diagnosis(case: Case) -> (Vec<Fault>, Vec<String>) {
    let host: &dyn Observe = &case.machine;
    let look = Look {
        host,
        now: case.now,
        status: &case.status,
        node: Some("a".into()),
        is_administrator: true,
        kubectl: KubectlConfig::load(host, &case.kubeconfigs, FileReferences::Followed).unwrap(),
        kubectl_reaches_cluster: case.kubectl_reaches_cluster,
        configured: case.configured,
        failed: FailedObservations::default(),
        kubelet: case.kubelet,
        endpoint: case.endpoint.into(),
        runtime: match case.unreachable {
            Some(error) => Err(error),
            None => Ok(RuntimeView { missing: case.missing, missing_images: Vec::new() }),
        },
        components: case.components,
        cut_off: case.cut_off,
        own_node: case.own_node,
        restore_shortage: case.restore_shortage,
        events_etcd: case.events_etcd,
        etcd_hosts: case.etcd_hosts,
        endpoint_complaint: case.endpoint_complaint,
        whereabouts: case.whereabouts,
        discovery_refusal: None,
        objects: Some(case.objects),
        repair: case.repair,
        is_restart_due: false,
        function: case.function,
    };
    let table = if look.host.windows().is_some() { rules::WINDOWS } else { rules::LINUX };
    (causes(table, &look).into_iter().map(|cause| cause.fault).collect(), unseen::list(&look))
}

/// Checks the codes found after `change` to a healthy case: errors first, then notes with a leading `-`.
#[track_caller]
fn check(change: impl FnOnce(&mut Case), expected: &[&str]) {
    let mut case = healthy();
    change(&mut case);
    let found: Vec<String> = faults(case)
        .iter()
        .map(|fault| {
            let name = fault.code.0.trim_start_matches("doctor.");
            if fault.is_error() { name.to_owned() } else { format!("-{name}") }
        })
        .collect();
    assert_eq!(found, expected);
}

#[test]
fn a_healthy_node_has_no_fault() {
    check(|_| (), &[]);
}

fn stop_kubelet(case: &mut Case) {
    case.machine.says("ServiceActive(\"kubelet\")", output(false, "inactive\n"));
    case.kubelet.complaint = Some("refused".into());
}

#[test]
fn the_kubelet() {
    check(stop_kubelet, &["kubelet-stopped"]);
    // Another service runs the kubelet, or there is no service at all.
    check(|case| _ = case.machine.says("ServiceActive(\"kubelet\")", output(false, "inactive\n")), &[]);
    check(
        |case| {
            stop_kubelet(case);
            case.machine.says("ServiceExists(\"kubelet\")", output(true, "LoadState=not-found\n"));
        },
        &["kubelet-failing"],
    );
    check(|case| case.kubelet.complaint = Some("refused".into()), &["kubelet-failing"]);
    check(
        |case| _ = case.machine.says("ServiceEnabled(\"kubelet\")", output(false, "masked\n")),
        &["-kubelet-disabled"],
    );
}

#[test]
fn a_lost_file_explains_its_reader_and_a_missing_source_is_asked_for() {
    let mut machine = FakeHost::ready();
    machine.file("/var/lib/kubelet/config.yaml", "kind: KubeletConfiguration\n");
    let mut case = healthy();
    case.repair = Testbed::new(machine).run(async |context| repair::plan_locally(context).await.unwrap()).0;
    case.machine.without_file("/etc/kubernetes/kubelet.conf");
    case.kubelet.complaint = Some("refused".into());
    let [fault] = &faults(case)[..] else { panic!("one cause was expected") };
    assert!(fault.message.contains("kubelet.conf") && fault.help().unwrap().contains("--from-backup"));
}

#[test]
fn the_network_of_this_node() {
    let no_network = || {
        let (name, reason) = ("NetworkReady".into(), String::new());
        vec![cri::Condition { name, holds: false, reason, message: String::new() }]
    };
    check(|case| _ = case.machine.without_file("/opt/cni/bin/bridge"), &["network-program"]);
    check(|case| _ = case.machine.file("/etc/cni/net.d/00-x.conf", "{"), &["network-configuration"]);
    check(
        |case| {
            case.machine.without_file("/etc/cni/net.d/10-x.conflist");
            case.missing = no_network();
        },
        &["no-network"],
    );
}

#[test]
fn nodes() {
    fn view(case: &mut Case) -> &mut ClusterView {
        case.status.cluster.as_mut().unwrap()
    }
    check(|case| view(case).nodes[1].state = Kubelet::Lost, &["node-lost"]);
    check(|case| view(case).nodes[1].pressures = vec!["memory is short"], &["node-pressure"]);
    check(|case| view(case).nodes[1].version = "v1.38.1".into(), &["kubelet-version"]);
    check(|case| view(case).nodes[1].version = "v1.36.3".into(), &["-kubelet-version"]);
    check(|case| view(case).nodes[1].is_cordoned = true, &["-node-cordoned"]);
    let starting = |restarts| Component {
        name: "etcd".into(),
        node: "b".into(),
        is_ready: false,
        since: Some(now() - jiff::SignedDuration::from_mins(1)),
        restarts,
    };
    check(|case| view(case).components = vec![starting(1)], &["-component-failing"]);
    check(|case| view(case).components = vec![starting(2)], &["component-failing"]);
    let of_cloud = json!({"metadata": {"name": "b"}, "spec": {"taints": [
        {"key": "node.cloudprovider.kubernetes.io/uninitialized", "value": "true", "effect": "NoSchedule"}]}});
    check(
        |case| view(case).nodes[1].is_uninitialized = Node::from(&of_cloud).is_uninitialized,
        &["node-uninitialized"],
    );
    check(
        |case| view(case).nodes.iter_mut().for_each(|node| node.addresses = vec!["10.0.2.15".into()]),
        &["address-shared"],
    );
    // The stopped kubelet explains why its own node is lost, but not the other node.
    check(
        |case| {
            stop_kubelet(case);
            view(case).nodes[0].state = Kubelet::Lost;
            view(case).nodes[1].state = Kubelet::Lost;
        },
        &["kubelet-stopped", "node-lost"],
    );
}

#[test]
fn requests_count_when_nobody_answers_them() {
    let request = |created: &str, conditions: Value| {
        let request = json!({
            "metadata": {"creationTimestamp": created},
            "spec": {"username": "system:node:b"},
            "status": {"conditions": conditions},
        });
        move |case: &mut Case| case.objects.requests = Some(OpenRequest::of(&request).into_iter().collect())
    };
    check(request("2026-11-20T11:00:00Z", json!([])), &["-requests"]);
    check(request("2026-11-20T11:59:00Z", json!([])), &[]);
    check(request("2026-11-20T11:00:00Z", json!([{"type": "Approved"}])), &[]);
}

#[test]
fn a_lost_node_does_not_make_the_proxy_a_cause() {
    let proxy = json!({ "metadata": { "name": "kube-proxy" }, "status": { "desiredNumberScheduled": 3, "numberReady": 2 } });
    let pod = |node: &str, ready: &str| {
        json!({
            "metadata": { "labels": { "k8s-app": "kube-proxy" }, "creationTimestamp": "2026-01-01T00:00:00Z" },
            "spec": { "nodeName": node },
            "status": { "conditions": [{ "type": "Ready", "status": ready }] },
        })
    };
    let look = |state: Kubelet, container: &str| {
        let (proxy, mut pods) = (proxy.clone(), vec![pod("a", "True"), pod("b", "True"), pod("c", "False")]);
        pods[2]["status"]["containerStatuses"] = json!([{ "state": { container: {} } }]);
        move |case: &mut Case| {
            case.status.cluster.as_mut().unwrap().nodes.push(Node { state, ..node("c") });
            case.objects.daemon_sets = Some(vec![proxy]);
            case.objects.pods = Some(pods.iter().map(SystemPod::from).collect());
        }
    };
    check(look(Kubelet::Lost, "running"), &["node-lost"]);
    check(look(Kubelet::Ready, "running"), &["proxy"]);
    check(look(Kubelet::NotReady("no runtime".into()), "running"), &["node-not-ready"]);
    check(look(Kubelet::NotReady("no network".into()), "waiting"), &["proxy"]);
}

#[test]
fn pods_that_nobody_waits_for_are_no_fault() {
    let pod = |phase: &str, metadata: Value| {
        let mut pod = json!({ "metadata": metadata, "status": { "phase": phase } });
        pod["metadata"]["creationTimestamp"] = json!("2026-01-01T00:00:00Z");
        move |case: &mut Case| case.objects.pods = Some(vec![SystemPod::from(&pod)])
    };
    let owned = || json!({ "name": "p", "ownerReferences": [{ "kind": "ReplicaSet", "controller": true }] });
    check(pod("Failed", owned()), &[]);
    check(pod("Pending", owned()), &["pod-failing"]);
    check(pod("Failed", json!({ "name": "p" })), &["pod-failing"]);
    check(pod("Running", json!({ "name": "p", "deletionTimestamp": "2026-01-02T00:00:00Z" })), &[]);
}

#[test]
fn plugins_that_pods_need() {
    let configuration = |text: &'static str| {
        move |case: &mut Case| _ = case.machine.file("/etc/cni/net.d/10-x.conflist", text)
    };
    check(configuration(r#"{"plugins": [{"type": "bridge"}]}"#), &["-hairpin"]);
    check(configuration(r#"{"type": "bridge", "promiscMode": true}"#), &[]);
    let pod = |port: u16, host_network: bool| {
        json!({ "metadata": { "name": "p", "namespace": "n" }, "spec": {
            "hostNetwork": host_network,
            "containers": [{ "ports": [{ "containerPort": 80, "hostPort": port }] }],
        } })
    };
    check(|case| case.objects.own_pods = Some(vec![pod(80, false)]), &["-host-port"]);
    check(|case| case.objects.own_pods = Some(vec![pod(0, false), pod(80, true)]), &[]);
    let mapped = r#"{"plugins": [{"type": "bridge", "hairpinMode": true}, {"type": "portmap"}]}"#;
    let has_both = |case: &mut Case| {
        case.machine.file("/etc/cni/net.d/10-x.conflist", mapped).file("/opt/cni/bin/portmap", "");
        case.objects.own_pods = Some(vec![pod(80, false)]);
    };
    check(has_both, &[]);
}

#[test]
fn volumes_in_several_zones() {
    let claim = |name: &str, class: Value| json!({ "metadata": { "name": name, "namespace": "n" }, "spec": { "storageClassName": class } });
    let look = |binding: &'static str, claims: Vec<Value>, workload: Value| {
        move |case: &mut Case| {
            let class = json!({ "metadata": { "name": "c" }, "provisioner": "kubernetes.io/aws-ebs", "volumeBindingMode": binding });
            case.objects.storage = Some(Storage { claims, classes: vec![class], workloads: vec![workload] });
        }
    };
    let note = &["-volume-zone"][..];
    let two = json!({ "metadata": { "name": "d", "namespace": "n" }, "spec": { "template": { "spec": { "volumes": [
        { "persistentVolumeClaim": { "claimName": "a" } },
        { "persistentVolumeClaim": { "claimName": "b" } },
    ] } } } });
    let claims = || vec![claim("a", json!("c")), claim("b", json!("c"))];
    check(look("Immediate", claims(), two.clone()), note);
    check(look("WaitForFirstConsumer", claims(), two), &[]);
    let set = |name: &str, affinity: Value| {
        let template = json!({ "spec": { "affinity": affinity } });
        json!({ "metadata": { "name": name, "namespace": "n" }, "spec": { "template": template, "volumeClaimTemplates": claims() } })
    };
    check(look("Immediate", Vec::new(), set("mydb", json!({}))), &[]);
    check(look("Immediate", Vec::new(), set("my-db", json!({}))), note);
    check(look("Immediate", Vec::new(), set("mydb", json!({ "podAntiAffinity": {} }))), note);
    check(look("WaitForFirstConsumer", Vec::new(), set("my-db", json!({ "podAntiAffinity": {} }))), &[]);
    let disk = json!({ "spec": { "template": { "spec": { "volumes": [{ "gcePersistentDisk": { "pdName": "d" } }] } } } });
    check(look("Immediate", Vec::new(), disk), note);
    let mut old = claim("a", Value::Null);
    old["metadata"]["annotations"] = json!({ "volume.alpha.kubernetes.io/storage-class": "foo" });
    check(look("Immediate", vec![old], Value::Null), note);
}

#[test]
fn services_that_lead_nowhere() {
    let service = |created: &'static str, status: Value| {
        move |case: &mut Case| {
            let metadata = json!({ "name": "s", "namespace": "n", "creationTimestamp": created });
            let service = json!({ "metadata": metadata, "status": { "loadBalancer": status } });
            case.objects.load_balancers = Some(vec![service]);
        }
    };
    check(service("2020-01-01T00:00:00Z", json!({})), &["-no-load-balancer"]);
    check(service("2020-01-01T00:00:00Z", json!({ "ingress": [{ "ip": "10.0.0.9" }] })), &[]);
    check(service("2999-01-01T00:00:00Z", json!({})), &[]);
    let refusing = ("n/s".to_owned(), "10.0.0.1:80".to_owned());
    check(|case| case.objects.refusing = vec![refusing], &["-backend-refuses"]);
}

#[test]
fn a_missing_service_is_no_consequence_of_others() {
    let has_reason = |reason: &'static str| {
        move |case: &mut Case| {
            let status = json!({"conditions": [{"type": "Available", "status": "False", "reason": reason}]});
            case.objects.api_services = Some(vec![json!({"metadata": {"name": "v1.x"}, "status": status})]);
            case.kubelet.config["resolvConf"] = json!("/run/nowhere");
        }
    };
    check(has_reason("MissingEndpoints"), &["resolver"]);
    check(has_reason("ServiceNotFound"), &["resolver", "api-service"]);
}

#[test]
fn who_cannot_restore_snapshots_learns_it_before_a_disaster() {
    let shortage = UtilityShortage { advice: "pull it".into(), image: "x".into() };
    check(|case| case.restore_shortage = Some(shortage), &["-etcdutl"]);
}

/// The status of a healthy etcd with this many members.
fn etcd_of(members: u64) -> Option<Result<ClusterStatus, String>> {
    let member = |id| {
        let answer =
            Answer { status: etcd::Status::default(), view: None, quota: None, fsync: None, started: None };
        MemberStatus { member: Member { id, ..Member::default() }, answer: Ok(answer) }
    };
    Some(Ok(ClusterStatus { members: (1..=members).map(member).collect(), alarms: Vec::new() }))
}

#[test]
fn a_cluster_without_a_remote_target_gets_one_note_whatever_its_size() {
    let notes = |members, remote| {
        let mut case = healthy();
        (case.status.etcd, case.status.has_control_plane) = (etcd_of(members), true);
        let backups = &mut case.status.situation.backups;
        (backups.local, backups.own, backups.of_cluster) =
            (Some(Default::default()), remote, Some(Default::default()));
        faults(case).iter().filter(|fault| fault.code.0 == "doctor.no-backup").count()
    };
    assert_eq!([notes(1, None), notes(3, None), notes(1, Some(Default::default()))], [1, 1, 0]);
}
