//! Redacts command lines. The meaning of flags is known only for a few programs.

use serde_json::{Map, Value};

use super::names::is_telling;
use super::{Cover, line};

/// The programs whose flags hold no secrets, except for flags whose names suggest one.
const PROGRAMS: [&str; 10] = [
    "containerd",
    "coredns",
    "crio",
    "etcd",
    "kube-apiserver",
    "kube-controller-manager",
    "kube-proxy",
    "kube-scheduler",
    "kubelet",
    "kubewright",
];

/// Whether a container runs one of [`PROGRAMS`]. Without a command, the image name counts as the program.
pub(super) fn is_known(container: &Map<String, Value>) -> bool {
    let image = || {
        let image = container.get("image")?.as_str()?.split('@').next()?;
        image.rsplit('/').next()?.split(':').next()
    };
    let command = container.get("command").and_then(|command| command.get(0)?.as_str());
    command.or_else(image).is_some_and(is_known_program)
}

/// Whether the file name of a path is one of [`PROGRAMS`].
pub(super) fn is_known_program(path: &str) -> bool {
    path.rsplit('/').next().is_some_and(|name| PROGRAMS.contains(&name))
}

/// Redacts the words of a command line.
pub(super) fn clean(words: &[Value], is_known: bool, cover: Cover) -> Value {
    let mut before = "";
    let mut shown = Vec::new();
    for word in words {
        let Some(text) = word.as_str() else {
            shown.push(cover.value(word));
            continue;
        };
        shown.push(word_behind(before, text, is_known, cover).into());
        before = text;
    }
    Value::Array(shown)
}

/// Redacts a command line in one string, as in units and environment files.
pub(super) fn clean_text(text: &str, is_known: bool, cover: Cover) -> String {
    // A quoted value with spaces would be split into words that look harmless, so hide everything.
    if text.contains(['\'', '"', '\\']) {
        return cover.over(text);
    }
    let words = text.split(' ');
    let before = std::iter::once("").chain(words.clone());
    let shown: Vec<String> =
        before.zip(words).map(|(before, word)| word_behind(before, word, is_known, Cover::Remark)).collect();
    cover.partly(text, shown.join(" "))
}

fn word_behind(before: &str, word: &str, is_known: bool, cover: Cover) -> String {
    let is_value = before.starts_with('-') && !before.contains('=');
    match word.split_once('=') {
        Some((name, given)) if is_flag(name) && is_known => format!("{name}={}", value(name, given, cover)),
        Some((name, given)) if is_flag(name) => format!("{name}={}", hidden(given, cover)),
        // A short flag of an unknown program is not shown, because it may be `-pSECRET`.
        None if is_flag(word) && (is_known || word.starts_with("--")) => word.to_owned(),
        _ if is_known && is_value => value(before, word, cover),
        // The first word is the program.
        _ if is_known || before.is_empty() => cover.partly(word, line::value(word)),
        _ => hidden(word, cover),
    }
}

/// Redacts the value of a known flag or variable: all of it if the name suggests a secret.
pub(super) fn value(name: &str, given: &str, cover: Cover) -> String {
    if is_telling(name) { hidden(given, cover) } else { cover.partly(given, line::value(given)) }
}

fn hidden(given: &str, cover: Cover) -> String {
    // Booleans are not secret.
    if ["", "true", "false"].contains(&given) { given.to_owned() } else { cover.over(given) }
}

fn is_flag(name: &str) -> bool {
    let rest = name.trim_start_matches('-');
    name.starts_with('-')
        && rest.starts_with(|letter: char| letter.is_ascii_alphabetic())
        && rest.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_.".contains(letter))
}
