//! Reads the files of kubectl and Helm into JSON. Of a key that stands twice, the last value counts.
//!
//! Corresponds to `YAMLOrJSONDecoder` and `YAMLToJSONDecoder` of k8s.io/apimachinery/pkg/util/yaml.

use serde::de::IgnoredAny;
use serde_json::Value as Json;

use crate::budget::{Budget, MAX_STREAM_BYTES};
use crate::error::{ParseError, Reference};
use crate::node::{Span, float_to_json};
use crate::parse::{normalize_lines, parse_at};
use crate::{respelling, split};

/// A document that is not empty.
pub struct StreamDocument {
    /// The line of the file on which the document starts.
    pub first_line: usize,
    pub value: Json,
}

/// Reads one or more files, which share the limits [`MAX_STREAM_BYTES`] and [`crate::MAX_NODES`].
#[derive(Debug, Default)]
pub struct StreamReader {
    bytes: usize,
    budget: Budget,
}

impl StreamReader {
    /// Reads YAML documents, as Helm reads values.
    ///
    /// # Errors
    ///
    /// Returns the first error, or the limit that the files so far exceed.
    pub fn yaml(&mut self, text: &str) -> Result<Vec<StreamDocument>, ParseError> {
        self.count_bytes(text)?;
        self.yaml_from(text, 1)
    }

    /// Reads JSON values that follow one another, or YAML documents, as kubectl reads objects. YAML may follow the first JSON value.
    ///
    /// # Errors
    ///
    /// Returns the first error, or the limit that the files so far exceed.
    pub fn yaml_or_json(&mut self, text: &str) -> Result<Vec<StreamDocument>, ParseError> {
        self.count_bytes(text)?;
        if !text.trim_start().starts_with('{') {
            return self.yaml_from(text, 1);
        }
        let (mut documents, mut count, mut rest, mut line) = (Vec::new(), 0, text, 1);
        loop {
            // The first pass only finds the end, so that the size is known before memory is spent.
            let mut values = serde_json::Deserializer::from_str(rest).into_iter::<IgnoredAny>();
            match values.next() {
                None => return Ok(documents),
                Some(Ok(IgnoredAny)) => {}
                Some(Err(error)) if count > 1 => return Err(json_error(&error, line)),
                Some(Err(_)) => {
                    let blanks = rest.trim_start_matches([' ', '\t', '\r']);
                    let later = blanks.strip_prefix('\n').map_or((blanks, line), |next| (next, line + 1));
                    documents.extend(self.yaml_from(later.0, later.1)?);
                    return Ok(documents);
                }
            }
            let (json, later) = rest.split_at_checked(values.byte_offset()).unwrap_or((rest, ""));
            documents.extend(self.json(json, line)?);
            (count, rest, line) = (count + 1, later, line + json.matches('\n').count());
        }
    }

    fn count_bytes(&mut self, text: &str) -> Result<(), ParseError> {
        self.bytes = self.bytes.saturating_add(text.len());
        if self.bytes > MAX_STREAM_BYTES {
            return Err(ParseError::TooLarge { bytes: self.bytes, limit: MAX_STREAM_BYTES });
        }
        Ok(())
    }

    fn json(&mut self, text: &str, line: usize) -> Result<Option<StreamDocument>, ParseError> {
        let first_line =
            line + text.chars().take_while(char::is_ascii_whitespace).filter(|it| *it == '\n').count();
        let too_many = ParseError::TooManyNodes { span: Span { line: first_line, column: 1 } };
        self.budget.nodes = self.budget.nodes.checked_sub(nodes_in_json(text)).ok_or(too_many)?;
        let mut value: Json = serde_json::from_str(text).map_err(|error| json_error(&error, line))?;
        drop_zero_fractions(&mut value);
        Ok((!value.is_null()).then_some(StreamDocument { first_line, value }))
    }

    fn yaml_from(&mut self, text: &str, line: usize) -> Result<Vec<StreamDocument>, ParseError> {
        let (pieces, bad_separator) = split::split(text);
        if let Some(bad) = bad_separator {
            let span = Span { line: bad.span.line + line - 1, ..bad.span };
            return Err(ParseError::Separator { span, text: bad.text });
        }
        let mut documents = Vec::new();
        for (piece_line, piece) in pieces {
            let first_line = piece_line + line - 1;
            let value = self.yaml_document(piece, first_line)?;
            documents.extend((!value.is_null()).then_some(StreamDocument { first_line, value }));
        }
        Ok(documents)
    }

    fn yaml_document(&mut self, text: &str, first_line: usize) -> Result<Json, ParseError> {
        if !respelling::may_be_misread(text) {
            match parse_at(normalize_lines(text), first_line, &mut self.budget) {
                Err(ParseError::Syntax { .. } | ParseError::UnknownAnchor { .. }) => {}
                parsed => return Ok(parsed?.root.to_json()),
            }
        }
        let respelled = respelling::respell(normalize_lines(text), &mut self.budget.respelled_bytes);
        Ok(parse_at(respelled, first_line, &mut self.budget)?.root.to_json())
    }
}

/// Counts the keys and values in valid JSON. Each but the first follows a comma, a colon or an opening bracket.
fn nodes_in_json(text: &str) -> u64 {
    let (mut count, mut previous, mut bytes) = (0, b',', text.bytes());
    while let Some(byte) = bytes.find(|byte| !byte.is_ascii_whitespace()) {
        count += u64::from(b",:[{".contains(&previous) && !b"]}".contains(&byte));
        previous = byte;
        while byte == b'"' && bytes.find(|inner| b"\"\\".contains(inner)) == Some(b'\\') {
            bytes.next();
        }
    }
    count
}

/// Go writes the number `1.0` as `1`.
fn drop_zero_fractions(value: &mut Json) {
    match value {
        Json::Number(number) if number.is_f64() => {
            *value = float_to_json(number.as_f64().unwrap_or_default())
        }
        Json::Array(items) => items.iter_mut().for_each(drop_zero_fractions),
        Json::Object(fields) => fields.values_mut().for_each(drop_zero_fractions),
        _ => {}
    }
}

/// Converts an error in JSON that starts on `line`. serde_json's syntax errors quote no value.
fn json_error(error: &serde_json::Error, line: usize) -> ParseError {
    let message = error.to_string();
    let reason = message.split(" at line ").next().unwrap_or_default();
    ParseError::Syntax {
        span: Span { line: (line + error.line()).saturating_sub(1), column: error.column().max(1) },
        reason: format!("in a file that begins as JSON: {reason}"),
        reference: Reference { problem: "invalid JSON", line: None },
    }
}

#[cfg(test)]
mod tests;
