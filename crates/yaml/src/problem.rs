//! Problems in a document that is valid YAML but does not match its type.

use std::fmt;

use crate::node::Span;
use crate::parse::DuplicateKey;

/// A problem with a value or field, and its position.
#[derive(Clone, Debug, PartialEq)]
pub struct Problem {
    /// The field, as in `spec.containers[0].image`; empty for the document as a whole.
    pub path: String,
    pub span: Span,
    pub kind: ProblemKind,
}

/// The kinds of [`Problem`].
#[derive(Clone, Debug, PartialEq)]
pub enum ProblemKind {
    /// The type has no such field; names are case-sensitive, as in kubeadm. Does not stop decoding.
    UnknownField {
        /// The field as written.
        name: String,
        /// The field that was probably meant.
        suggestion: Option<String>,
    },
    /// The field occurs twice in its mapping, and the last value wins. Does not stop decoding.
    DuplicateField {
        /// The position of the earlier key.
        first: Span,
        /// The key as kubeadm prints it, in Go syntax: strings are quoted.
        go_key: String,
        /// The line that kubeadm reports: where the value starts, counted from the start of its YAML document.
        value_line: usize,
    },
    /// A field that the type requires is absent.
    MissingField { name: String },
    /// The value has another type.
    WrongType {
        /// The expected type, such as `a string`.
        expected: String,
        /// The type found, such as `a boolean`.
        found: &'static str,
        /// The value, if it helps to explain the error and cannot be a secret.
        value: Option<String>,
    },
    /// The number does not fit.
    OutOfRange {
        value: String,
        /// The smallest allowed value.
        minimum: i128,
        /// The largest allowed value.
        maximum: i128,
    },
    /// The value has the right type but is invalid.
    Invalid { reason: String },
}

impl From<&DuplicateKey> for Problem {
    fn from(key: &DuplicateKey) -> Self {
        let kind = ProblemKind::DuplicateField {
            first: key.first,
            go_key: key.go_key.clone(),
            value_line: key.value_line,
        };
        Self { path: key.path.clone(), span: key.span, kind }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: ", self.span)?;
        if !self.path.is_empty() {
            write!(f, "{}: ", self.path)?;
        }
        self.kind.fmt(f)
    }
}

impl fmt::Display for ProblemKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnknownField { suggestion: Some(field), .. } => {
                write!(f, "unknown field; did you mean `{field}`?")
            }
            Self::UnknownField { suggestion: None, .. } => f.write_str("unknown field"),
            Self::DuplicateField { first, .. } => {
                write!(f, "field written before at {first}; the last value counts, remove the others")
            }
            Self::MissingField { name } => write!(f, "the required field `{name}` is missing"),
            Self::WrongType { expected, found, value } => {
                write!(f, "expected {expected}, found {found}")?;
                if let Some(value) = value {
                    write!(f, " (`{value}`)")?;
                }
                match (expected.as_str(), *found) {
                    ("a string", "a boolean" | "a number") => f.write_str("; put the value in quotes"),
                    ("a boolean" | "an integer" | "a number", "a string") => {
                        f.write_str("; write the value without quotes")
                    }
                    _ => Ok(()),
                }
            }
            Self::OutOfRange { value, minimum, maximum } => {
                write!(f, "{value} is not between {minimum} and {maximum}")
            }
            Self::Invalid { reason } => f.write_str(reason),
        }
    }
}

/// Returns the field that `name` was probably meant to be: the nearest, if it is near at all.
pub(crate) fn suggest(name: &str, fields: &[&str]) -> Option<String> {
    let lowercase = name.to_lowercase();
    let limit = (name.chars().count() / 3).max(1);
    let distances =
        fields.iter().map(|field| (strsim::levenshtein(&lowercase, &field.to_lowercase()), *field));
    distances.filter(|(distance, _)| *distance <= limit).min().map(|(_, field)| field.to_owned())
}

#[cfg(test)]
mod tests {
    use super::suggest;

    #[test]
    fn the_nearest_field_is_suggested_if_it_is_near() {
        let fields = ["podSubnet", "serviceSubnet", "dnsDomain"];
        let check =
            |name: &str, expected: Option<&str>| assert_eq!(suggest(name, &fields).as_deref(), expected);
        check("podsubnet", Some("podSubnet"));
        check("podSubnets", Some("podSubnet"));
        check("serviceSubnets", Some("serviceSubnet"));
        check("dnsDomian", Some("dnsDomain"));
        check("domain", None);
        check("x", None);
        check("", None);
    }
}
