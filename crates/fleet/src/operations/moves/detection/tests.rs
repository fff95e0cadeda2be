//! Tests which nodes move, and what each is told.

use std::path::Path;

use lifecycle::readdress::NodeAddresses;

use super::*;

fn address(number: u8) -> IpAddr {
    [10, 0, 0, number].into()
}

/// A control-plane node that is set up with one address, on a host with others.
fn node(name: &str, configured: u8, of_host: &[u8]) -> (String, Dated) {
    let of_host: Vec<IpAddr> = of_host.iter().copied().map(address).collect();
    let (advertised, default) = (Some(address(configured)), of_host.first().copied());
    let addresses = NodeAddresses {
        advertised,
        of_etcd: vec![address(configured)],
        of_host,
        default,
        ..NodeAddresses::default()
    };
    let (node, authority) = (Some(name.into()), Some("sha256:1".into()));
    (
        name.into(),
        (HostFacts { node, authority, is_control_plane: true, addresses, ..HostFacts::default() }, 0),
    )
}

fn told(fields: &str, hosts: &BTreeMap<String, Dated>) -> Result<BTreeMap<String, Relocation>, String> {
    let text = format!(
        "{{apiVersion: kubewright.dev/v1alpha1, kind: Cluster, kubernetesVersion: v1.37.0, endpoint: 'api:6443', hosts: \
         [{{name: cp1, role: control-plane, {fields}}}, {{name: cp2, role: control-plane}}]}}"
    );
    relocations(&ClusterFile::parse(Path::new("c"), &text).unwrap(), hosts, "run")
        .map_err(|error| format!("{error:?}"))
}

#[test]
fn only_a_node_that_has_lost_its_address_follows_ssh() {
    let moves = |fields, of_host: &[u8]| {
        told(fields, &[node("cp1", 1, of_host), node("cp2", 2, &[2])].into())
            .map(|all| all.get("cp2").map(|it| it.moves.to_string()))
    };
    let moved = Ok(Some("10.0.0.1 to 10.0.0.9".into()));
    assert_eq!(moves("ssh: {address: 10.0.0.9}", &[1, 9]), Ok(None));
    assert_eq!(moves("ssh: {address: 10.0.0.9}", &[8, 9]), moved);
    assert_eq!(moves("internalAddress: 10.0.0.9", &[1, 9]), moved);
    assert!(moves("internalAddress: 10.0.0.2", &[1, 2]).unwrap_err().contains("is the address of cp2"));
}

#[test]
fn an_adapter_that_is_down_moves_nothing() {
    let mut hosts: BTreeMap<String, Dated> = [node("cp1", 1, &[9]), node("cp2", 2, &[2])].into();
    hosts.get_mut("cp1").unwrap().0.addresses.has_several_adapters = true;
    assert!(
        told("ssh: {address: 10.0.0.9}", &hosts).unwrap_err().contains("it has lost the address 10.0.0.1")
    );
}

#[test]
fn nothing_moves_while_the_addresses_of_a_node_are_unknown() {
    let mut hosts: BTreeMap<String, Dated> = [node("cp1", 1, &[9]), node("cp2", 2, &[2])].into();
    hosts.get_mut("cp2").unwrap().0.addresses_error = Some("a damaged note".into());
    assert!(told("state: present", &hosts).unwrap_err().contains("unknown: a damaged note"));
}

#[test]
fn the_address_that_the_kubelet_has_chosen_is_no_new_one() {
    let hosts = [node("cp1", 1, &[9, 1]), node("cp2", 2, &[2])].into();
    assert_eq!(told("internalAddress: 10.0.0.9", &hosts), Ok(BTreeMap::new()));
}

#[test]
fn a_forgotten_note_does_not_reach_the_next_owner_of_its_address() {
    let mut hosts: BTreeMap<String, Dated> = [node("cp1", 1, &[1, 9]), node("cp2", 2, &[2])].into();
    let forgotten = Relocation {
        run: "old".into(),
        moves: AddressMoves::between("10.0.0.1", "10.0.0.2"),
        address: Some(address(2)),
    };
    hosts.get_mut("cp2").unwrap().0.moving = Some((forgotten.clone(), Stage::Moved));
    assert_eq!(told("internalAddress: 10.0.0.9", &hosts), Ok([("cp2".into(), forgotten)].into()));
}

