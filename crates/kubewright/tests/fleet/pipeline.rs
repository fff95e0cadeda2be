//! What a CI job runs: `plan --offline`, `plan --exit-code`, and plans in a checkout that lacks the secrets.

use std::fs;

use super::{Stage, text};

const OFFLINE: &str = "cluster plan c.yaml --offline";
const EXIT_CODE: &str = "cluster plan c.yaml --exit-code";
const HOST: &str = "- {name: cp1, role: control-plane}\n";
const SECRETS: &str = "registries: registries.yaml\nhttpProxy: {url: 'http://ann@127.0.0.1:3128', passwordFile: proxy-password}\n\
    backup: {to: 's3://backups/prod', key: backup.key, credentials: s3.env}\n";

#[track_caller]
fn exits(stage: &Stage, words: &str, status: i32, expected: &str) -> String {
    let output = stage.run("a", words);
    let said = text(&output);
    assert!(
        output.status.code() == Some(status) && said.contains(expected),
        "{words}: {}: {said}",
        output.status
    );
    said
}

fn with_argument(name: &str) -> String {
    format!(
        "{HOST}kubeadm:\n- apiVersion: kubeadm.k8s.io/v1beta4\n  kind: ClusterConfiguration\n  \
         apiServer: {{extraArgs: [{{name: {name}, value: 1h}}]}}\n"
    )
}

#[test]
fn offline_needs_neither_hosts_nor_secrets_nor_bundles() {
    let stage = Stage::new();
    stage.host("cp1", &[]);
    stage.describe(&format!("{}{SECRETS}hardened: true\nbundle: k.bundle\n", with_argument("event-ttl")));
    let said = exits(&stage, OFFLINE, 0, "c.yaml is valid. No host was contacted.");
    for field in ["backup.key", "backup.credentials", "httpProxy.passwordFile", "registries", "bundle"] {
        assert!(said.contains(&format!("{field} is not compared")), "{field} in {said}");
    }
    exits(&stage, &format!("{OFFLINE} -o json"), 0, "ClusterFileCheck");
    assert!(!stage.path("hosts/cp1/socket").exists());
    exits(&stage, &format!("{OFFLINE} --exit-code"), 3, "leave out --exit-code");
}

#[test]
fn offline_finds_mistakes_in_the_file_and_in_what_it_names() {
    let stage = Stage::new();
    let check = |file: &str, expected: &str| {
        stage.describe(file);
        exits(&stage, OFFLINE, 3, expected);
    };
    check(&format!("{HOST}hardend: true\n"), "hardend");
    check(&with_argument("event-tll"), "the argument event-tll");
    check(
        "- {name: cp1, role: control-plane, kubeletExtraArgs: [{name: max-pod, value: '9'}]}\n",
        "the argument max-pod",
    );
    check(&format!("{HOST}manifests: [{{name: a, from: lost.yaml}}]\n"), "lost.yaml");
    check(&format!("{HOST}network: lost.yaml\n"), "is neither a file nor");
    check(&format!("{HOST}- {{name: w1, ssh: {{address: cp1}}}}\n"), "cp1 and w1 have the same SSH address");
    check(&format!("{HOST}drain: {{waitFor: [./lost]}}\n"), "drain.waitFor names");
    fs::write(stage.path("a/tokens.csv"), "a,b,c\n").unwrap();
    check(
        &format!("{HOST}files: [{{from: tokens.csv, flag: token-aut-file}}]\n"),
        "the argument token-aut-file",
    );
    fs::write(stage.path("a/registries.yaml"), "a: [").unwrap();
    check(&format!("{HOST}registries: registries.yaml\n"), "registries.yaml:");
    fs::write(stage.path("a/map.yaml"), "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n").unwrap();
    stage.describe(&format!("{HOST}manifests: [{{name: a, from: map.yaml}}, {{name: b, from: map.yaml}}]\n"));
    stage.refuses("a", OFFLINE, "stands twice");
}

