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
            _ if !request.contains("/pods") => (200, json!({ "metadata": {} })),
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
        let node = json!({ "metadata": {}, "status": ready(self.node_status) });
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
fn nobody_is_advised_to_uncordon_what_the_cluster_command_uncordons() {
    let advice = |reason| {
        let wanted = Drain { node: "w1".into(), reason, losses: Losses::default(), limit: Duration::ZERO };
        let ChangeError::Refused { help, .. } = stuck(&wanted, &[]) else { panic!() };
        (help.contains("--timeout"), help.contains("uncordon"))
    };
    assert_eq!([advice(Some(TEMPORARY)), advice(None)], [(true, false), (false, true)]);
}
