//! Tests the plans for nodes that leave the cluster, or are replaced.

use super::*;

#[test]
fn a_removal_that_was_interrupted_is_finished() {
    let left =
        |machine: &str| KnownNode { name: "old".into(), machine: machine.into(), ..KnownNode::default() };
    let node = |machine: &str| KnownNode { is_cordoned_by_us: true, ..left(machine) };
    let hosts = || vec![member("cp1", true), prepared("old")];
    check_with(vec![node("old")], hosts(), Ok(&[("old", Action::FinishRemoval)]));
    let stopped = KnownNode { is_ready: true, ..left("old") };
    check_with(vec![stopped], hosts(), Ok(&[("old", Action::FinishRemoval)]));
    // Someone else has reset the host, and may have reused it.
    check_with(vec![left("old")], hosts(), Ok(&[("old", Action::Forget)]));
    // Another machine has the name.
    check_with(vec![node("new")], hosts(), Ok(&[]));
    // The host now runs a kubelet or etcd that others have set up.
    let reused = || HostFacts { serves_others: true, ..prepared("old") };
    check_with(vec![node("old")], vec![member("cp1", true), reused()], Ok(&[("old", Action::Forget)]));
    check(vec![member("cp1", true), reused()], Ok(&[]));
    check(hosts(), Ok(&[]));
}

#[test]
fn a_machine_that_is_gone_leaves_the_cluster() {
    let node = |is_ready| KnownNode { name: "old".into(), is_ready, ..KnownNode::default() };
    check_with(vec![node(false)], vec![member("cp1", true)], Ok(&[("old", Action::Forget)]));
    check_with(vec![node(true)], vec![member("cp1", true)], Err(&["its kubelet reports"]));
}

#[test]
fn a_node_that_is_removed_by_its_name_is_described() {
    let file = ClusterFile::parse(Path::new("c"), FILE).unwrap();
    let node = KnownNode { name: "old".into(), machine: "7".into(), ..KnownNode::default() };
    let seen = FleetState {
        hosts: [("cp1".into(), (member("cp1", true), 0))].into(),
        silent: ["old".into()].into(),
        nodes: vec![node.clone(), KnownNode { name: "cp1".into(), ..KnownNode::default() }],
        ..FleetState::default()
    };
    assert_eq!(plan(&file, &seen).unwrap().forgotten, [node]);
}

#[test]
fn only_the_cluster_of_the_file_is_deleted() {
    let file = ClusterFile::parse(Path::new("c"), FILE).unwrap();
    let steps = |hosts: Vec<HostFacts>| {
        let hosts = hosts.into_iter().map(|found| (found.host_name.clone(), (found, 0))).collect();
        teardown(&file, &hosts).map(|plan| plan.steps.len()).map_err(|e| e.faults().len())
    };
    assert_eq!(steps(vec![member("cp1", true), member("w1", false), prepared("cp2")]), Ok(2));
    let foreign = HostFacts { authority: Some("sha256:2".into()), ..member("w1", false) };
    assert_eq!(steps(vec![member("cp1", true), foreign]), Err(1));
    assert_eq!(steps(vec![member("w1", false)]), Err(1));
    // Two hosts with unknown CAs do not count as one cluster.
    let unknown = |name: &str| HostFacts { authority: None, ..member(name, name == "cp1") };
    assert_eq!(steps(vec![unknown("cp1"), unknown("w1")]), Err(2));
    let renamed = HostFacts { node: Some("w9".into()), ..member("w1", false) };
    assert_eq!(steps(vec![member("cp1", true), renamed]), Err(1));
}

#[test]
fn only_the_node_that_the_file_means_is_removed() {
    let hosts = |found: HostFacts| vec![member("cp1", true), found];
    let renamed = || HostFacts { node: Some("w9".into()), ..member("old", false) };
    check(hosts(renamed()), Err(&["the cluster knows it as w9"]));
    // An earlier machine of that name is still configured as the node.
    let node = |name: &str, machine: &str| KnownNode {
        name: name.into(),
        machine: machine.into(),
        ..KnownNode::default()
    };
    check_with(vec![node("old", "old")], hosts(member("old", false)), Ok(&[("old", Action::Remove)]));
    check_with(vec![node("old", "new")], hosts(member("old", false)), Err(&["as another machine"]));
    check_with(vec![node("w1", "new")], hosts(member("w1", false)), Err(&["as another machine"]));
    let taken = KnownNode { is_ready: true, ..node("w1", "new") };
    check_with(vec![taken], hosts(prepared("w1")), Err(&["a node of this name on another machine"]));
}