#[test]
fn a_worker_that_has_both_addresses_ends_with_the_control_plane() {
    let ending = |is_control_plane, run: &str| {
        let mut hosts: BTreeMap<String, Dated> = [node("cp1", 1, &[1]), node("cp2", 9, &[2, 9])].into();
        let moves = AddressMoves::between("10.0.0.2", "10.0.0.9");
        let following = Relocation { run: "killed".into(), moves: moves.clone(), address: None };
        hosts.get_mut("cp1").unwrap().0.moving = Some((following, Stage::Moved));
        let (moved, _) = hosts.get_mut("cp2").unwrap();
        moved.moving = Some((Relocation { run: run.into(), moves, address: Some(address(9)) }, Stage::Moved));
        moved.is_control_plane = is_control_plane;
        Vec::from_iter(told("state: present", &hosts).unwrap().into_keys())
    };
    assert_eq!(ending(false, "killed"), ["cp1", "cp2"]);
    assert_eq!(ending(false, "another"), ["cp1"]);
    assert_eq!(ending(true, "killed"), ["cp1"]);
}

#[test]
fn a_node_whose_files_are_half_changed_may_be_down() {
    let (_, (mut facts, _)) = node("cp1", 9, &[9]);
    assert!(is_undisturbed(&facts));
    let moves = AddressMoves::between("10.0.0.1", "10.0.0.9");
    facts.moving = Some((Relocation { run: "run".into(), moves, address: Some(address(9)) }, Stage::Begun));
    assert!(!is_undisturbed(&facts));
}

#[test]
fn a_node_that_has_ended_its_part_of_a_swap_is_left_alone() {
    let first = told("state: present", &[node("cp1", 1, &[2]), node("cp2", 2, &[1])].into()).unwrap();
    let mut hosts: BTreeMap<String, Dated> = [node("cp1", 2, &[2]), node("cp2", 1, &[1])].into();
    hosts.get_mut("cp2").unwrap().0.moving = Some((first["cp2"].clone(), Stage::Moved));
    assert!(first["cp1"].moves.reuses_address());
    assert_eq!(told("state: present", &hosts), Ok([("cp2".into(), first["cp2"].clone())].into()));
}

/// Gives a node the note of a run that moves these addresses.
fn note(
    hosts: &mut BTreeMap<String, Dated>,
    name: &str,
    run: &str,
    pairs: &[(u8, u8)],
    own: Option<u8>,
    stage: Stage,
) {
    let moves = pairs.iter().map(|(from, to)| (address(*from), address(*to))).collect();
    let relocation = Relocation { run: run.into(), moves, address: own.map(address) };
    hosts.get_mut(name).unwrap().0.moving = Some((relocation, stage));
}

/// Each node that takes part, with its run and its moves. Addresses are shortened to their last number.
fn parts(relocations: BTreeMap<String, Relocation>) -> Vec<String> {
    let part = |(name, told): (String, Relocation)| format!("{name} {}: {}", told.run, told.moves);
    relocations.into_iter().map(|it| part(it).replace("10.0.0.", "")).collect()
}

#[test]
fn an_open_run_is_resumed_under_its_name_and_reaches_nodes_without_a_note() {
    for stage in [Stage::Begun, Stage::Switched] {
        let mut hosts: BTreeMap<String, Dated> = [node("cp1", 9, &[9]), node("cp2", 2, &[2])].into();
        note(&mut hosts, "cp1", "killed", &[(1, 9)], Some(9), stage);
        assert_eq!(
            parts(told("state: present", &hosts).unwrap()),
            ["cp1 killed: 1 to 9", "cp2 killed: 1 to 9"]
        );
    }
}

#[test]
fn a_further_address_is_added_to_an_open_run_unless_that_is_a_swap() {
    let mut hosts: BTreeMap<String, Dated> = [node("cp1", 9, &[8, 9]), node("cp2", 2, &[2])].into();
    note(&mut hosts, "cp1", "killed", &[(1, 9)], Some(9), Stage::Switched);
    let both = ["cp1 killed: 1 to 8, 9 to 8", "cp2 killed: 1 to 8, 9 to 8"];
    assert_eq!(parts(told("internalAddress: 10.0.0.8", &hosts).unwrap()), both);
    note(&mut hosts, "cp1", "killed", &[(2, 9), (9, 2)], Some(9), Stage::Begun);
    assert!(told("internalAddress: 10.0.0.8", &hosts).unwrap_err().contains("an earlier move has not ended"));
}

