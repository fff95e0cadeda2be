//! Lets each request and each command of a run fail in turn.
//!
//! A run succeeds in spite of these failures, and each test lists where they occur:
//! - `renewUnits`: the run warns.
//! - `withdraw`: the agent deletes the invitation when its session ends.
//! - `etcdMembers`: the plan removes no member on a guess.
//! - `foreseeDrains`: the plan says that the cluster could not be asked.
//! - `drainNode` in an upgrade: the node is retried after the others.
//! - The last `confirm`: only a lock that another run has taken keeps the baselines from being recorded.
//! - The last `facts`: the next run writes the cluster's CA into the file.

use super::VERSION;
use super::cluster::Cluster;
use super::user::{Log, Mishap, REFUSED, Script, World};
use crate::connection::played::BROKEN;

/// Checks the runs in which one call fails. Returns the calls whose refusal does not fail the run, each after its host.
fn fail_each_call(start: &World) -> Vec<String> {
    let mut goal = start.clone();
    let undisturbed = goal.apply(&Script::default());
    assert_eq!(undisturbed.code(), None, "{undisturbed:?}");
    let mut tolerated = Vec::new();
    for (host, calls) in &undisturbed.calls {
        // The smoke test outlasts a failure by trying again, and has a test of its own.
        for (number, call) in calls.iter().enumerate().filter(|(_, call)| !call.starts_with("function")) {
            for mishap in [Mishap::Refusal, Mishap::BrokenConnection] {
                let mut world = start.clone();
                let log = world
                    .apply(&Script { failing: Some((host.clone(), number, mishap)), ..Script::default() });
                let case = format!("{mishap:?} at {call} on {host}, call {number}");
                check_failed_run(&log, call, mishap, &case);
                if log.has_failed_early && log.failure.is_some() {
                    assert_eq!(world, *start, "{case}");
                }
                match (&log.failure, mishap) {
                    (None, Mishap::Refusal) => tolerated.push(format!("{host} {call}")),
                    (None, Mishap::BrokenConnection) => {
                        assert_eq!(tolerated.last(), Some(&format!("{host} {call}")), "{case}");
                    }
                    (Some(_), _) => assert!(log.reports.len() < undisturbed.reports.len(), "{case}"),
                }
                let repeated = world.apply(&Script::default());
                assert_eq!(repeated.code(), None, "{case}: {repeated:?}");
                // Steps that do not change how nodes work leave the baselines of an interrupted run to the next run.
                if world.cluster.machines.values().any(|machine| machine.facts.is_unsettled) {
                    assert_eq!(world.apply(&Script::default()).reports, [Vec::new()], "{case}");
                }
                assert_eq!(world, goal, "{case}");
            }
        }
    }
    tolerated
}

/// The failure has the host's reason, and the run has left nothing behind.
fn check_failed_run(log: &Log, call: &str, mishap: Mishap, case: &str) {
    let reason = if mishap == Mishap::Refusal { REFUSED } else { BROKEN };
    if let Some(failure) = log.failure.as_ref().map(|failure| format!("{failure:?}")) {
        // A host that is to leave may be unreachable. The plan then objects that its node is still Ready.
        let is_of_absent_host =
            call == "facts" && failure.contains("it is unreachable, but its kubelet reports");
        assert!(failure.contains(reason) || is_of_absent_host, "{case}: {log:?}");
    }
    let sessions = &log.sessions;
    assert!(sessions.locks.is_empty() && sessions.reserved_by.is_none(), "{case}: {sessions:?}");
    assert!(sessions.invited_by.is_empty(), "{case}: {sessions:?}");
    let can_withdraw = mishap == Mishap::Refusal && call != "withdraw";
    assert!(!(can_withdraw && sessions.has_abandoned_invitation), "{case}: {log:?}");
    if call == "renewUnits" {
        assert!(log.warnings.iter().any(|warning| warning.contains(reason)), "{case}: {log:?}");
    }
}

#[test]
fn the_creation_of_a_cluster_survives_a_failure_at_each_step() {
    // Hosts that join side by side have no order in which their calls could be counted.
    for left_out in ["- {name: cp2, role: control-plane}\n", "- {name: w1, labels: {tier: web}}\n"] {
        let mut world = World::of_empty_hosts(VERSION);
        world.edit(left_out, "");
        assert_eq!(fail_each_call(&world), ["cp1 withdraw", "cp1 confirm", "cp1 facts", "cp1 backupKey"]);
    }
}

