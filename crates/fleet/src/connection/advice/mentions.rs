//! Finds the flags that a sentence names by themselves, outside a whole command.

use std::ops::Range;

use crate::error::names_program;

/// A flag without its command, as in "add --force".
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BareFlag<'a> {
    /// The name, without the dashes.
    pub name: &'a str,
    /// The value or placeholder that follows the name.
    pub(super) value: Option<&'a str>,
    /// Where the flag and its value are in the text.
    pub(super) range: Range<usize>,
}

/// Returns the bare flags of a text, in order.
pub fn bare_flags(text: &str) -> Vec<BareFlag<'_>> {
    text.match_indices("--").filter_map(|(start, _)| flag_at(text, start)).collect()
}

fn flag_at(text: &str, start: usize) -> Option<BareFlag<'_>> {
    let (before, rest) = text.split_at_checked(start)?;
    let rest = rest.strip_prefix("--")?;
    let is_of_name = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit() || letter == '-';
    let (name, after) = rest.split_at(rest.find(|letter| !is_of_name(letter)).unwrap_or(rest.len()));
    let begins_word = before.chars().next_back().is_none_or(|it| it.is_whitespace() || it == '(');
    let is_name = name.starts_with(|it: char| it.is_ascii_lowercase()) && !name.ends_with('-');
    if !begins_word || !is_name || is_in_command(before) {
        return None;
    }
    let value = value_in(after);
    let end = text.len() - after.len() + value.map_or(0, |value| value.len() + 1);
    Some(BareFlag { name, value, range: start..end })
}

/// The value after `=`, or the next word unless that continues the sentence.
fn value_in(after_name: &str) -> Option<&str> {
    let word = after_name.strip_prefix(['=', ' '])?.split(char::is_whitespace).next()?;
    let word = word.trim_end_matches([',', ';', '.', ':', ')']);
    let continues_sentence =
        word.starts_with(['-', '(', '`']) || word.chars().all(|letter| letter.is_ascii_lowercase());
    (!word.is_empty() && (after_name.starts_with('=') || !continues_sentence)).then_some(word)
}

/// Whether the text ends inside backticks, or in a clause that has named a program.
fn is_in_command(before: &str) -> bool {
    let ends = ["\n", ";", "`", ")", ". ", ", ", ": "];
    // A backslash continues a command on the next line.
    let before = before.replace("\\\n", " ");
    let clause = ends.into_iter().fold(before.as_str(), |text, end| text.rsplit(end).next().unwrap_or(text));
    before.matches('`').count() % 2 == 1 || names_program(clause)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(text: &str, expected: &[&str]) {
        let found: Vec<&str> = bare_flags(text).into_iter().map(|flag| &text[flag.range]).collect();
        assert_eq!(found, expected);
    }

    #[test]
    fn a_flag_has_its_value_but_not_the_rest_of_the_sentence() {
        check(
            "add --force. Or --keep=all, or --patches DIR; --drain helps",
            &["--force", "--keep=all", "--patches DIR", "--drain"],
        );
        check("--a 10.0.0.0/8 --b", &["--a 10.0.0.0/8", "--b"]);
        check("FileAvailable--etc, -- ls, --allow-*-upgrades, --", &[]);
    }

    #[test]
    fn the_flags_of_a_whole_command_are_not_bare() {
        check("run: kubewright node prepare --bundle FILE", &[]);
        check("stop them (crictl rmp --force), or see `node patch --abort`", &[]);
        check("`kubewright doctor` says how. Or kubectl delete node a; or add --force", &["--force"]);
    }
}
