//! Splits lines into words, as shells do and as Python's `shlex` does for Ansible.

/// The characters that separate words.
const BLANKS: [char; 4] = [' ', '\t', '\r', '\n'];

/// Splits a line into words. Returns `None` if a quote is not closed.
pub(super) fn words(line: &str) -> Option<Vec<String>> {
    split(line, None)
}

/// Splits a line into words, up to a comment. A comment starts at any unquoted `sign`, even within a word.
pub(super) fn words_before_comment(line: &str, sign: char) -> Option<Vec<String>> {
    split(line, Some(sign))
}

fn split(line: &str, comment: Option<char>) -> Option<Vec<String>> {
    let (mut words, mut word) = (Vec::new(), None::<String>);
    let mut chars = line.chars();
    while let Some(c) = chars.next() {
        match c {
            '\'' => loop {
                let text = word.get_or_insert_default();
                match chars.next()? {
                    '\'' => break,
                    c => text.push(c),
                }
            },
            '"' => loop {
                let text = word.get_or_insert_default();
                match chars.next()? {
                    '"' => break,
                    '\\' => match chars.next()? {
                        c @ ('"' | '\\') => text.push(c),
                        c => text.extend(['\\', c]),
                    },
                    c => text.push(c),
                }
            },
            '\\' => word.get_or_insert_default().push(chars.next()?),
            c if Some(c) == comment => break,
            c if BLANKS.contains(&c) => words.extend(word.take()),
            c => word.get_or_insert_default().push(c),
        }
    }
    words.extend(word);
    Some(words)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_split_as_by_a_shell() {
        let check = |line: &str, expected: &[&str]| assert_eq!(words(line).unwrap(), expected, "{line}");
        check("a b='c d'  e=\"f # g\" # h", &["a", "b=c d", "e=f # g", "#", "h"]);
        check(r#"a\ b "c\"d\e" 'f\' ''"#, &["a b", r#"c"d\e"#, r"f\", ""]);
        for open in ["a 'b", "a \"b", "a\\"] {
            assert_eq!(words(open), None, "{open}");
        }
    }

    #[test]
    fn a_comment_begins_even_within_a_word() {
        assert_eq!(words_before_comment("a b=c#d e", '#').unwrap(), ["a", "b=c"]);
        assert_eq!(words_before_comment("a 'b # c' #d'", '#').unwrap(), ["a", "b # c"]);
    }
}
