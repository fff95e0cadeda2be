//! Checks that the modules of `kubeadm`, `lifecycle` and `fleet` form layers: each may use only those before it in its list.

#![allow(
    clippy::disallowed_methods,
    clippy::panic,
    clippy::unwrap_used,
    reason = "reads the sources, which are there wherever tests are"
)]

mod sources;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{env, fs};

use sources::{code_of, sources};

/// From the lowest to the highest. ARCHITECTURE.md says what each owns.
const KUBEADM: &[&str] = &[
    "secrets",
    "context",
    "plan",
    "notes",
    "observed",
    "situation",
    "config",
    "preflight",
    "actions",
    "certs",
    "change",
    "control_plane",
    "join_command",
    "kubeconfig_user",
    "token",
    "images",
    "config_file",
    "network",
    "joining_machine",
    "upgrade",
    "init",
    "join",
    "reset",
    "testbed",
    "lib",
];
const LIFECYCLE: &[&str] = &[
    "protocol",
    "testbed",
    "endpoint",
    "encryption",
    "etcd",
    "sandbox",
    "backup",
    "rehearsal",
    "kubelet_serving",
    "node",
    "machine",
    "function_check",
    "drift",
    "maintenance",
    "settings",
    "addons",
    "readdress",
    "agent",
    "closing_check",
    "rotation",
    "reconcile",
    "restore",
    "repair",
    "status",
    "renewal",
    "capacity",
    "doctor",
    "lib",
];
const FLEET: &[&str] = &["error", "file", "connection", "observed", "plan", "run", "operations", "lib"];
const CRATES: [(&str, &[&str]); 3] = [("kubeadm", KUBEADM), ("lifecycle", LIFECYCLE), ("fleet", FLEET)];
/// The names that the `lib.rs` of `kubeadm` re-exports.
const HANDED_ON: [&str; 7] =
    ["Clock", "Context", "Difference", "Environment", "Event", "Reporter", "CalledAs"];

#[test]
fn no_folder_uses_one_above_it() {
    let mut wrong = BTreeSet::new();
    for (name, layers) in CRATES {
        wrong.extend(wrong_uses(name, layers));
    }
    assert!(wrong.is_empty(), "{}", wrong.into_iter().collect::<Vec<_>>().join("\n"));
}

fn wrong_uses(name: &str, layers: &[&str]) -> BTreeSet<String> {
    let level = |folder: &str| layers.iter().position(|layer| *layer == folder);
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(name).join("src");
    let mut wrong = BTreeSet::new();
    for file in sources(&root) {
        let below = file.strip_prefix(&root).unwrap();
        let folder = below.components().next().unwrap().as_os_str().to_str().unwrap().trim_end_matches(".rs");
        let own_level = level(folder).unwrap_or_else(|| panic!("{folder} has no layer"));
        let source = fs::read_to_string(&file).unwrap();
        let depth = below.components().count() - usize::from(below.ends_with("mod.rs"));
        let leaves = "super::".repeat(depth);
        if code_of(&source).contains(&leaves) {
            wrong.insert(format!("{} leaves its folder by {leaves}", below.display()));
        }
        for used in folders_used(&source) {
            let used_level = level(&used).unwrap_or_else(|| panic!("{}: {used}", below.display()));
            if used_level > own_level {
                wrong.insert(format!("{} uses {used}", below.display()));
            }
        }
    }
    wrong
}

#[test]
fn the_plan_of_fleet_imports_no_way_to_a_host_or_a_file() {
    let ways =
        ["Connection", "Fleet", "Arrival", "Site", "Context", "Host", "Observe", "helm", "fs", "process"];
    for file in sources(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../fleet/src/plan")) {
        let code = code_of(&fs::read_to_string(&file).unwrap());
        let imports = code.split(';').filter(|statement| statement.trim_start().starts_with("use "));
        let mut words = imports
            .flat_map(|import| import.split(|letter: char| !letter.is_alphanumeric() && letter != '_'));
        assert_eq!(words.find(|word| ways.contains(word)), None, "{}", file.display());
    }
}

