//! Tests that `codes.txt` explains every error code of the program, and no others.

#![allow(clippy::disallowed_methods, reason = "the program's own sources are read")]

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use super::*;

/// The codes in a source file: those made with `Code("...")`, and the names that a function `code` returns.
fn codes_in(source: &str) -> BTreeSet<String> {
    let program = source.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    let made = program.split("Code(\"").skip(1).filter_map(|rest| rest.split('"').next());
    let returned = program.split("fn code(&self)").skip(1).flat_map(|rest| {
        // The function ends at the first closing brace with its own indentation.
        let body = rest.split("\n    }\n").next().unwrap_or_default();
        body.split('"').skip(1).step_by(2)
    });
    made.chain(returned).filter(|text| text.contains('.')).map(str::to_owned).collect()
}

fn codes_below(directory: &Path, codes: &mut BTreeSet<String>) {
    for entry in fs::read_dir(directory).expect("a directory of sources") {
        let path = entry.expect("an entry").path();
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        if path.is_dir() && name != "tests" {
            codes_below(&path, codes);
        } else if name.ends_with(".rs") && name != "tests.rs" {
            codes.extend(codes_in(&fs::read_to_string(&path).expect("a source")));
        }
    }
}

#[test]
fn every_code_of_the_program_is_explained_and_no_other() {
    let mut codes = BTreeSet::new();
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the directory of all crates");
    for entry in fs::read_dir(crates).expect("crates") {
        codes_below(&entry.expect("a crate").path().join("src"), &mut codes);
    }
    assert!(codes.len() > 100, "{codes:?}");
    let explained: BTreeSet<String> = explanations().map(|explanation| explanation.code.to_owned()).collect();
    let missing: Vec<_> = codes.difference(&explained).collect();
    let surplus: Vec<_> = explained.difference(&codes).collect();
    assert!(missing.is_empty(), "explain these in codes.txt: {missing:?}");
    assert!(surplus.is_empty(), "nothing raises these codes of codes.txt: {surplus:?}");
}

#[test]
fn explanations_are_complete_in_order_and_short() {
    let entries = CODES.split("\n\n").filter(|entry| !entry.starts_with('#')).count();
    let all: Vec<Explanation> = explanations().collect();
    assert_eq!(all.len(), entries, "an entry lacks a part");
    assert!(all.is_sorted_by(|a, b| a.code < b.code));
    for explanation in all {
        assert!(
            !explanation.meaning.ends_with('.') && !explanation.meaning.contains('\n'),
            "{explanation:?}"
        );
        let sentences = [explanation.cause, explanation.help];
        assert!(sentences.iter().all(|text| text.ends_with('.')), "{explanation:?}");
        assert!(explanation.text.lines().all(|line| line.chars().count() <= 120), "{explanation:?}");
    }
}

#[test]
fn codes_are_found_by_name_area_and_check() {
    let check = |name: &str, expected: &[&str]| {
        let found: Vec<&str> = find(name).iter().map(|explanation| explanation.code).collect();
        assert_eq!(found, expected, "{name}");
    };
    check("preflight.swap", &["preflight.swap"]);
    check("phase", &["phase.needs-others", "phase.unknown"]);
    check("Port-6443", &["preflight.port-in-use"]);
    check("FileAvailable--etc-kubernetes-kubelet.conf", &["preflight.file-available"]);
    check("CRI", &["preflight.cri"]);
    check("nonsense", &[]);
    check("", &[]);
}

#[test]
fn an_unknown_code_is_answered_with_the_nearest() {
    let check = |name: &str, expected: &str| {
        assert_eq!(unknown(name).diagnostic.help.as_deref(), Some(expected), "{name}");
    };
    check("preflight.swpa", "did you mean preflight.swap?");
    check("port-in-use", "did you mean preflight.port-in-use?");
    check("NumCPUs", "did you mean NumCPU?");
    check("nonsense", "list all codes: kubewright explain");
}
