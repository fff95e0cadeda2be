use serde_json::json;

use std::sync::mpsc;

use super::*;
use crate::connection::played::Call;
use crate::observed::FleetState;

fn two_hosts() -> ClusterFile {
    let text = "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nkubernetesVersion: v1.37.0\n\
                    hosts: [{name: cp1, role: control-plane}, {name: w1}]\n";
    ClusterFile::parse(Path::new("cluster.yaml"), text).unwrap()
}

#[test]
fn the_sessions_of_locked_hosts_end_with_the_fleet() {
    let (file, (ended, sessions)) = (two_hosts(), mpsc::channel());
    let Arrival { fleet, .. } = Fleet::played(&file, move |host, call| {
        if call == Call::End {
            ended.send(host.to_owned()).unwrap();
        }
        Ok(if call.name() == "facts" { json!(HostFacts::default()) } else { json!(null) })
    });
    drop(fleet.hold(&FleetState::default(), "bob").unwrap());
    assert_eq!(sessions.try_iter().count(), 0);
    drop(fleet);
    assert_eq!(Vec::from_iter(sessions.try_iter()), ["cp1", "w1"]);
}

#[test]
fn a_host_that_refuses_its_facts_is_not_reached_and_a_held_lock_names_its_holder() {
    let file = two_hosts();
    let arrival = Fleet::played(&file, |host, call| match (host, call.name().as_str()) {
        ("cp1", "facts") => Ok(json!(HostFacts::default())),
        ("cp1", "lock") => Ok(json!("ann")),
        _ => Err("its disk fails".into()),
    });
    assert_eq!(Vec::from_iter(arrival.hosts.keys()), ["cp1"]);
    assert!(matches!(&arrival.errors[..], [(host, FleetError::Command { .. })] if host.name == "w1"));
    let error = arrival.fleet.hold(&FleetState::default(), "bob").unwrap_err();
    assert!(matches!(error, FleetError::Busy { place, holder } if place == "cp1" && holder == "ann"));
}

#[test]
fn an_absent_host_with_a_full_disk_is_not_taken_for_gone() {
    let mut file = two_hosts();
    file.hosts[1].state = State::Absent;
    let mut arrival = Fleet::played(&file, |host, _| match host {
        "cp1" => Ok(json!(HostFacts::default())),
        _ => Err("it is full".into()),
    });
    arrival.errors[0].1 = FleetError::NoRoom { host: "w1".into(), reason: "it is full".into() };
    assert!(matches!(arrival.complete(|_, _| {}), Err(FleetError::NoRoom { .. })));
}

#[test]
fn one_login_at_a_jump_host_serves_those_with_the_same_key_and_options() {
    let host = |name: &str, jump: &str, key: &str, agent: &str| {
        let given = |text: &str| Some(text.to_owned()).filter(|text| !text.is_empty());
        let options = given(agent).map(|agent| ("IdentityAgent".to_owned(), agent));
        let ssh = Ssh {
            jump: given(jump),
            key: given(key),
            options: options.into_iter().collect(),
            ..Ssh::default()
        };
        HostSpec { name: name.into(), ssh, ..HostSpec::default() }
    };
    let hosts = [
        host("direct", "", "/a", ""),
        host("first", "jump", "/a", ""),
        host("served", "jump", "/a", ""),
        host("other-key", "jump", "/b", ""),
        host("other-agent", "jump", "/a", "/agent"),
        host("other-jump", "jump2", "/a", ""),
    ];
    let names = |hosts: Vec<&HostSpec>| hosts.iter().map(|it| it.name.clone()).collect::<Vec<_>>();
    let (first, others) = by_login(&hosts);
    assert_eq!(names(first), ["first", "other-key", "other-agent", "other-jump"]);
    assert_eq!(names(others), ["direct", "served"]);
}
