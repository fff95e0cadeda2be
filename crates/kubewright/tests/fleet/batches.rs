//! Tests machines that are created, and hosts that join, in batches.

use std::fs;

use serde_json::Value;

use super::{Stage, UP, never, place, text};

const IN_PAIRS: &str = "--batch-size 2 --batch-pause 0s";

/// Returns the requests for machines, as `cp1,w1`, and a `+` for each join, in their order.
fn course(told: &[String]) -> String {
    let step = |line: &String| match line.strip_prefix("provider: create ") {
        Some(request) => {
            let request: Value = serde_json::from_str(request).unwrap();
            let names = request["machines"].as_array().unwrap().iter().map(|it| it["name"].as_str().unwrap());
            Some(names.collect::<Vec<_>>().join(","))
        }
        None => line.contains(": join ").then(|| "+".to_owned()),
    };
    told.iter().filter_map(step).collect::<Vec<_>>().join(" ")
}

#[test]
fn a_batch_joins_before_the_next_is_created() {
    let stage = Stage::new();
    let lines =
        String::from_utf8(stage.run("a", &format!("{UP} --workers 4 {IN_PAIRS} -o json")).stdout).unwrap();
    assert_eq!(course(&stage.told()), "cp1,w1 + w2,w3 + + w4 +", "{lines}");
    let events = lines.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let reports: Vec<Value> = events.filter(|event| event["event"] == "report").collect();
    assert_eq!(reports.len(), 1, "{lines}");
    assert_eq!(reports[0]["report"]["done"].as_array().unwrap().len(), 6, "{lines}");
    // The existing workers take no room in a batch.
    stage.succeeds("a", &format!("cluster scale --workers 7 --yes {IN_PAIRS}"));
    assert_eq!(course(&stage.told()), "w5,w6 + + w7 +");
    assert!(stage.succeeds("a", "cluster plan cluster.yaml").contains("All hosts match the file"));
}

#[test]
fn what_a_provider_refuses_is_asked_for_again_after_the_pause() {
    let stage = Stage::new();
    fs::write(stage.path("quota"), "3").unwrap();
    let up = format!("{UP} --workers 4 {IN_PAIRS}");
    let output = stage.run("a", &up);
    let said = text(&output);
    assert_eq!(output.status.code(), Some(10), "{said}");
    assert!(said.contains("machines left to add (2): `provider create` failed: quota exceeded"), "{said}");
    assert_eq!(course(&stage.told()), "cp1,w1 + w2,w3 + w3,w4 w3,w4 w3,w4 w3,w4");
    assert!(stage.file("a/cluster.yaml").contains("- name: w3\n  state: absent"));
    fs::remove_file(stage.path("quota")).unwrap();
    stage.succeeds("a", &up);
    assert_eq!(course(&stage.told()), "w3,w4 + +");
    assert!(!stage.file("a/cluster.yaml").contains("  state: absent"));
}

#[test]
fn no_cluster_is_created_before_all_its_control_plane_machines_exist() {
    let stage = Stage::new();
    fs::write(stage.path("quota"), "2").unwrap();
    let output = stage.run("a", &format!("{UP} --control-planes 3 {IN_PAIRS}"));
    assert_eq!(output.status.code(), Some(10), "{}", text(&output));
    let told = stage.told();
    assert_eq!(course(&told), "cp1,cp2,cp3 cp3 cp3 cp3 cp3");
    never(&told, ": init");
}

#[test]
fn the_pod_range_of_a_new_cluster_has_to_fit_all_batches() {
    let stage = Stage::new();
    let said = text(&stage.run("a", &format!("{UP} --workers 256 {IN_PAIRS}")));
    for expected in
        ["warning: the Pod range 10.244.0.0/16 has a /24 for only 256 of 257", "podSubnet of /15 or larger"]
    {
        assert!(said.contains(expected), "{expected} in {said}");
    }
    let told = stage.told();
    assert_eq!(course(&told), "cp1,w1");
    never(&told, ": init");
    // A file that was written beforehand is refused before any machine is created.
    stage.describe_in("b", "[]\nnetwork: flannel\n");
    stage.refuses("b", &format!("{UP} --workers 256 c.yaml"), "podSubnet of /15 or larger");
    never(&stage.told(), "provider: create");
}

#[test]
fn hosts_of_a_file_join_in_batches() {
    let stage = Stage::new();
    ["cp1", "w1", "w2", "w3"].iter().for_each(|host| stage.host(host, &[]));
    stage.describe(
        "- {name: cp1, role: control-plane}\n- {name: w1}\n- {name: w2}\n- {name: w3}\nnetwork: flannel\n",
    );
    for flags in ["--batch-size 0", "--batch-size=-1", "--batch-pause 1s"] {
        stage.refuses("a", &format!("cluster apply --yes c.yaml {flags}"), "a --batch-size of at least 1");
    }
    let said = stage.succeeds("a", &format!("cluster apply --yes c.yaml {IN_PAIRS}"));
    let (first, second) = said.split_once("w3   the next batch starts in 0s").unwrap();
    assert_eq!(
        [first, second].map(|part| part.matches("Services and DNS: passed").count()),
        [3, 1],
        "{said}"
    );
    let told = stage.told();
    assert!(
        ["w1", "w2"].iter().all(|host| place(&told, &format!("{host}: join")) < place(&told, "w3: join"))
    );
}
