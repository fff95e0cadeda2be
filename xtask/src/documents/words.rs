//! Tests that messages, help texts and the manual avoid the phrases that `docs/contributing/style.md` bans.

use std::path::{Path, PathBuf};

use super::links::files;
use super::{in_tree, read};

/// The names of directories and modules that are not part of the product.
const ONLY_FOR_TESTS: [&str; 6] = ["examples", "fake", "golden", "testbed", "testdata", "tests"];
/// The description of a systemd unit. Rewording it would change a file on existing nodes.
const EXCEPTION: &str = "Tries the newest copy of the cluster in a sandbox";

/// The phrases in backticks in the second column of the table "Words".
fn banned_phrases(style: &str) -> Vec<&str> {
    let section = style.split("\n## ").find(|section| section.starts_with("Words\n")).unwrap();
    let cells = section.lines().filter_map(|row| row.split('|').nth(2));
    cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)).collect()
}

/// The string literals of a Rust source, up to its test module.
fn literals(source: &str) -> Vec<&str> {
    let source = source.split("mod tests {\n").next().unwrap();
    let bytes = source.as_bytes();
    let (mut found, mut at) = (Vec::new(), 0);
    while at < bytes.len() {
        match bytes[at] {
            b'/' if source[at..].starts_with("//") => at += source[at..].find('\n').unwrap(),
            b'\'' if source[at..].starts_with("'\"'") || source[at..].starts_with("'\\\"'") => at += 2,
            b'"' => {
                let before = source[..at].trim_end_matches('#');
                let (is_raw, start) = (before.ends_with('r'), at + 1);
                let closing = format!("\"{}", &source[before.len()..at]);
                at = start;
                while bytes[at] != b'"' || !source[at..].starts_with(&closing) {
                    at += if bytes[at] == b'\\' && !is_raw { 2 } else { 1 };
                }
                found.push(&source[start..at]);
            }
            _ => {}
        }
        at += 1;
    }
    found
}

/// The phrases that a text contains as whole words. Parts of flags, codes and placeholders are not words.
fn phrases_in<'a>(text: &str, phrases: &[&'a str]) -> Vec<&'a str> {
    let text = text.replace("\\n", " ").replace('\\', " ").to_ascii_lowercase();
    let text = text.split_ascii_whitespace().collect::<Vec<_>>().join(" ");
    let is_of_word = |letter: char| letter.is_ascii_alphanumeric() || "-_{".contains(letter);
    let is_whole = |(at, phrase): (usize, &str)| {
        !text[..at].ends_with(is_of_word) && !text[at + phrase.len()..].starts_with(is_of_word)
    };
    phrases.iter().copied().filter(|phrase| text.match_indices(*phrase).any(is_whole)).collect()
}

fn checked_files() -> Vec<PathBuf> {
    let crates = in_tree("crates");
    let is_of_product = |file: &Path| {
        let module = file.strip_prefix(&crates).unwrap().with_extension("");
        !module.iter().any(|part| ONLY_FOR_TESTS.iter().any(|name| part == *name))
    };
    let mut checked = files(&crates, &["rs", "txt", "html"]);
    checked.retain(|file| is_of_product(file));
    checked.extend(["README.md", "crates/kubewright/src/commands/cluster.yaml"].map(in_tree));
    checked.extend(files(&in_tree("docs/guides"), &["md"]));
    checked.extend(files(&in_tree("docs/reference"), &["md"]));
    checked
}

#[test]
fn messages_and_the_manual_avoid_the_banned_phrases() {
    let style = read(&in_tree("docs/contributing/style.md")).unwrap();
    let phrases = banned_phrases(&style);
    let (mut seen, mut faults) = (0, Vec::new());
    for file in checked_files() {
        let content = read(&file).unwrap();
        let is_source = file.extension().is_some_and(|ending| ending == "rs");
        let mut texts = if is_source { literals(&content) } else { vec![content.as_str()] };
        // A single word is a name, such as that of a JSON field.
        texts.retain(|text| text.contains(' ') && *text != EXCEPTION);
        seen += texts.len();
        for phrase in phrases_in(&texts.join(" | "), &phrases) {
            faults.push(format!("{}: {phrase}", file.display()));
        }
    }
    assert!(phrases.len() > 20 && seen > 5000, "only {} phrases and {seen} texts", phrases.len());
    assert!(faults.is_empty(), "docs/contributing/style.md has better words:\n{}", faults.join("\n"));
}

#[test]
fn literals_and_whole_phrases_are_found() {
    let source = "// \"no\"\nf('\"', \"a \\\" //\", r#\"b \" \\\"#);\nmod tests {\n\"no\" }\n";
    assert_eq!(literals(source), ["a \\\" //", "b \" \\"]);
    assert_eq!(phrases_in("Amend {anew}.\\nGo \\\n  on.", &["mend", "anew", "go on"]), ["go on"]);
}
