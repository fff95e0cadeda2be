//! What a restore does before it stops anything, on played hosts.

use std::sync::{Arc, Mutex};

use serde_json::{Value, json};

use super::*;
use crate::connection::Upload;
use crate::connection::played::Call;
use crate::run::supply::Supplies;

const STALE: &str = "the course";

/// Runs a forced restore in which `failing` fails. Returns the calls, such as `cp2 member/halt`, and whether the run has succeeded.
fn play(case: &Case, failing: &'static str) -> (Vec<String>, bool) {
    let calls = Arc::new(Mutex::new(Vec::new()));
    let noted = Arc::clone(&calls);
    let respond = move |host: &str, call: Call<'_>| {
        let mut name = format!("{host} {}", call.name());
        if let Call::Request(request) = call {
            name.extend(request["checkRestoreDuty"]["duty"].as_str().map(|duty| format!(" {duty}")));
        }
        noted.lock().unwrap().push(name.clone());
        match call.name().as_str() {
            _ if name == failing => Err("it fails".to_owned()),
            "forgetLost" => Ok(json!([])),
            "facts" => Ok(json!(HostFacts::default())),
            "backupBefore" => Ok(json!(lifecycle::backup::BackupBefore::default())),
            _ => Ok(Value::Null),
        }
    };
    let etcd_file = case.file.of_etcd_hosts();
    let (nodes, etcd) =
        (Fleet::played(&case.file, respond), Fleet::played(&etcd_file, |_, _| Ok(Value::Null)));
    let restore = Restore { nodes: &nodes.fleet, etcd: &etcd.fleet };
    let course = case.decide(Choice::Force).unwrap();
    let file = Upload::new(&Path::new(env!("CARGO_MANIFEST_DIR")).join("Cargo.toml")).unwrap();
    let source =
        RestoreSource { name: "newest".into(), files: [file.clone(), file], inventory: case.backup.clone() };
    let order = RestoreOrder {
        plan: &restore.plan(&case.remains, &course).unwrap().0,
        remains: &case.remains,
        course: &course,
        wish: &RestoreWish { choice: Choice::Force, ..RestoreWish::default() },
        source: Some(&source),
        gone: &[],
        supplies: &Supplies::default(),
        on_event: &|_, _| {},
    };
    let confirm_course =
        || if failing == STALE { Err(FleetError::Stale { hosts: Vec::new() }) } else { Ok(()) };
    let result = restore.prepare(order, confirm_course).and_then(|()| restore.carry_out(order));
    let calls = calls.lock().unwrap().clone();
    (calls, result.is_ok())
}

/// The steps that prepare the `later` ones of a forced restore.
fn preparation_of(case: &Case, later: &[(&str, Action)]) -> String {
    let later = Vec::from_iter(later.iter().map(|(host, action)| Step::new(host, *action)));
    let course = case.decide(Choice::Force).unwrap();
    words(&crate::operations::restore::steps::of_preparation(&case.file, &case.remains, &course, &later))
}

#[test]
fn no_member_is_halted_before_the_backup_is_uploaded_and_verified() {
    let (calls, has_succeeded) = play(&Case::working(3), "");
    let last = |name: &str| calls.iter().rposition(|call| call == name).unwrap();
    let order = [
        "cp1 backupBefore",
        "cp1 checkRestoreDuty restore",
        "cp1 upload copy.tar.age",
        "cp1 verifyUploadedBackup",
        "cp3 checkRestoreDuty rejoin",
        "cp1 recordRestore",
    ]
    .map(last);
    assert!(has_succeeded && order.is_sorted() && order[4] < last("cp2 member/halt"), "{calls:?}");
}

#[test]
fn a_failure_in_the_preparation_stops_nothing_and_leaves_no_file() {
    for failing in [
        "cp1 checkRestoreDuty restore",
        "cp3 checkRestoreDuty rejoin",
        "cp1 backupBefore",
        "cp1 upload copy.tar.age",
        "cp1 upload copy.key",
        "cp1 verifyUploadedBackup",
        STALE,
    ] {
        let (calls, has_succeeded) = play(&Case::working(3), failing);
        let has = |word: &str| calls.iter().any(|call| call.contains(word));
        assert!(!has_succeeded && !has("member") && !has("recordRestore"), "{failing}: {calls:?}");
        assert_eq!(
            has("upload copy"),
            !failing.contains("checkRestoreDuty") && !failing.contains("backupBefore"),
            "{failing}: {calls:?}"
        );
        assert!(calls.iter().rev().take(3).all(|call| call.ends_with("removeUploadedBackup")), "{calls:?}");
    }
}

#[test]
fn the_room_of_empty_hosts_is_checked_too() {
    assert_eq!(
        preparation_of(&Case::working(2).emptied(), &[("cp1", Action::Prepare), ("cp1", Action::Refound)]),
        "cp1 check-room, cp2 check-room, cp1 upload-backup"
    );
}

#[test]
fn a_resumed_run_prepares_only_if_no_data_was_replaced() {
    let (halted, replaced) = (Case::working(2).interrupted(false), Case::working(2).interrupted(true));
    assert_eq!(
        preparation_of(&halted, &[("cp1", Action::Restore), ("cp2", Action::Rejoin)]),
        "cp1 check-room, cp2 check-room, cp1 upload-backup, cp1 verify-backup"
    );
    assert_eq!(preparation_of(&replaced, &[("cp1", Action::Reconcile), ("cp2", Action::Rejoin)]), "");
}
