//! Decodes files that users write, and names the place of each fault. No message repeats a value, because it may be a secret.

use std::path::Path;

use host::diagnostic::Fault;
use host::text::NotText;
use yaml::{Document, ParseError, Problem, Span, Value};

/// Formats a position in a file: `cluster.yaml:12:3`.
pub fn place(path: &Path, span: Span) -> String {
    format!("{}:{}:{}", path.display(), span.line, span.column)
}

/// A fault at a position of a file, or else in the file as a whole.
pub fn fault(path: &Path, span: Option<Span>, message: impl Into<String>) -> Fault {
    let place = span.map_or_else(|| path.display().to_string(), |span| place(path, span));
    Fault { place: Some(place), message: message.into(), suggestion: None }
}

/// The fault for a field that does not fit its type.
pub fn fault_of_problem(path: &Path, problem: &Problem) -> Fault {
    let message = match problem.path.as_str() {
        "" => problem.kind.to_string(),
        field => format!("{field}: {}", problem.kind),
    };
    fault(path, Some(problem.span), message)
}

/// Formats a fault that does not stop the command as the text of a warning.
pub fn as_warning(Fault { place, message, .. }: Fault) -> String {
    place.map(|place| format!("{place}: ")).unwrap_or_default() + &message
}

/// Decodes the content of a YAML file, and reports invalid text as a fault.
pub fn text(path: &Path, content: &[u8]) -> Result<String, Fault> {
    let text = host::text::decode(path, content).map_err(|error| Fault {
        place: Some(format!("{}:{}", path.display(), error.line)),
        message: NotText::REASON.into(),
        suggestion: None,
    })?;
    // Accept the line ends of classic Mac OS, a carriage return alone.
    Ok(if text.contains('\n') { text } else { text.replace('\r', "\n") })
}

/// The fault for text that is not YAML.
pub fn syntax_fault(path: &Path, error: &ParseError) -> Fault {
    let reason = match error {
        ParseError::Syntax { reason, .. } if reason.starts_with("unexpected character") => {
            "a text that begins with this character needs quotes".into()
        }
        ParseError::Separator { .. } => "a line that separates documents holds `---` and nothing else".into(),
        ParseError::UnknownAnchor { .. } | ParseError::SelfReference { .. } => {
            "this alias has no anchor before it; a text that begins with * needs quotes".into()
        }
        other => {
            let (message, position) = (other.to_string(), other.span().map(|span| format!("{span}: ")));
            message.strip_prefix(&position.unwrap_or_default()).unwrap_or(&message).to_owned()
        }
    };
    let is_limit = matches!(error, ParseError::TooLarge { .. } | ParseError::TooManyNodes { .. });
    fault(path, error.span(), if is_limit { reason } else { format!("it is not valid YAML: {reason}") })
}

/// Parses a file, and returns the documents that are not empty.
pub fn documents(path: &Path, text: &str) -> Result<Vec<Document>, Fault> {
    let mut documents = yaml::parse_documents(text).map_err(|e| syntax_fault(path, &e))?;
    documents.retain(|document| document.root.value != Value::Null);
    Ok(documents)
}

/// One fault for each field that stands twice, so that its first value is lost. A field may override one that `<<` has merged.
pub fn duplicates(path: &Path, documents: &[Document]) -> Vec<Fault> {
    let keys = documents.iter().flat_map(Document::repeated_keys);
    keys.map(|key| fault_of_problem(path, &key.into())).collect()
}

/// Like [`duplicates`], for the components of Kubernetes, whose strict readers also reject a field that overrides a merged one.
pub fn strict_duplicates(path: &Path, documents: &[Document]) -> Vec<Fault> {
    let keys = documents.iter().flat_map(|document| &document.duplicates);
    keys.map(|key| fault_of_problem(path, &key.into())).collect()
}

/// The fault for a second document in a file whose reader takes only one.
pub fn second_document(path: &Path, documents: &[Document]) -> Option<Fault> {
    let message = "only the first document of this file is read; put everything into one";
    documents.get(1).map(|second| fault(path, Some(second.root.span), message))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn broken_yaml_is_named_by_its_line_and_not_quoted() {
        for text in [
            "a: b\nc: *secret",
            "a: b\nc: [secret}",
            "a: b\n--- secret",
            "a: b\nc: !!int secret",
            "a: b\nc: !secret!x y",
            "a: b\nc: %secret",
        ] {
            let warning = as_warning(documents(Path::new("f"), text).unwrap_err());
            assert!(warning.starts_with("f:2:") && !warning.contains("secret"), "{warning}");
        }
    }
}
