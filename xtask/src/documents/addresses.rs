//! Tests that no file names a web or mail address of the project. The project owns none, so a stranger could register the address
//! and publish any program there.

use std::fs;
use std::path::PathBuf;

use super::in_tree;
use super::links::{SOURCES, TOP, files};

const NAME: &str = "kubewright";
/// Top-level domains that are open for registration.
const DOMAINS: [&str; 4] = [".com", ".dev", ".io", ".org"];
/// Reserved domains, which cannot be registered.
const EXAMPLES: [&str; 2] = ["example.com", "example.org"];

/// Finds addresses that contain the name of the project. Without a scheme, `kubewright.dev` is an API group, not an address.
fn addresses(text: &str) -> Vec<&str> {
    let is_of_address = |letter: char| letter.is_alphanumeric() || "/-_.:@".contains(letter);
    let is_of_project = |word: &&str| {
        let (scheme, rest) = word.split_once("://").unwrap_or(("", word));
        let (place, path) = rest.split_once(['/', ':']).unwrap_or((rest, ""));
        let (user, host) = place.rsplit_once('@').unwrap_or(("", place));
        let ends = |ending: &&str| host.ends_with(ending);
        let is_named = [user, path].iter().any(|part| part.contains(NAME))
            || host.contains(NAME) && !(scheme.is_empty() && user.is_empty());
        is_named && DOMAINS.iter().any(ends) && !EXAMPLES.iter().any(ends)
    };
    let words = text.split(|letter| !is_of_address(letter)).map(|word| word.trim_end_matches(['.', ':']));
    words.filter(is_of_project).collect()
}

#[test]
fn nothing_names_an_address_of_the_project() {
    let documents = ["docs", "examples", "packaging"].iter().flat_map(|it| files(&in_tree(it), &[]));
    let sources = SOURCES.iter().flat_map(|it| files(&in_tree(it), &["rs", "toml", "txt"]));
    let all: Vec<PathBuf> = TOP.map(in_tree).into_iter().chain(documents).chain(sources).collect();
    let of_file = |file: &PathBuf| {
        // Pictures are searched too: they can carry text.
        let text = String::from_utf8_lossy(&fs::read(file).unwrap()).into_owned();
        addresses(&text).iter().map(|it| format!("{}: {it}", file.display())).collect::<Vec<_>>()
    };
    let found: Vec<String> = all.iter().flat_map(of_file).collect();
    assert!(found.is_empty(), "these are not the project's:\n{}", found.join("\n"));
}

#[test]
fn addresses_are_found() {
    // The test above also searches this file, so the examples use a placeholder.
    let named = |text: &str| text.replace("NAME", NAME);
    let found = [
        "https://github.com/NAME/x",
        "git@github.com:NAME/x.git",
        "ghcr.io/a/NAME:v1",
        "https://NAME.io",
        "help@NAME.org",
        "NAME@github.com",
    ]
    .map(named);
    assert_eq!(addresses(&format!("[{}).", found.join("]("))), found);
    let others =
        "NAME.dev/v1alpha1 https://files.example.com/NAME.tar.gz /usr/bin/NAME ./NAME NAME@example.org";
    assert_eq!(addresses(&named(others)), [""; 0]);
}
