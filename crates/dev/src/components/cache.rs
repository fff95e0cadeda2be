//! The cache: directories that are created once, under a name that identifies their inputs.
//!
//! An entry is complete if and only if it exists under its name, because it is built in a sibling directory
//! and renamed at the end. Two runs never build the same entry at once. A killed run leaves at worst a
//! partial directory, which the next run replaces.
//!
//! Only the name decides whether an entry is reused, so everything that affects its content must be part of
//! its key. Unused entries are never deleted; the whole directory can be removed while nothing is running.

use std::fs::{File, OpenOptions};
use std::path::{Path, PathBuf};
use std::time::Instant;

use sha2::{Digest, Sha256};

use super::ComponentsError;
use super::files::{self, FileError};
use super::kernel::{lock, syncfs};
use super::news::Reporter;
use super::workspace::Workspace;

/// A short hash of an entry's inputs, for its name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Key(String);

impl Key {
    /// The same parts in the same order give the same key.
    pub fn of(parts: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Self {
        let mut hash = Sha256::new();
        for part in parts {
            // The length prefix keeps adjacent parts from running together.
            hash.update((part.as_ref().len() as u64).to_le_bytes());
            hash.update(part);
        }
        Self(hex::encode(&hash.finalize()[..8]))
    }
}

/// The name of a directory in the cache.
#[derive(Clone, Debug)]
pub struct Entry {
    /// The folder of the cache that holds all entries of this kind.
    pub kind: &'static str,
    /// A readable name, such as `etcd-3.7.0`.
    pub name: String,
    pub key: Key,
}

impl Entry {
    /// The name of the entry's directory.
    pub fn directory(&self) -> String {
        format!("{}-{}", self.name, self.key.0)
    }

    /// The path of the entry in a cache, whether or not it exists.
    pub fn below(&self, root: &Path) -> PathBuf {
        root.join(self.kind).join(self.directory())
    }
}

/// The cache, with a reporter for progress.
pub struct Cache {
    root: PathBuf,
    pub reporter: Reporter,
}

impl Cache {
    pub fn new(root: &Path, reporter: Reporter) -> Self {
        Self { root: root.to_owned(), reporter }
    }

    /// A path relative to the cache. It names the entry, and so identifies its content.
    pub fn identity(&self, path: &Path) -> String {
        path.strip_prefix(&self.root).unwrap_or(path).display().to_string()
    }

    /// Whether an entry exists.
    pub fn has(&self, entry: &Entry) -> bool {
        entry.below(&self.root).exists()
    }

    /// Returns the directory of an entry. If the entry does not exist, `make` builds it first.
    pub fn ensure(
        &self,
        entry: &Entry,
        make: impl FnOnce(&Workspace) -> Result<(), ComponentsError>,
    ) -> Result<PathBuf, ComponentsError> {
        let (directory, name) = (self.root.join(entry.kind), entry.directory());
        let complete = entry.below(&self.root);
        if complete.exists() {
            return Ok(complete);
        }
        files::create_directory(&directory)?;
        let lock = self.lock(&directory.join(format!("{name}.lock")), &entry.name)?;
        if complete.exists() {
            return Ok(complete);
        }
        let partial = directory.join(format!("{name}.partial"));
        files::remove_directory(&partial)?;
        let workspace = Workspace::create(&partial, &directory.join(format!("{name}.log")), lock)?;

        self.reporter.tell(format!("{}: making {}", entry.kind, entry.name));
        let begin = Instant::now();
        make(&workspace)?;
        files::remove_directory(&workspace.scratch)?;
        publish(&workspace.result, &complete)?;
        files::remove_directory(&partial)?;
        let seconds = begin.elapsed().as_secs_f64();
        self.reporter.tell(format!("{}: made {} in {seconds:.1} s", entry.kind, entry.name));
        Ok(complete)
    }

    fn lock(&self, path: &Path, name: &str) -> Result<File, FileError> {
        let file =
            OpenOptions::new().create(true).append(true).open(path).map_err(files::at("open", path))?;
        lock(&file, || self.reporter.tell(format!("waiting for another run that makes {name}")))
            .map_err(|errno| files::at("lock", path)(errno.into()))?;
        Ok(file)
    }
}

/// Renames a finished directory to its final name.
fn publish(result: &Path, complete: &Path) -> Result<(), FileError> {
    // Sync the content before the rename. Otherwise a power loss could leave an entry with empty files.
    let directory = File::open(result).map_err(files::at("open", result))?;
    syncfs(&directory).map_err(|errno| files::at("sync", result)(errno.into()))?;
    files::rename(result, complete)
}

#[cfg(test)]
mod tests;
