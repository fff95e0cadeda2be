use std::sync::atomic::{AtomicUsize, Ordering};

use cluster::kube::Connection;
use serde_json::json;

use super::*;
use crate::testbed::Testbed;
use crate::testbed::api::Api;
use crate::testbed::fake_host::FakeHost;

/// Drains node `a`, which has one Pod. Its evictions get `answers` in order; after the last one the Pod is gone.
fn empty(answers: Vec<(u16, Value)>, trouble: (u16, Value), limit: Duration) -> (Result<(), String>, usize) {
    let (evictions, lists) = (AtomicUsize::new(0), AtomicUsize::new(0));
    let api = Api::start(move |request| {
        let done = evictions.load(Ordering::SeqCst);
        match request.split_once(['?', ' ']) {
            Some(("POST", _)) => {
                evictions.fetch_add(1, Ordering::SeqCst);
                answers[done].clone()
            }
            _ if !request.contains("/pods") => (200, json!({ "spec": { "unschedulable": true } })),
            _ if lists.fetch_add(1, Ordering::SeqCst) == 1 => trouble.clone(),
            _ if done == answers.len() => (200, json!({ "items": [] })),
            _ => {
                let owner = json!([{ "kind": "ReplicaSet", "controller": true }]);
                let metadata = json!({ "name": "p", "namespace": "n", "ownerReferences": owner });
                (200, json!({ "items": [{ "metadata": metadata }] }))
            }
        }
    });
    let wanted = Drain { node: "a".into(), reason: Some("a test"), losses: Losses::default(), limit };
    let (emptied, _) = Testbed::new(FakeHost::ready()).run(async |context| {
        let client = Client::from_kubeconfig(&api.kubeconfig(""), &Connection::default()).await.unwrap();
        perform(context, &client, &wanted).await
    });
    let evictions = api.requests().iter().filter(|request| request.starts_with("POST")).count();
    (emptied.map_err(|e| e.to_string()), evictions)
}

#[test]
fn what_passes_does_not_end_a_drain() {
    let refusal =
        |code: u16, details: Value| (code, json!({ "code": code, "message": "no", "details": details }));
    let busy = || refusal(429, json!({ "retryAfterSeconds": 0 }));
    let because = |code: u16, reason: &str| refusal(code, json!({ "causes": [{ "reason": reason }] }));
    let evicted = || (201, json!({}));
    let check = |answers: Vec<(u16, Value)>, trouble: (u16, Value), expected: bool| {
        let asked = answers.len();
        let (emptied, evictions) = empty(answers, trouble, Duration::from_secs(20));
        assert_eq!((emptied.is_ok(), evictions), (expected, asked), "{emptied:?}");
    };
    check(vec![evicted()], busy(), true);
    check(vec![evicted()], (500, Value::Null), true);
    check(vec![because(403, "NamespaceTerminating"), evicted()], busy(), true);
    check(vec![because(429, "DisruptionBudget"), busy(), evicted()], busy(), true);
    check(vec![because(403, "")], busy(), false);
}

#[test]
fn a_drain_that_is_given_up_says_what_stays() {
    let cause = json!({ "reason": "DisruptionBudget", "message": "b needs 2" });
    let no = (429, json!({ "message": "a budget.", "details": { "causes": [cause] } }));
    let busy = (429, json!({ "details": { "retryAfterSeconds": 0 } }));
    let (emptied, _) = empty(vec![no; 9], busy, Duration::from_millis(600));
    let error = emptied.unwrap_err();
    assert!(error.contains("n/p: a budget. b needs 2"), "{error}");
}

/// A cluster whose node `a` has one Pod that never leaves.
#[derive(Clone, Copy)]
struct StuckPod {
    nodes: usize,
    node_status: &'static str,
    pod_status: &'static str,
    is_guarded: bool,
    has_empty_dir: bool,
}

impl StuckPod {
    const EVICTED: Self =
        Self { nodes: 2, node_status: "True", pod_status: "True", is_guarded: false, has_empty_dir: false };

