//! Text in quotes, as Go's `%q`, `%#q` and `strconv.Quote` print it.

pub use yaml::{go_quote as quote, go_quote_char as quote_char};

/// Puts a text in backquotes, or in double quotes if it has a character that backquotes cannot hold.
pub fn quote_raw(text: &str) -> String {
    let fits = |c: char| c != '`' && c != '\u{feff}' && c != '\u{7f}' && (c >= ' ' || c == '\t');
    if text.chars().all(fits) { format!("`{text}`") } else { quote(text) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_what_go_escapes() {
        let check = |text: &str, expected: &str| assert_eq!(quote(text), expected);
        check("", r#""""#);
        check("a b", r#""a b""#);
        check("a\"b'c\\", r#""a\"b'c\\""#);
        check("\x07\n\t\x01\x7f", r#""\a\n\t\x01\x7f""#);
        check("é世\u{301}", "\"é世\u{301}\"");
        check("\u{a0}\u{ad}\u{200b}\u{e000}", r#""\u00a0\u00ad\u200b\ue000""#);
        check("\u{10ffff}", r#""\U0010ffff""#);
    }

    #[test]
    fn quotes_characters_with_their_own_mark() {
        let check = |c: char, expected: &str| assert_eq!(quote_char(c), expected);
        check('x', "'x'");
        check('\'', r"'\''");
        check('"', "'\"'");
        check('Ã', "'Ã'");
        check('\u{80}', r"'\u0080'");
    }

    #[test]
    fn uses_back_quotes_where_they_can_hold_the_text() {
        let check = |text: &str, expected: &str| assert_eq!(quote_raw(text), expected);
        check("a\tb", "`a\tb`");
        check("a`b", r#""a`b""#);
        check("a\nb", r#""a\nb""#);
    }
}
