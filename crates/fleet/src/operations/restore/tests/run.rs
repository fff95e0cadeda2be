//! The steps of a restore on played hosts, and what they leave to the user.

use std::sync::{Arc, Mutex};

use lifecycle::reconcile::Task;
use serde_json::{Value, json};

use super::*;
use crate::connection::Upload;
use crate::connection::played::Call;
use crate::run::supply::Supplies;

const DENIED: &str = "a webhook denies the request";

/// What a restore has done, and how it has ended.
struct PlayedRun {
    /// The `etcd` commands, such as `cp1 restore`.
    commands: String,
    /// The last record that a host has received.
    record: Value,
    result: Result<Leftovers, FleetError>,
}

/// Runs a forced restore, and recalls the workers. `report` answers each of the commands.
fn play(case: &Case, report: impl Fn(&str) -> Result<Value, String> + Send + Sync + 'static) -> PlayedRun {
    let seen = Arc::new(Mutex::new((Vec::<String>::new(), Value::Null)));
    let noted = Arc::clone(&seen);
    let respond = move |host: &str, call: Call<'_>| match call {
        Call::Command { words, .. } => {
            let command = format!("{host} {}", words[1]);
            noted.lock().unwrap().0.push(command.clone());
            report(&command)
        }
        _ if call.name() == "facts" => {
            let mut facts = HostFacts::default();
            // The keys of the backup stay while the rewriting is denied.
            facts.restore.has_borrowed_keys = report("cp1 reconcile").is_err_and(|it| it == DENIED);
            Ok(json!(facts))
        }
        _ if call.name() == "backupBefore" => Ok(json!(lifecycle::backup::BackupBefore::default())),
        _ if call.name() == "forgetLost" => Ok(json!(["former-cp"])),
        Call::Request(request) if request.to_string().contains("isCleaned") => {
            noted.lock().unwrap().1 = request.clone();
            Ok(Value::Null)
        }
        _ => Ok(Value::Null),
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
        gone: &["lost".to_owned()],
        supplies: &Supplies::default(),
        on_event: &|_, _| {},
    };
    let result =
        restore.prepare(order, || Ok(())).and_then(|()| restore.carry_out(order)).and_then(|mut left| {
            left.tasks.extend(restore.recall_workers(&case.remains, &|_, _| {})?);
            Ok(left)
        });
    let (commands, record) = seen.lock().unwrap().clone();
    PlayedRun { commands: commands.join(", "), record, result }
}

fn task(node: &str) -> Task {
    Task { node: node.into(), reason: "a reason".into(), command: format!("a command for {node}") }
}

/// The report of an `etcd restore` whose reconciliation has failed, as 0.4.0 writes it.
fn unfinished() -> Value {
    let task = json!({ "node": "cp1", "reason": "the restore is not finished", "command": "kubewright etcd reconcile" });
    json!({ "oldData": "/var/lib/etcd-before", "tasks": [task] })
}

#[test]
fn the_tasks_that_the_restore_does_not_do_itself_are_left_to_the_user() {
    let run = play(&Case::working(2), |command| {
        let nodes: &[&str] = match command {
            "cp1 restore" => &["cp2", "w1", "lost", "former-cp", "unlisted", "cp1"],
            "cp2 rejoin" => &["cp2"],
            _ => &["w1"],
        };
        Ok(json!({ "tasks": Vec::from_iter(nodes.iter().map(|node| task(node))) }))
    });
    assert_eq!(run.commands, "cp1 restore, cp2 rejoin, w1 reconcile");
    assert_eq!(run.result.unwrap().tasks, ["unlisted", "cp1", "cp2", "w1"].map(task));
    assert!(run.record.to_string().contains("a command for unlisted"), "{}", run.record);
}

#[test]
fn a_resumed_run_knows_the_tasks_of_the_first() {
    let mut case = Case::working(1).interrupted(true);
    let record = case.notes("cp1").record.as_mut().unwrap();
    (record.is_cleaned, record.tasks) = (true, vec![task("cp1")]);
    assert_eq!(play(&case, |_| Ok(json!({}))).result.unwrap().tasks, [task("cp1")]);
}

#[test]
fn a_failed_reconciliation_is_repeated_before_the_others_rejoin() {
    let run = play(&Case::working(2), |command| match command {
        "cp1 restore" => Ok(unfinished()),
        "cp1 reconcile" => Ok(json!({ "tasks": [task("cp1")] })),
        _ => Ok(json!({})),
    });
    assert_eq!(run.commands, "cp1 restore, cp1 reconcile, cp2 rejoin, w1 reconcile");
    let left = run.result.unwrap();
    assert_eq!(left.tasks, [task("cp1")]);
    assert_eq!(left.former_data["cp1"], "/var/lib/etcd-before");
}

#[test]
fn no_member_rejoins_a_cluster_whose_secrets_are_not_rewritten() {
    let report = |command: &str| match command {
        "cp1 restore" => Ok(unfinished()),
        _ => Err(DENIED.to_owned()),
    };
    let (first, resumed) = (Case::working(2), Case::working(2).interrupted(true));
    for (case, commands) in [(first, "cp1 restore, cp1 reconcile"), (resumed, "cp1 reconcile")] {
        let run = play(&case, report);
        assert_eq!(run.commands, commands);
        assert!(run.result.unwrap_err().to_string().contains("a webhook denies"));
    }
}

#[test]
fn any_other_failure_of_reconciling_is_left_as_a_task() {
    let report = |command: &str| match command {
        "cp1 restore" => Ok(unfinished()),
        "cp1 reconcile" => Err("the bridge cannot be removed".to_owned()),
        _ => Ok(json!({})),
    };
    for case in [Case::working(2), Case::working(2).interrupted(true)] {
        let run = play(&case, report);
        assert!(run.commands.contains("cp1 reconcile, cp2 rejoin"), "{}", run.commands);
        let tasks = run.result.unwrap().tasks;
        assert!(matches!(&tasks[..], [task] if task.reason.contains("the bridge")), "{tasks:?}");
    }
}