    /// Returns the warnings of a drain that has passed.
    fn drain(self, reason: Option<&'static str>) -> Option<String> {
        let ready = |status| json!({ "conditions": [{ "type": "Ready", "status": status }] });
        let node = json!({ "spec": { "unschedulable": true }, "status": ready(self.node_status) });
        let owner = json!([{ "kind": "StatefulSet", "controller": true }]);
        let volumes = Vec::from_iter(self.has_empty_dir.then(|| json!({ "name": "v", "emptyDir": {} })));
        let pod = json!({
            "metadata": { "name": "p", "namespace": "n", "ownerReferences": owner },
            "spec": { "volumes": volumes },
            "status": ready(self.pod_status),
        });
        let api = Api::start(move |request| match request {
            _ if self.is_guarded && request.starts_with("POST") => {
                (429, json!({ "details": { "causes": [{ "reason": "DisruptionBudget" }] } }))
            }
            _ if request.contains("/pods") => (200, json!({ "items": [pod] })),
            _ if request.contains("/nodes/a") => (200, node.clone()),
            _ => (200, json!({ "items": vec![node.clone(); self.nodes] })),
        });
        let wanted =
            Drain { node: "a".into(), reason, losses: Losses::default(), limit: Duration::from_secs(3) };
        let testbed = Testbed::new(FakeHost::ready());
        let (drained, _) = testbed.run(async |context| perform(context, &api.client().await, &wanted).await);
        assert!(!api.requests().iter().any(|request| request.starts_with("DELETE")));
        drained.ok().map(|()| testbed.warnings().join("\n"))
    }
}

#[test]
fn a_drain_does_not_wait_for_a_dead_kubelet() {
    let dead = StuckPod { node_status: "Unknown", ..StuckPod::EVICTED };
    assert_eq!(StuckPod::EVICTED.drain(None), None);
    assert!(dead.drain(None).unwrap().contains("may still run: n/p"));
    assert!(StuckPod { is_guarded: true, pod_status: "False", ..dead }.drain(None).is_some());
    assert_eq!(StuckPod { is_guarded: true, ..dead }.drain(None), None);
    assert_eq!(StuckPod { has_empty_dir: true, ..dead }.drain(None), None);
}

#[test]
fn the_only_node_keeps_the_pods_that_cannot_be_evicted_if_it_returns() {
    let only = StuckPod { nodes: 1, ..StuckPod::EVICTED };
    let (guarded, with_data) =
        (StuckPod { is_guarded: true, ..only }, StuckPod { has_empty_dir: true, ..only });
    assert!(guarded.drain(Some("patch")).unwrap().contains("no other node"));
    assert!(with_data.drain(Some("patch")).unwrap().contains("emptyDir volume v, so it stays"));
    assert_eq!(with_data.drain(None), None);
    assert_eq!(only.drain(Some("patch")), None);
}

#[test]
fn the_advice_after_a_timeout_fits_the_caller() {
    let advice = |reason, caller| {
        let wanted = Drain { node: "w1".into(), reason, losses: Losses::default(), limit: Duration::ZERO };
        let ChangeError::Refused { help, .. } = rounds::timed_out(&wanted, caller, &[]) else { panic!() };
        ["--timeout", "uncordon", "drain.timeout"].map(|words| help.contains(words))
    };
    assert_eq!(advice(Some(TEMPORARY), DrainCaller::Command), [true, false, false]);
    assert_eq!(advice(None, DrainCaller::Command), [false, true, false]);
    assert_eq!(advice(Some(TEMPORARY), DrainCaller::ClusterFile), [false, false, true]);
}

/// A Node that Kubewright has cordoned for this reason.
fn cordoned_for(reason: &str) -> Value {
    let fields = json!({
        "f:metadata": { "f:annotations": { "f:kubewright.dev/closed-for": {} } },
        "f:spec": { "f:unschedulable": {} },
    });
    let annotations = json!({ "kubewright.dev/closed-for": reason });
    json!({
        "metadata": { "annotations": annotations, "managedFields": [{ "fieldsV1": fields }] },
        "spec": { "unschedulable": true },
    })
}

