//! Tests machines that a provider creates for a cluster, and the machines of other clusters beside them.

use serde_json::{Value, json};

use super::*;

/// All lines are events, and the last one is the report.
#[test]
fn programs_hear_of_machines_that_come_and_go() {
    let stage = Stage::new();
    let report = |words: &str| {
        let lines = String::from_utf8(stage.run("a", words).stdout).unwrap();
        let events: Vec<Value> = lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        assert!(events.len() > 1 && events.iter().all(|event| event["event"].is_string()), "{lines}");
        events.last().unwrap()["report"].clone()
    };
    let created = report(&format!("{UP} -o json"));
    assert_eq!((&created["result"], &created["changed"]), (&json!("done"), &json!(true)));
    assert_eq!(report("cluster down --yes -o json")["deleted"], json!(["cp1"]));
}

#[test]
fn the_first_api_server_of_a_new_cluster_starts_with_a_key() {
    let stage = Stage::new();
    stage.succeeds("a", UP);
    assert!(stage.file("a/cluster.yaml").contains("\nencryption: true\n"));
    let told = stage.told();
    assert!(place(&told, "firstKey") < place(&told, ": init"), "{told:#?}");
    let configuration = stage.file(&format!("hosts/cp1.{}/configuration", stage.name("a/cluster.yaml")));
    assert!(configuration.contains("/etc/kubernetes/pki/kubewright-encryption.yaml"), "{configuration}");
}

#[test]
fn clusters_of_two_directories_have_nothing_in_common() {
    let stage = Stage::new();
    stage.succeeds("a", UP);
    stage.told();
    stage.succeeds("b", UP);
    let (a, b) = (stage.name("a/cluster.yaml"), stage.name("b/cluster.yaml"));
    assert_ne!(a, b);
    never(&stage.told(), &a);
    stage.succeeds("b", "cluster down --yes");
    never(&stage.told(), &a);
    assert!(
        stage.path(&format!("hosts/cp1.{a}")).exists() && !stage.path(&format!("hosts/cp1.{b}")).exists()
    );
    assert!(!stage.file("b/cluster.yaml").contains("caCertHash"));
}

#[test]
fn a_file_that_was_written_by_hand_keeps_who_makes_further_machines() {
    let stage = Stage::new();
    stage.host("cp1", &[]);
    stage.describe("- name: cp1\n  role: control-plane\n");
    stage.succeeds("a", "cluster apply --yes c.yaml");
    stage.succeeds("a", "cluster up --provider provider --workers 1 --yes c.yaml");
    let name = stage.name("a/c.yaml");
    stage.succeeds("a", "cluster scale --workers 0 --yes c.yaml");
    assert!(!stage.path(&format!("hosts/w1.{name}")).exists());
    // The first host was not made by the provider, and stays.
    assert!(stage.file("a/c.yaml").contains("- name: cp1"));
}

#[test]
fn a_machine_with_a_local_volume_is_deleted_only_if_the_file_accepts_that() {
    let stage = Stage::new();
    stage.succeeds("a", &format!("{UP} --workers 1"));
    let (name, file) = (stage.name("a/cluster.yaml"), stage.file("a/cluster.yaml"));
    stage.host(&format!("cp1.{name}"), &[("volume", "w1")]);
    stage.told();
    for words in ["cluster scale --workers 0", "cluster scale --workers 0 --yes"] {
        stage.refuses("a", words, "drain: {deleteLocalVolumes: true}");
    }
    let told = stage.told();
    never(&told, "drain");
    never(&told, "provider: delete");
    assert_eq!(stage.file("a/cluster.yaml"), file);
    fs::write(stage.path("a/cluster.yaml"), file + "drain: {deleteLocalVolumes: true}\n").unwrap();
    assert!(stage.succeeds("a", "cluster scale --workers 0 --yes").contains("the volume disk"));
    assert!(!stage.path(&format!("hosts/w1.{name}")).exists());
}

