//! With `-o json`, standard output has one event on each line, and the last one is the report.

#![allow(clippy::disallowed_methods, clippy::unwrap_used, reason = "the program is run on files made for it")]

use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

const CONFIG: &str = "\
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: 10.0.0.1}
nodeRegistration: {name: cp1}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v1.37.0
";

/// Runs a command in a directory, and returns its events without the fields that all events share.
fn events(directory: &Path, words: &str) -> Vec<Value> {
    let mut command = Command::new(env!("CARGO_BIN_EXE_kubewright"));
    let output = command.args(words.split(' ')).current_dir(directory).env_clear().output().unwrap();
    let lines = String::from_utf8(output.stdout).unwrap();
    let event = |line: &str| {
        let mut event: Value = serde_json::from_str(line).unwrap();
        let fields = event.as_object_mut().unwrap();
        let [schema, _, operation] = ["schema", "time", "op"].map(|name| fields.remove(name).unwrap());
        assert_eq!(schema, "kubewright.dev/events/v1");
        assert!(words.starts_with(operation.as_str().unwrap()), "{words}: {operation}");
        event
    };
    lines.lines().map(event).collect()
}

#[test]
fn each_request_for_a_certificate_is_an_event() {
    let directory = tempfile::tempdir().unwrap();
    let here = directory.path();
    std::fs::write(here.join("c.yaml"), CONFIG).unwrap();
    let words = format!(
        "certs generate-csr --config c.yaml --cert-dir {0}/pki --kubeconfig-dir {0} -o json",
        here.display()
    );
    let events = events(here, &words);
    let request = json!({ "event": "item", "kind": "request", "name": "apiserver", "outcome": "created", "message": "  apiserver" });
    assert!(events.contains(&request), "{events:#?}");
    assert_eq!(events.iter().filter(|event| event["event"] == "item").count(), 12);
    assert_eq!(events.last(), Some(&json!({ "event": "report", "report": { "result": "done" } })));
}

#[test]
fn a_command_that_is_refused_says_so_in_its_report() {
    let directory = tempfile::tempdir().unwrap();
    let events = events(directory.path(), "etcd create etcd1 -o json");
    assert_eq!(events.len(), 1);
    assert_eq!(events[0]["report"]["result"], "failed");
    assert_eq!(events[0]["report"]["error"]["code"], "etcd.create");
}
