//! Tests of what a diagnosis may claim: about load, about what was not seen, and about the stored configuration.

use std::io::ErrorKind;
use std::time::SystemTime;

use cluster::artifacts::static_pod::Component;
use kubeadm::observed::manifest::Manifest;

use super::this_node::api_server;
use super::*;
use crate::doctor::fix::Fix;

fn overload(case: &mut Case) {
    case.machine.file("/proc/pressure/cpu", "some avg10=93.10 avg60=80.00 avg300=41.26 total=7\n");
}

fn timed_out() -> Option<Complaint> {
    Some(Complaint { reason: "no response".into(), is_timeout: true })
}

fn slow_api_server() -> ComponentView {
    let container = cri::Container {
        id: "1".into(),
        sandbox: "2".into(),
        name: "kube-apiserver".into(),
        attempt: 0,
        image: "x".into(),
        state: cri::ContainerState::Running,
        created: SystemTime::UNIX_EPOCH,
    };
    ComponentView { complaint: timed_out(), container: Some(container), ..api_server(&[], None) }
}

#[test]
fn load_explains_slow_answers_and_never_an_error() {
    let busy = |change: fn(&mut Case)| {
        move |case: &mut Case| {
            overload(case);
            change(case);
        }
    };
    check(overload, &[]);
    check(busy(|case| case.components = vec![slow_api_server()]), &["overloaded"]);
    check(busy(|case| case.components = vec![api_server(&[], Some("refused"))]), &["component-failing"]);
    check(busy(|case| case.kubelet.complaint = Some("refused".into())), &["kubelet-failing"]);
    // A slow kubelet does not pass a component that was never started on to the load.
    let both = |case: &mut Case| {
        case.machine.says("ServiceActive(\"kubelet\")", output(true, "active\n"));
        case.kubelet.complaint = timed_out();
        case.components = vec![api_server(&[], Some("refused"))];
    };
    check(busy(both), &["component-failing", "overloaded"]);
    let full = |case: &mut Case| {
        case.machine.free_space = 1 << 20;
        case.components = vec![slow_api_server()];
    };
    check(busy(full), &["disk-full"]);
}

#[test]
fn nothing_is_broken_only_if_everything_was_seen() {
    let verdict = |change: fn(&mut Case)| {
        let mut case = healthy();
        change(&mut case);
        let (faults, lines) = diagnosis(case);
        assert_eq!(faults, []);
        unseen::verdict(&lines)
    };
    let not_seen = |subject: &str| format!("No fault was found, but this was not checked: {subject}.");
    assert_eq!(verdict(|_| ()), "Nothing is broken.");
    assert_eq!(
        verdict(|case| case.status.situation.unseen = vec!["the keys: no response".into()]),
        not_seen("the keys")
    );
    assert_eq!(
        verdict(|case| case.status.unseen = vec!["the certificates: no response".into()]),
        not_seen("the certificates")
    );
    // A file that cannot be read is neither missing nor damaged.
    let network =
        verdict(|case| _ = case.machine.unreadable("/etc/cni/net.d/10-x.conflist", ErrorKind::TimedOut));
    assert_eq!(network, not_seen("/etc/cni/net.d/10-x.conflist"));
    let resolver = verdict(|case| _ = case.machine.unreadable("/etc/resolv.conf", ErrorKind::TimedOut));
    assert_eq!(resolver, not_seen("/etc/resolv.conf"));
}

#[test]
fn lists_that_the_api_server_refuses_are_not_seen() {
    use cluster::kube::{Client, Connection};
    use kubeadm::testbed::api::{Api, status};

    let (api, case) = (Api::start(|_| status(403, "Forbidden")), healthy());
    let failed = FailedObservations::default();
    Testbed::new(FakeHost::ready()).run(async |context| {
        let client = Client::from_kubeconfig(&api.kubeconfig(""), &Connection::default()).await.unwrap();
        Objects::gather(context.host, &client, &case.status, Some("a"), &failed).await;
    });
    let verdict = unseen::verdict(&failed.lines());
    for subject in
        ["Pods of kube-system", "DaemonSets", "ConfigMaps", "webhooks", "endpoints", "PersistentVolumeClaims"]
    {
        assert!(verdict.contains(subject), "{verdict}");
    }
}

#[test]
fn a_lost_pod_range_is_an_error_and_an_edit_is_a_note() {
    const CONFIGURED: [&str; 2] = ["--allocate-node-cidrs=true", "--cluster-cidr=10.244.0.0/16"];
    let manifest = |arguments: &[&str]| {
        let command = [&["kube-controller-manager"], arguments].concat();
        let container = json!({ "name": "kube-controller-manager", "image": "x", "command": command });
        Manifest::of(json!({ "spec": { "containers": [container] } }), Component::KubeControllerManager)
    };
    let runs = |arguments: &[&str]| {
        let (real, configured) = (manifest(arguments), manifest(&CONFIGURED));
        move |case: &mut Case| {
            let view =
                ComponentView { component: real.component(), manifest: Some(real), ..api_server(&[], None) };
            (case.components, case.configured.manifests) = (vec![view], vec![configured]);
        }
    };
    check(runs(&CONFIGURED), &[]);
    check(runs(&[]), &["range-missing"]);
    check(runs(&[CONFIGURED[0], CONFIGURED[1], "--v=4"]), &["-manifest-edited"]);
    // Some Pod networks hand out the addresses themselves.
    check(runs(&["--allocate-node-cidrs=false"]), &["-manifest-edited"]);
    let mut case = healthy();
    runs(&[CONFIGURED[0]])(&mut case);
    let added = vec![("cluster-cidr", "10.244.0.0/16".to_owned())];
    assert_eq!(faults(case)[0].fix, Some(Fix::AddArguments(Component::KubeControllerManager, added)));
}
