//! `error-codes.md`: what `kubewright explain` knows. Pure.

use std::fmt::Write as _;

use super::sentence;

const HEAD: &str = "# Error codes

`cargo xtask docs` makes this page from the texts of `kubewright explain`; do not edit.

As `kubewright`, every error and every finding of a preflight check has a code in brackets, as in
`error[preflight.port-in-use]`. The same texts are in the program:

    kubewright explain preflight.port-in-use
    kubewright explain -o json                   # all of them, for programs

The [exit status](commands.md#exit-status) shows the kind of failure.
";

/// Makes the page from `codes.txt`.
pub fn render(codes: &str) -> Result<String, String> {
    let mut page = HEAD.to_owned();
    let mut area = "";
    for entry in codes.split("\n\n").filter(|entry| !entry.starts_with('#')) {
        let (code, meaning, cause, help) =
            parse(entry).ok_or_else(|| format!("an entry lacks a part: {entry}"))?;
        let of_code = code.split('.').next().unwrap_or_default();
        if of_code != area {
            area = of_code;
            let _ = write!(page, "\n## {area}\n");
        }
        let meaning = sentence(&prose(meaning));
        let _ =
            write!(page, "\n### {code}\n\n{meaning}\n\n- Cause: {}\n- Help: {}\n", prose(cause), prose(help));
    }
    Ok(page)
}

/// The code, its meaning, the cause and the help of an entry.
fn parse(entry: &str) -> Option<(&str, &str, &str, &str)> {
    let (code, rest) = entry.trim_end().split_once(": ")?;
    let (meaning, rest) = rest.split_once("\n  cause: ")?;
    let (cause, help) = rest.split_once("\n  help:  ")?;
    Some((code, meaning, cause, help))
}

/// Text for a terminal as Markdown on one line: what is between backticks stays, and nothing else is a mark.
fn prose(text: &str) -> String {
    let line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let parts = line.split('`').enumerate();
    let escape = |(number, part): (usize, &str)| match number % 2 {
        0 => part.replace('*', "\\*").replace('<', "\\<"),
        _ => part.to_owned(),
    };
    parts.map(escape).collect::<Vec<_>>().join("`")
}

#[cfg(test)]
mod tests {
    use super::*;

    const CODES: &str = "\
# A comment.

a.one: a file of kubeadm-* is gone
  cause: Somebody has
         removed `a*`.
  help:  Make <it> again.

a.two: it is there
  cause: C.
  help:  H.
";

    #[test]
    fn an_entry_becomes_a_section_below_its_area() {
        let page = render(CODES).unwrap();
        let expected = "\n## a\n\n### a.one\n\nA file of kubeadm-\\* is gone.\n\n- Cause: Somebody has removed `a*`.\n- Help: Make \
                        \\<it> again.\n\n### a.two\n\nIt is there.\n\n- Cause: C.\n- Help: H.\n";
        assert_eq!(page.strip_prefix(HEAD), Some(expected));
        assert!(render("a.one: without a cause").is_err());
    }
}
