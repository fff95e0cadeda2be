//! `differences-from-kubeadm.md`: the differences that tests expect. Pure.

use std::fmt::Write as _;

use serde::Deserialize;

use super::sentence;

const HEAD: &str = "# Differences from kubeadm

`cargo xtask docs` makes this page from `tests/differential/differences.toml` and
`crates/kubeadm/src/context/difference.rs`; do not edit.

Called `kubeadm`, Kubewright does, writes and prints what kubeadm does, apart from the exceptions on this page. The tests
give the same input to both programs, and fail if there is another difference, or if one of these no longer occurs.

[Called `kubewright`](#called-kubeadm-or-kubewright), the same program is stricter and has more commands.

Below each reason are the lines that only kubeadm has (`-`) and those that only Kubewright has (`+`), as regular
expressions. The line that begins with `@@` names the test cases, and in them the output, file or object.
";

/// What a row says where its reason is that of the row above.
const AS_ABOVE: &str = "the same";

#[derive(Deserialize)]
struct Differences {
    difference: Vec<Difference>,
}

#[derive(Deserialize)]
struct Difference {
    test: String,
    document: String,
    #[serde(default)]
    reference: Vec<String>,
    #[serde(default)]
    ours: Vec<String>,
    reason: String,
    /// The last minor version for which it holds.
    until: Option<u8>,
    /// The first minor version for which it holds.
    since: Option<u8>,
}

/// Makes the page from `differences.toml`.
pub fn render(source: &str) -> Result<String, String> {
    let Differences { difference: all } = toml::from_str(source).map_err(|e| e.to_string())?;
    let (older, every): (Vec<_>, Vec<_>) = all.iter().partition(|difference| difference.until.is_some());
    Ok(format!("{HEAD}\n## Every release\n{}\n## Only older releases\n{}", list(&every), list(&older)))
}

fn list(differences: &[&Difference]) -> String {
    let mut text = String::new();
    let of_one_reason = |a: &&Difference, b: &&Difference| b.reason == AS_ABOVE || a.reason == b.reason;
    for group in differences.chunk_by(of_one_reason) {
        let until = group.iter().find_map(|difference| difference.until);
        let until = until.map(|minor| format!(" (Up to 1.{minor}.)")).unwrap_or_default();
        let since = group.iter().find_map(|difference| difference.since);
        let since = since.map(|minor| format!(" (From 1.{minor}.)")).unwrap_or_default();
        let reason = group.first().map(|difference| sentence(&difference.reason)).unwrap_or_default();
        let _ = write!(text, "\n{reason}{since}{until}\n\n```diff\n");
        for Difference { test, document, reference, ours, .. } in group {
            let _ = writeln!(text, "@@ {test}: {document}");
            let lines = reference.iter().map(|line| ('-', line)).chain(ours.iter().map(|line| ('+', line)));
            lines.for_each(|(side, line)| text.push_str(&format!("{side} {line}\n")));
        }
        text.push_str("```\n");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn differences_of_one_reason_are_together() {
        let source = "[[difference]]\ntest = \"a\"\ndocument = \"x\"\nours = ['1']\nreason = \"why\"\n\
            [[difference]]\ntest = \"b\"\ndocument = \"y\"\nreference = ['2']\nreason = \"the same\"\n\
            [[difference]]\ntest = \"c\"\ndocument = \"z\"\nreason = \"old\"\nuntil = 35\n";
        let page = render(source).unwrap();
        let every = "\n## Every release\n\nWhy.\n\n```diff\n@@ a: x\n+ 1\n@@ b: y\n- 2\n```\n";
        let older = "\n## Only older releases\n\nOld. (Up to 1.35.)\n\n```diff\n@@ c: z\n```\n";
        assert_eq!(page.strip_prefix(HEAD), Some([every, older].concat().as_str()));
    }
}
