//! The ways in which a document can violate its schema.

use yaml::Span;

use crate::api::go_text::quote;

/// kubeadm lists at most this many unknown fields, and only this many get a suggestion.
pub const MOST_UNKNOWN: usize = 100;

/// It looks like a space, but YAML treats it as part of the adjacent key.
const NO_BREAK_SPACE: char = '\u{a0}';

/// How kubeadm treats a problem.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// A problem only in strict decoding.
    Strict,
    /// Decoding fails after the whole document has been processed.
    Error,
    /// Decoding stops at once, and only this problem is reported.
    Fatal,
}

/// One schema violation in a document.
#[derive(Clone, Debug, PartialEq)]
pub struct Problem {
    /// The field, `apiServer.extraArgs[0].name`.
    pub path: String,
    pub span: Span,
    pub kind: ProblemKind,
    pub severity: Severity,
}

#[derive(Clone, Debug, PartialEq)]
pub enum ProblemKind {
    /// No such field.
    Unknown {
        /// The field that was probably meant.
        suggestion: Option<String>,
    },
    /// The key occurs twice. Holds kubeadm's message.
    Duplicate(String),
    /// A value of the wrong type.
    WrongType {
        /// What was found: `number`, `string`, `number 70000`.
        found: String,
        /// The expected Go type.
        wanted: String,
        /// The expected type in plain words.
        expected: &'static str,
        /// The Go struct and path, `APIServer.apiServer.certSANs`; empty at the top.
        place: String,
    },
    /// A string that does not parse as its type. Holds kubeadm's message, without secrets.
    Malformed(String),
}

impl Problem {
    /// The message in Kubewright's wording, without the field.
    pub fn message(&self) -> String {
        match &self.kind {
            ProblemKind::Unknown { .. } if self.path.contains(NO_BREAK_SPACE) => {
                "unknown field: a no-break space stands before its name, as in text from web pages; write usual spaces".to_owned()
            }
            ProblemKind::Unknown { .. } => "unknown field".to_owned(),
            ProblemKind::Duplicate(_) => "the field is given twice".to_owned(),
            ProblemKind::WrongType { found, expected, .. } => {
                let expected = match self.path.as_str() {
                    "kubernetesVersion" => "a version such as v1.37.0",
                    _ => expected,
                };
                let advice = match (expected, found.as_str()) {
                    ("text", "bool" | "number") => "; put it in quotes",
                    ("a whole number" | "a number" | "true or false", "string") => {
                        "; write it without quotes, and fill in templates first"
                    }
                    _ => "",
                };
                format!("wanted {expected}, found {}{advice}", plain(found))
            }
            ProblemKind::Malformed(text) => text.clone(),
        }
    }

    /// What was probably meant.
    pub fn suggestion(&self) -> Option<&str> {
        match &self.kind {
            ProblemKind::Unknown { suggestion } => suggestion.as_deref(),
            _ => None,
        }
    }

    /// The problem as kubeadm words it.
    pub fn reference_text(&self) -> String {
        match &self.kind {
            ProblemKind::Unknown { .. } => format!("unknown field {}", quote(&self.path)),
            ProblemKind::Duplicate(text) | ProblemKind::Malformed(text) => text.clone(),
            ProblemKind::WrongType { found, wanted, place, .. } if place.is_empty() => {
                format!("json: cannot unmarshal {found} into Go value of type {wanted}")
            }
            ProblemKind::WrongType { found, wanted, place, .. } => {
                format!("json: cannot unmarshal {found} into Go struct field {place} of type {wanted}")
            }
        }
    }
}

/// Translates a JSON type name into plain words.
fn plain(found: &str) -> &str {
    match found {
        "array" => "a list",
        "bool" => "true or false",
        "number" => "a number",
        "object" => "a mapping",
        "string" => "text",
        other => other,
    }
}
