//! Tests of what a diagnosis makes of the smoke test.

use super::*;
use crate::function_check::Function;
use crate::function_check::FunctionOutcome::{self, Fails, MayBeDenied, NotTried};

fn found(outcomes: &[(Function, FunctionOutcome)]) -> impl FnOnce(&mut Case) {
    let report = outcomes.iter().cloned().collect();
    |case| case.function = report
}

#[test]
fn a_failure_is_an_error_and_the_lowest_one_explains_the_others() {
    let fails = |function| (function, Fails("no response".into()));
    check(found(&[fails(Function::Dns)]), &["not-working"]);
    check(
        found(&[fails(Function::Service), fails(Function::Dns), fails(Function::PodService)]),
        &["not-working"],
    );
    check(found(&[fails(Function::PodRange), fails(Function::PodStart)]), &["not-working"]);
}

#[test]
fn what_a_policy_explains_or_was_not_tried_is_not_seen() {
    for outcome in [MayBeDenied("a policy".into()), NotTried("admission".into())] {
        let mut case = healthy();
        found(&[(Function::Dns, outcome)])(&mut case);
        let (faults, lines) = diagnosis(case);
        assert_eq!(faults, []);
        let verdict = "No fault was found, but this was not checked: whether cluster DNS resolves names.";
        assert_eq!(unseen::verdict(&lines), verdict);
    }
}

#[test]
fn a_users_daemon_set_is_a_note_and_differing_cgroup_drivers_explain_dns() {
    let fails = |function| (function, Fails("x".into()));
    check(found(&[fails(Function::DaemonSet("shop/agent".into()))]), &["-not-working"]);
    check(found(&[fails(Function::CurrentPod("kube-system/kube-proxy".into()))]), &["-not-working"]);
    let mut case = healthy();
    found(&[fails(Function::CgroupDriver), fails(Function::Dns)])(&mut case);
    let [cause] = &faults(case)[..] else { panic!("one cause was expected") };
    assert!(cause.message.contains("cgroup drivers"), "{cause:?}");
}

#[test]
fn a_node_that_has_not_passed_its_check_is_not_called_fine() {
    let mut case = healthy();
    case.status.cluster.as_mut().unwrap().nodes[1].is_unchecked = true;
    let verdict = "No fault was found, but this was not checked: whether b works since its last change.";
    assert_eq!(unseen::verdict(&diagnosis(case).1), verdict);
}