/// A Pod that has been deleted, and that a finalizer holds.
fn held_pod(phase: &str) -> Value {
    let metadata = json!({
        "name": "p", "namespace": "n", "finalizers": ["example.com/keep"],
        "deletionTimestamp": "2027-01-01T01:00:00Z", "deletionGracePeriodSeconds": 3600,
    });
    json!({ "metadata": metadata, "status": { "phase": phase } })
}

fn running_pod() -> Value {
    let owners = json!([{ "kind": "ReplicaSet", "controller": true }]);
    json!({ "metadata": { "name": "p", "namespace": "n", "ownerReferences": owners } })
}

/// An API server whose node `a` and its Pod never change.
fn unchanging(node: Value, pod: Value) -> Api {
    Api::start(move |request| {
        (200, if request.contains("/pods") { json!({ "items": [pod] }) } else { node.clone() })
    })
}

fn count(api: &Api, method: &str) -> usize {
    api.requests().iter().filter(|request| request.starts_with(method)).count()
}

fn drain_of_a(reason: Option<&'static str>) -> Drain {
    Drain { node: "a".into(), reason, losses: Losses::default(), limit: Duration::ZERO }
}

/// Returns the warnings of a drain that has passed, or its error.
fn outcome(api: &Api, reason: Option<&'static str>) -> Result<Vec<String>, String> {
    let testbed = Testbed::new(FakeHost::ready());
    let (drained, _) =
        testbed.run(async |context| perform(context, &api.client().await, &drain_of_a(reason)).await);
    drained.map(|()| testbed.warnings()).map_err(|error| error.to_string())
}

#[test]
fn a_drain_waits_for_containers_but_not_for_finalizers() {
    let of = |phase| outcome(&unchanging(cordoned_for(TEMPORARY), held_pod(phase)), Some(TEMPORARY));
    assert!(of("Failed").unwrap()[0].contains("until the finalizer example.com/keep is removed"));
    assert!(
        of("Running").unwrap_err().contains("grace period of 1h0m0s, which ends at 2027-01-01T01:00:00Z")
    );
}

#[test]
fn nothing_is_evicted_from_a_node_that_somebody_has_uncordoned() {
    let api = unchanging(json!({ "spec": {} }), running_pod());
    assert!(outcome(&api, None).unwrap_err().contains("somebody has uncordoned node a"));
    assert_eq!(count(&api, "POST"), 0);
}

#[test]
fn an_operation_evicts_nothing_after_the_drain_of_a_cluster_command() {
    let evictions = |closed_for, reason| {
        let api = unchanging(cordoned_for(closed_for), running_pod());
        (outcome(&api, reason).is_ok(), count(&api, "POST"))
    };
    assert_eq!(evictions(DRAINED, Some("upgrade")), (true, 0));
    assert_eq!(evictions(TEMPORARY, Some("upgrade")), (false, 1));
    assert_eq!(evictions(DRAINED, Some(TEMPORARY)), (false, 1));
    assert_eq!(evictions(DRAINED, None), (false, 1));
}

#[test]
fn an_abandoned_drain_undoes_only_its_own_cordon() {
    let abandon = |node: Value| {
        let api = unchanging(node, running_pod());
        let (stays_cordoned, _) = Testbed::new(FakeHost::ready()).run(async |context| {
            let wanted = drain_of_a(Some(TEMPORARY));
            RunningDrain::new(context, api.client().await, wanted, DrainCaller::ClusterFile).abandon().await
        });
        (stays_cordoned.unwrap(), count(&api, "PATCH"))
    };
    assert_eq!(abandon(cordoned_for(TEMPORARY)), (false, 1));
    for node in
        [cordoned_for(DRAINED), cordoned_for("failed-check"), json!({ "spec": { "unschedulable": true } })]
    {
        assert_eq!(abandon(node), (true, 0));
    }
}
