//! What a control-plane node stores during a rotation. The content of all its other files follows from this one, so a run that was killed
//! is resumed by comparing and writing again.

use std::collections::BTreeSet;
use std::path::Path;

use cluster::artifacts::ca_rotation::STATE_FILE;
use cluster::artifacts::static_pod::Component;
use host::files::FileSpec;
use host::{Host, Observe, Secret};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::keys::Keys;
use super::trial::Baseline;
use super::{Phase, RotationError};

/// The version of the stored formats: this file, and the record in the cluster.
pub(super) const VERSION: u32 = 1;

/// The file [`STATE_FILE`].
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct NodeState {
    version: u32,
    pub keys: Keys,
    /// The phase that the files have to be in. It is stored before they are written.
    pub phase: Phase,
    /// Processes that have not read their changed files yet.
    pub restarts: BTreeSet<Process>,
    /// What was measured before this node began to refuse the old keys.
    pub baseline: Option<Baseline>,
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
    /// Its static Pod. `None`: the kubelet.
    pub fn component(self) -> Option<Component> {
        match self {
            Self::Kubelet => None,
            Self::Scheduler => Some(Component::KubeScheduler),
            Self::ControllerManager => Some(Component::KubeControllerManager),
            Self::ApiServer => Some(Component::KubeApiServer),
            Self::Etcd => Some(Component::Etcd),
        }
    }

    /// The name of its program.
    pub fn name(self) -> &'static str {
        self.component().map_or("kubelet", Component::name)
    }
}

impl NodeState {
    /// A node that has the keys and has changed nothing yet.
    pub fn new(keys: Keys) -> Self {
        Self { version: VERSION, keys, phase: Phase::Received, restarts: BTreeSet::new(), baseline: None }
    }

    /// Turns the rotation round on this node, which begins again.
    pub fn abort(&mut self) -> Result<(), RotationError> {
        (self.phase, self.baseline) = (self.phase.min(Phase::Trust), None);
        self.keys.abort()
    }

    /// Reads it. `None`: this node takes no part in a rotation.
    pub fn load(host: &dyn Observe, directory: &Path) -> Result<Option<Self>, RotationError> {
        let path = directory.join(STATE_FILE);
        let content = host.read(&path)?.map(Secret::new);
        content.map(|content| parse(content.expose(), &path.display().to_string())).transpose()
    }

    /// Writes it, for root alone.
    pub fn save(&self, host: &dyn Host, directory: &Path) -> Result<(), RotationError> {
        let content = Secret::new(serde_json::to_vec_pretty(self).unwrap_or_default());
        Ok(host.write_file(&FileSpec::new(&directory.join(STATE_FILE), 0o600, content.expose()))?)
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
        Versioned { version: VERSION } => serde_json::from_slice(json).map_err(damaged),
        Versioned { version } => Err(unreadable(format!("a newer Kubewright wrote it (version {version})"))),
    }
}
