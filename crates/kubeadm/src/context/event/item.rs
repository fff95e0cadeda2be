//! The outcome for one of several items that an operation processes.

use super::Event;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Item {
    /// The kind of item, such as `certificate` or `host`.
    pub kind: &'static str,
    pub name: String,
    /// A stable word for machine-readable output, such as `renewed`.
    pub outcome: &'static str,
    /// The line for text output.
    pub message: String,
}

impl Item {
    pub fn new(
        kind: &'static str,
        name: impl Into<String>,
        outcome: &'static str,
        message: impl Into<String>,
    ) -> Self {
        Self { kind, name: name.into(), outcome, message: message.into() }
    }
}

impl From<Item> for Event {
    fn from(item: Item) -> Self {
        Self::Item(item)
    }
}
