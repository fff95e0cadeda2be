//! The decisions of `cluster restore`.

use std::path::Path;

use host::Explain;

use super::*;

const CA: &str = "sha256:1111111111111111111111111111111111111111111111111111111111111111";
const VERSION: &str = "v1.37.3";

fn file() -> ClusterFile {
    let hosts = "[{name: cp1, role: control-plane}, {name: cp2, role: control-plane}, {name: cp3, role: control-plane}, {name: w1}]";
    let text = format!(
        "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\ncaCertHash: {CA}\nclusterUID: ours\nkubernetesVersion: {VERSION}\nhosts: {hosts}"
    );
    ClusterFile::parse(Path::new("cluster.yaml"), &text).unwrap()
}

fn copy() -> Inventory {
    Inventory {
        cluster: Some("ours".into()),
        revision: 100,
        version: VERSION.into(),
        authorities: vec![CA.into()],
        ..Inventory::default()
    }
}

/// The worker and these control-plane nodes, each with its revision, have survived.
fn remains(survivors: &[(&str, Option<u64>)], working_voters: Option<usize>) -> Remains {
    let node = |name: &str| {
        let is_control_plane = name != "w1";
        let facts = HostFacts {
            node: Some(name.into()),
            authority: Some(CA.into()),
            is_control_plane,
            api_server: is_control_plane.then(|| VERSION.into()),
            ..HostFacts::default()
        };
        (name.to_owned(), (facts, 0))
    };
    let responding: Vec<String> =
        survivors.iter().filter(|(_, revision)| revision.is_some()).map(|(name, _)| (*name).into()).collect();
    let member = |(name, revision): &(&str, Option<u64>)| {
        let cluster = revision.map(|_| "ours".into());
        let member = Survivor {
            name: (*name).into(),
            cluster,
            revision: *revision,
            working_voters,
            responding: responding.clone(),
            ..Survivor::default()
        };
        ((*name).to_owned(), member)
    };
    Remains {
        hosts: survivors.iter().map(|(name, _)| *name).chain(["w1"]).map(node).collect(),
        members: survivors.iter().map(member).collect(),
    }
}

fn steps(remains: &Remains, choice: Choice) -> Result<String, &'static str> {
    let course = decide(&file(), remains, &copy(), &[], choice).map_err(|e| e.code().0)?;
    Ok(course
        .steps(remains)
        .iter()
        .map(|step| format!("{} {}", step.host, step.action.name()))
        .collect::<Vec<_>>()
        .join(", "))
}

#[test]
fn a_working_majority_is_replaced_only_by_force_and_stops_first() {
    let working = remains(&[("cp1", Some(200)), ("cp2", Some(200))], Some(3));
    assert_eq!(steps(&working, Choice::Open), Err("etcd.has-quorum"));
    assert_eq!(steps(&working, Choice::Force).unwrap(), "cp2 halt, cp1 restore, cp2 rejoin");
    assert_eq!(steps(&working, Choice::Recover).unwrap(), "");
}

#[test]
fn newer_data_is_offered_first() {
    let lost = remains(&[("cp1", None), ("cp2", Some(150))], None);
    assert_eq!(decide(&file(), &lost, &copy(), &[], Choice::Open).unwrap().offer, Some(("cp2".into(), 150)));
    assert_eq!(steps(&lost, Choice::Recover).unwrap(), "cp2 recover, cp1 rejoin");
    let empty = remains(&[("cp1", None)], None);
    assert_eq!(decide(&file(), &empty, &copy(), &[], Choice::Open).unwrap().offer, None);
    assert_eq!(steps(&empty, Choice::Recover), Err("etcd.no-data"));
}

#[test]
fn a_host_that_is_declared_gone_but_lives_stops_even_a_forced_restore() {
    let mut found = remains(&[("cp1", Some(200))], Some(3));
    found.members[0].1.responding.push("cp3".into());
    assert_eq!(steps(&found, Choice::Force), Err("etcd.has-quorum"));
    let listening = ["10.0.0.1:2379".to_owned()];
    assert!(decide(&file(), &remains(&[], None), &copy(), &listening, Choice::Open).is_err());
}

#[test]
fn the_copy_must_fit_the_file_and_the_workers() {
    let code = |copy| {
        decide(&file(), &remains(&[], None), &copy, &[], Choice::Force)
            .map(|it| it.data)
            .map_err(|e| e.code().0)
    };
    assert_eq!(code(copy()), Ok(Data::Copy(None)));
    assert_eq!(code(Inventory { cluster: Some("theirs".into()), ..copy() }), Err("etcd.snapshot-foreign"));
    assert_eq!(
        code(Inventory { authorities: vec!["before a rotation".into()], ..copy() }),
        Err("etcd.snapshot-foreign")
    );
    assert_eq!(code(Inventory { version: "v1.36.8".into(), ..copy() }), Err("cluster.other-changes"));
    assert_eq!(code(Inventory { has_external_etcd: true, ..copy() }), Err("cluster.external-etcd"));
}
