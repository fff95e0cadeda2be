//! Runs `cluster apply` from its first step to its last, against hosts in memory.

mod cloud;
mod cluster;
mod failures;
mod gate;
mod off_workers;
mod user;

use ::cluster::release::Release;
use lifecycle::etcd::restore_notes::RestoreRecord;
use lifecycle::sandbox::{Census, Verdict};

use self::cluster::{AUTHORITY, CLUSTER_UID, Cluster, address};
use self::user::{Failure, Log, Script, World};
use super::{Confirmation, Purpose, Scope};
use crate::plan::Action;

const VERSION: &str = "v1.37.0";
const FILE: &str = "\
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
kubernetesVersion: v1.37.0
endpoint: api:6443
hosts:
- {name: cp1, role: control-plane}
- {name: cp2, role: control-plane}
- {name: w1, labels: {tier: web}}
";
const MORE_PODS: &str = "\
kubeadm:
- {apiVersion: kubelet.config.k8s.io/v1beta1, kind: KubeletConfiguration, maxPods: 200}
";
const OTHER_API_SERVER: &str = "\
files: [{from: policy.yaml}]
kubeadm:
- {apiVersion: kubeadm.k8s.io/v1beta4, kind: ClusterConfiguration, apiServer: {certSANs: [other]}}
";

impl World {
    fn of_empty_hosts(version: &str) -> Self {
        let cluster = Cluster::of_machines(&["cp1", "cp2", "w1"], version);
        Self { file: FILE.replace(VERSION, version), cluster }
    }

    fn running(version: &str) -> Self {
        let mut world = Self::of_empty_hosts(version);
        assert_eq!(world.apply(&Script::default()).code(), None);
        world
    }

    /// A cluster whose file has another setting and another label, and lets a node leave.
    fn with_changed_file() -> Self {
        let mut world = Self::running(VERSION);
        world.edit("tier: web", "tier: batch");
        world.edit("name: cp2,", "name: cp2, state: absent,");
        world.file.push_str(MORE_PODS);
        world
    }

    /// A cluster whose worker has got another address.
    fn with_moved_worker() -> Self {
        let mut world = Self::running(VERSION);
        world.cluster.facts("w1").addresses.of_host = vec![address(9)];
        world.edit("name: w1,", "name: w1, internalAddress: 10.0.0.9,");
        world
    }

    fn to_upgrade_from(version: &str) -> Self {
        let mut world = Self::running(version);
        world.edit(version, VERSION);
        world
    }

    fn edit(&mut self, from: &str, to: &str) {
        assert!(self.file.contains(from), "{}", self.file);
        self.file = self.file.replace(from, to);
    }

    /// Applies the file, which must fail with this code and leave the file and the hosts as they are.
    #[track_caller]
    fn refuses(&mut self, script: &Script, code: &str) -> Log {
        let file = self.file.clone();
        let log = self.apply(script);
        assert_eq!(log.code(), Some(code), "{log:?}");
        assert!(log.changes.is_empty() && log.reports.is_empty(), "{log:?}");
        assert_eq!(self.file, file);
        log
    }
}

fn steps(all: &[(&str, Action)]) -> Vec<(String, Action)> {
    all.iter().map(|(host, action)| ((*host).into(), *action)).collect()
}

fn confirmed(scope: Scope) -> Script {
    Script { confirmed: Some(scope), ..Script::default() }
}

#[test]
fn empty_hosts_become_a_cluster_that_the_file_names() {
    use Action::{Init, Join, JoinControlPlane, Prepare};
    let mut world = World::of_empty_hosts(VERSION);
    let log = world.apply(&Script::default());
    assert_eq!(log.code(), None, "{log:?}");
    assert_eq!(
        log.reports,
        [steps(&[("w1", Prepare), ("cp1", Init), ("cp2", JoinControlPlane), ("w1", Join)])]
    );
    assert_eq!((log.questions, log.downloads), (vec![Confirmation::Plan], vec![VERSION.to_owned()]));
    assert_eq!(Vec::from_iter(world.cluster.nodes.keys()), ["cp1", "cp2", "w1"]);
    assert_eq!(world.cluster.nodes["w1"].marks.labels["tier"], "web");
    assert_eq!(
        world.file,
        FILE.replace("kind: Cluster\n", &format!("kind: Cluster\ncaCertHash: {AUTHORITY}\n"))
    );
    assert_eq!(
        log.file_notes,
        ["/etc/cluster.yaml has a new field caCertHash, which ties it to this cluster; commit this change"]
    );
}

#[test]
fn a_second_run_asks_nothing_locks_nothing_and_changes_nothing() {
    let mut world = World::running(VERSION);
    let before = world.clone();
    let log = world.apply(&Script::default());
    assert_eq!((log.code(), &log.reports), (None, &vec![Vec::new()]));
    assert!(log.questions.is_empty() && log.changes.is_empty() && log.file_notes.is_empty(), "{log:?}");
    assert!(!log.calls.values().flatten().any(|call| call == "lock"), "{log:?}");
    assert_eq!(world, before);
}

