//! Tests that the commands and flags that documents and explanations name exist.
#![allow(clippy::disallowed_methods, reason = "reads the pages of this repository")]

use std::fs;
use std::path::{Path, PathBuf};

use super::{CalledAs, Edition};
use crate::cli::command::{Action, Positionals};
use crate::cli::place::Place;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
const PAGES: [&str; 6] =
    ["README.md", "CHANGELOG.md", "SECURITY.md", "docs/guides", "docs/reference", "examples"];

fn pages(path: &Path) -> Vec<PathBuf> {
    match fs::read_dir(path) {
        Ok(entries) => entries.flat_map(|entry| pages(&entry.unwrap().path())).collect(),
        Err(_) => path.extension().filter(|it| *it == "md").map(|_| path.to_owned()).into_iter().collect(),
    }
}

/// The words after each `kubewright`, up to the end of the command.
pub(super) fn command_lines(text: &str) -> Vec<Vec<String>> {
    let text = text.replace("\\\n", " ");
    let starts = text.match_indices("kubewright ").filter(|(at, _)| {
        text[..*at].chars().next_back().is_none_or(|before| before.is_whitespace() || "`(".contains(before))
    });
    let line = |(at, name): (usize, &str)| {
        let rest =
            text[at + name.len()..].split(['`', '\n', '|', ';', ',', ')', '>', '#', '&']).next().unwrap();
        let sentence = rest.split(". ").next().unwrap().split(" -- ").next().unwrap();
        sentence.split_whitespace().map(|word| word.trim_end_matches(['.', ':']).to_owned()).collect()
    };
    starts.map(line).collect()
}

/// The first word that is neither a command nor a flag, where it has to be one.
pub(super) fn unknown_word(words: &[String]) -> Option<&String> {
    let mut place = Place::root(Edition::newest(CalledAs::Kubewright));
    let mut rest = words;
    while let Some(command) = rest.first().and_then(|word| place.child(word)) {
        (place, rest) = (place.below(command), &rest[1..]);
    }
    let command = place.command();
    let only_groups =
        command.action != Action::Run && command.positionals(CalledAs::Kubewright) == Positionals::None;
    let is_subcommand =
        |word: &&String| only_groups && word.starts_with(|letter: char| letter.is_ascii_lowercase());
    let is_unknown_flag = |word: &&String| {
        let name = word.strip_prefix("--").and_then(|flag| flag.split('=').next());
        name.is_some_and(|name| name != "help" && place.flags().all(|flag| flag.name != name))
    };
    rest.first().filter(is_subcommand).or_else(|| rest.iter().find(is_unknown_flag))
}

#[test]
fn documents_name_only_commands_and_flags_that_exist() {
    let (mut count, mut wrong) = (0, Vec::new());
    for page in PAGES.iter().flat_map(|it| pages(&Path::new(ROOT).join(it))) {
        for words in command_lines(&fs::read_to_string(&page).unwrap()) {
            count += 1;
            wrong.extend(unknown_word(&words).map(|word| format!("{}: {word} in {words:?}", page.display())));
        }
    }
    assert!(count > 500, "only {count} commands were found");
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn wrong_words_are_found() {
    let text = "Run `kubewright etcd backup`, or\n\n    sudo kubewright reset --yes \\\n      --all # not --this\n\
                then kubewright cluster exec FILE -- ls --long. See /etc/kubewright for more.";
    let lines = command_lines(text);
    let found: Vec<_> = lines.iter().map(|words| unknown_word(words).map(String::as_str)).collect();
    assert_eq!(found, [Some("backup"), Some("--all"), None]);
}