#[test]
fn a_swap_reaches_nodes_without_a_note_only_until_the_first_one_has_switched() {
    let taking_part = |stage| {
        let mut hosts: BTreeMap<String, Dated> = [node("cp1", 2, &[2]), node("cp2", 1, &[1])].into();
        note(&mut hosts, "cp1", "killed", &[(1, 2), (2, 1)], Some(2), stage);
        Vec::from_iter(told("state: present", &hosts).unwrap().into_keys())
    };
    assert_eq!(taking_part(Stage::Begun), ["cp1", "cp2"]);
    assert_eq!(taking_part(Stage::Switched), ["cp1"]);
}

#[test]
fn a_node_that_still_has_its_former_address_takes_that_move_into_the_next() {
    let mut hosts: BTreeMap<String, Dated> = [node("cp1", 1, &[1, 8]), node("cp2", 9, &[2, 9])].into();
    note(&mut hosts, "cp2", "earlier", &[(2, 9)], Some(9), Stage::Moved);
    assert_eq!(told("state: present", &hosts), Ok(BTreeMap::new()));
    let moved = parts(told("internalAddress: 10.0.0.8", &hosts).unwrap());
    assert_eq!(moved, ["cp1 run: 1 to 8", "cp2 run: 1 to 8, 2 to 9"]);
}

#[test]
fn a_worker_that_has_lost_its_address_is_in_the_way_only_of_a_move() {
    let mut hosts: BTreeMap<String, Dated> = [node("cp1", 1, &[1, 9]), node("cp2", 2, &[7])].into();
    let (worker, _) = hosts.get_mut("cp2").unwrap();
    (worker.is_control_plane, worker.addresses.has_several_adapters) = (false, true);
    assert_eq!(told("state: present", &hosts), Ok(BTreeMap::new()));
    assert!(told("internalAddress: 10.0.0.9", &hosts).unwrap_err().contains("has lost the address 10.0.0.2"));
}

#[test]
fn the_endpoint_moves_with_the_nodes_only_after_the_fact() {
    let moves = |endpoint: &str, mut hosts: BTreeMap<String, Dated>| {
        hosts.values_mut().for_each(|(facts, _)| facts.reaches = Some("10.0.0.50:6443".into()));
        let text = format!(
            "{{apiVersion: kubewright.dev/v1alpha1, kind: Cluster, kubernetesVersion: v1.37.0, endpoint: '{endpoint}:6443', hosts: \
             [{{name: cp1, role: control-plane, internalAddress: 10.0.0.9}}, {{name: cp2, role: control-plane}}]}}"
        );
        let found = relocations(&ClusterFile::parse(Path::new("c"), &text).unwrap(), &hosts, "run");
        found.map(|all| parts(all).remove(0)).map_err(|error| format!("{error:?}"))
    };
    let with = |of_host: &[u8]| BTreeMap::from([node("cp1", 1, of_host), node("cp2", 2, &[2])]);
    assert_eq!(moves("10.0.0.60", with(&[1, 9])).unwrap(), "cp1 run: 1 to 9");
    assert_eq!(moves("10.0.0.60", with(&[9])).unwrap(), "cp1 run: 1 to 9, 50 to 60");
    let mut begun_apart = with(&[1, 9]);
    note(&mut begun_apart, "cp1", "first", &[(1, 9)], Some(9), Stage::Begun);
    assert_eq!(moves("10.0.0.60", begun_apart.clone()).unwrap(), "cp1 first: 1 to 9");
    note(&mut begun_apart, "cp2", "second", &[(3, 2)], Some(2), Stage::Begun);
    assert_eq!(moves("10.0.0.60", begun_apart).unwrap(), "cp1 first: 1 to 9, 3 to 2, 50 to 60");
    assert!(
        moves("10.0.0.1", with(&[1, 9])).unwrap_err().contains("endpoint has the former address 10.0.0.1")
    );
}
