//! Tests of the rules for this node's container runtime, control plane and credentials.

use std::io::ErrorKind;
use std::time::Duration;

use cluster::artifacts::kubeconfig::{Credentials, Kubeconfig};
use cluster::artifacts::layout::ADMIN_KUBECONFIG;
use cluster::artifacts::static_pod::Component;
use cri::{Call, Failure};
use host::Secret;
use jiff::SignedDuration;
use kubeadm::observed::manifest::Manifest;
use pki::{CaSpec, Certificate, ExtendedUsage, Identity, KeyAlgorithm, LeafSpec, PrivateKey, Validity};

use super::*;
use crate::doctor::StepKind;
use crate::doctor::fix::Fix;

const SERVER: &str = "https://10.0.0.1:6443";

#[test]
fn the_runtime_is_the_one_that_the_kubelet_calls() {
    let crio = |kind: ErrorKind, state: &'static str| {
        move |case: &mut Case| {
            let failure =
                Failure::Dial { socket: "/var/run/crio/crio.sock".into(), kind, reason: "no".into() };
            case.endpoint = cri::endpoint::CRIO;
            case.unreachable = Some(cri::Error { call: Call::Status, failure });
            case.machine.sockets.insert("/var/run/containerd/containerd.sock");
            case.machine
                .says("ServiceActive(\"crio\")", output(false, "inactive\n"))
                .says("ServiceExists(\"crio\")", output(true, state));
        }
    };
    check(crio(ErrorKind::NotFound, "LoadState=loaded\n"), &["runtime-stopped"]);
    check(crio(ErrorKind::NotFound, "LoadState=not-found\n"), &["runtime-elsewhere"]);
    // Without permission to connect, the runtime's state is unknown.
    check(crio(ErrorKind::PermissionDenied, "LoadState=loaded\n"), &[]);
    let mut case = healthy();
    crio(ErrorKind::ConnectionRefused, "LoadState=loaded\n")(&mut case);
    assert_eq!(faults(case).remove(0).fix, Some(Fix::Start("crio")));
}

#[test]
fn what_may_not_be_read_is_no_fault() {
    check(
        |case| {
            case.kubelet.config = Value::Null;
            let denied = ErrorKind::PermissionDenied;
            case.machine
                .unreadable("/var/lib/kubelet/config.yaml", denied)
                .unreadable("/etc/kubernetes/kubelet.conf", denied)
                .file("/proc/swaps", "Filename Type Size Used Priority\n/dev/sda2 partition 1 0 -2\n");
        },
        &[],
    );
}

/// An API server with these arguments.
pub(super) fn api_server(arguments: &[&str], complaint: Option<&str>) -> ComponentView {
    let command: Vec<&str> = [&["kube-apiserver"], arguments].concat();
    let pod = json!({ "spec": {
        "containers": [{
            "name": "kube-apiserver",
            "image": "x",
            "command": command,
            "volumeMounts": [{ "name": "pki", "mountPath": "/etc/kubernetes/pki" }],
        }],
        "volumes": [{ "name": "pki", "hostPath": { "path": "/etc/kubernetes/pki" } }],
    } });
    ComponentView {
        component: Component::KubeApiServer,
        manifest: Manifest::parse(&pod.to_string(), Component::KubeApiServer),
        complaint: complaint.map(Complaint::from),
        container: None,
        earlier_lifetime: None,
        last_words: None,
    }
}

#[test]
fn a_component_may_need_more_time_than_its_probe_allows() {
    let lived = |seconds: u64, complaint: Option<&'static str>| {
        move |case: &mut Case| {
            let mut view = api_server(&[], complaint);
            let probe = r#"{"spec": {"containers": [{"name": "kube-apiserver", "image": "x",
                "startupProbe": {"initialDelaySeconds": 10, "periodSeconds": 10, "failureThreshold": 24}}]}}"#;
            view.manifest = Manifest::parse(probe, Component::KubeApiServer);
            view.earlier_lifetime = Some(Duration::from_secs(seconds));
            case.components = vec![view];
        }
    };
    check(lived(263, Some("refused")), &["startup-limit"]);
    check(lived(263, None), &[]);
    // These lifetimes do not match the probe, so the container exited by itself.
    check(lived(12, Some("refused")), &["component-failing"]);
    check(lived(90_000, Some("refused")), &["component-failing"]);
}

