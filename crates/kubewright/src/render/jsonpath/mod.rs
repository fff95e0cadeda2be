//! JSONPath templates: text with expressions in braces that select values from a document.
//!
//! Corresponds to upstream's `client-go/util/jsonpath`.
//!
//! DIFFERS: the fields that a wildcard matches are sorted by name, while kubeadm's order changes from run to run. An
//! evaluation error is not followed by a dump of the whole document.

mod eval;
mod parse;

#[cfg(test)]
mod tests;

pub use eval::{EvalError, MissingKeys, Shape};
pub use parse::ParseError;

/// A parsed template.
#[derive(Clone, Debug, PartialEq)]
pub struct Template {
    blocks: Vec<Block>,
}

/// A part of a template.
#[derive(Clone, Debug, PartialEq)]
enum Block {
    /// Text outside braces.
    Text(String),
    /// The expression in one pair of braces.
    Action(Vec<Step>),
    /// The blocks between `{range ...}` and `{end}`, repeated for each selected value.
    Range { items: Vec<Step>, body: Vec<Block> },
}

/// One step of an expression, which maps values to other values.
#[derive(Clone, Debug, PartialEq)]
enum Step {
    /// `.name`.
    Field(String),
    /// `.*`.
    Wildcard,
    /// `..`.
    Recursive,
    /// `[from:to:step]`.
    Slice(Slice),
    /// `[a,b]`.
    Union(Vec<Vec<Step>>),
    /// `[?(left operator right)]`. Without an operator, the filter tests that `left` exists.
    Filter {
        left: Vec<Step>,
        comparison: Option<(String, Vec<Step>)>,
    },
    Text(String),
    Int(i64),
    Float(f64),
    Bool(bool),
    /// An identifier: `range`, `end`, or an unknown one.
    Word(String),
}

/// A selection of list items.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Slice {
    from: Option<i64>,
    to: To,
    step: Option<i64>,
}

/// Where a slice ends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum To {
    /// At the end of the list.
    #[default]
    End,
    /// Before this index.
    Index(i64),
    /// After the first item: the expression is a single index, not a slice.
    Next,
}