#[test]
fn a_change_of_the_file_survives_a_failure_at_each_step() {
    assert_eq!(
        fail_each_call(&World::with_changed_file()),
        [
            "cp1 etcdMembers",
            "cp1 foreseeDrains",
            "cp1 etcdMembers",
            "cp1 renewUnits",
            "cp1 confirm",
            "cp1 facts",
            "cp1 backupKey",
            "w1 renewUnits"
        ]
    );
}

#[test]
fn an_upgrade_survives_a_failure_at_each_step() {
    assert_eq!(
        fail_each_call(&World::to_upgrade_from("v1.36.0")),
        [
            "cp1 foreseeDrains",
            "cp1 renewUnits",
            "cp1 drainNode",
            "cp1 drainNode",
            "cp1 confirm",
            "cp1 facts",
            "cp1 backupKey",
            "cp2 renewUnits",
            "w1 renewUnits"
        ]
    );
}

#[test]
fn a_move_survives_a_failure_at_each_step() {
    assert_eq!(
        fail_each_call(&World::with_moved_worker()),
        ["cp1 renewUnits", "cp1 facts", "cp1 backupKey", "cp2 renewUnits", "w1 renewUnits"]
    );
}

#[test]
fn a_node_that_is_not_seen_to_work_again_stops_an_upgrade_but_not_a_move() {
    // Fails one of the two checks of a host: that before the change, or that afterwards.
    let run = |start: &World, host: &str, check: usize| {
        let calls = &start.clone().apply(&Script::default()).calls[host];
        let checks = Vec::from_iter((0..calls.len()).filter(|number| calls[*number] == "function/choosePod"));
        assert_eq!(checks.len(), 2);
        let mut world = start.clone();
        let failing = Some((host.to_owned(), checks[check], Mishap::Refusal));
        (world.apply(&Script { failing, ..Script::default() }).code(), world.cluster)
    };
    let upgrade = World::to_upgrade_from("v1.36.0");
    assert_eq!(run(&upgrade, "cp2", 0).0, None);
    let (code, cluster) = run(&upgrade, "cp2", 1);
    assert_eq!(code, Some("cluster.not-working"));
    assert_eq!(["cp2", "w1"].map(|name| cluster.nodes[name].version.as_str()), [VERSION, "v1.36.0"]);
    // The next run has no step for that node, and still checks it before it changes another one.
    let mut stopped = World { cluster, ..upgrade };
    let mut repaired = stopped.clone();
    let calls = repaired.apply(&Script::default()).calls;
    assert!(repaired.cluster.unchecked.is_empty() && repaired.cluster.nodes["w1"].version == VERSION);
    let check = calls["cp2"].iter().rposition(|call| call == "function/choosePod").unwrap();
    let log =
        stopped.apply(&Script { failing: Some(("cp2".into(), check, Mishap::Refusal)), ..Script::default() });
    assert_eq!(
        (log.code(), stopped.cluster.nodes["w1"].version.as_str()),
        (Some("cluster.not-working"), "v1.36.0")
    );
    let (code, cluster) = run(&World::with_moved_worker(), "cp2", 1);
    assert_eq!(code, Some("cluster.not-working"));
    assert!(cluster.machines.values().all(|machine| machine.facts.moving.is_none()));
}

#[test]
fn a_worker_that_fails_to_join_does_not_leave_etcd_with_two_members() {
    let mut world = World::of_empty_hosts(VERSION);
    world.cluster = Cluster::of_machines(&["cp1", "cp2", "cp3", "w1"], VERSION);
    world.file.push_str("- {name: cp3, role: control-plane}\n");
    let undisturbed = world.clone().apply(&Script::default());
    let join = undisturbed.calls["w1"].iter().position(|call| call.starts_with("join")).unwrap();
    let log =
        world.apply(&Script { failing: Some(("w1".into(), join, Mishap::Refusal)), ..Script::default() });
    assert!(log.failure.is_some());
    assert_eq!(Vec::from_iter(world.cluster.nodes.keys()), ["cp1", "cp2", "cp3"]);
}
