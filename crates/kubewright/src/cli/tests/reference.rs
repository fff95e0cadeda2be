//! Generates the list of all commands and flags in `docs/reference/commands.md`, and checks that the page is current.

use std::fmt::Write as _;
use std::fs;

use super::super::flag::Flag;
use super::super::help::{flag_usage, render_usage_line, shown, shown_default, spoken};
use super::super::offered::Offered;
use super::super::place::Place;
use super::super::{CalledAs, Edition};

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/commands.md");
/// Everything after this line of the page is generated.
const MARK: &str = "<!-- Generated from the help; the test `reference` rewrites the rest. -->\n";

fn render() -> String {
    let root = Place::root(Edition::newest(CalledAs::Kubewright));
    let mut groups: Vec<Place> = root.children_in_help().map(|command| root.below(command)).collect();
    groups.sort_by_key(Place::name);
    let mut text = "\n| command | purpose |\n|---|---|\n".to_owned();
    for group in &groups {
        let (name, summary) = (group.name(), prose(group.command().short));
        let _ = writeln!(text, "| [`{name}`](#kubewright-{name}){} | {summary} |", star(group));
    }
    text.push_str(&format!(
        "\nEvery command takes `--help`, and these flags:\n{}",
        flags(&root, &mut Vec::new())
    ));
    for group in &groups {
        let mut described = Vec::new();
        group.tree().iter().for_each(|place| text.push_str(&section(place, &mut described)));
    }
    spoken(&root, text)
}

fn section(place: &Place, described: &mut Vec<String>) -> String {
    let command = place.command();
    let level = if place.names().len() == 1 { "###" } else { "####" };
    let mut text = format!("\n{level} {}\n\n{}.{}", place.path(), prose(command.short), star(place));
    if !command.aliases.is_empty() {
        let _ = write!(text, " Also called {}.", as_code(command.aliases.iter().copied()));
    }
    text.push('\n');
    if command.usage.contains(' ') {
        let _ = writeln!(text, "\n    {}", render_usage_line(place));
    }
    text + &flags(place, described)
}

/// A table of the flags of a command. Flags whose rows are in `described` already are only named.
fn flags(place: &Place, described: &mut Vec<String>) -> String {
    let rows = shown(place.own_flags()).into_iter().map(|flag| (flag, row(place, flag)));
    let (known, new): (Vec<_>, Vec<_>) = rows.partition(|(_, row)| described.contains(row));
    let mut text = String::new();
    if !new.is_empty() {
        text.push_str("\n| flag | meaning |\n|---|---|\n");
        new.iter().for_each(|(_, row)| text.push_str(row));
    }
    if !known.is_empty() {
        let names: Vec<String> = known.iter().map(|(flag, _)| format!("--{}", flag.name)).collect();
        let _ = writeln!(text, "\nAs above: {}.", as_code(names.iter().map(String::as_str)));
    }
    if !place.is_root() && !place.command().persistent_flags.is_empty() {
        let inherited = shown(place.command().persistent_flags.iter());
        let names: Vec<String> = inherited.iter().map(|flag| format!("--{}", flag.name)).collect();
        let _ = writeln!(text, "\nThe subcommands take {} too.", as_code(names.iter().map(String::as_str)));
    }
    described.extend(new.into_iter().map(|(_, row)| row));
    text
}

fn row(place: &Place, flag: &Flag) -> String {
    let short = flag.shorthand.map(|letter| format!("`-{letter}`, ")).unwrap_or_default();
    let long = format!("--{} {}", flag.name, flag.kind.placeholder());
    let star = if is_ours(flag.offered) { " \\*" } else { "" };
    let default = shown_default(flag).map(|value| format!(" Default: `{value}`.")).unwrap_or_default();
    format!("| {short}`{}`{star} | {}{default} |\n", long.trim_end(), prose(&flag_usage(place, flag)))
}

/// The mark of a command that kubeadm does not have.
fn star(place: &Place) -> &'static str {
    if place.upward().any(|command| is_ours(command.offered)) { " \\*" } else { "" }
}

fn is_ours(offered: Offered) -> bool {
    offered == Offered::Only(CalledAs::Kubewright)
}

fn as_code<'a>(words: impl Iterator<Item = &'a str>) -> String {
    words.map(|word| format!("`{word}`")).collect::<Vec<_>>().join(", ")
}

/// Escapes help text for a cell of a Markdown table.
fn prose(text: &str) -> String {
    text.replace('|', "\\|").replace('*', "\\*").replace('<', "&lt;").replace('\n', "<br>")
}

#[test]
#[allow(clippy::disallowed_methods, reason = "reads and writes a page of this repository")]
fn the_manual_lists_all_commands_and_flags() {
    let page = fs::read_to_string(PAGE).unwrap();
    let (introduction, _) = page.split_once(MARK).unwrap();
    let current = format!("{introduction}{MARK}{}", render());
    if page != current {
        fs::write(PAGE, current).unwrap();
        panic!("docs/reference/commands.md was out of date and has been rewritten; commit it");
    }
}
