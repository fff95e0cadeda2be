//! Tests which hosts `cluster exec` reaches.

use super::*;

const HOSTS: &str = "- {name: cp1, role: control-plane}\n- {name: w1}\n";
const EXEC: &str = "cluster exec c.yaml";

/// A cluster of cp1 and w1, whose file has the hash of its CA.
fn cluster() -> Stage {
    let stage = Stage::new();
    ["cp1", "w1", "w2"].iter().for_each(|host| stage.host(host, &[]));
    stage.describe(HOSTS);
    stage.succeeds("a", "cluster apply --yes c.yaml");
    stage.told();
    stage
}

/// The hosts that have run a command since the last call.
fn reached(stage: &Stage) -> Vec<String> {
    let mut hosts: Vec<String> =
        stage.told().iter().filter_map(|line| Some(line.split_once(": ")?.0.to_owned())).collect();
    hosts.sort();
    hosts
}

#[test]
fn no_run_uses_the_connection_of_an_earlier_one() {
    let stage = cluster();
    let earlier = stage.file("hosts/w1/socket");
    stage.succeeds("a", &format!("{EXEC} -- true"));
    assert_ne!(stage.file("hosts/w1/socket"), earlier);
}

#[test]
fn nothing_runs_if_a_host_is_a_node_of_another_cluster() {
    let stage = cluster();
    stage.host("w1", &[("ca", "sha256:other")]);
    // The cluster's own w1 is at another address.
    stage.host("w2", &[("node", "w1"), ("ca", &stage.file("hosts/cp1/ca"))]);
    for has_hash in [true, false] {
        if !has_hash {
            stage.describe(HOSTS);
        }
        for flags in ["", " --serial", " --hosts w1"] {
            stage.refuses("a", &format!("{EXEC}{flags} -- true"), "it is a node of another cluster");
        }
        assert_eq!(reached(&stage), [""; 0]);
        stage.succeeds("a", &format!("{EXEC} --hosts cp1 -- true"));
        assert_eq!(reached(&stage), ["cp1"]);
        stage.refuses("a", "cluster status c.yaml", "are not healthy or do not match the file: w1");
        stage.told();
    }
}

#[test]
fn nothing_runs_on_another_node_than_the_file_means() {
    let stage = cluster();
    stage.describe("- {name: cp1, role: control-plane}\n- {name: w2, ssh: {address: w1}}\n");
    stage.refuses("a", &format!("{EXEC} --hosts w2 -- true"), "the cluster knows it as w1");
    assert_eq!(reached(&stage), [""; 0]);
}

#[test]
fn an_absent_host_is_left_out_unless_it_is_named() {
    let stage = cluster();
    stage.describe(&format!("{HOSTS}- {{name: w2, state: absent}}\n"));
    stage.succeeds("a", &format!("{EXEC} -- true"));
    assert_eq!(reached(&stage), ["cp1", "w1"]);
    stage.succeeds("a", &format!("{EXEC} --hosts w2 -- true"));
    assert_eq!(reached(&stage), ["w2"]);
}

#[test]
fn commands_run_in_an_outage_and_on_hosts_that_are_no_nodes() {
    let stage = cluster();
    stage.describe(&format!("{HOSTS}- {{name: w2}}\n"));
    stage.host("cp1", &[("mute", "")]);
    stage.succeeds("a", &format!("{EXEC} -- true"));
    assert_eq!(reached(&stage), ["cp1", "w1", "w2"]);
    fs::remove_file(stage.path("hosts/w1/ca")).unwrap();
    stage.succeeds("a", &format!("{EXEC} --hosts w1 -- true"));
    stage.host("cp1", &[("off", "")]);
    stage.succeeds("a", &format!("{EXEC} --hosts w1 -- true"));
    assert_eq!(reached(&stage), ["w1", "w1"]);
}

#[test]
fn a_command_that_names_no_file_uses_cluster_yaml() {
    let stage = cluster();
    stage.refuses("a", "cluster status", "cluster.yaml does not exist");
    fs::rename(stage.path("a/c.yaml"), stage.path("a/cluster.yaml")).unwrap();
    stage.succeeds("a", "cluster status");
    stage.told();
    for words in ["-- true", "cluster.yaml -- true", "cluster.yaml true"] {
        stage.succeeds("a", &format!("cluster exec {words}"));
        assert_eq!(stage.told().iter().filter(|line| line.contains("true")).count(), 2, "{words}");
    }
    stage.refuses("a", "cluster exec uptime", "no command was given");
    // The words of a command are not taken for the file.
    for words in ["exec -- true", "patch -- true", "restore abort", "rotate-ca status", "rotate-ca start ca"]
    {
        stage.refuses("b", &format!("cluster {words}"), "cluster.yaml does not exist");
    }
    stage.refuses("a", "cluster rotate-ca other.yaml status", "other.yaml does not exist");
}
