//! What a node remembers of its manifests: how they were generated, and which manual edits the user chose to keep.

use std::collections::BTreeMap;

use cluster::artifacts::static_pod::Edit;
use host::HostError;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::Context;
use crate::notes::{Note, NoteError};

/// The name of the note on the kubelet's configuration. It has the cluster's configuration as `generated`, and the node's as `edited`.
pub const KUBELET: &str = "kubelet";

/// The notes on each manifest, by component.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ManifestNotes(pub BTreeMap<String, ManifestNote>);

/// The note on one manifest.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ManifestNote {
    /// The Pod as configuration and patches made it.
    pub generated: Option<Value>,
    /// Whether a restore has set the configuration back since then.
    pub is_rewound: bool,
    /// The Pod with the edits, if it has any.
    pub edited: Option<Value>,
    /// Whether patches were given.
    pub is_patched: bool,
    /// The edits that upgrades carry over without asking.
    pub kept: Vec<Edit>,
}

impl ManifestNotes {
    /// Reads the notes. Other users than root cannot, which must not stop their dry runs: these name the file instead.
    pub fn load(context: Context<'_>) -> Result<Self, HostError> {
        let is_other_user = || context.host.facts().is_ok_and(|facts| facts.uid != 0);
        match Note::Manifests.of(context).load::<Self>(context.host) {
            Err(NoteError::Unreadable(error)) if error.is_denied() && is_other_user() => Ok(Self::default()),
            loaded => loaded.map(Option::unwrap_or_default).map_err(NoteError::into_refusal),
        }
    }

    /// The notes, with this one on the kubelet's configuration.
    pub fn with_kubelet(mut self, note: ManifestNote) -> Self {
        self.0.insert(KUBELET.into(), note);
        self
    }

    /// Stores the notes.
    pub fn save(&self, context: Context<'_>) -> Result<(), HostError> {
        Note::Manifests.of(context).save(context.host, self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::damaged_notes::damage_in_turn;
    use crate::testbed::stored;

    #[test]
    fn notes_of_version_1_open_whole() {
        let text = stored("manifests.json");
        let notes: ManifestNotes = serde_json::from_slice(&text).unwrap();
        assert!(!notes.0["kube-apiserver"].kept.is_empty());
        assert_eq!(serde_json::to_value(notes).unwrap(), serde_json::from_slice::<Value>(&text).unwrap());
    }

    #[test]
    fn a_damaged_note_means_what_the_table_says() {
        damage_in_turn(Note::Manifests, &stored("manifests.json"), async |context| {
            ManifestNotes::load(context).map(|notes| !notes.0.is_empty())
        });
    }
}
