//! Tests hosts whose processor differs from this machine's. No foreign code runs: the build for the other processor is
//! this program with a changed ELF header.

use std::fs;
use std::path::Path;
use std::process::Command;

use host::facts::architecture;

use super::{Stage, never, place};

const OTHER: &str = "kubewright-linux-s390x";
const HOSTS: &str = "- {name: cp1, role: control-plane}\n- {name: w1}\n";

/// `w1` has the other processor. The program is installed, and there is none for `w1` yet.
fn stage() -> Stage {
    let stage = Stage::new();
    let (built, installed) = (env!("CARGO_BIN_EXE_kubewright"), stage.path("kubewright"));
    // Copy with `cp`: if this process had the file open for writing, the children of other tests would inherit the
    // descriptor, and the program could not be executed.
    assert!(Command::new("cp").arg(built).arg(installed).status().unwrap().success());
    stage.host("cp1", &[]);
    stage.host("w1", &[("machine", "s390x")]);
    stage.describe(HOSTS);
    stage
}

/// This program, with the header of one for the other processor.
fn foreign() -> Vec<u8> {
    let mut program = fs::read(env!("CARGO_BIN_EXE_kubewright")).unwrap();
    program[18..20].copy_from_slice(&[0, 22]);
    program
}

/// Makes a bundle without files, and returns its digest.
fn make_bundle(path: &Path, version: &str, processor: &str) -> String {
    bundle::create(path, version, processor, &[]).unwrap()
}

#[test]
fn a_host_gets_the_program_for_its_processor_or_nothing_changes() {
    let stage = stage();
    let refuses =
        |reason: &str| stage.refuses("a", "cluster apply --yes c.yaml", &format!("{OTHER} {reason}"));
    refuses("does not exist");
    fs::write(stage.path(OTHER), b"\x7fELF").unwrap();
    refuses("is not a program for s390x");
    fs::write(stage.path(OTHER), [&foreign()[..64], b"kubewright-release(0.0.1)"].concat()).unwrap();
    refuses("is not the same release as this binary");
    stage.host("w1", &[("machine", "vax")]);
    stage.refuses("a", "cluster apply --yes c.yaml", "for which Kubewright is not built");
    assert_eq!(stage.told(), [] as [&str; 0]);
    stage.host("w1", &[("machine", "s390x")]);
    fs::write(stage.path(OTHER), foreign()).unwrap();
    stage.succeeds("a", "cluster apply --yes c.yaml");
    place(&stage.told(), "w1: join");
    let has_foreign =
        |host: &str| stage.file(&format!("hosts/{host}/greeting")).contains(&bundle::digest(&foreign()));
    assert!(has_foreign("w1") && !has_foreign("cp1"));
}

#[test]
fn each_host_gets_the_bundle_for_its_processor() {
    let stage = stage();
    fs::write(stage.path(OTHER), foreign()).unwrap();
    let own = make_bundle(&stage.path("a/own"), upstream::NEWEST, architecture());
    let other = make_bundle(&stage.path("a/other"), upstream::NEWEST, "s390x");
    ["cp1", "w1"].iter().for_each(|host| stage.host(host, &[("kubelet", "v1.35.0")]));
    stage.describe(&format!("{HOSTS}bundle: own\n"));
    stage.refuses(
        "a",
        "cluster apply --yes c.yaml",
        "its architecture is s390x, and the file names no bundle for that",
    );
    stage.describe(&format!("{HOSTS}bundle: [own, other, ./own]\n"));
    stage.refuses("a", "cluster apply --yes c.yaml", "own and ./own are both for");
    stage.describe(&format!("{HOSTS}bundle: [own, missing]\n"));
    stage.refuses("a", "cluster apply --yes c.yaml", "missing");
    never(&stage.told(), "prepare");
    stage.describe(&format!("{HOSTS}bundle: [other, own]\n"));
    stage.succeeds("a", "cluster apply --yes c.yaml");
    let told = stage.told();
    for (host, digest) in [("cp1", own), ("w1", other)] {
        assert!(told[place(&told, &format!("{host}: node prepare"))].contains(&digest), "{told:#?}");
    }
    // The hosts still have the old kubelets, so they are two minor versions behind.
    stage.host("cp1", &[("api-server", "v1.35.0")]);
    make_bundle(&stage.path("a/own36"), "v1.36.0", architecture());
    make_bundle(&stage.path("a/other36"), "v1.36.0", "s390x");
    stage.describe(&format!("{HOSTS}bundle: [other, own]\nupgradeThrough: [own36]\n"));
    stage.refuses("a", "cluster plan c.yaml", "no bundle of v1.36.0 for s390x, the architecture of w1");
    stage.describe(&format!("{HOSTS}bundle: own\nupgradeThrough: [own36, other36]\n"));
    stage.refuses("a", "cluster plan c.yaml", concat!("no bundle of ", upstream::newest!(), " for s390x"));
    stage.describe(&format!("{HOSTS}bundle: [other, own]\nupgradeThrough: [own36, other36]\n"));
    let plan = stage.succeeds("a", "cluster plan c.yaml");
    assert!(
        plan.contains(concat!(
            "w1   upgrade the node\n       drains the node, and restarts containerd, kubelet\nthen all nodes get ",
            upstream::newest!(),
            "\n"
        )),
        "{plan}"
    );
}
