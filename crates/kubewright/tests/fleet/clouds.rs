//! Tests how the variables of `kube-up.sh` choose the modules for AWS and GCE. `campaign cloud-modules` runs their script.

use serde_json::{Value, json};

use super::*;

const ON_AWS: &str = "MULTIZONE=true KUBERNETES_PROVIDER=aws NUM_NODES=3";
const FURTHER: &str = "KUBE_USE_EXISTING_MASTER=true KUBE_AWS_ZONE=us-west-2b";

/// Returns the name, region and subnet of each machine that the provider would be asked for.
fn planned(stage: &Stage, variables: &str) -> Vec<String> {
    let output = stage.run("a", &format!("{variables} cluster up --dry-run -o json"));
    assert!(output.status.success(), "{}", text(&output));
    let last: Value =
        serde_json::Deserializer::from_slice(&output.stdout).into_iter().last().unwrap().unwrap();
    let machines = last.get("report").unwrap_or(&last)["request"]["machines"].as_array().unwrap();
    machines
        .iter()
        .map(|it| ["name", "region", "subnet"].map(|field| it[field].as_str().unwrap()).join(" "))
        .collect()
}

/// Begins a cluster on AWS, and returns the path of its script. The script refuses, because the stage has no OpenTofu.
fn begun(stage: &Stage) -> PathBuf {
    stand_in::write(&stage.path("tofu"), "#!/bin/sh\nexit 1\n").unwrap();
    stage.refuses(
        "a",
        &format!("{ON_AWS} KUBE_AWS_ZONE=us-west-2a cluster up --yes"),
        ".aws/provider list` refused",
    );
    stage.path(&format!("a/{}.aws/provider", stage.name("a/cluster.yaml")))
}

#[test]
fn the_first_zone_is_planned_for_aws_and_gce() {
    let stage = Stage::new();
    for (variables, zone, region) in [
        ("KUBERNETES_PROVIDER=aws KUBE_AWS_ZONE", "us-west-2a", "us-west-2"),
        ("KUBERNETES_PROVIDER=gce KUBE_GCE_ZONE", "us-central1-a", "us-central1"),
    ] {
        let variables = format!("MULTIZONE=true NUM_NODES=3 {variables}={zone}");
        let expected = ["cp1", "w1", "w2", "w3"].map(|name| format!("{zone}-{name} {region} 172.20.0.0/24"));
        assert_eq!(planned(&stage, &variables), expected);
        stage.refuses(
            "a",
            &format!("{variables} KUBE_SUBNET_CIDR=nonsense cluster up --yes"),
            "\"nonsense\" is not",
        );
        stage.refuses(
            "a",
            &format!("{variables} KUBE_USE_EXISTING_MASTER=true cluster up --yes"),
            "no control plane yet",
        );
    }
    assert_eq!(fs::read_dir(stage.path("a")).unwrap().count(), 0);
}

#[test]
fn a_further_zone_on_aws_needs_a_free_subnet_and_the_address_of_the_control_plane() {
    let stage = Stage::new();
    let script = begun(&stage);
    let first = json!({ "name": "us-west-2a-cp1", "role": "control-plane", "zone": "us-west-2a", "region": "us-west-2",
        "subnet": "172.20.0.0/24", "internalAddress": "172.20.0.9" });
    stand_in::write(
        &script,
        &format!("#!/bin/sh\n[ $1 = list ] && echo '{}'\n", json!({ "machines": [first] })),
    )
    .unwrap();
    fs::write(stage.path("a/cluster.yaml"), stage.file("a/cluster.yaml").replace("  state: absent\n", ""))
        .unwrap();
    for (variables, reason) in [
        ("MASTER_INTERNAL_IP=172.20.0.9", "needs a subnet of its own"),
        (
            "MASTER_INTERNAL_IP=172.20.0.9 KUBE_SUBNET_CIDR=172.20.0.0/23",
            "overlaps 172.20.0.0/24 of zone us-west-2a",
        ),
        ("KUBE_SUBNET_CIDR=172.20.1.0/24", "set MASTER_INTERNAL_IP=172.20.0.9"),
        (
            "MASTER_INTERNAL_IP=172.20.1.9 KUBE_SUBNET_CIDR=172.20.1.0/24",
            "is not the internal address of a control-plane node",
        ),
    ] {
        for flag in ["--dry-run", "--yes"] {
            stage.refuses("a", &format!("{ON_AWS} {FURTHER} {variables} cluster up {flag}"), reason);
        }
    }
    let variables =
        format!("{ON_AWS} {FURTHER} MASTER_INTERNAL_IP=172.20.0.9 KUBE_SUBNET_CIDR=172.20.1.0/24");
    assert_eq!(
        planned(&stage, &variables),
        ["w1", "w2", "w3"].map(|name| format!("us-west-2b-{name} us-west-2 172.20.1.0/24"))
    );
}

#[test]
fn a_new_cluster_gets_its_own_module_and_the_add_ons_of_its_provider() {
    let stage = Stage::new();
    let script = begun(&stage);
    let directory = script.parent().unwrap();
    assert_eq!(fs::metadata(directory).unwrap().permissions().mode() & 0o777, 0o700);
    assert!(fs::read_to_string(directory.join("main.tf")).unwrap().contains("aws_instance"));
    assert!(fs::read_to_string(directory.join(".gitignore")).unwrap().contains("*.tfstate"));
    let settings = json!({ "manifests": [{ "name": "controller", "from": directory.canonicalize().unwrap().join("controller.yaml") }] });
    fs::write(directory.join("controller.yaml"), "{apiVersion: v1, kind: Namespace, metadata: {name: a}}\n")
        .unwrap();
    stand_in::write(&script, &format!("#!/bin/sh\nprovider $1 | sed 's|}}$|,\"settings\":{settings}}}|'\n"))
        .unwrap();
    // The script is found from any directory, and is not written again. The stage's hosts cannot install add-ons.
    stage.run("b", "cluster up --zone us-west-2a --yes ../a/cluster.yaml");
    let (file, name) = (stage.file("a/cluster.yaml"), stage.name("a/cluster.yaml"));
    assert!(file.contains(&format!("from: {name}.aws/controller.yaml\n")), "{file}");
    assert!(file.contains(&format!("program: ./{name}.aws/provider\n")), "{file}");
}

#[test]
fn a_file_that_names_a_program_aws_keeps_it() {
    let stage = Stage::new();
    fs::copy(stage.path("provider"), stage.path("aws")).unwrap();
    stage.describe_in("a", "[]\nprovider: {program: aws, cluster: old}\n");
    stage.succeeds("a", "KUBERNETES_PROVIDER=aws KUBE_SUBNET_CIDR=subnet-7 cluster up --zone a --yes c.yaml");
    place(&stage.told(), "\"subnet\":\"subnet-7\"");
    stage.refuses(
        "a",
        "KUBE_USE_EXISTING_MASTER=true cluster down --zone a --yes c.yaml",
        "the control plane is to stay",
    );
    stage.succeeds("a", "cluster down --zone a --yes c.yaml");
}
