//! Tests of faults that have one code, and whose messages tell them apart.

use super::*;

#[test]
fn a_full_database_is_told_from_one_that_may_not_grow() {
    let said = |quota: i64| {
        let member = Member { id: 7, name: "a".into(), ..Member::default() };
        let answer = Answer {
            status: etcd::Status::default(),
            view: None,
            quota: Some(quota),
            fsync: None,
            started: None,
        };
        let alarm = Raised { id: 7, name: Some("a".into()), kind: AlarmKind::NoSpace };
        let members = vec![MemberStatus { member, answer: Ok(answer) }];
        let mut case = healthy();
        case.status.etcd = Some(Ok(ClusterStatus { members, alarms: vec![alarm] }));
        faults(case).remove(0).message
    };
    assert_eq!(said(2 << 30), "a has the alarm NOSPACE");
    let small = said(900_000);
    assert!(small.contains("--quota-backend-bytes allows its database only 900000 bytes"), "{small}");
}

#[test]
fn a_webhook_without_a_service_is_told_from_one_without_pods() {
    let said = |has_service| {
        let mut case = healthy();
        let (configuration, service) = ("ValidatingWebhookConfiguration policy".into(), "n/policy".into());
        case.objects.dead_webhooks = vec![Webhook { configuration, service, has_service, is_for_pods: true }];
        faults(case).remove(0).message
    };
    assert!(said(false).ends_with("calls Service n/policy, which does not exist"));
    assert!(said(true).ends_with("calls Service n/policy, which has no Pod that is ready"));
}

#[test]
fn held_workloads_are_one_note_and_explain_their_webhooks() {
    let mut case = healthy();
    let (configuration, service) = ("ValidatingWebhookConfiguration policy".into(), "n/policy".into());
    case.objects.dead_webhooks =
        vec![Webhook { configuration, service, has_service: true, is_for_pods: true }];
    let exempt_namespaces = vec!["kube-system".into()];
    case.objects.workload_hold =
        Some(kubeadm::observed::workload_hold::WorkloadHold { exempt_namespaces, ..Default::default() });
    let found = faults(case);
    assert!(found.len() == 1 && !found[0].is_error());
    assert_eq!(found[0].message, "a practice restore holds all Pods outside kube-system");
}
