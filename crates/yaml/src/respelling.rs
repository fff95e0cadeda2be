//! Respells the YAML 1.1 that go-yaml accepts, and that our YAML 1.2 parser rejects or reads differently.
//!
//! The parser itself finds the places, so the same characters in a quoted text or a comment stay. No line changes its number.

use std::ops::Range;

use granit_parser::{ErrorKind, Event, Parser, ScalarStyle, ScanError, Span, StructureStyle};

use crate::builder::parser_options;
use crate::syntax;

/// go-yaml takes a colon before these characters as part of a plain text, as in `[fd00::, b]`.
const FLOW_ENDS: [char; 3] = [',', ']', '}'];

/// A range of a text, and what replaces it.
type Edit = (Range<usize>, String);

/// Whether the parser might accept a document, but with other values than go-yaml.
pub(crate) fn may_be_misread(text: &str) -> bool {
    text.split(':').skip(1).any(|rest| rest.starts_with(FLOW_ENDS))
}

/// Returns a document in the spelling of YAML 1.2. Each syntax error takes one pass, which is paid from `bytes_left`.
pub(crate) fn respell(mut text: String, bytes_left: &mut usize) -> String {
    while let Some(rest) = bytes_left.checked_sub(text.len()) {
        *bytes_left = rest;
        let Scan { mut edits, error, is_in_brackets } = scan(&text);
        if edits.is_empty() {
            let Some(error) = error else { return text };
            let Some(edit) = edit_for(&error, &text, is_in_brackets) else { break };
            edits.push(edit);
        }
        text = edited(&text, edits);
    }
    text
}

/// What one pass of the parser has found, up to the first error.
struct Scan {
    /// The edits for plain texts that end in a colon.
    edits: Vec<Edit>,
    error: Option<ScanError>,
    is_in_brackets: bool,
}

fn scan(text: &str) -> Scan {
    let (mut edits, mut styles) = (Vec::new(), Vec::new());
    for event in Parser::new_from_str_with_options(text, parser_options()) {
        let is_in_brackets = styles.last() == Some(&StructureStyle::Flow);
        match event {
            Err(error) => return Scan { edits, error: Some(error), is_in_brackets },
            Ok((Event::DocumentEnd { .. }, _)) => break,
            Ok((Event::SequenceStart { style, .. } | Event::MappingStart { style, .. }, _)) => {
                styles.push(style)
            }
            Ok((Event::SequenceEnd { .. } | Event::MappingEnd { .. }, _)) => _ = styles.pop(),
            Ok((Event::Scalar { value, style: ScalarStyle::Plain { .. }, .. }, span)) if is_in_brackets => {
                edits.extend(with_colon(text, &value, span));
            }
            Ok(_) => {}
        }
    }
    Scan { edits, error: None, is_in_brackets: false }
}

fn with_colon(text: &str, value: &str, span: Span) -> Option<Edit> {
    let (start, end) = (span.start.byte_offset()?, span.end.byte_offset()?);
    let has_colon = text.get(end..)?.strip_prefix(':')?.starts_with(FLOW_ENDS);
    (has_colon && !value.is_empty() && text.get(start..end)? == value)
        .then(|| (start..end + 1, format!("'{}:'", value.replace('\'', "''"))))
}

/// The edit that removes an error, if go-yaml does not see one.
fn edit_for(error: &ScanError, text: &str, is_in_brackets: bool) -> Option<Edit> {
    let offset = error.marker().byte_offset()?;
    let rest = text.get(offset..)?;
    let space_at = |offset: usize| (offset..offset, " ".to_owned());
    match error.kind() {
        ErrorKind::TabInBlockIndentation if is_in_brackets => indented(text, offset),
        // The header of a block scalar may stand right below its key.
        ErrorKind::SimpleKeyExpected | ErrorKind::InvalidSimpleKey if rest.starts_with(['|', '>']) => {
            Some(space_at(offset))
        }
        ErrorKind::PlainScalarStartsWithDashFlowIndicator if rest.starts_with('-') => {
            Some((offset..offset + 1, "'-'".into()))
        }
        ErrorKind::CommentNotSeparated => Some(space_at(offset)),
        // The name of an alias ends before a colon.
        ErrorKind::UnknownAnchor => {
            let end = 1 + syntax::name_at(text, *error.marker()).len();
            rest.get(end..)?.starts_with(':').then(|| space_at(offset + end))
        }
        _ => None,
    }
}

/// The edit that indents the line at `offset` with spaces, deeper than the line above.
fn indented(text: &str, offset: usize) -> Option<Edit> {
    let (above, _) = text.get(..offset)?.rsplit_once('\n')?;
    let previous = above.trim_end().rsplit('\n').next()?;
    let depth = previous.len() - previous.trim_start_matches([' ', '-']).len();
    let (start, line) = (above.len() + 1, text.get(above.len() + 1..)?);
    let blanks = line.len() - line.trim_start_matches([' ', '\t']).len();
    Some((start..start + blanks, " ".repeat(depth.max(blanks) + 1)))
}

/// Applies edits, which are in the order of the text.
fn edited(text: &str, edits: Vec<Edit>) -> String {
    let (mut result, mut position) = (String::with_capacity(text.len()), 0);
    for (range, replacement) in edits {
        result.push_str(text.get(position..range.start).unwrap_or_default());
        result.push_str(&replacement);
        position = range.end;
    }
    result + text.get(position..).unwrap_or_default()
}
