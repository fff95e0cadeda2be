//! Tests that no input within the size limits makes `cluster plan` run out of 2 GB of memory.

use std::fs;
use std::process::Command;

use super::{Stage, text};

const HEAD: &str = "---\napiVersion: example.org/v1\nkind: Sample\nmetadata: {name: NAME}\n";
const FROM_FILE: &str = "{name: a, from: dense.yaml}";
const TOO_MANY: &str = "more than 1000000 keys and values";

/// Plans a new cluster with this entry, beside a file with this content. Returns what the program has printed.
fn plan(entry: &str, content: &str) -> String {
    let stage = Stage::new();
    stage.host("cp1", &[]);
    stage.describe(&format!("- {{name: cp1, role: control-plane}}\nmanifests: [{entry}]"));
    fs::write(stage.path("a/dense.yaml"), content).unwrap();
    let output = Command::new("sh")
        .args([
            "-c",
            r#"ulimit -v 2000000 && exec "$0" cluster plan c.yaml"#,
            env!("CARGO_BIN_EXE_kubewright"),
        ])
        .current_dir(stage.path("a"))
        .env_clear()
        .env("PATH", format!("{}:/usr/bin:/bin", stage.path("").display()))
        .env("HOME", stage.path(""))
        .output()
        .unwrap();
    assert!(output.status.code().is_some(), "{}: {}", output.status, text(&output));
    text(&output)
}

/// A list of maps in the form that takes the most memory. Each item has 41 keys and values in 102 bytes.
fn nested_maps(items: usize) -> String {
    format!("[{}0]", format!("{}0{},", r#"{"":"#.repeat(20), "}".repeat(20)).repeat(items))
}

#[test]
fn tiny_maps_beyond_the_limit_are_refused() {
    let maps = nested_maps((23 << 20) / 102);
    for (entry, content) in [
        (FROM_FILE, format!("{HEAD}spec: {maps}")),
        (FROM_FILE, format!(r#"{{"spec": {maps}}}"#)),
        ("{name: a, chart: ., valuesFiles: [dense.yaml]}", format!("a: {maps}")),
        (&format!("{{name: a, chart: ., values: {{a: {}}}}}", nested_maps(30_000)), String::new()),
    ] {
        let said = plan(entry, &content);
        assert!(said.contains(TOO_MANY), "{said}");
    }
}

#[test]
fn tiny_maps_up_to_the_limit_are_planned() {
    let object = |name: &str| format!("{}spec: {}\n", HEAD.replace("NAME", name), nested_maps(12_190));
    let said = plan(FROM_FILE, &(object("first") + &object("second")));
    assert!(said.contains("Sample second"), "{said}");
}
