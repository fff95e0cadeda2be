//! What a target has, of all clusters, and how a backup is chosen and fetched.

use std::path::{Path, PathBuf};

use kubeadm::Context;
use kubeadm::actions::etcd::member_host::EtcdMemberHost;
use kubeadm::actions::etcd::space;
use pki::BackupKey;
use storage::Target;

use super::{BackupError, Copy, Destination, Folder};

/// The backups at a target.
pub struct Catalog<'a> {
    context: Context<'a>,
    destination: &'a Destination,
    /// The target, for fetching.
    pub target: Target<'a>,
    /// The folders that have backups.
    pub folders: Vec<Folder>,
}

impl<'a> Catalog<'a> {
    /// Lists the target, also what somebody has deleted in a bucket with versions.
    pub async fn observe(context: Context<'a>, destination: &'a Destination) -> Result<Self, BackupError> {
        let target = destination.open(context)?;
        let mut objects = target.list(None).await?;
        // Credentials need not have the right to see versions.
        objects.extend(target.list_hidden(None).await.unwrap_or_default());
        Ok(Self { context, destination, target, folders: Folder::all(objects) })
    }

    /// The UID of the cluster that this node's schedule is for, even if the node has another one by now.
    pub fn scheduled_cluster(&self) -> Option<&str> {
        self.destination.schedule()?.policy.cluster.as_deref()
    }

    /// The backup with this name, or else the newest: of `cluster` or, without one, of the only cluster at the target.
    pub async fn choose(&self, name: Option<&str>, cluster: Option<&str>) -> Result<&Copy, BackupError> {
        let (place, now) = (self.destination.address(), self.context.clock.now());
        match Folder::choose(&self.folders, (name, cluster), place, now) {
            Err(BackupError::NoCopy { place, name, .. }) if self.folders.is_empty() => {
                Err(BackupError::NoCopy { place, name, elsewhere: self.target.other_places().await })
            }
            chosen => chosen,
        }
    }

    /// Refuses a backup whose name shows that it needs another key, and names the newest one that `key` opens.
    pub fn require_key(&self, copy: &Copy, key: &BackupKey) -> Result<(), BackupError> {
        let opens = |copy: &&Copy| copy.key.as_ref().is_none_or(|needed| key.has_fingerprint(needed));
        let Some(needed) = copy.key.clone().filter(|_| !opens(&copy)) else { return Ok(()) };
        let of_cluster = self.folders.iter().filter(|folder| folder.cluster == copy.object.folder);
        let opened = of_cluster.flat_map(|folder| &folder.copies).rfind(opens).map(|copy| copy.object.path());
        Err(BackupError::OtherKey { name: copy.object.path(), needed, given: key.fingerprint(), opened })
    }

    /// The file with the key for a backup if the user names none: a former key that this node has kept, or that of the schedule.
    pub fn kept_key(&self, copy: &Copy) -> Option<PathBuf> {
        Some(self.destination.schedule()?.key_file_for(self.context, copy))
    }
}

/// Fetches a backup into a file, as it is.
pub async fn fetch(
    context: Context<'_>,
    target: &Target<'_>,
    copy: &Copy,
    file: &Path,
) -> Result<(), BackupError> {
    let member = EtcdMemberHost::observe_any(context.host).ok().flatten();
    let data = member.as_ref().map(|it| it.directory.as_path());
    space::require(context.host, file.parent().unwrap_or(file), copy.object.size, data)?;
    Ok(target.get(&copy.object, file).await?)
}
