//! Snapshots of etcd as files: whether one is whole, and what is in it.
//!
//! A snapshot is the database of a member as it was at one instant, followed by its SHA-256. Answers to `etcdutl snapshot
//! status`, which needs etcd's own code on the host.

mod contents;
mod database;
mod error;
mod hash;
mod protections;
mod source;

use std::path::Path;

use host::Observe;

pub use contents::Contents;
pub use error::SnapshotError;
pub use hash::{HASH_LENGTH, TrailingHash};
pub use protections::Protections;
pub use source::Source;

use super::Member;
use database::Database;

/// A snapshot that is what it says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Snapshot {
    /// The SHA-256 that it ends with, in hexadecimal digits.
    pub hash: String,
    /// Bytes, the hash included.
    pub size: u64,
    /// What is in it.
    pub contents: Contents,
}

/// A snapshot that has been read, and not compared with the hash that it ends with.
pub struct Unverified<'a> {
    source: &'a Source<'a>,
    /// What is in it.
    pub contents: Contents,
}

/// Compares a snapshot with the hash that it ends with, and reads it.
pub async fn verify(source: &Source<'_>) -> Result<Snapshot, SnapshotError> {
    open(source).await?.verify().await
}

/// The members that the database of a member lists which does not run.
pub fn members_in(host: &dyn Observe, database: &Path) -> Result<Vec<Member>, SnapshotError> {
    contents::members(&Database::open_of_member(&Source::plain(host, database)?)?)
}

/// Reads a snapshot.
pub async fn open<'a>(source: &'a Source<'a>) -> Result<Unverified<'a>, SnapshotError> {
    let (path, size) = (source.path(), source.size());
    let database = Database::open(source)?;
    // Databases grow by whole pages, perhaps beyond what is in use.
    let is_database = size >= database.size() && size % 512 == 0;
    if is_database {
        return Err(SnapshotError::NoHash { path: path.into() });
    }
    let expected = database.size().saturating_add(HASH_LENGTH);
    if size < expected {
        return Err(SnapshotError::CutOff { path: path.into(), size, expected });
    }
    match Contents::read(&database) {
        Ok(contents) => Ok(Unverified { source, contents }),
        // That it was altered says more than where this shows first.
        Err(e) => source.check().await.and(Err(e)),
    }
}

impl Unverified<'_> {
    /// Compares it with its hash. Others get their turn while it is read.
    pub async fn verify(self) -> Result<Snapshot, SnapshotError> {
        let hash = self.source.check().await?;
        Ok(Snapshot { hash, size: self.source.size(), contents: self.contents })
    }
}

#[cfg(test)]
mod tests;