#[test]
fn a_new_cluster_gets_the_sizes_of_its_addons_last() {
    let stage = Stage::new();
    stage.describe_in("a", "[]\naddons: [{name: coredns, replicas: 4}]\n");
    stage.succeeds("a", &format!("{UP} --workers 1 c.yaml"));
    let told = stage.told();
    let sized = place(&told, "{\"sizeAddons\":[{\"namespace\":\"kube-system\",\"name\":\"coredns\"");
    assert!(place(&told, ": join") < sized && sized < place(&told, "{\"settle\""), "{told:#?}");
    assert!(stage.succeeds("a", "cluster plan c.yaml").contains("All hosts match the file."));
}

#[test]
fn nothing_is_changed_if_nobody_answers() {
    let stage = Stage::new();
    stage.host("cp1", &[]);
    stage.describe("- name: cp1\n  role: control-plane\n");
    let output = stage.run("a", "cluster apply c.yaml");
    let (result, said) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(said.contains("Do this? [y/N]: error[cluster.not-confirmed]: nobody answered"), "{said}");
    assert!(said.contains("--yes") && !result.contains("[y/N]"), "{said}{result}");
    assert_eq!(output.status.code(), Some(7));
    stage.refuses("a", "cluster apply -o json c.yaml", "cluster.not-confirmed");
    never(&stage.told(), " init ");
}

#[test]
fn machines_that_exist_are_no_part_of_a_new_cluster() {
    let stage = Stage::new();
    // This provider lists the same machine for every cluster.
    let provider = "#!/bin/sh\necho \"$1\" >>\"${0%/*}/log\"\necho '{\"machines\":[{\"name\":\"cp1\",\"ssh\":{\"address\":\"x\"}}]}'\n";
    fs::write(stage.path("provider"), provider).unwrap();
    stage.refuses("a", UP, "provider has machines already, although this cluster is a new one: cp1");
    assert_eq!(stage.told(), ["list"]);
    assert!(!stage.path("a/cluster.yaml").exists());
}

#[test]
fn no_machine_is_created_that_cannot_become_a_node() {
    let stage = Stage::new();
    stage.refuses("a", &format!("{UP} --zone eu_west"), "\"eu_west-cp1\" cannot be the name of a node");
    stage.refuses("a", &format!("{UP} --zone a --region a/b"), "\"a/b\" cannot be the value of a label");
    assert_eq!(stage.told(), [""; 0]);
    assert!(!stage.path("a/cluster.yaml").exists());
}

#[test]
fn an_interrupted_up_goes_on_with_its_own_machines() {
    let stage = Stage::new();
    fs::write(stage.path("kills"), "").unwrap();
    assert_eq!(stage.run("a", UP).status.code(), None);
    let name = stage.name("a/cluster.yaml");
    assert!(stage.path(&format!("hosts/cp1.{name}")).exists());
    stage.told();
    stage.succeeds("a", UP);
    never(&stage.told(), "provider: create");
    assert_eq!(stage.name("a/cluster.yaml"), name);
    // An interrupted run for a further zone resumes as well.
    fs::write(stage.path("kills"), "").unwrap();
    let further = "cluster up --zone b --workers 1 --yes";
    assert_eq!(stage.run("a", further).status.code(), None);
    assert!(stage.file("a/cluster.yaml").contains("- name: b-w1\n  state: absent"));
    stage.succeeds("a", "cluster apply --yes cluster.yaml");
    stage.succeeds("a", further);
    assert!(!stage.file("a/cluster.yaml").contains("  state: absent"));
    // Machines that were never nodes can be deleted.
    fs::write(stage.path("kills"), "").unwrap();
    assert_eq!(stage.run("b", UP).status.code(), None);
    stage.succeeds("b", "cluster down --yes");
    assert!(!stage.path(&format!("hosts/cp1.{}", stage.name("b/cluster.yaml"))).exists());
}

/// A cluster with a zone that a colleague has added, so that this copy of the file does not name it.
fn with_older_file() -> (Stage, String) {
    let stage = Stage::new();
    stage.succeeds("a", UP);
    let older = stage.file("a/cluster.yaml");
    stage.succeeds("a", "cluster up --zone b --workers 1 --yes");
    fs::write(stage.path("a/cluster.yaml"), older).unwrap();
    let name = stage.name("a/cluster.yaml");
    stage.told();
    (stage, name)
}

