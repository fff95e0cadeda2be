//! Tests when a node may take a step, and what still needs the replaced keys.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use kubeadm::testbed::stored;
use serde_json::json;

use super::*;
use crate::rotation::dependents::is_stale;
use crate::rotation::members::Members;
use crate::rotation::old_copies::has_only_replaced_ca;
use crate::rotation::record::Record;
use crate::rotation::run::next_phase;
use crate::rotation::state::{NodeState, parse};
use crate::rotation::{Progress, Step};

const NODES: [&str; 3] = ["cp1", "cp2", "cp3"];

fn members() -> Members {
    Members { control_planes: NODES.map(str::to_owned).into(), ..Members::default() }
}

/// A rotation in which nodes have completed these phases.
fn rotation(roots: &[Root], phases: &[Phase]) -> (NodeState, Record) {
    let state = NodeState::new(keys_for(&machine(), roots).unwrap());
    let mut record = Record::of(&state, "cp1");
    for (name, phase) in NODES.into_iter().zip(phases) {
        record.announce(name, *phase).unwrap();
        record.note(name, *phase).unwrap();
    }
    record.signed_at = members().before(Phase::Sign, &record).is_empty().then(now);
    (state, record)
}

fn next(record: &Record) -> (Step, String) {
    let next = Progress::of(record, &members()).next;
    (next.step, next.nodes.join(" "))
}

#[test]
fn nobody_signs_before_all_others_trust() {
    use Phase::{Received, Sign, Trust};
    let of_first =
        |phases: &[Phase]| next_phase("cp1", phases[0], &rotation(&Root::ALL, phases).1, &members());
    assert_eq!(of_first(&[Received]), Trust);
    assert_eq!(of_first(&[Trust, Trust]), Trust);
    assert_eq!(of_first(&[Trust, Trust, Received]), Trust);
    assert_eq!(of_first(&[Trust, Trust, Trust]), Sign);
    assert_eq!(of_first(&[Received, Trust, Trust]), Sign);
    assert_eq!(of_first(&[Sign, Sign, Sign]), Sign);
    let step = |phases: &[Phase]| next(&rotation(&Root::ALL, phases).1);
    assert_eq!(step(&[Trust]), (Step::Receive, "cp2 cp3".into()));
    assert_eq!(step(&[Trust, Trust, Sign]), (Step::Continue, "cp1 cp2".into()));
    assert_eq!(step(&[Sign, Sign, Sign]), (Step::Finish, "cp1 cp2 cp3".into()));
}

#[test]
fn one_failed_trial_sends_all_nodes_back() {
    let (_, mut record) = rotation(&Root::ALL, &[Phase::Refuse, Phase::Refuse, Phase::Sign]);
    record.report_trial("cp1", true).unwrap();
    assert_eq!(members().untried(&record), ["cp2", "cp3"]);
    record.withdraw().unwrap();
    assert!(matches!(record.report_trial("cp1", true), Err(RotationError::Withdrawn)));
    assert_eq!(members().untried(&record), NODES);
    assert_eq!(next(&record), (Step::Continue, "cp1 cp2".into()));
    assert_eq!(next_phase("cp1", Phase::Refuse, &record, &members()), Phase::Sign);
}

#[test]
fn there_is_no_way_back_from_a_final_rotation() {
    let (mut state, mut record) = rotation(&Root::ALL, &[Phase::Refuse; 3]);
    record.is_final = true;
    state.abort().unwrap();
    assert!(matches!(record.abort(Some(&state.keys)), Err(RotationError::Final)));
    assert!(matches!(record.withdraw(), Err(RotationError::Final)));
}

#[test]
fn an_abort_is_one_step_until_a_node_has_begun_to_sign() {
    let first_step = |phases: &[Phase]| {
        let (mut state, mut record) = rotation(&Root::ALL, phases);
        state.abort().unwrap();
        record.abort(Some(&state.keys)).unwrap();
        next_phase("cp1", Phase::Trust, &record, &members())
    };
    assert_eq!(first_step(&[Phase::Trust, Phase::Trust]), Phase::Done);
    assert_eq!(first_step(&[Phase::Trust, Phase::Trust, Phase::Sign]), Phase::Trust);
}

#[test]
fn a_node_without_keys_is_complete_only_with_the_files_of_the_end() {
    for root in Root::ALL {
        let mut machine = machine();
        let state = NodeState::new(keys_for(&machine, &[root]).unwrap());
        let record = Record::of(&state, "cp1");
        assert!(!record.is_complete_on(&machine, Path::new(PKI)));
        enter(&mut machine, &state.keys, Phase::Sign);
        assert!(!record.is_complete_on(&machine, Path::new(PKI)));
        enter(&mut machine, &state.keys, Phase::Done);
        assert!(record.is_complete_on(&machine, Path::new(PKI)), "{root}");
    }
}

