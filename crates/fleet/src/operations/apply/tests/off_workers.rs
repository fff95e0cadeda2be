//! Runs with a host that cannot be reached.

use host::Explain;
use host::diagnostic::ExitStatus;

use super::cluster::{Cluster, Machine};
use super::user::{Failure, Log, Script, World};
use super::{FILE, MORE_PODS, VERSION, confirmed, steps};
use crate::operations::apply::Scope;
use crate::plan::Action;

const PARTLY: Option<&str> = Some("cluster.partly");
const UNREACHABLE: &str = "cluster.unreachable";

impl World {
    /// A running cluster, and the empty machine w2, which the file does not list.
    fn with_spare(version: &str) -> Self {
        let cluster = Cluster::of_machines(&["cp1", "cp2", "w1", "w2"], version);
        let mut world = Self { file: FILE.replace(VERSION, version), cluster };
        assert_eq!(world.apply(&Script::default()).code(), None);
        world
    }

    fn with_off_worker(version: &str) -> Self {
        let mut world = Self::with_spare(version);
        world.switch("w1", false);
        world
    }

    fn switch(&mut self, host: &str, is_on: bool) {
        self.cluster.machines.get_mut(host).unwrap().is_off = !is_on;
        if let Some(node) = self.cluster.nodes.get_mut(host) {
            node.is_ready = is_on;
        }
    }

    /// Applies the file, which must be refused for this reason, with this advice.
    #[track_caller]
    fn refuses_because(&mut self, reason: &str, advice: &str) {
        let log = self.refuses(&Script::default(), UNREACHABLE);
        let Some(Failure::Fleet(error)) = &log.failure else { panic!("{log:?}") };
        assert!(error.faults()[0].message.contains(reason), "{error:?}");
        assert!(error.help().unwrap().contains(advice), "{error:?}");
        assert_eq!(log.questions, []);
    }
}

/// The steps of the last stage of a run that has left out w1.
#[track_caller]
fn done_without_w1(log: &Log) -> &[(String, Action)] {
    let Some(Failure::LeftOut(error, done)) = &log.failure else { panic!("{log:?}") };
    assert_eq!((error.hosts.join(" ").as_str(), error.exit_status()), ("w1", ExitStatus::Partly));
    assert_eq!(log.calls["w1"], ["facts"], "the run has waited for w1 more than once");
    done
}

#[test]
fn a_run_without_steps_is_done_only_in_part() {
    let mut world = World::with_off_worker(VERSION);
    assert_eq!(world.plan().left_out[0].kubelet_version, VERSION);
    assert_eq!(done_without_w1(&world.apply(&Script::default())), []);
}

#[test]
fn the_others_are_changed_and_the_worker_catches_up() {
    use Action::{ConfigureCluster, ConfigureNode, Join, Mark, Prepare};
    let mut world = World::with_off_worker(VERSION);
    world.edit("tier: web", "tier: batch");
    world.file.push_str(&format!("- {{name: w2}}\n{MORE_PODS}"));
    let log = world.apply(&Script { saved_plan: Some(world.plan()), ..Script::default() });
    let expected = [
        ("w2", Prepare),
        ("cp1", ConfigureCluster),
        ("cp1", ConfigureNode),
        ("cp2", ConfigureNode),
        ("w2", Join),
    ];
    assert_eq!(done_without_w1(&log), steps(&expected));
    world.switch("w1", true);
    let log = world.apply(&Script::default());
    assert_eq!((log.code(), log.reports), (None, vec![steps(&[("w1", ConfigureNode), ("w1", Mark)])]));
    assert_eq!(world.cluster.machines["w1"].settings[0], 200);
    assert_eq!(world.plan().steps, []);
}

#[test]
fn all_stages_of_an_upgrade_run_and_the_worker_needs_only_one() {
    let mut world = World::with_off_worker("v1.35.0");
    world.edit("v1.35.0", VERSION);
    let log = world.apply(&Script::default());
    done_without_w1(&log);
    assert_eq!(log.reports.len(), 1);
    assert_eq!(
        log.calls["cp1"].iter().filter(|call| *call == "manifests/Await").count(),
        2,
        "waits for kube-proxy"
    );
    let versions = |world: &World| Vec::from_iter(world.cluster.nodes.values().map(|it| it.version.clone()));
    assert_eq!(versions(&world), [VERSION, VERSION, "v1.35.0"]);
    world.switch("w1", true);
    let catching_up = steps(&[("w1", Action::LoadImages), ("w1", Action::UpgradeNode)]);
    assert_eq!(world.apply(&Script::default()).reports, [catching_up]);
    assert_eq!(versions(&world), [VERSION; 3]);
}