#[test]
fn etcd_need_not_be_a_static_pod() {
    let etcd = |servers: &'static str, complaint: Option<&'static str>| {
        move |case: &mut Case| {
            case.components = vec![api_server(&[&format!("--etcd-servers={servers}")], complaint)];
        }
    };
    check(etcd("https://127.0.0.1:2379", None), &[]);
    check(etcd("https://127.0.0.1", Some("refused")), &["component-failing"]);
    check(etcd("https://10.0.0.9:2379", Some("refused")), &["component-failing"]);
}

/// A CA, and its key.
pub(super) fn authority() -> (Certificate, PrivateKey) {
    let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap();
    let spec = CaSpec { common_name: "kubernetes".into(), validity: validity() };
    (pki::issue_ca(&key, &spec).unwrap(), key)
}

fn validity() -> Validity {
    let day = SignedDuration::from_hours(24);
    Validity { not_before: now() - day, not_after: now() + day }
}

/// A certificate for a user, or for the API server, with its key.
fn issue(authority: &(Certificate, PrivateKey), name: &str) -> (String, String) {
    let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap();
    let spec = LeafSpec {
        identity: Identity {
            common_name: name.into(),
            ip_addresses: vec![[10, 0, 0, 1].into()],
            ..Identity::default()
        },
        usages: vec![ExtendedUsage::ServerAuth, ExtendedUsage::ClientAuth],
        validity: validity(),
    };
    let certificate = pki::issue_leaf(&authority.0, &authority.1, key.public_key(), &spec).unwrap();
    (certificate.to_pem(), key.to_pem().to_string())
}

pub(super) fn kubeconfig(authority: &(Certificate, PrivateKey), user: &str) -> Kubeconfig {
    let (certificate, key) = issue(authority, user);
    let credentials =
        Credentials::Certificate { certificate: certificate.into(), key: Secret::new(key.into_bytes()) };
    Kubeconfig::new(SERVER, "kubernetes", user, authority.0.to_pem().as_bytes(), &credentials)
}

#[test]
fn a_name_that_systemd_fills_in_renames_no_machine() {
    let credentials = kubeconfig(&authority(), "system:node:vm").render();
    let called = |name: &str| {
        let (credentials, line) = (&credentials, format!("KUBELET_EXTRA_ARGS=--hostname-override={name}\n"));
        move |case: &mut Case| {
            case.machine.file("/etc/kubernetes/kubelet.conf", credentials).file("/etc/default/kubelet", line);
        }
    };
    check(called("%H"), &[]);
    check(called("${HOSTNAME}"), &[]);
    check(called("VM"), &[]);
    check(called("other"), &["host-renamed"]);
}

#[test]
fn a_user_may_have_other_clusters() {
    const OWN: &str = "/root/.kube/config";
    let (here, elsewhere) = (authority(), authority());
    let (serving, _) = issue(&here, "kube-apiserver");
    let found = |admin: Option<&Kubeconfig>, own: &Kubeconfig| {
        let mut case = healthy();
        case.components = vec![api_server(&["--tls-cert-file=/etc/kubernetes/pki/apiserver.crt"], None)];
        case.kubeconfigs = vec![OWN.into()];
        case.status.has_control_plane = true;
        case.kubelet.config["staticPodPath"] = json!("/etc/kubernetes/manifests");
        case.machine.file("/etc/kubernetes/pki/apiserver.crt", &serving).file(OWN, own.render());
        if let Some(admin) = admin {
            case.machine.file(ADMIN_KUBECONFIG, admin.render());
        }
        faults(case).into_iter().map(|fault| (fault.code.0, fault.fix)).collect::<Vec<_>>()
    };
    let admin = kubeconfig(&here, "admin");
    let mut own = kubeconfig(&elsewhere, "admin");
    assert_eq!(found(None, &own), []);
    let foreign = "doctor.kubeconfig-foreign";
    assert_eq!(found(Some(&admin), &own), [(foreign, Some(Fix::ReplaceKubeconfig(OWN.into())))]);
    let second = own.clusters["kubernetes"].clone();
    own.clusters.insert("second".into(), second);
    assert_eq!(found(Some(&admin), &own), [(foreign, None)]);
}

