//! Tests that references are valid: links and their anchors, pages that sources name, and files that documents name.

use std::fs;
use std::path::{Path, PathBuf};

use super::{in_tree, read};

/// The documents in the root of the repository.
pub(super) const TOP: [&str; 5] =
    ["README.md", "ARCHITECTURE.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md"];
/// The directories with source files that can name documents.
pub(super) const SOURCES: [&str; 4] = ["crates", "fuzz", "tests", "xtask"];

/// The files below a directory that have one of these extensions, or all files if `endings` is empty.
pub(super) fn files(directory: &Path, endings: &[&str]) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() && !path.ends_with("target") {
            found.extend(files(&path, endings));
        } else if endings.is_empty()
            || endings.iter().any(|ending| path.extension().is_some_and(|it| it == *ending))
        {
            found.push(path);
        }
    }
    found
}

/// Removes code blocks, because they contain no links or headings.
fn without_code(text: &str) -> String {
    let mut fenced = false;
    let is_prose = |line: &&str| {
        let is_fence = line.trim_start().starts_with("```");
        fenced ^= is_fence;
        !fenced && !is_fence && !line.starts_with("    ")
    };
    text.lines().filter(is_prose).collect::<Vec<_>>().join("\n")
}

/// The targets of all links.
fn links(text: &str) -> Vec<String> {
    let text = without_code(text);
    let without_spans: String = text.split('`').step_by(2).collect();
    let targets = without_spans.split("](").skip(1).filter_map(|rest| rest.split(')').next());
    targets.map(str::to_owned).collect()
}

/// The anchors of all headings, as GitHub makes them.
fn anchors(text: &str) -> Vec<String> {
    let mut anchors: Vec<String> = Vec::new();
    for heading in without_code(text).lines().filter(|line| line.starts_with('#')) {
        let title = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        let anchor: String =
            title.chars().filter(|letter| letter.is_alphanumeric() || "-_".contains(*letter)).collect();
        let repeated = anchors.iter().filter(|other| **other == anchor).count();
        anchors.push(if repeated == 0 { anchor } else { format!("{anchor}-{repeated}") });
    }
    anchors
}

/// Returns a message if the target of a link does not exist.
fn fault(document: &Path, link: &str) -> Option<String> {
    if link.contains("://") || link.starts_with("mailto:") {
        return None;
    }
    let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
    let target = if path.is_empty() { document.to_owned() } else { document.parent()?.join(path) };
    let is_missing = match anchor {
        "" => !target.exists(),
        _ => !anchors(&read(&target).unwrap()).iter().any(|known| known == anchor),
    };
    is_missing.then(|| format!("{}: {link}", document.display()))
}

/// The paths in a text that begin with `directory`. A match inside a URL or a longer path does not count.
fn named(text: &str, directory: &str) -> Vec<String> {
    let occurrences = text.match_indices(directory).filter(|(at, _)| {
        let before = text.get(..*at).and_then(|before| before.chars().next_back());
        before.is_none_or(|letter| !letter.is_alphanumeric() && !"/-_.".contains(letter))
    });
    let is_of_path = |letter: char| letter.is_alphanumeric() || "/-_.".contains(letter);
    let path = |(at, _): (usize, &str)| {
        let rest = text.get(at..).unwrap_or_default();
        rest.split(|letter| !is_of_path(letter)).next().unwrap_or_default().trim_end_matches('.').to_owned()
    };
    occurrences.map(path).collect()
}

fn documents() -> Vec<PathBuf> {
    let mut documents = [files(&in_tree("docs"), &["md"]), files(&in_tree("examples"), &["md"])].concat();
    documents.extend(TOP.map(in_tree));
    documents
}

/// The paths below `directories` that `files` name, but that do not exist.
fn missing(files: &[PathBuf], directories: &[&str]) -> Vec<String> {
    let of_file = |file: &PathBuf| {
        let text = read(file).unwrap();
        let named = directories.iter().flat_map(|directory| named(&text, directory)).collect::<Vec<_>>();
        let missing = named.into_iter().filter(|path| !in_tree(path).exists());
        missing.map(|path| format!("{}: {path}", file.display())).collect::<Vec<_>>()
    };
    files.iter().flat_map(of_file).collect()
}

#[test]
fn every_link_of_a_document_leads_somewhere() {
    let of_document = |document: &PathBuf| {
        let links = links(&read(document).unwrap());
        links.into_iter().filter_map(|link| fault(document, &link)).collect::<Vec<_>>()
    };
    let faults: Vec<String> = documents().iter().flat_map(of_document).collect();
    assert!(faults.is_empty(), "these lead nowhere:\n{}", faults.join("\n"));
}

#[test]
fn every_page_is_in_the_list_of_pages() {
    let pages = in_tree("docs");
    let list = pages.join("README.md");
    let listed: Vec<PathBuf> = links(&read(&list).unwrap()).iter().map(|link| pages.join(link)).collect();
    let missing: Vec<PathBuf> =
        files(&pages, &["md"]).into_iter().filter(|page| *page != list && !listed.contains(page)).collect();
    assert!(missing.is_empty(), "{} does not list these: {missing:?}", list.display());
}

#[test]
fn every_document_that_a_source_names_exists() {
    let sources: Vec<PathBuf> =
        SOURCES.iter().flat_map(|directory| files(&in_tree(directory), &["rs", "toml"])).collect();
    let faults = missing(&sources, &["docs/"]);
    assert!(faults.is_empty(), "these documents do not exist:\n{}", faults.join("\n"));
}

#[test]
fn every_file_that_a_document_names_exists() {
    let faults = missing(&documents(), &["docs/", "crates/", "tests/", "xtask/"]);
    assert!(faults.is_empty(), "these files do not exist:\n{}", faults.join("\n"));
}

#[test]
fn links_anchors_and_names_are_found() {
    let text = "# A `b` c: d\n\n[x](y.md#z) `[no](link)`\n\n    [no](link)\n\n```\n# no\n```\n\n## A b c d\n";
    assert_eq!(links(text), ["y.md#z"]);
    assert_eq!(anchors(text), ["a-b-c-d", "a-b-c-d-1"]);
    let there = ["`docs", "/a.md`. https://x.io/docs", "/b (docs", "/c/d.md)"].concat();
    assert_eq!(named(&there, "docs/"), [["docs", "/a.md"].concat(), ["docs", "/c/d.md"].concat()]);
}
