//! Reads a snapshot's original bytes from a file, decrypting them if necessary.

use std::cell::RefCell;
use std::path::{Path, PathBuf};

use host::Observe;
use pki::{BackupKey, StreamError, StreamOpener};

use super::archive::{self, SavedFile};
use super::{SnapshotError, TrailingHash};

/// The chunk size for reading and hashing. All other tasks are blocked during one chunk.
const PART: usize = 256 << 10;

/// A file with a snapshot.
pub struct Source<'a> {
    host: &'a dyn Observe,
    path: PathBuf,
    /// The path with symlinks resolved.
    file: PathBuf,
    size: u64,
    encrypted: Option<Encrypted>,
    /// Where the snapshot begins in an archive.
    start: u64,
    files: Vec<SavedFile>,
}

struct Encrypted {
    opener: StreamOpener,
    /// The last decrypted chunk, cached because the next read is usually for the next page.
    recent: RefCell<Part>,
}

#[derive(Default)]
struct Part {
    /// The chunk's offset in the snapshot.
    start: u64,
    content: Vec<u8>,
}

impl Part {
    /// Returns the chunk's bytes from a snapshot offset on.
    fn rest(&self, offset: u64) -> &[u8] {
        let skipped = offset.checked_sub(self.start).and_then(|skipped| usize::try_from(skipped).ok());
        skipped.and_then(|skipped| self.content.get(skipped..)).unwrap_or_default()
    }
}

impl<'a> Source<'a> {
    /// Opens a file. `key` is called only if the file is encrypted.
    pub fn open<E: From<SnapshotError>>(
        host: &'a dyn Observe,
        path: &Path,
        key: impl FnOnce() -> Result<Option<BackupKey>, E>,
    ) -> Result<Self, E> {
        let plain = Self::plain(host, path)?;
        let beginning = plain.read(0, StreamOpener::HEADER)?;
        if !StreamOpener::recognizes(&beginning) {
            return Ok(plain);
        }
        let key = key()?.ok_or_else(|| SnapshotError::Encrypted { path: path.into() })?;
        Ok(plain.decrypted(&key, &beginning)?)
    }

    /// Opens a file without checking for encryption.
    pub(super) fn plain(host: &'a dyn Observe, path: &Path) -> Result<Self, SnapshotError> {
        let missing = || SnapshotError::Missing { path: path.into() };
        let file = host.canonical(path)?.ok_or_else(missing)?;
        let size = host.info(&file)?.ok_or_else(missing)?.size;
        Ok(Self { host, path: path.into(), file, size, encrypted: None, start: 0, files: Vec::new() })
    }

    fn decrypted(mut self, key: &BackupKey, beginning: &[u8]) -> Result<Self, SnapshotError> {
        let opener = StreamOpener::new(key, beginning, self.size).map_err(|e| self.sealed(e))?;
        self.size = opener.content_size();
        self.encrypted = Some(Encrypted { opener, recent: RefCell::default() });
        // Read the last byte now, so that a truncated file is rejected before any of it is used.
        self.read(self.size.saturating_sub(1), 1)?;
        if StreamOpener::is_age(beginning) {
            let (snapshot, files) = archive::index(&self)?;
            (self.start, self.size, self.files) = (snapshot.start, snapshot.end - snapshot.start, files);
        }
        Ok(self)
    }

    /// The files that an archive has besides the snapshot; none for other files.
    pub fn files(&self) -> &[SavedFile] {
        &self.files
    }

    fn sealed(&self, source: StreamError) -> SnapshotError {
        SnapshotError::Sealed { path: self.path.clone(), source }
    }

    /// Returns the path as it was given.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the size of the unencrypted snapshot in bytes.
    pub fn size(&self) -> u64 {
        self.size
    }

    pub fn is_encrypted(&self) -> bool {
        self.encrypted.is_some()
    }

    /// Reads `length` bytes at `offset`, or fewer at the end of the snapshot.
    pub(super) fn read(&self, offset: u64, length: usize) -> Result<Vec<u8>, SnapshotError> {
        let Some(Encrypted { opener, recent }) = &self.encrypted else {
            return Ok(self.host.read_part(&self.file, offset, length)?);
        };
        let end = offset.saturating_add(length as u64).min(self.size) + self.start;
        let (mut found, mut offset) = (Vec::new(), offset.saturating_add(self.start));
        let mut recent = recent.borrow_mut();
        while offset < end {
            if recent.rest(offset).is_empty() {
                let place = opener.place(offset);
                let length = usize::try_from(place.end - place.start).unwrap_or_default();
                let part = self.host.read_part(&self.file, place.start, length)?;
                let content = opener.open(offset, part).map_err(|e| self.sealed(e))?;
                *recent = Part { start: opener.start(offset), content };
            }
            let part = recent.rest(offset);
            let part = &part[..part.len().min(usize::try_from(end - offset).unwrap_or(usize::MAX))];
            if part.is_empty() {
                break;
            }
            found.extend_from_slice(part);
            offset += part.len() as u64;
        }
        Ok(found)
    }

    /// Passes the whole snapshot to `take` in chunks, verifies the trailing hash, and returns it in hexadecimal. Yields
    /// to other tasks between chunks.
    pub async fn each_part<E: From<SnapshotError>>(
        &self,
        mut take: impl FnMut(&[u8]) -> Result<(), E>,
    ) -> Result<String, E> {
        let mut hash = TrailingHash::default();
        let mut offset = 0;
        while offset < self.size {
            let part = self.read(offset, PART)?;
            if part.is_empty() {
                break;
            }
            hash.update(&part);
            take(&part)?;
            offset += part.len() as u64;
            tokio::task::yield_now().await;
        }
        Ok(hash.finish().ok_or_else(|| SnapshotError::Altered { path: self.path.clone() })?)
    }

    /// Verifies the trailing hash, and returns it.
    pub(super) async fn check(&self) -> Result<String, SnapshotError> {
        self.each_part(|_| Ok(())).await
    }
}
