//! Reads a snapshot's original bytes from a file, decrypting them if necessary.

use std::cell::{Cell, RefCell};
use std::io::{self, BufReader, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::mpsc::sync_channel;
use std::thread;

use host::{HostError, Observe};
use pki::{AGE_MAGIC, BackupKey, SEALED_MAGIC, SealedReader, StreamError, seek_offset};

use super::archive::{self, SavedFile};
use super::{SnapshotError, TrailingHash};

/// The chunk size for reading and hashing. All other tasks are blocked during one chunk.
const PART: usize = 256 << 10;
/// The number of chunks that may wait to be hashed.
const QUEUED_PARTS: usize = 4;

/// A file with a snapshot.
pub struct Source<'a> {
    host: &'a dyn Observe,
    path: PathBuf,
    /// The path with symlinks resolved.
    file: PathBuf,
    size: u64,
    /// The plaintext of an encrypted file.
    decrypted: Option<Box<dyn Plaintext + 'a>>,
    /// The last failure to read the file, which a reader of plaintext reports only as an `io::Error`.
    failure: Rc<Cell<Option<HostError>>>,
    /// Where the snapshot begins in an archive.
    start: u64,
    files: Vec<SavedFile>,
}

/// What an encrypted file holds, in either format.
trait Plaintext {
    /// The size in bytes. This decrypts the last part, so it fails for a truncated file.
    fn size(&self) -> io::Result<u64>;
    /// Fills a buffer from an offset on.
    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()>;
}

impl<R: Read + Seek> Plaintext for RefCell<R> {
    fn size(&self) -> io::Result<u64> {
        self.borrow_mut().seek(SeekFrom::End(0))
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        let mut reader = self.borrow_mut();
        reader.seek(SeekFrom::Start(offset))?;
        reader.read_exact(buffer)
    }
}

/// An encrypted file, as the libraries read it.
struct Ciphertext<'a> {
    host: &'a dyn Observe,
    file: PathBuf,
    size: u64,
    offset: u64,
    failure: Rc<Cell<Option<HostError>>>,
}

impl Read for Ciphertext<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let part = self.host.read_part(&self.file, self.offset, buffer.len());
        let part = part.map_err(|e| self.failure.set(Some(e))).map_err(|()| io::ErrorKind::Other)?;
        self.offset += part.len() as u64;
        part.as_slice().read(buffer)
    }
}

impl Seek for Ciphertext<'_> {
    fn seek(&mut self, place: SeekFrom) -> io::Result<u64> {
        self.offset = seek_offset(place, self.offset, self.size)?;
        Ok(self.offset)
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
        let beginning = plain.read(0, AGE_MAGIC.len())?;
        let is_age = beginning == AGE_MAGIC;
        if !is_age && !beginning.starts_with(SEALED_MAGIC) {
            return Ok(plain);
        }
        let key = key()?.ok_or_else(|| SnapshotError::Encrypted { path: path.into() })?;
        Ok(plain.decrypt(&key, is_age)?)
    }

    /// Opens a file without checking for encryption.
    pub(super) fn plain(host: &'a dyn Observe, path: &Path) -> Result<Self, SnapshotError> {
        let missing = || SnapshotError::Missing { path: path.into() };
        let file = host.canonical(path)?.ok_or_else(missing)?;
        let size = host.info(&file)?.ok_or_else(missing)?.size;
        let (path, failure) = (path.into(), Rc::default());
        Ok(Self { host, path, file, size, decrypted: None, failure, start: 0, files: Vec::new() })
    }

    fn decrypt(mut self, key: &BackupKey, is_age: bool) -> Result<Self, SnapshotError> {
        let (file, failure) = (self.file.clone(), self.failure.clone());
        let input = Ciphertext { host: self.host, file, size: self.size, offset: 0, failure };
        let plaintext: Box<dyn Plaintext + 'a> = if is_age {
            Box::new(RefCell::new(key.decrypt(BufReader::new(input)).map_err(|e| self.error(e))?))
        } else {
            Box::new(RefCell::new(
                SealedReader::new(key.certificate_key(), input).map_err(|e| self.error(e))?,
            ))
        };
        self.size = plaintext.size().map_err(|_| self.error(StreamError::NoEnd))?;
        self.decrypted = Some(plaintext);
        if is_age {
            let (snapshot, files) = archive::index(&self)?;
            (self.start, self.size, self.files) = (snapshot.start, snapshot.end - snapshot.start, files);
        }
        Ok(self)
    }

    /// The files that an archive has besides the snapshot; none for other files.
    pub fn files(&self) -> &[SavedFile] {
        &self.files
    }

    /// Blames the content of the file only if it could be read.
    fn error(&self, source: StreamError) -> SnapshotError {
        self.failure
            .take()
            .map_or_else(|| SnapshotError::Sealed { path: self.path.clone(), source }, Into::into)
    }

    /// Returns the path as it was given.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the size of the unencrypted snapshot in bytes.
    pub fn size(&self) -> u64 {
        self.size
    }

    /// Whether the file needs a key.
    pub fn is_encrypted(&self) -> bool {
        self.decrypted.is_some()
    }

    /// Reads `length` bytes at `offset`, or fewer at the end of the snapshot.
    pub(super) fn read(&self, offset: u64, length: usize) -> Result<Vec<u8>, SnapshotError> {
        let Some(plaintext) = &self.decrypted else {
            return Ok(self.host.read_part(&self.file, offset, length)?);
        };
        let length =
            usize::try_from(self.size.saturating_sub(offset)).map_or(length, |left| left.min(length));
        let mut found = vec![0; length];
        if length > 0 {
            let offset = offset + self.start;
            plaintext.read_at(offset, &mut found).map_err(|_| self.error(StreamError::Part { offset }))?;
        }
        Ok(found)
    }

    /// Passes the whole snapshot to `take` in chunks, verifies the trailing hash, and returns it in hexadecimal. Yields
    /// to other tasks between chunks.
    pub async fn each_part<E: From<SnapshotError>>(
        &self,
        mut take: impl FnMut(&[u8]) -> Result<(), E>,
    ) -> Result<String, E> {
        // Hashing takes about as long as reading and decrypting, so it has a thread of its own.
        let (parts, received) = sync_channel::<Vec<u8>>(QUEUED_PARTS);
        let hashing = thread::spawn(move || {
            let mut hash = TrailingHash::default();
            received.iter().for_each(|part| hash.update(&part));
            hash.finish()
        });
        let mut offset = 0;
        while offset < self.size {
            let part = self.read(offset, PART)?;
            if part.is_empty() {
                break;
            }
            take(&part)?;
            offset += part.len() as u64;
            // Only a thread that has panicked refuses a part, and then there is no hash.
            let _ = parts.send(part);
            tokio::task::yield_now().await;
        }
        drop(parts);
        Ok(hashing
            .join()
            .unwrap_or_default()
            .ok_or_else(|| SnapshotError::Altered { path: self.path.clone() })?)
    }

    /// Verifies the trailing hash, and returns it.
    pub(super) async fn check(&self) -> Result<String, SnapshotError> {
        self.each_part(|_| Ok(())).await
    }
}
