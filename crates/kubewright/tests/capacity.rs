//! `capacity FILE`: the settings that it proposes are valid in a cluster file, and settle what it advised.

#![allow(clippy::disallowed_methods, clippy::unwrap_used, reason = "the program is run on files made for it")]

use std::fs;
use std::process::{Command, Output};

use serde_json::Value;

const FILE: &str = "\
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
kubernetesVersion: v1.37.0
hosts: [{name: cp1, role: control-plane}]
";

fn capacity(file: &str, words: &str) -> Output {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("c.yaml"), file).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_kubewright"));
    command.args(["capacity", "c.yaml"]).args(words.split(' '));
    command.current_dir(directory.path()).env_clear().output().unwrap()
}

#[test]
fn the_proposed_settings_are_valid_and_end_the_advice() {
    let assess = |file: &str| {
        let output = capacity(file, "--nodes 1000 -o json");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let found: Value = serde_json::from_slice(&output.stdout).unwrap();
        let changes = found["changes"].as_array().unwrap();
        let rules: Vec<&str> = changes.iter().map(|change| change["rule"].as_str().unwrap()).collect();
        (rules.join(" "), found["clusterFile"].as_str().unwrap().to_owned())
    };
    let (rules, settings) = assess(FILE);
    assert_eq!(rules, "control-plane controller-manager etcd-quota events dns-replicas kube-proxy");
    assert_eq!(assess(&format!("{FILE}{settings}")), ("control-plane events".to_owned(), String::new()));
}

#[test]
fn a_pod_range_that_is_too_small_fails() {
    let output = capacity(&format!("{FILE}network: flannel\n"), "--nodes 3000");
    let (text, error) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert_eq!(output.status.code(), Some(1), "{error}");
    assert!(error.contains("capacity.exceeded") && error.contains("10.240.0.0/12"), "{error}");
    let row = text.lines().find_map(|line| line.strip_prefix("nodes in the Pod range")).unwrap();
    assert_eq!(row.split_whitespace().take(5).collect::<Vec<_>>(), ["1", "3000", "256", "1171", "%"]);
    assert!(text.contains("not checked: Pods, containers"), "{text}");
}

#[test]
fn a_wrong_command_line_is_refused() {
    for words in ["--nodes 0", "--nodes=-1", "--kubeconfig k.conf"] {
        let output = capacity(FILE, words);
        assert!(String::from_utf8_lossy(&output.stderr).contains("capacity.usage"), "{words}");
    }
}
