//! The local backups of this node, for a restore from the operator's machine.

use std::path::{Path, PathBuf};

use host::FileKind;
use jiff::Timestamp;
use kubeadm::Context;
use serde::{Deserialize, Serialize};

use super::{BackupError, Catalog, Destination, Location, Place, Schedule, directories, key_for, local};

/// A backup in a directory of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocalBackup {
    /// `CLUSTER/NAME`.
    pub name: String,
    /// When it was taken.
    pub time: Timestamp,
    /// Its file on the node.
    pub file: PathBuf,
    /// The size of that file, in bytes.
    pub size: u64,
    /// Whether a restore on this node would take it if none were named.
    pub is_newest: bool,
}

impl LocalBackup {
    /// The backups of the local schedule or, without one, those in all directories that this node has used.
    pub(super) async fn observe(context: Context<'_>) -> Result<Vec<Self>, BackupError> {
        if let Some(schedule) = Schedule::load(context, Location::Local)? {
            return Self::at(context, &Destination::Scheduled(schedule)).await;
        }
        let mut all = Vec::new();
        for directory in directories::all(context)?.into_iter().chain([local::default_directory(context)]) {
            if context.host.info(&directory)?.is_some_and(|info| info.kind != FileKind::File) {
                let place = Place { to: directory.display().to_string(), ..Place::default() };
                all.extend(Self::at(context, &Destination::Named(place)).await?);
            }
        }
        Ok(all)
    }

    async fn at(context: Context<'_>, destination: &Destination) -> Result<Vec<Self>, BackupError> {
        let mut all = Vec::new();
        for folder in Catalog::observe(context, destination, None).await?.folders {
            let is_own = destination.scheduled_cluster().is_none_or(|own| own == folder.cluster);
            let newest =
                folder.newest_good(context.clock.now()).filter(|copy| is_own && !folder.is_discarded(copy));
            all.extend(folder.copies.iter().map(|copy| Self {
                name: copy.object.path(),
                time: copy.time,
                file: Path::new(destination.address()).join(copy.object.path()),
                size: copy.object.size,
                is_newest: Some(copy) == newest,
            }));
        }
        Ok(all)
    }

    /// The backup with this name, so that a request can read no other file.
    pub(super) async fn find(context: Context<'_>, name: &str) -> Result<Self, BackupError> {
        let found = Self::observe(context).await?.into_iter().find(|backup| backup.name == name);
        found.ok_or_else(|| BackupError::NoCopy {
            place: "this node".into(),
            name: Some(name.into()),
            elsewhere: Vec::new(),
        })
    }

    /// The text of its key, if this node has it.
    pub(super) fn key(&self, context: Context<'_>) -> Result<Option<String>, BackupError> {
        let read = |file: PathBuf| Ok(super::settings::read_key(context, &file)?.1.expose().clone());
        key_for(context, &self.file).map(read).transpose()
    }
}