#[test]
fn a_misspelt_argument_in_a_patch_is_refused_with_and_without_hosts() {
    let stage = Stage::new();
    stage.host("cp1", &[]);
    stage.describe("- {name: cp1, role: control-plane, patches: patches}\n");
    fs::create_dir(stage.path("a/patches")).unwrap();
    let patch = |name: &str| {
        let patch =
            format!(r#"[{{"op": "add", "path": "/spec/containers/0/command/-", "value": "--{name}=1h"}}]"#);
        fs::write(stage.path("a/patches/kube-apiserver+json.json"), patch).unwrap();
    };
    for words in [OFFLINE, "cluster plan c.yaml"] {
        patch("event-tll");
        exits(&stage, words, 3, "kube-apiserver would not start: the patch has the argument event-tll");
        patch("event-ttl");
        stage.succeeds("a", words);
    }
}

#[test]
fn offline_finds_a_misspelt_field_in_a_patch() {
    let stage = Stage::new();
    stage.describe("- {name: cp1, role: control-plane, patches: patches}\n");
    fs::create_dir(stage.path("a/patches")).unwrap();
    let needs_manifest = r#"[{"op": "remove", "path": "/spec/containers/0/livenessProbe"}]"#;
    fs::write(stage.path("a/patches/etcd+json.json"), needs_manifest).unwrap();
    for (target, wrong, right) in [
        ("kubeletconfiguration", "maxPod: 3", "maxPods: 3"),
        (
            "etcd",
            "spec: {containers: [{name: etcd, resource: {}}]}",
            "spec: {containers: [{name: etcd, resources: {}}]}",
        ),
    ] {
        let file = format!("{target}+strategic.yaml");
        fs::write(stage.path("a/patches").join(&file), wrong).unwrap();
        exits(&stage, OFFLINE, 3, &file);
        fs::write(stage.path("a/patches").join(&file), right).unwrap();
        stage.succeeds("a", OFFLINE);
    }
}

#[test]
fn the_exit_code_is_0_only_if_all_was_compared_and_nothing_differs() {
    let stage = Stage::new();
    stage.host("cp1", &[]);
    stage.describe(HOST);
    exits(&stage, EXIT_CODE, 11, "cluster.differs");
    stage.succeeds("a", "cluster apply --yes c.yaml");
    stage.succeeds("a", EXIT_CODE);
    stage.describe("- {name: cp1, role: control-plane, labels: {disk: ssd}}\n");
    exits(&stage, EXIT_CODE, 11, "disk");
    exits(&stage, "cluster plan c.yaml", 0, "disk");
    let said = exits(&stage, "cluster drift c.yaml", 0, "disk");
    assert!(said.starts_with("The cluster differs from the file"), "{said}");
    stage.describe(&format!("{HOST}registries: registries.yaml\n"));
    exits(&stage, EXIT_CODE, 9, "registries is not compared");
    exits(&stage, "cluster plan c.yaml", 0, "registries is not compared");
}

#[test]
fn drift_works_if_a_named_file_is_missing_and_says_what_it_has_left_out() {
    let stage = Stage::new();
    stage.host("cp1", &[("node", "cp1"), ("control-plane", ""), ("ca", &format!("sha256:{:064}", 0))]);
    stage.describe(&format!("{HOST}manifests: [{{name: a, from: lost.yaml}}]\n"));
    exits(&stage, "cluster drift c.yaml", 0, "the file is not compared");
}

#[test]
fn a_plan_has_the_same_steps_without_the_secrets_but_apply_needs_them() {
    let stage = Stage::new();
    stage.host("cp1", &[]);
    stage.describe(&format!("{HOST}{SECRETS}"));
    let steps = || {
        let output = stage.run("a", "cluster plan c.yaml -o json");
        assert!(output.status.success(), "{}", text(&output));
        serde_json::from_slice::<serde_json::Value>(&output.stdout).unwrap()["steps"].take()
    };
    let write = |name: &str, content: &str| fs::write(stage.path("a").join(name), content).unwrap();
    let without = steps();
    exits(&stage, "cluster apply --yes c.yaml", 3, "the hosts need it as registries");
    write("registries.yaml", "registry.example.com: {mirrors: ['https://mirror.example.com']}\n");
    write("proxy-password", "secret\n");
    exits(&stage, "cluster apply --yes c.yaml", 3, "needs it as backup.key");
    assert!(!stage.path("hosts/cp1/node").exists());
    write("backup.key", &"1".repeat(64));
    write("s3.env", "AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=b\nAWS_ENDPOINT_URL=http://127.0.0.1:1\n");
    assert_eq!(steps(), without);
}