#[test]
fn a_node_that_the_file_does_not_name_is_drained_before_it_is_deleted() {
    let (stage, name) = with_older_file();
    let said = stage.succeeds("a", "cluster down --zone b --yes");
    assert!(said.contains("cluster.yaml does not name: b-w1"), "{said}");
    let told = stage.told();
    let steps = [
        r#"drainNode":{"node":"b-w1""#,
        &format!("b-w1.{name}: reset"),
        r#"removeNode":{"node":"b-w1""#,
        "provider: delete",
    ];
    let places = steps.map(|step| place(&told, step));
    assert!(places.is_sorted(), "{told:#?}");
}

#[test]
fn whoever_cannot_be_asked_whether_it_is_a_node_is_not_deleted() {
    let (stage, name) = with_older_file();
    fs::rename(stage.path(&format!("hosts/b-w1.{name}")), stage.path("away")).unwrap();
    for words in
        ["cluster down --zone b --yes", "cluster scale --zone b --workers 0 --yes", "cluster down --yes"]
    {
        stage.refuses("a", words, "kubewright node remove b-w1");
        never(&stage.told(), "provider: delete");
    }
}

#[test]
fn a_node_of_another_cluster_is_neither_adopted_nor_deleted() {
    let (stage, name) = with_older_file();
    stage.host(&format!("b-w1.{name}"), &[("ca", "sha256:other")]);
    stage.refuses(
        "a",
        "cluster up --zone b --workers 1 --yes",
        "b-w1: another cluster has a machine of this name",
    );
    assert!(!stage.file("a/cluster.yaml").contains("b-w1"));
    for words in ["cluster down --zone b --yes", "cluster down --yes"] {
        let said = stage.succeeds("a", words);
        assert!(said.contains("These are of another cluster, and stay: b-w1"), "{said}");
    }
    let told = stage.told();
    never(&told, "reset");
    assert_eq!(told.iter().filter(|line| line.contains("provider: delete")).count(), 1, "{told:#?}");
    assert!(stage.path(&format!("hosts/b-w1.{name}")).exists());
}

/// Returns two clusters as the first releases created them: with the same name at the provider, and nothing in their
/// files that distinguishes them.
fn with_shared_name() -> Stage {
    let stage = Stage::new();
    for (directory, zone) in [("a", "a"), ("b", "b")] {
        stage.describe_in(directory, "[]\nprovider: {program: provider, cluster: cluster}\n");
        stage.succeeds(directory, &format!("cluster up --zone {zone} --workers 1 --yes c.yaml"));
        let file = stage.file(&format!("{directory}/c.yaml"));
        let old = file.lines().filter(|line| !line.starts_with("caCertHash")).collect::<Vec<_>>();
        fs::write(stage.path(directory).join("c.yaml"), old.join("\n") + "\n").unwrap();
    }
    stage.told();
    stage
}

#[test]
fn clusters_that_share_a_name_at_their_provider_leave_each_other_alone() {
    let stage = with_shared_name();
    stage.refuses("a", "cluster up --zone b --workers 1 --yes c.yaml", "another cluster has a machine");
    let said = stage.succeeds("a", "cluster scale --zone b --workers 0 --yes c.yaml");
    assert!(!said.contains("gone"), "{said}");
    let told = stage.told();
    for words in ["provider: create", "provider: delete", "reset", "drain"] {
        never(&told, words);
    }
    let said = stage.succeeds("a", "cluster down --yes c.yaml");
    assert!(said.contains("These are of another cluster, and stay: b-cp1, b-w1"), "{said}");
    assert!(
        stage.path("hosts/b-cp1.cluster/node").exists() && stage.path("hosts/b-w1.cluster/node").exists()
    );
    assert!(!stage.path("hosts/a-cp1.cluster").exists() && !stage.path("hosts/a-w1.cluster").exists());
    stage.succeeds("b", "cluster down --yes c.yaml");
    assert!(!stage.path("hosts/b-cp1.cluster").exists());
}

