//! Changes that make a node worse.

use super::cluster::{Cluster, HARMFUL_MAX_PODS, RUNNING_PODS};
use super::user::{Mishap, Script, World};
use super::{MORE_PODS, VERSION};

/// A running cluster of cp1, cp2 and w1. The machine w2 is not in its file.
fn with_spare_machine() -> World {
    let mut world = World::of_empty_hosts(VERSION);
    world.cluster = Cluster::of_machines(&["cp1", "cp2", "w1", "w2"], VERSION);
    assert_eq!(world.apply(&Script::default()).code(), None);
    world
}

#[test]
fn a_harmful_setting_reaches_one_worker_and_is_rolled_back() {
    let mut world = World::running(VERSION);
    let before = world.clone();
    world.file.push_str(&MORE_PODS.replace("200", &HARMFUL_MAX_PODS.to_string()));
    let log = world.apply(&Script::default());
    assert_eq!(log.code(), Some("cluster.not-working"), "{log:?}");
    let changed = log.changes.iter().filter(|change| change.contains(" upgrade node"));
    assert_eq!(Vec::from_iter(changed.map(|change| change.split(' ').next())), [Some("w1"); 2], "{log:?}");
    assert_eq!(world.cluster, before.cluster);
}

#[test]
fn no_node_leaves_until_its_replacement_works() {
    let mut world = with_spare_machine();
    world.edit("name: w1,", "name: w1, state: absent,");
    world.file.push_str("- {name: w2}\n");
    world.cluster.machines.get_mut("w2").unwrap().is_broken = true;
    // The second run has no step for the new node, and still knows that it has not passed.
    for _ in 0..2 {
        let log = world.apply(&Script::default());
        assert_eq!(log.code(), Some("cluster.not-working"), "{log:?}");
        assert_eq!(["w1", "w2"].map(|name| world.cluster.nodes[name].is_cordoned_by_us), [false, true]);
    }
    world.cluster.machines.get_mut("w2").unwrap().is_broken = false;
    assert_eq!(world.apply(&Script::default()).code(), None);
    assert_eq!(Vec::from_iter(world.cluster.nodes.keys()), ["cp1", "cp2", "w2"]);
    assert!(world.cluster.unchecked.is_empty() && !world.cluster.nodes["w2"].is_cordoned_by_us);
}

#[test]
fn nothing_changes_if_a_node_cannot_be_checked() {
    let mut world = World::running(VERSION);
    world.cluster.machines.get_mut("w1").unwrap().is_broken = true;
    world.file.push_str(MORE_PODS);
    let before = world.clone();
    assert_eq!(world.apply(&Script::default()).code(), Some("cluster.unreachable"));
    assert_eq!(world, before);
}

/// Ends a run right after w1 has got this value of `maxPods`.
fn kill_run(world: &mut World, max_pods: u8) {
    world.file.push_str(&MORE_PODS.replace("200", &max_pods.to_string()));
    let calls = world.clone().apply(&Script::default()).calls;
    let step = calls["w1"].iter().position(|call| call == "upgrade node").unwrap();
    world
        .apply(&Script { failing: Some(("w1".into(), step, Mishap::BrokenConnection)), ..Script::default() });
    assert_eq!(Vec::from_iter(world.cluster.unchecked.keys()), ["w1"]);
}

#[test]
fn the_former_file_repairs_a_node_that_a_killed_run_has_left_with_a_harmful_setting() {
    let mut world = World::running(VERSION);
    let good = world.clone();
    kill_run(&mut world, HARMFUL_MAX_PODS);
    world.file = good.file;
    assert_eq!(world.apply(&Script::default()).code(), None);
    assert_eq!(world.cluster, good.cluster);
}

#[test]
fn after_a_kill_a_node_whose_pods_no_longer_fit_stops_the_same_command_until_the_former_file_is_applied() {
    let mut world = World::running(VERSION);
    let good = world.clone();
    kill_run(&mut world, RUNNING_PODS - 1);
    let log = world.apply(&Script::default());
    assert_eq!(log.code(), Some("cluster.not-working"), "{log:?}");
    world.file = good.file;
    let log = world.apply(&Script::default());
    assert_eq!(log.code(), None, "{log:?}");
    assert_eq!(world.cluster, good.cluster);
}
