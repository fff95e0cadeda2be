//! Tests of the rules for the etcd for events.

use cluster::artifacts::static_pod::Component;
use kubeadm::observed::etcd::events::EventsEtcdHealth;
use kubeadm::observed::manifest::Manifest;
use kubeadm::testbed::etcd_members::{answering, cluster as etcd_of};

use super::*;
use crate::doctor::events_override::take_out;
use crate::doctor::fix::Fix;

const MANIFEST: &str = "\
spec:
  containers:
  - command:
    - kube-apiserver
    - --etcd-servers-overrides=/events#https://a:1;https://b:1;https://c:1
    image: x
    name: kube-apiserver
";

/// A control-plane node with a healthy main etcd, and an etcd for events of which `serving` members work.
fn set_up(case: &mut Case, serving: usize, complaint: Option<&str>) {
    case.machine.file(&Component::KubeApiServer.manifest(), MANIFEST);
    case.components = vec![ComponentView {
        component: Component::KubeApiServer,
        manifest: Manifest::parse(MANIFEST, Component::KubeApiServer),
        complaint: complaint.map(Complaint::from),
        container: None,
        earlier_lifetime: None,
        last_words: None,
    }];
    case.status.etcd = Some(Ok(etcd_of([1, 2, 3].map(|id| answering(id, &[1, 2, 3])).into())));
    let failures = vec!["https://c:1: connection refused".to_owned(); 3 - serving];
    case.events_etcd = Some(EventsEtcdHealth { serving, failures, alarms: Vec::new() });
}

#[test]
fn the_etcd_for_events_is_named_when_it_fails() {
    check(|case| set_up(case, 3, None), &[]);
    check(|case| set_up(case, 2, None), &["etcd-for-events-failing"]);
    check(|case| set_up(case, 0, None), &["etcd-for-events-lost"]);
    // The failing API server is a consequence.
    check(|case| set_up(case, 0, Some("refused")), &["etcd-for-events-lost"]);
    let full = |case: &mut Case| {
        set_up(case, 3, None);
        case.events_etcd.as_mut().unwrap().alarms = vec![AlarmKind::NoSpace];
    };
    check(full, &["etcd-for-events-failing"]);
    let fixed = |case: &mut Case| {
        case.machine.file(&Component::KubeApiServer.manifest(), take_out(MANIFEST).unwrap());
    };
    check(fixed, &["-etcd-for-events-unused"]);
}

#[test]
fn the_override_is_taken_out_only_if_that_brings_the_api_server_back() {
    let fixes = |complaint: Option<&str>, has_main_etcd: bool| {
        let mut case = healthy();
        set_up(&mut case, 0, complaint);
        if !has_main_etcd {
            case.status.etcd = Some(Err("certificate has expired".into()));
        }
        faults(case).into_iter().filter_map(|fault| fault.fix).collect::<Vec<_>>()
    };
    assert_eq!(fixes(Some("refused"), true), [Fix::TakeOutEventsEtcd]);
    assert!(fixes(None, true).is_empty() && fixes(Some("refused"), false).is_empty());
}

#[test]
fn a_certificate_of_a_separate_host_that_nobody_renews_is_named() {
    let with_days_left = |days: i64| {
        let not_after = now() + jiff::SignedDuration::from_hours(24 * days);
        let validity =
            pki::Validity { not_before: not_after - jiff::SignedDuration::from_hours(24 * 365), not_after };
        move |case: &mut Case| case.etcd_hosts = vec![("https://a:1".into(), validity)]
    };
    check(with_days_left(100), &[]);
    check(with_days_left(80), &["-certificates"]);
    check(with_days_left(-1), &["certificate-expired"]);
}
