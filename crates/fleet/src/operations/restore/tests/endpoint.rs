//! The endpoint of a cluster whose only control-plane node comes back at another address.

use serde_json::json;

use super::*;
use crate::file::Endpoint;
use crate::operations::restore::steps::of_followers;

const LOST: &str = "10.0.0.0:6443";
const NEW: &str = "10.0.9.9:6443";

/// cp1 is empty and at another address. The worker has survived, and uses the former endpoint.
fn moved(stored: &str, in_file: Option<&str>) -> Case {
    let mut case = Case::working(1);
    case.remains = case.remains.without(&["cp1".into()]);
    case.remains.hosts.get_mut("cp1").unwrap().0.address = "10.0.9.9".parse().ok();
    case.remains.hosts.get_mut("w1").unwrap().0.reaches =
        Some(if stored.is_empty() { LOST } else { stored }.into());
    case.backup.api_server = LOST.parse().ok();
    case.backup.documents = vec![json!({ "controlPlaneEndpoint": stored })];
    case.file.endpoint = in_file.map(Endpoint::from);
    case
}

/// The new endpoint, and the workers that follow.
fn followers(case: &Case) -> (Option<String>, Vec<String>) {
    let course = case.decide(Choice::Open).unwrap();
    let hosts = of_followers(&case.file, &case.remains, &course).into_iter().map(|step| step.host).collect();
    (course.moved_endpoint.map(|moved| moved.to), hosts)
}

#[test]
fn the_address_of_the_lost_node_is_refused_with_the_line_for_the_file() {
    let mut named = moved("cp1:6443", Some("cp1:6443"));
    named.remains.endpoint_addresses = vec![[10, 0, 0, 0].into()];
    for case in [moved(LOST, Some(LOST)), moved(LOST, None), moved("", Some("10.0.0.0")), named] {
        let seen = Observation { remains: &case.remains, backup: Some(&case.backup), elsewhere: &[] };
        let help = decide(&case.file, seen, &case.wish).unwrap_err().help().unwrap();
        assert!(help.ends_with(&format!("\n  endpoint: \"{NEW}\"")), "{help}");
    }
}

#[test]
fn the_surviving_workers_follow_an_endpoint_that_changes() {
    for case in [moved(LOST, Some(NEW)), moved("", None)] {
        assert_eq!(followers(&case), (Some(NEW.into()), vec!["w1".into()]));
    }
    assert_eq!(followers(&moved("api.example.org", None)), (None, Vec::new()));
}

#[test]
fn a_host_that_has_taken_the_former_address_over_keeps_the_endpoint() {
    let mut case = moved(LOST, Some(LOST));
    case.remains.hosts.get_mut("cp1").unwrap().0.addresses.of_host = vec!["10.0.0.0".parse().unwrap()];
    assert_eq!(followers(&case), (None, Vec::new()));
}

#[test]
fn a_resumed_run_moves_the_workers_without_the_backup() {
    let first = moved(LOST, Some(NEW)).decide(Choice::Open).unwrap();
    let mut case = Case::working(1).interrupted(true).facts(|facts| facts.reaches = Some(LOST.into()));
    case.notes("cp1").record.as_mut().unwrap().moved_endpoint = first.moved_endpoint;
    assert_eq!(followers(&case), (Some(NEW.into()), vec!["w1".into()]));
}
