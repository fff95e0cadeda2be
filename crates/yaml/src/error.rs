//! Errors of parsing YAML.
//!
//! This file has the data and Kubewright's messages. kubeadm's messages are in [`crate::go_text`].

use std::fmt;

use crate::budget::MAX_NODES;
use crate::builder::MAX_DEPTH;
use crate::node::Span;

/// What go-yaml says about bad syntax.
#[derive(Clone, Debug, PartialEq)]
pub struct Reference {
    /// go-yaml's message.
    pub problem: &'static str,
    /// The line that go-yaml names, relative to the document.
    pub line: Option<usize>,
}

/// Why a text cannot be parsed as YAML, or cannot be converted to JSON, which Kubernetes needs.
#[derive(PartialEq, thiserror::Error)]
pub enum ParseError {
    /// The text is not YAML.
    #[error("{span}: {reason}")]
    Syntax {
        /// Where the parser gave up.
        span: Span,
        reason: String,
        /// go-yaml's version of the error.
        reference: Reference,
    },
    /// A `---` line has more on it than a comment.
    #[error(
        "{span}: a line that separates documents holds `---` and nothing else; move `{text}` to a line of its own"
    )]
    Separator {
        /// Where the surplus text starts.
        span: Span,
        /// The surplus text.
        text: String,
    },
    /// The text holds a character that YAML forbids.
    #[error("{span}: the control character U+{:04X} is not allowed; write it as an escape in double quotes", u32::from(*character))]
    ControlCharacter { span: Span, character: char },
    /// An alias names an anchor that does not precede it.
    #[error("{span}: the alias `*{name}` has no anchor `&{name}` before it")]
    UnknownAnchor { span: Span, name: String },
    /// An alias is inside the value that it refers to.
    #[error("{span}: the value of the anchor `&{name}` contains itself")]
    SelfReference { span: Span, name: String },
    /// A value does not have the type of its tag.
    #[error("{span}: the tag `!!{tag}` needs a value of its type, found !!{found}")]
    Tag {
        span: Span,
        /// The type that the tag requires.
        tag: String,
        /// The type found.
        found: &'static str,
        /// The value as written. The message omits it, because it may be a secret.
        text: String,
    },
    /// The value of a `!!binary` tag is not base64.
    #[error("{span}: the tag `!!binary` needs a value in base64")]
    Binary { span: Span },
    /// The value of a `<<` key is not a mapping or a list of them.
    #[error("{span}: the merge key `<<` needs a mapping or a list of mappings as its value")]
    Merge { span: Span },
    /// A key cannot be converted to a JSON key.
    #[error(
        "{span}: {found} cannot be the key of a mapping; put the key in quotes, or fill in the template first if `{{{{` is part of one"
    )]
    Key {
        span: Span,
        /// The type of the key.
        found: &'static str,
        /// The key as Go prints it. The message omits it; an unexpanded `{{ .Value }}` also parses as a key.
        go_key: String,
    },
    /// A number cannot be represented in JSON.
    #[error("{span}: the number {value} cannot be expressed in JSON")]
    NotJson {
        span: Span,
        /// As Go prints it: `+Inf`, `-Inf` or `NaN`.
        value: &'static str,
    },
    /// Aliases expand the document beyond the limits.
    #[error("{span}: the aliases multiply the document beyond measure; write the values out")]
    ExcessiveAliasing { span: Span },
    /// Lists and mappings are nested too deeply.
    #[error("{span}: values are nested more than {MAX_DEPTH} levels deep")]
    TooDeep { span: Span },
    /// The values would take too much memory.
    #[error("{span}: up to here there are more than {MAX_NODES} keys and values, which is the limit")]
    TooManyNodes { span: Span },
    /// The text is too large.
    #[error("the text has {bytes} bytes, and the limit is {} MiB", limit >> 20)]
    TooLarge { bytes: usize, limit: usize },
}

impl ParseError {
    /// The position of the error; `None` if it concerns the whole text.
    #[must_use]
    pub fn span(&self) -> Option<Span> {
        match self {
            Self::Syntax { span, .. }
            | Self::Separator { span, .. }
            | Self::ControlCharacter { span, .. }
            | Self::UnknownAnchor { span, .. }
            | Self::SelfReference { span, .. }
            | Self::Tag { span, .. }
            | Self::Binary { span }
            | Self::Merge { span }
            | Self::Key { span, .. }
            | Self::NotJson { span, .. }
            | Self::ExcessiveAliasing { span }
            | Self::TooManyNodes { span }
            | Self::TooDeep { span } => Some(*span),
            Self::TooLarge { .. } => None,
        }
    }
}

/// Shows the message only: the values kept for [`ParseError::go_text`] may be secrets.
impl fmt::Debug for ParseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ParseError({self})")
    }
}