#[test]
fn nobody_becomes_an_administrator() {
    const OWN: &str = "/home/ann/.kube/config";
    let (here, elsewhere) = (authority(), authority());
    let (serving, _) = issue(&here, "kube-apiserver");
    let mut case = healthy();
    case.components = vec![api_server(&["--tls-cert-file=/etc/kubernetes/pki/apiserver.crt"], None)];
    case.kubeconfigs = vec![OWN.into()];
    case.status.has_control_plane = true;
    case.kubelet.config["staticPodPath"] = json!("/etc/kubernetes/manifests");
    case.machine
        .file("/etc/kubernetes/pki/apiserver.crt", &serving)
        .file(OWN, kubeconfig(&elsewhere, "viewer").render())
        .owned("/home/ann", 1000, 1000, 0o755)
        .file(ADMIN_KUBECONFIG, kubeconfig(&here, "admin").render());
    let found = faults(case);
    assert_eq!((found.len(), found[0].fix.as_ref()), (1, None));
    assert!(found[0].steps.iter().all(|step| step.kind != StepKind::Repair), "{:?}", found[0].steps);
}

#[test]
fn the_only_manifest_of_a_component_is_never_moved_away() {
    const POD: &str = "metadata: {name: kube-scheduler, namespace: kube-system}";
    let moves = |files: &[(&str, &str)]| {
        let mut case = healthy();
        case.machine.without_file("/etc/kubernetes/manifests/kube-scheduler.yaml");
        for (name, text) in files {
            case.machine.file(&format!("/etc/kubernetes/manifests/{name}"), text);
        }
        faults(case).iter().any(|fault| matches!(fault.fix, Some(Fix::MoveAway(_))))
    };
    assert!(moves(&[("kube-scheduler.yaml", POD), ("scheduler.yaml", POD)]));
    assert!(!moves(&[("scheduler.yaml", POD)]));
    assert!(!moves(&[("kube-scheduler.yaml", POD), ("scheduler.yaml", &POD.replace("kube-system", "own"))]));
}

#[test]
fn the_machine() {
    check(|case| case.machine.free_space = 1 << 20, &["disk-full"]);
    let swap = "Filename Type Size Used Priority\n/dev/sda2 partition 1 0 -2\n";
    check(|case| _ = case.machine.file("/proc/swaps", swap), &["-swap"]);
    let mut case = healthy();
    case.machine.file("/proc/swaps", swap);
    // Without an fstab entry, systemd would activate the swap partitions that it finds.
    assert!(faults(case)[0].help().unwrap().contains("add the option noauto to the swap entries"));
    check(
        |case| {
            case.machine.file("/proc/swaps", swap);
            case.kubelet.complaint = Some("refused".into());
        },
        &["swap"],
    );
    check(|case| _ = case.machine.file("/proc/sys/net/ipv4/ip_forward", "0\n"), &["forwarding"]);
    // Pods of an IPv6 cluster have no IPv4 addresses.
    check(
        |case| {
            case.machine.file("/proc/sys/net/ipv4/ip_forward", "0\n");
            case.kubelet.config["clusterDNS"] = json!(["fd00::a"]);
        },
        &[],
    );
}