#[test]
fn nobody_is_told_to_clean_a_node_that_may_be_needed() {
    let hash = format!("sha256:{}", "1".repeat(64));
    let file = FILE.replace("bundle: b", &format!("caCertHash: {hash}"));
    let file = ClusterFile::parse(Path::new("c"), &file).unwrap();
    let of = |ca: &str, name: &str| HostFacts {
        authority: Some(ca.into()),
        ..member(name, name.starts_with("cp"))
    };
    let check = |hosts: Vec<HostFacts>, expected: &[&str]| {
        let hosts = hosts.into_iter().map(|found| (found.host_name.clone(), (found, 0))).collect();
        let faults = plan(&file, &FleetState { hosts, ..FleetState::default() }).unwrap_err().faults();
        assert_eq!(faults.len(), expected.len(), "{faults:?}");
        for (Fault { message, .. }, expected) in faults.iter().zip(expected) {
            assert!(message.contains(expected) && !message.contains("kubewright reset"), "{message}");
        }
    };
    // The only control-plane host was reinstalled.
    check(vec![prepared("cp1"), of(&hash, "w1")], &["kubewright etcd restore"]);
    // The manifest of the API server was moved away.
    let stopped = HostFacts { is_control_plane: false, ..of(&hash, "cp1") };
    check(vec![stopped, of(&hash, "w1")], &["no host with role: control-plane runs its API server"; 2]);
    // An interrupted `init` was finished by hand.
    let begun = HostFacts { unfinished: Some("init".into()), ..of(&hash, "cp1") };
    check(vec![begun, of(&hash, "w1")], &["run this on cp1 again: kubewright init"]);
    // The CA was replaced.
    check(vec![of("sha256:2", "cp1"), of("sha256:2", "w1")], &["delete caCertHash"; 2]);
    // The host has left, and now belongs to another cluster.
    check(vec![of(&hash, "cp1"), of("sha256:2", "old")], &["take it out of the file"]);
}

#[test]
fn only_nodes_of_this_cluster_are_cleaned() {
    let foreign = HostFacts { authority: Some("sha256:2".into()), ..member("old", false) };
    check(vec![member("cp1", true), foreign], Err(&["it is a node of another cluster"]));
    check(vec![prepared("cp1"), member("old", false)], Err(&["it is a node already"]));
}

#[test]
fn a_node_is_replaced_if_another_machine_joins_with_its_name() {
    let file = ClusterFile::parse(Path::new("c"), FILE).unwrap();
    let replaced = |machine: &str| {
        let hosts = [member("cp1", true), prepared("w1")].map(|found| (found.host_name.clone(), (found, 0)));
        let nodes = vec![KnownNode { name: "w1".into(), machine: machine.into(), ..KnownNode::default() }];
        plan(&file, &FleetState { hosts: hosts.into(), nodes, ..FleetState::default() })
            .unwrap()
            .replaced
            .len()
    };
    assert_eq!([replaced("former"), replaced("w1")], [1, 0]);
}

#[test]
fn a_lost_node_is_removed_before_others_join() {
    check_with(
        vec![KnownNode { name: "old".into(), ..KnownNode::default() }],
        vec![member("cp1", true), prepared("cp2"), prepared("w1")],
        Ok(&[("old", Action::Forget), ("cp2", Action::JoinControlPlane), ("w1", Action::Join)]),
    );
}

#[test]
fn nodes_that_are_out_of_service_are_removed_first() {
    let steps = ["w1", "w2", "w3"].map(|host| Step::new(host, Action::Remove)).into();
    let mut plan = Plan { steps, down: ["w3".to_owned()].into(), ..Plan::default() };
    plan.drains.forecast.begun.insert("w2".into());
    let hosts = |place| {
        Vec::from_iter(
            plan.steps_by_place().remove(&place).unwrap_or_default().iter().map(|step| step.host.as_str()),
        )
    };
    assert_eq!([Action::FinishRemoval, Action::Remove].map(hosts), [vec!["w3"], vec!["w2", "w1"]]);
}
