//! The entry points for parsing files and documents.
//!
//! This file enforces the size limit and the order in which errors are found. [`crate::split`] splits a file
//! into documents, and [`crate::builder`] builds their trees. Corresponds to `SplitConfigDocuments` of
//! kubeadm and `YAMLToJSON` of sigs.k8s.io/yaml.

use crate::budget::Budget;
use crate::builder::Builder;
use crate::error::ParseError;
use crate::node::{Node, Span};
use crate::{split, syntax};

/// The size limit of kubeadm's files, which is also the API server's limit for one request.
pub const MAX_BYTES: usize = 3 << 20;

/// A document of a file.
#[derive(Clone, PartialEq)]
pub struct Document {
    pub root: Node,
    /// The text of this document alone, lines ending in `\n` as kubeadm's reader leaves them.
    pub text: String,
    /// The line of the file on which [`Document::text`] starts.
    pub first_line: usize,
    /// The keys that are written more than once in their mapping.
    pub duplicates: Vec<DuplicateKey>,
}

/// A key that occurs again in the same mapping.
#[derive(Clone, Debug, PartialEq)]
pub struct DuplicateKey {
    /// The path of the value.
    pub path: String,
    /// The position of the repeated key.
    pub span: Span,
    /// The position of the earlier key.
    pub first: Span,
    /// The key as Go writes it in its source: strings are quoted.
    pub go_key: String,
    /// The line in the document where the value starts, which kubeadm reports.
    pub value_line: usize,
    /// Whether the earlier key has come through `<<`. Only the strict readers of Kubernetes object to that.
    pub overrides_merged: bool,
}

impl Document {
    /// The duplicates that lose a value which is written in their own mapping.
    pub fn repeated_keys(&self) -> impl Iterator<Item = &DuplicateKey> {
        self.duplicates.iter().filter(|key| !key.overrides_merged)
    }
}

/// Reads every document of a file.
///
/// # Errors
///
/// Returns the first error in the order in which kubeadm meets them.
pub fn parse_documents(text: &str) -> Result<Vec<Document>, ParseError> {
    check_size(text)?;
    let (pieces, bad_separator) = split::split(text);
    let readable = bad_separator.as_ref().map_or(pieces.len(), |bad| bad.documents_before);
    let mut budget = Budget::default();
    let documents = pieces
        .into_iter()
        .take(readable)
        .map(|(first_line, text)| parse_at(normalize_lines(text), first_line, &mut budget))
        .collect::<Result<Vec<_>, _>>()?;
    match bad_separator {
        Some(bad) => Err(ParseError::Separator { span: bad.span, text: bad.text }),
        None => Ok(documents),
    }
}

/// Reads a text that is one document; anything after the first document is ignored.
///
/// # Errors
///
/// Returns why the document cannot be read.
pub fn parse(text: &str) -> Result<Document, ParseError> {
    check_size(text)?;
    parse_at(text.to_owned(), 1, &mut Budget::default())
}

fn check_size(text: &str) -> Result<(), ParseError> {
    if text.len() > MAX_BYTES {
        Err(ParseError::TooLarge { bytes: text.len(), limit: MAX_BYTES })
    } else {
        Ok(())
    }
}

/// Ends every line in `\n`, the last one included.
pub(crate) fn normalize_lines(text: &str) -> String {
    let mut normalized = text.replace("\r\n", "\n");
    if !normalized.ends_with('\n') {
        normalized.push('\n');
    }
    normalized
}

pub(crate) fn parse_at(text: String, first_line: usize, budget: &mut Budget) -> Result<Document, ParseError> {
    syntax::check_characters(&text, first_line)?;
    let (root, duplicates) = Builder::new(&text, first_line, budget).document()?;
    Ok(Document { root, text, first_line, duplicates })
}

/// Shows the shape only, as [`Node`] does.
impl std::fmt::Debug for Document {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Document").field("first_line", &self.first_line).field("root", &self.root).finish()
    }
}

#[cfg(test)]
mod tests;
