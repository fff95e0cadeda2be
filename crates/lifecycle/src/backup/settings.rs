//! Where a node sends its copies, and how often. The settings name secrets only by their paths.

use std::path::{Path, PathBuf};
use std::time::Duration;

use host::HostError;
use host::files::FileSpec;
use kubeadm::Context;
use kubeadm::situation::names::BACKUPS;
use serde::{Deserialize, Serialize};
use storage::{Access, Target};

use super::BackupError;

const FILE: &str = "settings.json";

/// A target, and what opens it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Place {
    /// A [`storage::Address`].
    pub to: String,
    pub credentials: Option<PathBuf>,
    pub trust: Option<PathBuf>,
}

/// The schedule of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Settings {
    #[serde(flatten)]
    pub place: Place,
    /// The file with the key.
    pub key: PathBuf,
    pub every_seconds: u64,
    /// The number of newest copies that stay.
    pub keep: usize,
    /// `None` if no timer runs drills.
    pub drill_every_seconds: Option<u64>,
}

impl Place {
    /// Reads the credentials anew, because temporary ones are replaced.
    pub fn open<'a>(&self, context: Context<'a>) -> Result<Target<'a>, BackupError> {
        let access = Access {
            credentials: self.credentials.as_deref(),
            trust: self.trust.as_deref(),
            proxies: &context.environment.proxies,
            is_unattended: false,
        };
        Ok(Target::open(context.host, &self.to.parse()?, access)?)
    }
}

impl Settings {
    /// `None` if this node sends no copies.
    pub fn load(context: Context<'_>) -> Result<Option<Self>, BackupError> {
        let path = directory(context).join(FILE);
        let Some(text) = context.host.read(&path)? else { return Ok(None) };
        serde_json::from_slice(&text).map_err(|e| BackupError::Settings { path, reason: e.to_string() })
    }

    pub(super) fn save(&self, context: Context<'_>) -> Result<(), HostError> {
        write(context, FILE, &serde_json::to_vec_pretty(self).unwrap_or_default())
    }

    pub fn every(&self) -> Duration {
        Duration::from_secs(self.every_seconds)
    }

    pub fn drill_every(&self) -> Option<Duration> {
        self.drill_every_seconds.map(Duration::from_secs)
    }

    /// The directory with the settings and notes, which only root can read.
    pub fn directory(context: Context<'_>) -> PathBuf {
        directory(context)
    }
}

fn directory(context: Context<'_>) -> PathBuf {
    context.state_directory.join(BACKUPS)
}

/// Writes a file into the directory of the settings.
pub(super) fn write(context: Context<'_>, name: impl AsRef<Path>, content: &[u8]) -> Result<(), HostError> {
    context.host.create_directories(&directory(context), 0o700)?;
    context.host.write_file(&FileSpec::new(&directory(context).join(name), 0o600, content))
}