#[test]
fn a_machine_of_which_nobody_knows_whose_it_is_has_to_be_confirmed() {
    let stage = with_shared_name();
    // Someone else is still joining the machine, or it was never a node.
    for name in ["node", "ca"] {
        fs::remove_file(stage.path("hosts/b-w1.cluster").join(name)).unwrap();
    }
    let down = "cluster down --yes c.yaml";
    for words in [down, "cluster up --zone b --workers 1 --yes c.yaml"] {
        stage.refuses(
            "a",
            words,
            "b-w1: the file does not name it, and it is no node (machine id b-w1.cluster)",
        );
    }
    stage.refuses("a", "cluster down --yes --except b-w2 c.yaml", "lists no machine b-w2");
    never(&stage.told(), "provider: delete");
    // The user declares that the machine belongs to the other cluster.
    let file = stage.file("a/c.yaml");
    stage.succeeds("a", "cluster down --yes --except b-w1 c.yaml");
    assert!(stage.path("hosts/b-w1.cluster").exists());
    // The user confirms that the machine belongs to this cluster, by adding the suggested lines to the file.
    let stage = with_shared_name();
    fs::remove_file(stage.path("hosts/b-w1.cluster/node")).unwrap();
    let said = text(&stage.run("a", down));
    let lines =
        said.split_once("- name: b-w1\n").unwrap().1.lines().map(|line| format!("  {}\n", line.trim()));
    let confirmed = file.replace("hosts:\n", &format!("hosts:\n- name: b-w1\n{}", lines.collect::<String>()));
    fs::write(stage.path("a/c.yaml"), confirmed).unwrap();
    stage.succeeds("a", down);
    assert!(!stage.path("hosts/b-w1.cluster").exists() && stage.path("hosts/b-cp1.cluster").exists());
}

#[test]
fn a_file_that_was_copied_for_another_cluster_adopts_nothing() {
    let stage = Stage::new();
    stage.succeeds("a", UP);
    let name = stage.name("a/cluster.yaml");
    stage.describe_in("b", &format!("[]\nprovider: {{program: provider, cluster: {name}}}\n"));
    stage.told();
    stage.refuses("b", "cluster up --yes c.yaml", "cp1");
    let told = stage.told();
    never(&told, "provider: create");
    assert!(!stage.file("b/c.yaml").contains("cp1"));
}

/// Returns a cluster with a control-plane node that was set up by hand, and a worker from a provider.
fn with_own_control_plane() -> Stage {
    let stage = Stage::new();
    stage.host("cp1", &[]);
    stage.describe("- name: cp1\n  role: control-plane\n");
    stage.succeeds("a", "cluster apply --yes c.yaml");
    stage.succeeds("a", "cluster up --provider provider --workers 1 --yes c.yaml");
    stage.told();
    stage
}

