//! What a target has, of all clusters, and how a backup is chosen and fetched.

use std::path::{Path, PathBuf};

use host::{Code, Diagnostic, Explain};
use kubeadm::actions::etcd::member_host::EtcdMemberHost;
use kubeadm::actions::etcd::space;
use kubeadm::{Context, Event};
use pki::BackupKey;
use storage::Target;

use super::folder::Finding;
use super::settings::kept_key_for;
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

/// A backup's name without the address of its target, with which commands print it.
fn below<'n>(destination: &Destination, name: &'n str) -> &'n str {
    name.strip_prefix(destination.address()).and_then(|rest| rest.strip_prefix('/')).unwrap_or(name)
}

impl<'a> Catalog<'a> {
    /// Lists the folder of one cluster, or all folders; also what somebody has deleted in a bucket with versions.
    pub async fn observe(
        context: Context<'a>,
        destination: &'a Destination,
        cluster: Option<&str>,
    ) -> Result<Self, BackupError> {
        let target = destination.open(context)?;
        let mut objects = target.list(cluster).await?;
        for folder in target.closed_folders() {
            context.tell(Event::warning(format!(
                "the folder {folder} of {} cannot be read, so any backups in it are left out",
                destination.address()
            )));
        }
        match target.list_hidden(cluster).await {
            Ok(hidden) => objects.extend(hidden),
            // Credentials need not have the right to see versions.
            Err(_) if objects.iter().any(|object| Copy::is_name(&object.name)) => {}
            Err(e) => context.tell(Event::warning(format!(
                "it is unknown whether the bucket still has deleted backups: {}",
                Diagnostic::of(&e).one_line()
            ))),
        }
        Ok(Self { context, destination, target, folders: Folder::all(objects) })
    }

    /// Lists all folders. Credentials may open only the folder of their own `cluster`, which then has to do.
    pub async fn observe_all(
        context: Context<'a>,
        destination: &'a Destination,
        cluster: Option<&str>,
    ) -> Result<Self, BackupError> {
        match Self::observe(context, destination, None).await {
            Err(refusal) if cluster.is_some() && refusal.code() != Code("backup.unreachable") => {
                let reason = Diagnostic::of(&refusal).one_line();
                let own = Self::observe(context, destination, cluster).await.map_err(|_| refusal)?;
                context.tell(Event::warning(format!(
                    "the backups of other clusters cannot be listed: {reason}"
                )));
                Ok(own)
            }
            all => all,
        }
    }

    /// Lists only the folder that has the backup with this name, or else the newest backup of `cluster`.
    pub async fn observe_for(
        context: Context<'a>,
        destination: &'a Destination,
        (name, cluster): (Option<&str>, Option<&str>),
    ) -> Result<Self, BackupError> {
        let named = name.and_then(|name| below(destination, name).split_once('/')).map(|(folder, _)| folder);
        Self::observe(context, destination, named.or(cluster)).await
    }

    /// The backup with this name, or else the newest: of `cluster` or, without one, of the only cluster at the target.
    pub async fn choose(&self, name: Option<&str>, cluster: Option<&str>) -> Result<&Copy, BackupError> {
        let (place, now) = (self.destination.address(), self.context.clock.now());
        let name = name.map(|name| below(self.destination, name));
        match Folder::choose(&self.folders, (name, cluster), place, now) {
            Err(BackupError::NoCopy { place, name, .. }) if self.folders.is_empty() => {
                Err(BackupError::NoCopy { place, name, elsewhere: self.target.other_places().await })
            }
            chosen => chosen,
        }
    }

    /// Refuses a newest backup that a restore on empty hosts is known to refuse, and names the one to take instead.
    pub fn require_usable(&self, newest: &Copy) -> Result<(), BackupError> {
        let folder = self
            .folders
            .iter()
            .find(|it| it.cluster == newest.object.folder && it.finding(newest) == Some(Finding::Unusable));
        match folder
            .and_then(|folder| folder.newest_good(self.context.clock.now()))
            .filter(|good| *good != newest)
        {
            Some(good) => {
                Err(BackupError::NewestUnusable { name: newest.object.path(), good: good.object.path() })
            }
            None => Ok(()),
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
        let of_schedule = || Some(self.destination.schedule()?.key_file(self.context));
        kept_key_for(self.context, copy).or_else(of_schedule)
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
