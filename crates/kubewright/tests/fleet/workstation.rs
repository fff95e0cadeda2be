//! Tests `cluster doctor` and `cluster backup`, and to which hosts commands connect.

use super::*;

const HOSTS: [&str; 3] = ["cp1", "cp2", "w1"];

/// A cluster that no run of this program has seen yet.
fn cluster() -> Stage {
    let stage = Stage::new();
    for host in HOSTS {
        stage.host(host, &[("node", host), ("ca", "sha256:own")]);
    }
    ["cp1", "cp2"].iter().for_each(|host| stage.host(host, &[("control-plane", "")]));
    stage.describe("- {name: cp1, role: control-plane}\n- {name: cp2, role: control-plane}\n- {name: w1}\n");
    stage
}

/// The hosts that have had a login since the last call.
fn connected(stage: &Stage) -> Vec<&'static str> {
    HOSTS
        .into_iter()
        .filter(|host| fs::remove_file(stage.path(&format!("hosts/{host}/socket"))).is_ok())
        .collect()
}

#[test]
fn doctor_shows_a_fault_of_several_hosts_once() {
    let stage = cluster();
    assert!(stage.succeeds("a", "cluster doctor c.yaml").contains("Nothing is broken."));
    let fault = r#""code":"doctor.x","part":"Dns","weight":"Cause","message":"no DNS","seen":[],"steps":[],"is_slowness":false"#;
    let cause = format!(r#"{{"fault":{{{fault}}},"consequences":[],"hosts":[]}}"#);
    ["cp1", "cp2"].iter().for_each(|host| stage.host(host, &[("causes", &cause)]));
    let output = stage.run("a", "cluster doctor c.yaml");
    let said = text(&output);
    assert_eq!((output.status.code(), said.matches("no DNS").count()), (Some(1), 1), "{said}");
    assert!(said.contains("host:  cp1, cp2"), "{said}");
    assert_eq!(stage.told(), [""; 0]);
}

#[test]
fn doctor_fails_for_a_host_that_it_cannot_examine() {
    for (file, content, expected) in [
        ("off", "", "w1 is unreachable"),
        ("locked", "", "w1 could not be examined"),
        ("ca", "sha256:other", "it is a node of another cluster"),
    ] {
        let stage = cluster();
        stage.host("w1", &[(file, content)]);
        stage.refuses("a", "cluster doctor c.yaml", expected);
    }
}

#[test]
fn one_control_plane_host_is_enough_and_the_next_stands_in_for_it() {
    let stage = cluster();
    for words in ["cluster kubeconfig c.yaml", "cluster backup c.yaml"] {
        stage.succeeds("a", words);
        assert_eq!(connected(&stage), ["cp1"], "{words}");
    }
    stage.host("cp1", &[("fails", "")]);
    let said = stage.succeeds("a", "cluster backup c.yaml");
    assert!(said.contains("etcd has no leader") && said.contains("The backup is on cp2"), "{said}");
    stage.host("cp1", &[("off", "")]);
    assert!(stage.succeeds("a", "cluster kubeconfig c.yaml").contains("kubeconfig of cp2"));
    assert_eq!(connected(&stage), ["cp1", "cp2"]);
    stage.host("cp2", &[("off", "")]);
    stage.refuses("a", "cluster backup c.yaml", "No route to host");
}

#[test]
fn a_cluster_without_an_api_server_is_neither_another_cluster_nor_none() {
    let stage = cluster();
    ["cp1", "cp2"]
        .iter()
        .for_each(|host| fs::remove_file(stage.path(&format!("hosts/{host}/control-plane"))).unwrap());
    stage.refuses("a", "cluster backup c.yaml", "has no manifest of the API server");
    let said = text(&stage.run("a", "cluster status c.yaml"));
    assert!(
        said.contains("no reachable host runs an API server") && !said.contains("another cluster"),
        "{said}"
    );
}

#[test]
fn a_download_replaces_nothing_and_leaves_no_damaged_file() {
    let stage = cluster();
    for (place, reason) in
        [("c.yaml", "exists already"), ("", "needs a file"), ("-", "needs a file"), ("missing/", "missing")]
    {
        stage.refuses("a", &format!("cluster backup c.yaml --download={place}"), reason);
    }
    assert_eq!(connected(&stage), [""; 0]);
    fs::create_dir(stage.path("a/backups")).unwrap();
    stage.refuses("a", "cluster backup c.yaml --download backups", "the downloaded backup fails its check");
    assert_eq!(fs::read_dir(stage.path("a/backups")).unwrap().count(), 0);
    assert_eq!(fs::metadata(stage.path("a/backup.key")).unwrap().permissions().mode() & 0o777, 0o600);
}