#[test]
fn a_changed_file_changes_the_cluster() {
    use Action::{ConfigureCluster, ConfigureNode, Mark, Remove};
    let mut world = World::with_changed_file();
    let log = world.apply(&Script::default());
    let expected = [
        ("cp1", ConfigureCluster),
        ("w1", ConfigureNode),
        ("cp1", ConfigureNode),
        ("w1", Mark),
        ("cp2", Remove),
    ];
    assert_eq!(log.reports, [steps(&expected)], "{log:?}");
    assert_eq!(Vec::from_iter(world.cluster.nodes.keys()), ["cp1", "w1"]);
    assert_eq!(world.cluster.nodes["w1"].marks.labels["tier"], "batch");
    assert_eq!(world.cluster.machines["w1"].settings[0], 200);
    assert_eq!(world.plan().steps, []);
}

#[test]
fn a_declined_plan_is_neither_downloaded_for_nor_locked_for() {
    let script = Script { declines: Some(Confirmation::Plan), ..Script::default() };
    for mut world in [World::of_empty_hosts(VERSION), World::with_changed_file(), World::with_moved_worker()]
    {
        let log = world.refuses(&script, "declined");
        assert_eq!((log.shown.len(), log.downloads.len()), (1, 0));
        assert!(!log.calls.values().flatten().any(|call| call == "lock"), "{log:?}");
    }
}

#[test]
fn a_missing_bundle_stops_the_run_before_its_first_change() {
    let mut world = World::of_empty_hosts(VERSION);
    let log = world.refuses(&Script { is_offline: true, ..Script::default() }, "bundle.unusable");
    assert_eq!(log.questions, [Confirmation::Plan]);
    world.file.push_str("bundle: /missing\n");
    assert_eq!(world.refuses(&Script::default(), "bundle.unusable").questions, []);
}

#[test]
fn a_plan_that_has_become_stale_during_the_question_does_not_run() {
    let script = Script {
        meanwhile: Some(|cluster, _| cluster.nodes.get_mut("w1").unwrap().is_cordoned_by_us = true),
        ..Script::default()
    };
    let log = World::with_changed_file().refuses(&script, "cluster.stale");
    assert!(matches!(log.failure, Some(Failure::Fleet(error)) if error.to_string().ends_with(": w1")));
    assert!(log.sessions.locks.is_empty() && log.sessions.reserved_by.is_none());
}

#[test]
fn a_host_that_another_run_has_locked_stops_this_one() {
    let script = Script {
        meanwhile: Some(|_, sessions| _ = sessions.locks.insert("w1".into(), "another run".into())),
        ..Script::default()
    };
    World::with_changed_file().refuses(&script, "cluster.busy");
}

#[test]
fn a_saved_plan_runs_without_a_question_and_only_as_it_was_saved() {
    let mut world = World::with_changed_file();
    let script = Script { saved_plan: Some(world.plan()), ..Script::default() };
    let mut edited = world.clone();
    edited.edit("tier: batch", "tier: database");
    edited.refuses(&script, "cluster.stale");
    let log = world.apply(&script);
    assert_eq!((log.code(), log.questions), (None, Vec::new()));
    assert_eq!(world.plan().steps, []);
}

#[test]
fn nodes_move_first_and_the_rest_of_the_file_has_its_own_question() {
    let mut world = World::with_moved_worker();
    world.edit("tier: web", "tier: batch");
    let moved = steps(&[("cp1", Action::Readdress), ("cp2", Action::Readdress), ("w1", Action::Readdress)]);
    let saved = world.clone().apply(&Script { saved_plan: Some(world.plan()), ..Script::default() });
    assert_eq!((saved.code(), saved.reports), (None, vec![moved.clone()]));
    let log = world.apply(&Script::default());
    assert_eq!(log.reports, [moved, steps(&[("w1", Action::Mark)])], "{log:?}");
    assert_eq!(log.questions, [Confirmation::Plan, Confirmation::Plan]);
    assert_eq!(world.cluster.facts("w1").addresses.of_kubelet, [address(9)]);
}

#[test]
fn the_first_node_is_upgraded_together_with_the_cluster_unless_its_drain_is_in_doubt() {
    let start = World::to_upgrade_from("v1.36.0");
    let upgrades = |script: &Script| {
        let log = start.clone().apply(script);
        assert_eq!(log.code(), None, "{log:?}");
        let upgrades = log.changes.iter().filter(|change| change.contains(" upgrade "));
        Vec::from_iter(upgrades.map(|it| it.replace(" upgrade", "").replace(&format!(" {VERSION}"), "")))
    };
    assert_eq!(upgrades(&Script::default()), ["cp1 apply", "cp2 node", "w1 node"]);
    let calls = start.clone().apply(&Script::default()).calls;
    let forecast = calls["cp1"].iter().position(|call| call == "foreseeDrains").unwrap();
    let script =
        Script { failing: Some(("cp1".into(), forecast, user::Mishap::Refusal)), ..Script::default() };
    assert_eq!(upgrades(&script), ["cp1 apply", "cp1 node", "cp2 node", "w1 node"]);
}

