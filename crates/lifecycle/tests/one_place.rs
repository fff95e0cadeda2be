//! Checks that paths, labels, ports, and behavior that depends on the program's name are each defined in one place.

#![allow(
    clippy::disallowed_methods,
    clippy::panic,
    clippy::unwrap_used,
    reason = "reads the sources, which are there wherever tests are"
)]

mod sources;

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use kubeadm::notes::Note;
use sources::{code_of, sources};

/// `cluster`, which defines these names, and the crates that use it.
const CRATES: [&str; 11] = [
    "cluster",
    "kubeadm",
    "lifecycle",
    "fleet",
    "conformance",
    "selfhosting",
    "hard-way",
    "importers",
    "zones",
    "simulated-nodes",
    "kubewright",
];
const PORTS: &str = "cluster/src/ports.rs";
const DIFFERENCES: &str = "kubeadm/src/context/difference.rs";
/// This file may compare the name that the program was called by, because it chooses the name to print.
const PROGRAM: &str = "kubewright/src/cli/mod.rs";

#[test]
fn a_path_or_label_has_one_constant() {
    let code = code();
    let mut places: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (path, code) in &code {
        let names =
            constants(code).filter(|value| value.starts_with("\"/") || value.contains("kubernetes.io/"));
        names.for_each(|name| places.entry(name).or_default().push(path));
    }
    places.retain(|_, places| places.len() > 1);
    assert!(places.is_empty(), "use the constant that exists: {places:#?}");
}

#[test]
fn a_port_has_one_constant() {
    let code = code();
    let ports: Vec<&str> = constants(&code[PORTS]).collect();
    assert!(ports.contains(&"10250"), "{ports:?}");
    let names_port = |value: &str| {
        !value.contains('"')
            && value.split(|c: char| !c.is_ascii_digit()).any(|number| ports.contains(&number))
    };
    let others = code.iter().filter(|(path, _)| *path != PORTS);
    let wrong: Vec<_> =
        others.filter(|(_, code)| constants(code).any(names_port)).map(|(path, _)| path).collect();
    assert!(wrong.is_empty(), "use {PORTS}: {wrong:?}");
}

#[test]
fn code_asks_by_name_for_what_only_kubewright_does() {
    let code = code();
    let (_, list) = code[DIFFERENCES].split_once("pub enum Difference {").unwrap();
    let names = list.split(['}', ',']).map(str::trim).take_while(|name| !name.is_empty());
    let is_used = |name: &&str| code.values().any(|code| code.contains(&format!("Difference::{name}")));
    let unused: Vec<_> = names.filter(|name| !is_used(name)).collect();
    assert!(unused.is_empty(), "{DIFFERENCES} lists what nothing asks for: {unused:?}");
    let compares = |code: &str| {
        ["== CalledAs::", "!= CalledAs::", "CalledAs::Kubeadm =>", "CalledAs::Kubewright =>"]
            .iter()
            .any(|it| code.contains(it))
    };
    let others = code.iter().filter(|(path, _)| *path != PROGRAM);
    let wrong: Vec<_> = others.filter(|(_, code)| compares(code)).map(|(path, _)| path).collect();
    assert!(wrong.is_empty(), "add a difference to {DIFFERENCES}: {wrong:?}");
}

/// The test of a note is beside its loader, which is private. So only the sources show whether each note has one.
#[test]
fn each_note_is_damaged_in_a_test_of_its_loader() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let text: String = ["kubeadm/src", "lifecycle/src"].iter().map(|it| text_below(&root.join(it))).collect();
    let is_tested = |note: &&Note| text.contains(&format!("damage_in_turn(Note::{note:?},"));
    let untested: Vec<_> = Note::ALL.iter().filter(|note| !is_tested(note)).collect();
    assert!(untested.is_empty(), "call damage_in_turn for {untested:?}");
}

/// The text of all Rust files below a path, with their tests and without white space.
fn text_below(path: &Path) -> String {
    if path.is_dir() {
        fs::read_dir(path).unwrap().map(|entry| text_below(&entry.unwrap().path())).collect()
    } else if path.extension().is_some_and(|extension| extension == "rs") {
        fs::read_to_string(path).unwrap().split_whitespace().collect()
    } else {
        String::new()
    }
}

/// All code, by its path below `crates`.
fn code() -> BTreeMap<String, String> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let files = CRATES.iter().flat_map(|name| sources(&root.join(name).join("src")));
    let read = |file: &Path| code_of(&fs::read_to_string(file).unwrap());
    files.map(|file| (file.strip_prefix(&root).unwrap().display().to_string(), read(&file))).collect()
}

/// The values of constants.
fn constants(code: &str) -> impl Iterator<Item = &str> {
    let definitions = code.split("const ").skip(1).filter_map(|rest| rest.split_once('='));
    definitions.filter_map(|(_, rest)| rest.split(';').next()).map(str::trim)
}
