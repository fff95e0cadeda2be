//! Large adversarial inputs: the time must grow only in proportion to the size, and nothing may overflow.
#![allow(clippy::expect_used, reason = "whatever fails here is the finding")]

use std::thread;
use std::time::{Duration, Instant};

use hostile::{configuration, corefile, discovery, documents, kubeconfig, patches, pem};

/// An eighth of what a ConfigMap can hold.
const SIZE: usize = 128 << 10;
/// Enough for an unoptimized build on a busy machine, and far too little for a quadratic algorithm.
const MAX_TIME_PER_INPUT: Duration = Duration::from_secs(30);
/// The stack size of the program's main thread.
const STACK: usize = 8 << 20;

const CLUSTER: &str =
    "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: v1.37.0\n";
const INIT: &str = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: InitConfiguration\n";

/// Reads an input made of `beginning`, then `repeated` until [`SIZE`] is reached, then `end`. `#` stands for a counter.
#[track_caller]
fn check(reader: fn(&[u8]), beginning: &str, repeated: &str, end: &str) {
    let mut input = beginning.to_owned();
    let mut count = 0;
    while input.len() < SIZE {
        input.push_str(&repeated.replace('#', &count.to_string()));
        count += 1;
    }
    input.push_str(end);
    let start = Instant::now();
    let reading = thread::Builder::new().stack_size(STACK);
    reading.spawn(move || reader(input.as_bytes())).expect("a thread").join().expect("it is survived");
    assert!(start.elapsed() < MAX_TIME_PER_INPUT, "{:?} for {count} times {repeated:?}", start.elapsed());
}

#[test]
fn yaml() {
    let check = |beginning, repeated, end| check(documents::check, beginning, repeated, end);
    check("", "a#: 1\n", "");
    check("", "a: 1\n", "");
    check("", "- #\n", "");
    check("[", "#, ", "]");
    check("{", "a#: #, ", "}");
    check("", "[", "");
    check("", "{a: ", "");
    check("", "- ", "");
    check("", "? ", "");
    check("", "a: 1\n---\n", "");
    check("", "# comment\n", "");
    check("a: \"", "\\n\\x41 ", "\"");
    check("a: |\n", "  text #\n", "");
    check("a: &a x\nb:\n", "- *a\n", "");
    check("", "&a# ", "");
    check("", "- &a# {a: [*a#]}\n", "");
    check("a: &a [", "x, ", "]\nb: [*a, *a]\n");
    check("a: ", "word ", "\n");
    check("", "k", ": 1\n");
}

#[test]
fn configurations() {
    let check = |beginning: &str, repeated, end| check(configuration::check, beginning, repeated, end);
    check(CLUSTER, "unknownField#: 1\n", "");
    check(CLUSTER, "clusterName: a\n", "");
    check(CLUSTER, "k", ": 1\n");
    check(&format!("{CLUSTER}apiServer:\n  certSANs:\n"), "  - host-#.example\n", "");
    check(&format!("{CLUSTER}apiServer:\n  extraArgs:\n"), "  - {name: a#, value: b}\n", "");
    check(&format!("{CLUSTER}featureGates:\n"), "  Gate#: true\n", "");
    check(&format!("{INIT}skipPhases:\n"), "- phase/#\n", "");
    check(&format!("{INIT}nodeRegistration:\n  taints:\n"), "  - {key: k#, effect: NoSchedule}\n", "");
}

#[test]
fn kubeconfigs() {
    check(kubeconfig::check, "users:\n", "- {name: u#, user: {token: t}}\n", "");
    check(kubeconfig::check, "users:\n- name: u\n  user: {client-key-data: \"", "QUFB\\n", "\"}\n");
    check(discovery::check, "clusters:\n- {name: \"\", cluster: {server: a}}\nother:\n", "- {a: #}\n", "");
}

#[test]
fn pem_files() {
    check(pem::check, "", "-----BEGIN CERTIFICATE-----\n", "");
    check(pem::check, "", "-----BEGIN A-----\n-----END A-----\n", "");
    check(pem::check, "-----BEGIN CERTIFICATE-----\n", "a: b\n", "-----END CERTIFICATE-----\n");
    check(pem::check, "-----BEGIN PRIVATE KEY-----\n", "MIIB\n", "-----END PRIVATE KEY-----\n");
}

#[test]
fn corefiles() {
    check(corefile::check, "", "a {\n", "");
    check(corefile::check, "", "}\n", "");
    check(corefile::check, ".:53 {\n", "errors\n", "}\n");
}

#[test]
fn patch_files() {
    let check = |beginning, repeated, end| check(patches::check, beginning, repeated, end);
    check("etcd+json.yaml\n", "- {op: add, path: /metadata/labels/a#, value: a}\n", "");
    check("etcd+json.yaml\n", "- {op: copy, from: /spec, path: /spec/a}\n", "");
    check("etcd+json.yaml\n", "- {op: move, from: /metadata, path: /metadata}\n", "");
    check("etcd.yaml\nmetadata:\n  finalizers:\n", "  - a#\n", "");
    check("etcd.yaml\nspec:\n  volumes:\n", "  - {name: a#}\n", "");
    check("etcd.yaml\nspec:\n  containers:\n  - name: etcd\n    command:\n", "    - a#\n", "");
}
