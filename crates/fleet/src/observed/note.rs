//! A change of the cluster file that is not applied.

use serde::{Deserialize, Serialize};

/// A change in the cluster file that is not applied.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Note {
    /// The host, or `None` if the note concerns the whole cluster.
    pub host: Option<String>,
    /// The field of the file.
    pub field: String,
    /// What stays, and why.
    pub message: String,
    /// How to make the change.
    pub help: String,
    /// The note only informs: nothing has to be done before the cluster counts as what the file says.
    #[serde(default, rename = "isAdvice")]
    pub is_advice: bool,
}

impl Note {
    /// A note on a change that is not made.
    pub fn new(host: Option<&str>, field: &str, message: impl Into<String>, help: impl Into<String>) -> Self {
        let (host, field) = (host.map(str::to_owned), field.to_owned());
        Self { host, field, message: message.into(), help: help.into(), is_advice: false }
    }

    /// Marks the note as one that only informs.
    pub fn advice(self) -> Self {
        Self { is_advice: true, ..self }
    }
}