#[test]
fn the_last_stage_decides_whether_the_kubelet_stays_within_the_skew() {
    let upgrade = |kubelet: &str| {
        let mut world = World::with_off_worker("v1.35.0");
        world.cluster.nodes.get_mut("w1").unwrap().version = kubelet.into();
        assert_eq!(world.apply(&Script::default()).code(), PARTLY);
        world.edit("v1.35.0", VERSION);
        world
    };
    assert_eq!(upgrade("v1.34.0").apply(&Script::default()).code(), PARTLY);
    upgrade("v1.33.9").refuses_because("v1.33.9 is too old for Kubernetes v1.37.0", "state: absent");
    upgrade("").refuses_because("too old", "state: absent");
}

#[test]
fn a_new_endpoint_needs_every_node() {
    let mut world = World::with_off_worker(VERSION);
    world.edit("api:6443", "other:6443");
    world.refuses_because("new endpoint", "state: absent");
}

#[test]
fn only_a_worker_that_is_unresponsive_and_not_ready_is_off() {
    let mut ready = World::with_off_worker(VERSION);
    ready.cluster.nodes.get_mut("w1").unwrap().is_ready = true;
    ready.refuses_because("its Node is Ready", "NotReady");

    let mut control_plane = World::with_spare(VERSION);
    control_plane.switch("cp2", false);
    control_plane.refuses_because("never left out", "state: absent");

    let mut new = World::with_spare(VERSION);
    new.switch("w2", false);
    new.file.push_str("- {name: w2}\n");
    new.refuses_because("not a node", "take it out of the file");

    let refusing = |host: &str, call| Script {
        failing: Some((host.into(), call, super::user::Mishap::Refusal)),
        ..Script::default()
    };
    // The second call lists the nodes.
    World::with_off_worker(VERSION).refuses(&refusing("cp1", 1), UNREACHABLE);
    let mut responding = World::with_spare(VERSION);
    responding.cluster.nodes.get_mut("w1").unwrap().is_ready = false;
    responding.refuses(&refusing("w1", 0), "cluster.command");
}

#[test]
fn a_saved_plan_is_stale_once_the_worker_is_back() {
    let mut world = World::with_off_worker(VERSION);
    world.file.push_str("- {name: w2}\n");
    let script = Script { saved_plan: Some(world.plan()), ..Script::default() };
    world.switch("w1", true);
    world.refuses(&script, "cluster.stale");
}

#[test]
fn commands_that_do_more_than_apply_leave_nothing_out() {
    World::with_off_worker(VERSION).refuses(&confirmed(Scope::Arriving), "cluster.command");
}

#[test]
fn one_run_replaces_a_dead_worker() {
    use Action::{Forget, Join, Prepare};
    for (address, connections) in [("w2", 1), ("w1", 0)] {
        let mut world = World::with_off_worker(VERSION);
        world.edit("name: w1,", "name: w1, state: absent,");
        world.file.push_str(&format!("- {{name: w2, ssh: {{address: {address}}}}}\n"));
        let log = world.apply(&Script::default());
        assert_eq!(log.reports, [steps(&[("w2", Prepare), ("w1", Forget), ("w2", Join)])], "{log:?}");
        assert_eq!(log.calls.get("w1").map_or(0, Vec::len), connections);
    }
}

#[test]
fn a_new_machine_takes_the_name_of_a_dead_worker() {
    let mut world = World::with_off_worker(VERSION);
    let new: Machine = world.cluster.machines.remove("w2").unwrap();
    world.cluster.machines.insert("w1".into(), new);
    let log = world.apply(&Script::default());
    assert_eq!(
        (log.code(), log.reports),
        (None, vec![steps(&[("w1", Action::Prepare), ("w1", Action::Join)])])
    );
}