#[test]
fn one_question_covers_all_stages_of_an_upgrade() {
    let between = format!("v{}", Release::nearest(36).version);
    let mut world = World::to_upgrade_from("v1.35.0");
    assert_eq!(world.plan().then, [VERSION]);
    let log = world.apply(&Script::default());
    assert_eq!((log.code(), log.reports.len()), (None, 2), "{log:?}");
    assert_eq!(log.questions, [Confirmation::Plan]);
    assert_eq!(log.downloads, [between.as_str(), VERSION, VERSION]);
    let upgrades = log.changes.iter().filter_map(|change| change.strip_prefix("cp1 upgrade apply "));
    assert_eq!(Vec::from_iter(upgrades), [between.as_str(), VERSION]);
    assert!(world.cluster.nodes.values().all(|node| node.version == VERSION), "{world:?}");
}

#[test]
fn the_sandbox_decides_on_files_and_the_user_if_it_cannot_run() {
    use Confirmation::{Plan, UntriedFiles};
    let with_verdict = |verdict| {
        let mut world = World::running(VERSION);
        world.file.push_str(OTHER_API_SERVER);
        world.cluster.verdict = Some(verdict);
        world
    };
    let log = with_verdict(Verdict::Passed(Census::default())).apply(&Script::default());
    assert_eq!((log.code(), log.questions), (None, vec![Plan]));

    let log =
        with_verdict(Verdict::Failed("no such policy".into())).refuses(&confirmed(Scope::File), "rejected");
    let Some(Failure::Rejected(files)) = log.failure else { panic!("{log:?}") };
    assert_eq!((files.host.as_str(), files.reason.as_str()), ("cp1", "no such policy"));

    let mut untried = with_verdict(Verdict::NotRun("too little memory".into()));
    let log = untried.refuses(&Script { declines: Some(UntriedFiles), ..Script::default() }, "declined");
    assert!(matches!(log.failure, Some(Failure::Declined(UntriedFiles))));
    assert_eq!(untried.clone().apply(&Script::default()).questions, [UntriedFiles, Plan]);
    let log = untried.apply(&confirmed(Scope::File));
    assert_eq!((log.code(), log.questions), (None, Vec::new()));
}

#[test]
fn adding_or_removing_machines_applies_no_other_change() {
    let leaving = || confirmed(Scope::Leaving(vec!["cp2".into()]));
    let log = World::of_empty_hosts(VERSION).apply(&confirmed(Scope::Arriving));
    assert_eq!((log.code(), log.questions), (None, Vec::new()));
    World::with_changed_file().refuses(&leaving(), "cluster.other-changes");
    let mut world = World::running(VERSION);
    world.edit("name: cp2,", "name: cp2, state: absent,");
    world.refuses(&confirmed(Scope::Arriving), "cluster.other-changes");
    assert_eq!(world.apply(&leaving()).reports, [steps(&[("cp2", Action::Remove)])]);
}

#[test]
fn a_restore_writes_the_identity_and_ends_its_record_itself() {
    for tier in ["tier: web", "tier: batch"] {
        let mut world = World::running(VERSION);
        world.file = FILE.replace("tier: web", tier);
        let record = RestoreRecord { is_cleaned: true, ..RestoreRecord::default() };
        world.cluster.facts("cp1").restore.record = Some(record);
        for (scope, purpose, is_ended) in
            [(Scope::Restore, Purpose::PartOfCommand, false), (Scope::File, Purpose::WholeFile, true)]
        {
            let mut after = world.clone();
            let log = after.apply(&confirmed(scope));
            assert_eq!((log.code(), log.shown[0].1), (None, purpose));
            assert_eq!(after.file.contains(AUTHORITY), is_ended);
            assert_eq!(after.cluster.facts("cp1").restore.record.is_none(), is_ended);
        }
    }
}

#[test]
fn a_new_cluster_replaces_the_ca_of_the_former_one_in_the_file() {
    let mut world = World::of_empty_hosts(VERSION);
    let former = AUTHORITY.replace('1', "2");
    world.file.push_str(&format!("caCertHash: {former}\n"));
    assert_eq!(world.apply(&Script::default()).code(), None);
    assert!(world.file.contains(AUTHORITY) && !world.file.contains(&former), "{}", world.file);
}

#[test]
fn the_uid_that_points_to_backups_is_written_once_and_never_replaced() {
    let mut world = World::running(VERSION);
    world.file.push_str("backup: {to: 's3://backups/prod', key: backup.key, credentials: s3.env}\n");
    assert_eq!(world.apply(&Script::default()).code(), None);
    let former = CLUSTER_UID.replace('1', "2");
    world.edit(&format!("clusterUID: {CLUSTER_UID}"), &format!("clusterUID: {former}"));
    let log = world.apply(&Script::default());
    assert!(world.file.contains(&format!("clusterUID: {former}")), "{}", world.file);
    assert!(world.file.contains(&format!("[\"{CLUSTER_UID}\"]")), "{}", world.file);
    assert!(log.warnings.iter().any(|warning| warning.contains(&format!("stays {former}"))), "{log:?}");
}
