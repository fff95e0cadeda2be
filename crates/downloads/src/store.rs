//! The directory in which downloads are kept.

use std::fs::{self, File, TryLockError};
use std::path::{Path, PathBuf};

use crate::DownloadError;

/// The cache directory, locked for this run.
#[derive(Debug)]
pub struct Store {
    root: PathBuf,
    _lock: File,
}

impl Store {
    /// Locks the directory. If another run holds the lock, calls `wait` and then blocks until the lock is free.
    pub fn open(root: PathBuf, wait: impl FnOnce()) -> Result<Self, DownloadError> {
        let path = root.join("lock");
        let failed = |e| DownloadError::file(&path, e);
        fs::create_dir_all(&root).map_err(failed)?;
        let lock = File::create(&path).map_err(failed)?;
        match lock.try_lock() {
            Err(TryLockError::WouldBlock) => {
                wait();
                lock.lock().map_err(failed)?;
            }
            Err(TryLockError::Error(e)) => return Err(failed(e)),
            Ok(()) => {}
        }
        Ok(Self { root, _lock: lock })
    }

    pub fn root(&self) -> &Path {
        &self.root
    }
}
