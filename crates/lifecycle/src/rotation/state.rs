//! The state file of a control-plane node during a rotation. It determines the content of all other files, so an
//! interrupted run resumes by comparing and rewriting them.

use std::collections::BTreeSet;
use std::ops::Not;
use std::path::Path;

use cluster::artifacts::static_pod::Component;
use host::{Host, Observe};
use kubeadm::notes::Note;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::keys::Keys;
use super::trial::Baseline;
use super::{Phase, RotationError};

/// The version of the stored formats: this file, and the record in the cluster. It keeps out the releases that would have
/// the new CAs sign the old keys.
pub(super) const VERSION: u32 = 2;
/// The version of a rotation that such a release has begun. The rotation keeps that version to its end.
pub(super) const VERSION_WITH_OLD_KEYS: u32 = 1;

/// The content of [`Note::Rotation`].
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct NodeState {
    pub version: u32,
    pub keys: Keys,
    /// The phase that the files have to be in. It is stored before they are written.
    pub phase: Phase,
    /// Processes that have not read their changed files yet.
    pub restarts: BTreeSet<Process>,
    /// The failure rates measured before this node began to reject the old keys.
    pub baseline: Option<Baseline>,
    /// In [`VERSION_WITH_OLD_KEYS`]: this node has since replaced the keys of all its certificates.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub has_new_keys: bool,
}

/// A process of a control-plane node that reads some files only when it starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Process {
    Kubelet,
    Scheduler,
    ControllerManager,
    ApiServer,
    Etcd,
}

impl Process {
    /// Returns the process's static Pod, or `None` for the kubelet.
    pub fn component(self) -> Option<Component> {
        match self {
            Self::Kubelet => None,
            Self::Scheduler => Some(Component::KubeScheduler),
            Self::ControllerManager => Some(Component::KubeControllerManager),
            Self::ApiServer => Some(Component::KubeApiServer),
            Self::Etcd => Some(Component::Etcd),
        }
    }

    pub fn name(self) -> &'static str {
        self.component().map_or("kubelet", Component::name)
    }
}

impl NodeState {
    /// A node that has the keys and has changed nothing yet.
    pub fn new(keys: Keys) -> Self {
        Self {
            version: VERSION,
            keys,
            phase: Phase::Received,
            restarts: BTreeSet::new(),
            baseline: None,
            has_new_keys: false,
        }
    }

    /// Whether this node may have certificates of the new CAs for its old keys.
    pub fn may_have_old_keys(&self) -> bool {
        self.version == VERSION_WITH_OLD_KEYS && !self.keys.is_aborted && !self.has_new_keys
    }

    /// Reverses the rotation on this node, and resets its phase to at most `trust`.
    pub fn abort(&mut self) -> Result<(), RotationError> {
        (self.phase, self.baseline) = (self.phase.min(Phase::Trust), None);
        self.keys.abort()
    }

    /// Reads the state. Returns `None` if this node is not in a rotation.
    pub fn load(host: &dyn Observe, directory: &Path) -> Result<Option<Self>, RotationError> {
        let file = Note::Rotation.below(directory);
        let place = file.path().display().to_string();
        file.load_bytes(host)?.map(|content| parse(content.expose(), &place)).transpose()
    }

    /// Writes the state, readable only by root.
    pub fn save(&self, host: &dyn Host, directory: &Path) -> Result<(), RotationError> {
        Ok(Note::Rotation.below(directory).save(host, self)?)
    }
}

/// Reads a stored document. Errors name a position, but no content, which may be a key.
pub(super) fn parse<T: DeserializeOwned>(json: &[u8], place: &str) -> Result<T, RotationError> {
    #[derive(Deserialize)]
    struct Versioned {
        version: u32,
    }
    let unreadable = |reason| RotationError::Unreadable { place: place.to_owned(), reason };
    let damaged = |e: serde_json::Error| {
        unreadable(format!("it is damaged at line {}, column {}", e.line(), e.column()))
    };
    match serde_json::from_slice(json).map_err(damaged)? {
        Versioned { version: VERSION_WITH_OLD_KEYS | VERSION } => {
            serde_json::from_slice(json).map_err(damaged)
        }
        Versioned { version } => Err(unreadable(format!("a newer Kubewright wrote it (version {version})"))),
    }
}

#[cfg(test)]
mod tests {
    use cluster::artifacts::layout::CERTIFICATES_DIR;
    use kubeadm::testbed::damaged_notes::damage_in_turn;
    use kubeadm::testbed::stored;

    use super::*;

    #[test]
    fn a_damaged_note_means_what_the_table_says() {
        damage_in_turn(Note::Rotation, &stored("rotation/ca-rotation.json"), async |context| {
            NodeState::load(context.host, Path::new(CERTIFICATES_DIR)).map(|it| it.is_some())
        });
    }
}