#[test]
fn earlier_pods_need_a_restart_for_a_ca_and_for_a_token() {
    let minutes = SignedDuration::from_mins;
    let stale = |root, created: i64, after: i64, volumes: serde_json::Value| {
        let pod = json!({ "metadata": { "creationTimestamp": now() + minutes(created) }, "spec": { "volumes": volumes } });
        is_stale(&pod, &rotation(&[root], &[Phase::Sign; 3]).1, now() + minutes(after))
    };
    let token = |seconds: i64| json!([{ "projected": { "sources": [{ "serviceAccountToken": { "expirationSeconds": seconds } }] } }]);
    assert!(stale(Root::Cluster, -1, 10_000, token(3607)));
    assert!(!stale(Root::Cluster, 1, 2, token(3607)));
    assert!(!stale(Root::Cluster, -1, 2, json!([{ "emptyDir": {} }])));
    assert!(!stale(Root::Etcd, -1, 2, token(3607)));
    assert!(stale(Root::ServiceAccounts, -1, 120, token(3607)));
    assert!(!stale(Root::ServiceAccounts, 1, 2, token(3607)));
}

#[test]
fn copies_of_the_old_ca_are_found_in_every_form() {
    let (_, record) = rotation(&[Root::Cluster], &[]);
    let ca = &record.cas[&Root::Cluster];
    let (old, both) = (ca.from.to_pem(), ca.from.to_pem() + &ca.to.to_pem());
    let kubeconfig = |pem: &str| format!("{{\"certificate-authority-data\":\"{}\"}}", STANDARD.encode(pem));
    for text in [old.clone(), old.replace('\n', "\r\n    "), kubeconfig(&old)] {
        assert!(has_only_replaced_ca(&text, false, &record), "{text}");
        assert!(has_only_replaced_ca(&STANDARD.encode(&text), true, &record), "{text}");
    }
    for text in [both.clone(), kubeconfig(&both), issue_ca("ca", 10_000).0.to_pem(), String::new()] {
        assert!(!has_only_replaced_ca(&text, false, &record), "{text}");
    }
}

#[test]
fn a_restored_record_does_not_make_a_late_abort_an_early_one() {
    let (mut state, restored) = rotation(&Root::ALL, &[Phase::Trust]);
    state.phase = Phase::Sign;
    let mut record = restored.clone();
    record.catch_up(&state).unwrap();
    state.abort().unwrap();
    record.abort(Some(&state.keys)).unwrap();
    assert!(!record.is_final);
    // The node had already started to roll back.
    let mut record = restored;
    record.catch_up(&state).unwrap();
    assert!(
        record.is_aborted && !record.is_final && record.cas[&Root::Cluster] == state.keys.cas[0].certificates
    );
}

#[test]
fn a_node_without_the_keys_can_abort_until_they_have_signed() {
    let mut machine = machine();
    let state = NodeState::new(keys_for(&machine, &Root::ALL).unwrap());
    let mut record = Record::of(&state, "cp1");
    record.note("cp1", Phase::Trust).unwrap();
    // The node that the record names as trusting has only the old keys: the rotation was undone before a snapshot was restored.
    assert!(
        record.is_outdated_on("cp1", &machine, Path::new(PKI))
            && !record.is_outdated_on("cp2", &machine, Path::new(PKI))
    );
    let mut late = record.clone();
    late.furthest = Phase::Sign;
    assert!(matches!(late.abort(None), Err(RotationError::NeedsKey)));
    record.abort(None).unwrap();
    assert!(record.is_final && record.is_complete_on(&machine, Path::new(PKI)));
    enter(&mut machine, &state.keys, Phase::Trust);
    assert!(!late.is_outdated_on("cp1", &machine, Path::new(PKI)));
}

#[test]
fn state_and_record_of_version_1_open_whole() {
    let (state, record) = (stored("rotation/ca-rotation.json"), stored("rotation/record.json"));
    let opened: (NodeState, Record) = (parse(&state, "state").unwrap(), parse(&record, "record").unwrap());
    assert_eq!((opened.0.phase, opened.0.keys.roots()), (Phase::Sign, Root::ALL.to_vec()));
    assert_eq!((opened.1.began, opened.1.nodes["cp1"]), (opened.0.keys.began, Phase::Trust));
    assert_eq!(serde_json::to_vec_pretty(&opened.0).unwrap(), state);
    assert_eq!(serde_json::to_vec_pretty(&opened.1).unwrap(), record);
}

#[test]
fn state_and_record_of_version_2_open_whole() {
    let state = include_bytes!("../../../../../tests/stored/v5/rotation/ca-rotation.json");
    let record = include_bytes!("../../../../../tests/stored/v5/rotation/record.json");
    let opened: (NodeState, Record) = (parse(state, "state").unwrap(), parse(record, "record").unwrap());
    assert!(!opened.0.may_have_old_keys() && !opened.1.has_certified_old_keys());
    assert_eq!(serde_json::to_vec_pretty(&opened.0).unwrap(), state);
    assert_eq!(serde_json::to_vec_pretty(&opened.1).unwrap(), record);
}