#[test]
fn the_architecture_names_every_folder() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let text = fs::read_to_string(root.join("../../ARCHITECTURE.md")).unwrap();
    let told = |layer: &&str| text.contains(&format!("| `{layer}`"));
    let layers = CRATES.iter().flat_map(|(_, layers)| *layers);
    let missing: Vec<_> =
        layers.filter(|layer| !["testbed", "lib"].contains(layer) && !told(layer)).collect();
    assert!(missing.is_empty(), "{missing:?}");
}

#[test]
fn no_crate_depends_on_one_above_it() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let text = fs::read_to_string(root.join("ARCHITECTURE.md")).unwrap();
    let (_, table) = text.split_once("| crate | owns").unwrap();
    let rows = table.lines().skip(2).take_while(|line| line.starts_with('|'));
    let crates: Vec<&str> = rows.filter_map(|row| row.split('`').nth(1)).collect();
    for (place, name) in crates.iter().enumerate() {
        let directory = match *name {
            "xtask" => "xtask".to_owned(),
            "acceptance" => "tests".to_owned(),
            "hostile" | "lab" | "stand-in" => format!("tests/{name}"),
            name => format!("crates/{name}"),
        };
        let manifest = fs::read_to_string(root.join(directory).join("Cargo.toml")).unwrap();
        let (_, dependencies) = manifest.split_once("[dependencies]").unwrap_or_default();
        let used = dependencies.lines().skip(1).take_while(|line| !line.starts_with('['));
        let used = used.filter_map(|line| line.split([' ', '.', '=']).next());
        let above: Vec<_> = used.filter(|used| crates[..place].contains(used)).collect();
        assert!(above.is_empty(), "{name} uses {above:?}");
    }
}

#[test]
fn only_the_dev_commands_and_compiled_bundles_use_the_crate_dev() {
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    // `main.rs` starts the helper processes of machines.
    let allowed = ["commands/bundle/compiled.rs", "commands/components.rs", "commands/dev", "main.rs"];
    let allowed = allowed.map(|path| crates.join("kubewright/src").join(path));
    let library = fs::read_to_string(crates.join("dev/src/lib.rs")).unwrap();
    let modules = library.lines().filter_map(|line| line.strip_prefix("pub mod ")?.strip_suffix(';'));
    let paths: Vec<String> =
        modules.map(|module| format!("dev::{module}")).chain(["use dev::".into()]).collect();
    let uses_dev = |file: &PathBuf| {
        let code = code_of(&fs::read_to_string(file).unwrap());
        paths.iter().any(|path| code.contains(path))
    };
    let mut users = sources(&crates);
    users.retain(|file| !file.starts_with(crates.join("dev")) && uses_dev(file));
    for path in &allowed {
        assert!(users.iter().any(|file| file.starts_with(path)), "{} needs no exception", path.display());
    }
    users.retain(|file| !allowed.iter().any(|path| file.starts_with(path)));
    assert!(users.is_empty(), "{users:?}");
}

/// Returns the top-level modules that a source file refers to.
fn folders_used(source: &str) -> BTreeSet<String> {
    let code = code_of(source);
    let mut used = BTreeSet::new();
    for path in code.split("crate::").skip(1) {
        match path.strip_prefix('{') {
            Some(list) => used.extend(first_names(list)),
            None => used.extend(name(path)),
        }
    }
    used
}

/// The first part of each path in a list up to its closing brace.
fn first_names(list: &str) -> Vec<String> {
    let mut names = Vec::new();
    let mut depth = 0;
    let mut begin = 0;
    for (place, letter) in list.char_indices() {
        match letter {
            '{' => depth += 1,
            '}' if depth == 0 => {
                names.extend(name(list[begin..place].trim()));
                break;
            }
            '}' => depth -= 1,
            ',' if depth == 0 => {
                names.extend(name(list[begin..place].trim()));
                begin = place + 1;
            }
            _ => {}
        }
    }
    names
}

fn name(path: &str) -> Option<String> {
    let end = path.find(|letter: char| !letter.is_alphanumeric() && letter != '_').unwrap_or(path.len());
    let name = &path[..end];
    let name = match name {
        "FleetError" => "error",
        name if HANDED_ON.contains(&name) => "context",
        name => name,
    };
    (!name.is_empty()).then(|| name.to_owned())
}
