//! The one backup of a cluster that has not reached the target.

use std::path::PathBuf;

use host::{HostError, KeepTop};
use jiff::Timestamp;
use kubeadm::Context;
use kubeadm::situation::names::UNSENT;
use serde::{Deserialize, Serialize};
use storage::Object;

use super::Copy;

/// A backup of this node's schedule that has not reached the target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WaitingBackup {
    /// The UID of its cluster.
    pub cluster: String,
    /// When it was made.
    pub time: Timestamp,
    /// Its file on the node.
    pub file: PathBuf,
}

impl WaitingBackup {
    /// Finds the backups that wait on this node, at most one for each cluster.
    pub fn observe(context: Context<'_>) -> Result<Vec<Self>, HostError> {
        let (folders, mut all) = (context.host.list(&context.state_directory.join(UNSENT))?, Vec::new());
        for cluster in folders.iter().flatten().filter_map(|name| name.to_str()) {
            let outbox = Outbox::of(context, cluster);
            all.extend(outbox.waiting()?.map(|copy| Self {
                cluster: cluster.into(),
                time: copy.time,
                file: outbox.file(&copy.object.name),
            }));
        }
        Ok(all)
    }
}

/// The folder of one cluster on this node.
pub(super) struct Outbox<'a> {
    context: Context<'a>,
    cluster: &'a str,
}

impl<'a> Outbox<'a> {
    pub fn of(context: Context<'a>, cluster: &'a str) -> Self {
        Self { context, cluster }
    }

    fn directory(&self) -> PathBuf {
        self.context.state_directory.join(UNSENT).join(self.cluster)
    }

    pub fn file(&self, name: &str) -> PathBuf {
        self.directory().join(name)
    }

    /// The backup that waits.
    pub fn waiting(&self) -> Result<Option<Copy>, HostError> {
        let names = self.context.host.list(&self.directory())?.unwrap_or_default();
        let Some(name) = names.iter().filter_map(|name| name.to_str()).rfind(|name| Copy::is_name(name))
        else {
            return Ok(None);
        };
        let object = |size| Object { folder: self.cluster.into(), name: name.into(), size, version: None };
        Ok(self.context.host.info(&self.file(name))?.and_then(|info| Copy::of(&object(info.size))))
    }

    /// Creates the folder, and removes all but one file from it. A killed run leaves a file as large as a snapshot.
    pub fn keep_only(&self, kept: Option<&str>) -> Result<(), HostError> {
        let (host, directory) = (self.context.host, self.directory());
        host.create_directories(&directory, 0o700)?;
        let mut others =
            host.list(&directory)?.unwrap_or_default().into_iter().filter(|name| name.to_str() != kept);
        others.try_for_each(|name| host.remove_file(&directory.join(name)).map(drop))
    }

    pub fn clear(&self) -> Result<(), HostError> {
        self.context.host.remove_tree(&self.directory(), KeepTop::Remove)
    }
}
