//! Text as roff, the language of manual pages.

/// Escapes literal text. Dashes and quotes keep their ASCII form, so that commands copied from a page work.
pub fn escape(text: &str) -> String {
    let mut escaped = String::new();
    let mut at_line_start = true;
    for c in text.chars() {
        match c {
            '\\' => escaped.push_str("\\e"),
            '-' => escaped.push_str("\\-"),
            '"' => escaped.push_str("\\(dq"),
            '\'' => escaped.push_str("\\(aq"),
            '`' => escaped.push_str("\\(ga"),
            '^' => escaped.push_str("\\(ha"),
            '~' => escaped.push_str("\\(ti"),
            // A dot at the start of a line would begin a roff request.
            '.' if at_line_start => escaped.push_str("\\&."),
            _ => escaped.push(c),
        }
        at_line_start = c == '\n';
    }
    escaped
}

/// Bold text, for words that the user types literally.
pub fn bold(text: &str) -> String {
    format!("\\fB{}\\fR", escape(text))
}

/// A section, or nothing if `content` is empty.
pub fn section(title: &str, content: &str) -> String {
    if content.is_empty() { String::new() } else { format!(".SH {title}\n{content}") }
}

/// A list entry. `term` is roff already; `description` is plain text.
pub fn entry(term: &str, description: &str) -> String {
    format!(".TP\n{term}\n{}\n", escape(description).replace('\n', "\n.br\n"))
}

/// Formats paragraphs that are separated by blank lines. An indented paragraph keeps its line breaks.
pub fn paragraphs(text: &str) -> String {
    let paragraphs = text.split("\n\n").filter(|paragraph| !paragraph.trim().is_empty());
    paragraphs.map(paragraph).collect::<Vec<_>>().join(".PP\n")
}

fn paragraph(text: &str) -> String {
    let text = text.trim_matches('\n');
    let margin = text.len() - text.trim_start_matches(' ').len();
    if margin == 0 {
        return format!("{}\n", escape(text));
    }
    let lines = text.lines().map(|line| escape(line.get(margin..).unwrap_or_default()));
    format!(".RS 4\n.nf\n{}\n.fi\n.RE\n", lines.collect::<Vec<_>>().join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_in_a_text_is_taken_for_a_request() {
        assert_eq!(escape(".a\n.b 'c' --d \\e"), "\\&.a\n\\&.b \\(aqc\\(aq \\-\\-d \\ee");
    }

    #[test]
    fn indented_paragraphs_keep_their_lines() {
        let text = "One\ntwo.\n\n    $ a\n      b\n";
        assert_eq!(paragraphs(text), "One\ntwo.\n.PP\n.RS 4\n.nf\n$ a\n  b\n.fi\n.RE\n");
    }
}
