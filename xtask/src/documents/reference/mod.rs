//! Pages of `docs/reference` that are made from data in this tree.

mod differences;
mod error_codes;
mod two_names;

use super::{Generated, in_tree, read};
use crate::error::Error;

/// Makes a part of a page from the text of its source.
type Render = fn(&str) -> Result<String, String>;

/// Each page with its parts. A part is a source file and the function that renders it.
const PAGES: [(&str, &[(&str, Render)]); 2] = [
    ("error-codes.md", &[("crates/kubewright/src/commands/explain/codes.txt", error_codes::render)]),
    (
        "differences-from-kubeadm.md",
        &[
            ("tests/differential/differences.toml", differences::render),
            ("crates/kubeadm/src/context/difference.rs", two_names::render),
        ],
    ),
];

/// Makes all pages.
pub fn generate() -> Result<Vec<Generated>, Error> {
    let make = |(page, parts): (&str, &[(&str, Render)])| {
        let path = format!("docs/reference/{page}");
        let render = |(source, render): &(&str, Render)| {
            let unusable = |found| Error::Scenario { fact: format!("{source} can become {path}"), found };
            render(&read(&in_tree(source))?).map_err(unusable)
        };
        let text = parts.iter().map(render).collect::<Result<_, _>>()?;
        Ok(Generated { path, text })
    };
    PAGES.into_iter().map(make).collect()
}

/// A phrase as a sentence.
fn sentence(phrase: &str) -> String {
    let mut letters = phrase.chars();
    let first = letters.next().map(|letter| letter.to_uppercase().to_string()).unwrap_or_default();
    format!("{first}{}.", letters.as_str())
}
