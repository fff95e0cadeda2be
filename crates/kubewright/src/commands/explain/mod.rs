//! `explain`: what a code means, what usually causes it, and what to do next.
//!
//! The texts are in `codes.txt`, in the form in which they are printed. The build script compresses them.

#[cfg(test)]
mod tests;

use std::io::Read as _;
use std::sync::LazyLock;

use flate2::read::DeflateDecoder;
use host::Code;
use kubeadm::preflight::names;

use super::format::format;
use super::{Command, Failure};
use crate::render;
use crate::render::document::Document;

static CODES: LazyLock<String> = LazyLock::new(|| {
    let mut text = String::new();
    let compressed = include_bytes!(concat!(env!("OUT_DIR"), "/codes.deflate"));
    // The data is embedded at build time, so decompression cannot fail.
    let _ = DeflateDecoder::new(&compressed[..]).read_to_string(&mut text);
    text
});

/// The entry of an error code in `codes.txt`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Explanation {
    code: &'static str,
    /// What happened, in a phrase.
    meaning: &'static str,
    /// The usual cause, on one or more lines.
    cause: &'static str,
    /// What to do next, on one or more lines.
    help: &'static str,
    /// The whole entry, as it is printed.
    text: &'static str,
}

/// Explains a code, or lists codes.
pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    let format = format(command)?;
    let wanted = command.invocation.positionals.first();
    let found = match wanted {
        None => explanations().collect(),
        Some(name) => find(name),
    };
    let (document, text) = match found.as_slice() {
        [] => return Err(unknown(wanted.map(String::as_str).unwrap_or_default())),
        [only] => (only.document(), format!("{}\n", only.text)),
        several => (Document::List(several.iter().map(Explanation::document).collect()), list(several)),
    };
    let rendered = format.render(&[document]).map_err(|e| Failure::of(&e))?;
    render::print(&rendered.unwrap_or(text));
    Ok(())
}

fn explanations() -> impl Iterator<Item = Explanation> {
    CODES.split("\n\n").filter_map(Explanation::parse)
}

impl Explanation {
    /// Parses an entry. Returns `None` for a comment.
    fn parse(entry: &'static str) -> Option<Self> {
        let text = entry.trim_end();
        let (code, rest) = text.split_once(": ")?;
        let (meaning, rest) = rest.split_once("\n  cause: ")?;
        let (cause, help) = rest.split_once("\n  help:  ")?;
        Some(Self { code, meaning, cause, help, text })
    }

    fn document(&self) -> Document {
        let on_one_line = |text: &str| Document::text(text.split_whitespace().collect::<Vec<_>>().join(" "));
        Document::Object(vec![
            ("code", Document::text(self.code)),
            ("meaning", Document::text(self.meaning)),
            ("cause", on_one_line(self.cause)),
            ("help", on_one_line(self.help)),
        ])
    }
}

/// Looks up a code, all codes of an area such as `preflight`, or the code of a preflight check.
fn find(name: &str) -> Vec<Explanation> {
    let begins_so = |code: &str| code.strip_prefix(name).is_some_and(|rest| rest.starts_with('.'));
    let found: Vec<_> = explanations().filter(|e| e.code == name || begins_so(e.code)).collect();
    match names::code_of(name) {
        Some(Code(of_check)) if found.is_empty() => explanations().filter(|e| e.code == of_check).collect(),
        _ => found,
    }
}

fn unknown(name: &str) -> Failure {
    let codes = explanations().map(|explanation| explanation.code);
    let meant = host::nearest(name, codes).map(str::to_owned).or_else(|| names::nearest(name, &[]));
    let help = match meant {
        Some(meant) => format!("did you mean {meant}?"),
        None => "list all codes: kubewright explain".to_owned(),
    };
    Failure::invalid(Code("usage.unknown-code"), format!("there is no error code {name:?}"), Some(help))
}

fn list(explanations: &[Explanation]) -> String {
    let width = explanations.iter().map(|explanation| explanation.code.len()).max().unwrap_or_default();
    explanations
        .iter()
        .map(|Explanation { code, meaning, .. }| format!("{code:width$}  {meaning}\n"))
        .collect()
}
