//! The proof that deleting snapshots needs: another one of the same cluster and key opens as it would in a restore.

use std::path::{Path, PathBuf};

use cluster::etcd::snapshot;
use host::{Host, HostError, Lock, Observe};
use pki::BackupKey;

use super::retention::{Listed, Series};
use super::sealed::{self, sealed_path};
use super::{ReadError, owners};

/// Two runs that delete at once could each delete the snapshot that the other relies on.
const LOCK: &str = "/run/kubewright-snapshots.lock";

/// A snapshot that has been read back from the disk. Only this value deletes snapshots, and only those of its series.
pub(super) struct Restorable<'a> {
    series: &'a Series<'a>,
    path: &'a Path,
    _lock: Lock,
}

impl<'a> Restorable<'a> {
    /// Reads all of a snapshot back. Returns `None` if it is intact, but not of this series.
    pub async fn verify(
        host: &dyn Host,
        series: &'a Series<'a>,
        path: &'a Path,
        key: Option<&BackupKey>,
    ) -> Result<Option<Self>, ReadError> {
        let lock =
            host.lock(Path::new(LOCK), &format!("etcd snapshot save (process {})", std::process::id()))?;
        read_back(host, path, key).await?;
        Ok(series.contains(path).then_some(Self { series, path, _lock: lock }))
    }

    /// Deletes all but the newest `keep` snapshots, and returns the deleted ones.
    pub fn prune(self, host: &dyn Host, keep: usize) -> Result<Vec<PathBuf>, HostError> {
        self.delete(host, &self.series.outdated(self.path, keep))
    }

    /// Whether [`Self::make_room`] would free enough.
    pub fn has_room(&self, keep: usize, missing: u64) -> bool {
        !self.series.room(self.path, keep, missing).is_empty()
    }

    /// Deletes snapshots to free `missing` bytes for a new one, and returns the deleted ones.
    pub fn make_room(self, host: &dyn Host, keep: usize, missing: u64) -> Result<Vec<PathBuf>, HostError> {
        self.delete(host, &self.series.room(self.path, keep, missing))
    }

    /// A file that cannot be deleted does not stop the others.
    fn delete(&self, host: &dyn Host, snapshots: &[&Listed]) -> Result<Vec<PathBuf>, HostError> {
        let (mut deleted, mut failure) = (Vec::new(), None);
        for Listed { path, .. } in snapshots {
            // The lock does not hold for another node that shares the directory.
            if host.info(self.path)?.is_none() {
                break;
            }
            match host.remove_file(&sealed_path(path)).and_then(|_| host.remove_file(path)) {
                Ok(_) => deleted.push(path.clone()),
                Err(e) => _ = failure.get_or_insert(e),
            }
        }
        failure.filter(|_| deleted.is_empty()).map_or(Ok(deleted), Err)
    }
}

/// Reads a snapshot, and the certificates and keys beside it, with the code that a restore uses.
pub(super) async fn read_back(
    host: &dyn Observe,
    path: &Path,
    key: Option<&BackupKey>,
) -> Result<(), ReadError> {
    snapshot::verify(&owners::source(host, path, key)?).await?;
    if let Some(key) = key
        && host.info(&sealed_path(path))?.is_some()
    {
        sealed::open(host, &sealed_path(path), key)?;
    }
    Ok(())
}
