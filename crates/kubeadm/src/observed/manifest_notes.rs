//! What a node remembers of its manifests: how they were generated, and which manual edits the user chose to keep.

use std::collections::BTreeMap;
use std::path::PathBuf;

use cluster::artifacts::static_pod::Edit;
use host::HostError;
use host::files::FileSpec;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::Context;

/// The file in the state directory.
pub const FILE: &str = "manifests.json";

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
    /// Reads the notes. Damaged ones count as none: the next upgrade then asks about every edit again.
    pub fn load(context: Context<'_>) -> Self {
        let text = context.host.read(&Self::path(context)).ok().flatten().unwrap_or_default();
        serde_json::from_slice(&text).unwrap_or_default()
    }

    /// Stores the notes.
    pub fn save(&self, context: Context<'_>) -> Result<(), HostError> {
        context.host.create_directories(context.state_directory, 0o700)?;
        context.host.write_file(&FileSpec::new(
            &Self::path(context),
            0o600,
            &serde_json::to_vec(self).unwrap_or_default(),
        ))
    }

    fn path(context: Context<'_>) -> PathBuf {
        context.state_directory.join(FILE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::stored;

    #[test]
    fn notes_of_version_1_open_whole() {
        let text = stored(FILE);
        let notes: ManifestNotes = serde_json::from_slice(&text).unwrap();
        assert!(!notes.0["kube-apiserver"].kept.is_empty());
        assert_eq!(serde_json::to_value(notes).unwrap(), serde_json::from_slice::<Value>(&text).unwrap());
    }
}
