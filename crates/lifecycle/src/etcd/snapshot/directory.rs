//! Saves a snapshot in a directory, and deletes the older ones that it replaces.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use cluster::etcd::snapshot::SnapshotError;
use host::{Diagnostic, Explain, HostError};
use kubeadm::Event;
use kubeadm::actions::etcd::space::SpaceError;
use kubeadm::actions::etcd::take::TakeError;

use super::attempt::Attempted;
use super::owners::{Owners, is_uid};
use super::restorable::{Restorable, read_back};
use super::retention::{Listed, Series};
use super::sealed::sealed_path;
use super::watched::authorities;
use super::{KeySource, ReadError, SaveError, Saving, SealError, names, own_cluster};

/// The name of the snapshot of a check. It is not that of a snapshot that counts, and the next check replaces a leftover.
const CHECK_FILE: &str = ".kubewright-check.db";

/// A run that saves a snapshot in a directory.
pub(super) struct Directory<'a> {
    pub saving: &'a Saving<'a>,
    pub path: &'a Path,
    /// The number of newest snapshots to keep.
    pub keep: usize,
}

impl Directory<'_> {
    /// Returns the path of the new snapshot, what is known of it, and the snapshots that were deleted.
    pub async fn save(&self) -> Result<(PathBuf, Attempted, Vec<PathBuf>), SaveError> {
        let (context, host) = (self.saving.context, self.saving.context.host);
        host.create_directories(self.path, 0o700)?;
        names::clean(host, self.path)?;
        let file = names::unused(host, self.path, context.clock.now())?;
        let (mut written, mut deleted) = (self.saving.write(&file).await, Vec::new());
        if let Some(missing) = self.missing_space(&written) {
            let made = self.with_survivor(&file, |survivor| survivor.make_room(host, self.keep, missing));
            deleted = made.await?.transpose()?.unwrap_or_default();
            if !deleted.is_empty() {
                written = self.saving.write(&file).await;
            }
        }
        let attempted = written?;
        match self.prune(&file, attempted.cluster.as_deref()).await {
            Ok(pruned) => deleted.extend(pruned),
            Err(source) if is_damage(&source) => {
                self.discard(&file)?;
                return Err(SaveError::ReadBack { directory: self.path.into(), source });
            }
            // The snapshot is complete, so a failure to prune is only a warning.
            Err(e) => self.warn_of("older snapshots stay", &e),
        }
        Ok((file, attempted, deleted))
    }

    /// Saves a snapshot, reads it back, and removes it. A full disk passes if a real run would make room.
    pub async fn check(&self) -> Result<(), SaveError> {
        let (context, host) = (self.saving.context, self.saving.context.host);
        let (file, is_new) = (self.path.join(CHECK_FILE), host.info(self.path)?.is_none());
        host.create_directories(self.path, 0o700)?;
        self.discard(&file)?;
        let checked = async {
            let written = self.saving.write(&file).await;
            let new = self.path.join(names::name(context.clock.now()));
            if let Some(missing) = self.missing_space(&written)
                && self.with_survivor(&new, |survivor| survivor.has_room(self.keep, missing)).await?
                    == Some(true)
            {
                return Ok(());
            }
            written?;
            let read = read_back(host, &file, self.saving.key.as_ref()).await;
            read.map_err(|source| SaveError::ReadBack { directory: self.path.into(), source })
        };
        let checked = checked.await;
        self.discard(&file)?;
        if is_new {
            host.remove_if_empty(self.path)?;
        }
        checked
    }

    /// Reads the new snapshot back, notes it, and deletes the snapshots that it replaces.
    async fn prune(&self, file: &Path, cluster: Option<&str>) -> Result<Vec<PathBuf>, ReadError> {
        let Saving { context, key, request, .. } = self.saving;
        let Some(cluster) = cluster else {
            read_back(context.host, file, key.as_ref()).await?;
            self.warn("older snapshots stay, because etcd does not say which cluster it holds".into());
            return Ok(Vec::new());
        };
        let mut owners = Owners::load(*context, self.path)?;
        owners.add(context.host, file, cluster);
        let listed = self.list(&mut owners).await?;
        let series = Series::of(&listed, cluster, file);
        let restorable = Restorable::verify(context.host, &series, file, key.as_ref()).await;
        // A loss of data has to be noted even if nothing can be deleted.
        let saved = Some(file).filter(|_| restorable.is_ok());
        owners.watch(cluster, |watched| watched.follow(cluster, authorities(context.host), saved));
        if let Err(e) = owners.save(*context, self.path) {
            self.warn_of("the cluster of this snapshot is not noted", &e);
        }
        if is_uid(cluster) && owners.watched().is_some_and(|watched| watched.cluster != cluster) {
            self.warn("etcd has lost its data, and this snapshot is of the new cluster. The snapshots from before stay; see: kubewright doctor".into());
        }
        if matches!(request.encryption, Some((_, KeySource::New))) && listed.iter().any(|it| !it.is_opened) {
            self.warn(
                "--keep deletes no snapshots that need another key; to use one key for all, add --key-file"
                    .into(),
            );
        }
        Ok(restorable?.map_or(Ok(Vec::new()), |it| it.prune(context.host, self.keep))?)
    }

    /// Calls `then` with the newest snapshot of this cluster and key that is intact. Returns `None` if there is none.
    async fn with_survivor<T>(
        &self,
        new: &Path,
        then: impl FnOnce(Restorable<'_>) -> T,
    ) -> Result<Option<T>, HostError> {
        let Saving { context, key, request, sealed } = self.saving;
        let Some(cluster) = own_cluster(*context, request.etcd).await else { return Ok(None) };
        let mut owners = Owners::load(*context, self.path)?;
        let listed = self.list(&mut owners).await?;
        let series = Series::of(&listed, &cluster, new);
        let last = owners.watched().and_then(|watched| watched.last_in(self.path));
        for Listed { path, .. } in series.candidates(last.as_deref(), sealed.is_some()) {
            match Restorable::verify(context.host, &series, path, key.as_ref()).await {
                Ok(survivor) => return Ok(survivor.map(then)),
                Err(ReadError::Host(e @ HostError::Locked { .. })) => return Err(e),
                Err(e) => self.warn_of("a snapshot cannot be restored", &e),
            }
        }
        Ok(None)
    }

    /// The number of bytes that the disk lacks, if that is why a snapshot has failed.
    fn missing_space(&self, written: &Result<Attempted, SaveError>) -> Option<u64> {
        let keys = self.saving.sealed.as_ref().map_or(0, |sealed| sealed.content.len() as u64);
        match written.as_ref().err()? {
            SaveError::Take(TakeError::Space(SpaceError::Full { free, needed, .. })) => {
                Some(needed - free + keys)
            }
            // The database has fitted, but not its encryption, or the certificates and keys beside it.
            SaveError::Host(e) | SaveError::Take(TakeError::Host(e)) => {
                let is_full = matches!(e.io()?.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded);
                is_full.then_some(keys.max(1))
            }
            _ => None,
        }
    }

    async fn list(&self, owners: &mut Owners) -> Result<Vec<Listed>, HostError> {
        let (host, key) = (self.saving.context.host, self.saving.key.as_ref());
        owners.update(host, self.path, key).await?;
        owners.list(host, self.path, key)
    }

    /// Removes a snapshot that this run has written.
    fn discard(&self, file: &Path) -> Result<(), HostError> {
        let host = self.saving.context.host;
        host.remove_file(&sealed_path(file)).and_then(|_| host.remove_file(file)).map(drop)
    }

    fn warn_of(&self, consequence: &str, error: &dyn Explain) {
        self.warn(format!("{consequence}: {}", Diagnostic::of(error).one_line()));
    }

    fn warn(&self, sentence: String) {
        self.saving.context.tell(Event::warning(sentence));
    }
}

/// Whether the file has other bytes than were written. A database that this release cannot parse may still be good.
fn is_damage(error: &ReadError) -> bool {
    use SnapshotError::{Altered, CutOff, Missing, NoHash, Sealed};
    matches!(
        error,
        ReadError::Key(SealError::Sealed { .. })
            | ReadError::Snapshot(
                Altered { .. } | CutOff { .. } | Missing { .. } | NoHash { .. } | Sealed { .. }
            )
    )
}