#[test]
fn a_cluster_lives_on_if_its_control_plane_is_not_of_the_provider() {
    let stage = with_own_control_plane();
    stage.succeeds("a", "cluster down --yes c.yaml");
    let told = stage.told();
    let places = [r#"drainNode":{"node":"w1""#, r#"removeNode":{"node":"w1""#, "provider: delete"]
        .map(|step| place(&told, step));
    assert!(places.is_sorted(), "{told:#?}");
    assert!(stage.file("a/c.yaml").contains("- name: cp1") && stage.path("hosts/cp1/node").exists());
}

#[test]
fn a_variable_that_is_not_set_does_not_mean_everything() {
    let stage = Stage::new();
    stage.succeeds("a", &format!("{UP} --zone a"));
    stage.told();
    for (words, flag) in [
        ("cluster down --yes --zone=", "--zone"),
        ("cluster drift --revert --yes --only= cluster.yaml", "--only"),
        ("cluster exec --hosts= cluster.yaml -- halt", "--hosts"),
    ] {
        stage.refuses("a", words, &format!("{flag} has no value"));
    }
    assert_eq!(stage.told(), [""; 0]);
}

#[test]
fn an_older_file_ends_no_cluster_that_has_another_control_plane_node() {
    let stage = Stage::new();
    stage.succeeds("a", UP);
    let ca = stage.file(&format!("hosts/cp1.{}/ca", stage.name("a/cluster.yaml")));
    stage.host("cp2", &[("node", "cp2"), ("control-plane", ""), ("ca", &ca)]);
    stage.refuses("a", "cluster down --yes", "first: kubewright node remove cp2");
    never(&stage.told(), "provider: delete");
    // The other control-plane node has left the cluster.
    fs::remove_dir_all(stage.path("hosts/cp2")).unwrap();
    stage.succeeds("a", "cluster down --yes");
}

#[test]
fn a_cluster_that_cannot_be_asked_ends_only_if_somebody_gives_it_up() {
    const REASON: &str = "its API server is unreachable on cp1";
    let stage = Stage::new();
    stage.succeeds("a", UP);
    let host = format!("cp1.{}", stage.name("a/cluster.yaml"));
    stage.host(&host, &[("mute", "")]);
    stage.refuses("a", "cluster down --yes", REASON);
    let path = stage.path("hosts").join(&host);
    fs::rename(&path, stage.path("away")).unwrap();
    stage.refuses("a", "cluster down --yes", REASON);
    never(&stage.told(), "provider: delete");
    fs::rename(stage.path("away"), &path).unwrap();
    stage.succeeds("a", "cluster down --yes --allow-quorum-loss");
    assert!(!path.exists());
}

#[test]
fn no_node_is_deleted_undrained_because_its_control_plane_is_silent() {
    let stage = with_own_control_plane();
    fs::rename(stage.path("hosts/cp1"), stage.path("away")).unwrap();
    stage.refuses("a", "cluster down --yes c.yaml", "No route to host");
    never(&stage.told(), "provider: delete");
    // The control-plane node is gone for good.
    let file = stage.file("a/c.yaml").replace("- name: cp1\n  role: control-plane\n", "");
    fs::write(stage.path("a/c.yaml"), file).unwrap();
    stage.succeeds("a", "cluster down --yes c.yaml");
    place(&stage.told(), "provider: delete");
}

#[test]
fn an_older_file_takes_no_labels_away_by_the_way() {
    let stage = Stage::new();
    stage.succeeds("a", &format!("{UP} --workers 2"));
    let older = stage.file("a/cluster.yaml");
    let newer = older.replace("- name: w1\n", "- name: w1\n  labels: {disk: ssd}\n");
    fs::write(stage.path("a/cluster.yaml"), newer).unwrap();
    stage.succeeds("a", "cluster apply --yes cluster.yaml");
    fs::write(stage.path("a/cluster.yaml"), older).unwrap();
    stage.told();
    for words in ["cluster scale --workers 3 --yes", "cluster scale --workers 1 --yes"] {
        stage.refuses("a", words, "other changes that were not applied yet, for w1");
    }
    let told = stage.told();
    never(&told, "{\"mark\"");
    never(&told, "provider: delete");
}

#[test]
fn changes_of_the_file_stay_that_are_made_while_machines_are_created() {
    let stage = Stage::new();
    // Another run creates a further zone of the same new cluster.
    let other_zone = "printf -- '- name: c-w1\\n  state: absent\\n' >>cluster.yaml\n";
    fs::write(stage.path("on-create"), other_zone).unwrap();
    stage.succeeds("a", UP);
    assert!(stage.file("a/cluster.yaml").contains("- name: c-w1\n  state: absent\n"));
    let further = "cluster up --zone b --workers 1 --yes";
    fs::write(stage.path("on-create"), "echo '# meanwhile' >>cluster.yaml\n").unwrap();
    stage.succeeds("a", further);
    let file = stage.file("a/cluster.yaml");
    assert!(file.contains("# meanwhile\n") && file.contains("- name: b-w1\n"), "{file}");
    // If the file changes before machines are created, the command fails and can be run again.
    stage.told();
    for (directory, words) in [("a", "cluster up --zone d --workers 1 --yes"), ("b", UP)] {
        fs::write(stage.path("on-list"), "echo '# before' >>cluster.yaml\n").unwrap();
        stage.refuses(directory, words, "cluster.yaml has changed meanwhile");
        assert!(stage.file(&format!("{directory}/cluster.yaml")).ends_with("# before\n"));
    }
    never(&stage.told(), "provider: create");
}

#[test]
fn workers_are_counted_whatever_their_numbers_are() {
    let stage = Stage::new();
    stage.succeeds("a", &format!("{UP} --workers 3"));
    let name = stage.name("a/cluster.yaml");
    // A worker was removed by hand.
    fs::remove_dir_all(stage.path(&format!("hosts/w2.{name}"))).unwrap();
    fs::remove_file(stage.path("clusters").join(&name).join("w2")).unwrap();
    let file = stage.file("a/cluster.yaml");
    let lines = file.split_inclusive("\n- ").filter(|lines| !lines.starts_with("name: w2\n"));
    fs::write(stage.path("a/cluster.yaml"), lines.collect::<String>()).unwrap();
    stage.told();
    stage.succeeds("a", "cluster scale --workers 2 --yes");
    let told = stage.told();
    never(&told, "provider: create");
    never(&told, "provider: delete");
    stage.succeeds("a", "cluster scale --workers 3 --yes");
    assert!(stage.path(&format!("hosts/w2.{name}/node")).exists());
}

#[test]
fn a_machine_that_was_renamed_at_its_provider_is_no_second_one() {
    let stage = Stage::new();
    stage.succeeds("a", &format!("{UP} --workers 1"));
    let machines = stage.path("clusters").join(stage.name("a/cluster.yaml"));
    let machine = fs::read_to_string(machines.join("w1")).unwrap().replace("\"w1\"", "\"w1-new\"");
    fs::write(machines.join("w1-new"), machine).unwrap();
    fs::remove_file(machines.join("w1")).unwrap();
    stage.told();
    for words in ["cluster scale --workers 0 --yes", "cluster up --workers 1 --yes", "cluster down --yes"] {
        let said = text(&stage.run("a", words));
        assert!(said.contains("w1-new: the file calls it w1; give it this name"), "{words}: {said}");
        assert!(!said.contains("- name: w1-new"), "{words}: {said}");
    }
    let told = stage.told();
    never(&told, "provider: create");
    never(&told, "provider: delete");
}

#[test]
fn a_machine_is_known_by_what_its_group_says_also_if_it_is_off() {
    let stage = Stage::new();
    stage.succeeds("a", &format!("{UP} --workers 1"));
    let name = stage.name("a/cluster.yaml");
    let machine = stage.path("clusters").join(&name).join("w1");
    let behind = fs::read_to_string(&machine).unwrap().replace("\"ssh\":{", "\"ssh\":{\"port\":2222,");
    fs::write(machine, behind).unwrap();
    let file = stage.file("a/cluster.yaml").replace("- name: w1\n", "- name: w1\n  group: g\n");
    fs::write(stage.path("a/cluster.yaml"), file + "groups: {g: {ssh: {port: 2222}}}\n").unwrap();
    fs::rename(stage.path(&format!("hosts/w1.{name}")), stage.path("away")).unwrap();
    stage.succeeds("a", "cluster down --yes");
}

#[test]
fn a_machine_that_has_only_the_name_of_one_that_was_never_made_is_not_deleted() {
    let stage = with_shared_name();
    let file = stage.file("a/c.yaml").replace("hosts:\n", "hosts:\n- name: w3\n  state: absent\n");
    fs::write(stage.path("a/c.yaml"), file).unwrap();
    let theirs = "{\"name\":\"w3\",\"role\":\"worker\",\"ssh\":{\"address\":\"w3.cluster\"}}";
    fs::write(stage.path("clusters/cluster/w3"), theirs).unwrap();
    stage.refuses("a", "cluster down --yes c.yaml", "w3: it cannot be compared");
    never(&stage.told(), "provider: delete");
}

#[test]
fn a_host_that_has_only_the_name_of_a_machine_is_not_wiped() {
    let stage = Stage::new();
    stage.succeeds("a", &format!("{UP} --workers 1"));
    let name = stage.name("a/cluster.yaml");
    // The file's w1 is a different machine than the provider's.
    stage.host("mine", &[("node", "w1"), ("ca", &stage.file(&format!("hosts/w1.{name}/ca")))]);
    let file = stage.file("a/cluster.yaml").replace(&format!("w1.{name}"), "mine");
    fs::write(stage.path("a/cluster.yaml"), file).unwrap();
    stage.told();
    stage.refuses(
        "a",
        "cluster scale --workers 0 --yes",
        "the file names another machine than the provider does",
    );
    let told = stage.told();
    never(&told, "reset");
    never(&told, "provider: delete");
}
