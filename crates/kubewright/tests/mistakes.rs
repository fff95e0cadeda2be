//! Every mistake of `mistakes.txt` is answered with its cause, in plain words, and what to do.

#![allow(clippy::disallowed_methods, clippy::unwrap_used, reason = "the program is run on files made for it")]

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

const MISTAKES: &str = include_str!("mistakes.txt");

fn run(directory: &Path, words: &str) -> Output {
    let program = env!("CARGO_BIN_EXE_kubewright");
    Command::new(program).args(words.split(' ')).current_dir(directory).env_clear().output().unwrap()
}

#[test]
fn every_mistake_is_answered_with_its_cause_and_what_to_do() {
    let directory = tempfile::tempdir().unwrap();
    let mut wrong = Vec::new();
    for mistake in MISTAKES.split("\n\n").filter(|block| !block.starts_with('#')) {
        let (typed, rest) = mistake.strip_prefix("$ ").and_then(|block| block.split_once('\n')).unwrap();
        let (file, told): (Vec<_>, Vec<_>) = rest.lines().partition(|line| line.starts_with('|'));
        let file: String = file.iter().map(|line| format!("{}\n", &line[2..])).collect();
        fs::write(directory.path().join("c.yaml"), file).unwrap();
        let output = run(directory.path(), typed);
        let said = String::from_utf8(output.stderr).unwrap();
        if output.status.success() || said.trim_end() != told.join("\n") {
            wrong.push(format!("$ {typed}\n{said}"));
        }
    }
    assert!(wrong.is_empty(), "these are answered otherwise:\n\n{}", wrong.join("\n"));
}

/// `generate-csr` uses `--cert-dir` even with `--config`. Other commands use the directory in the configuration file.
#[test]
fn a_flag_without_effect_is_named_and_no_other() {
    let directory = tempfile::tempdir().unwrap();
    let place = directory.path().display();
    let config = format!(
        "apiVersion: kubeadm.k8s.io/v1beta4\nkind: InitConfiguration\nlocalAPIEndpoint: {{advertiseAddress: 10.0.0.1}}\n\
         nodeRegistration: {{name: cp1}}\n---\napiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\n\
         kubernetesVersion: v1.37.0\ncertificatesDir: {place}/of-file\n"
    );
    fs::write(directory.path().join("c.yaml"), config).unwrap();
    let given = format!("--config c.yaml --cert-dir {place}/of-flag");
    let output = run(directory.path(), &format!("certs generate-csr {given} --kubeconfig-dir {place}"));
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success() && !said.contains("--cert-dir"), "{said}");
    assert!(directory.path().join("of-flag/apiserver.csr").exists());
    assert!(!directory.path().join("of-file").exists());
    for words in [format!("certs renew all {given}"), "join 127.0.0.1:1 --certificate-key 00".into()] {
        let output = run(directory.path(), &words);
        let said = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.code() == Some(3) && said.contains("has no effect with"), "{said}");
    }
}
