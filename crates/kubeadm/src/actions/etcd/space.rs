//! Checks that a copy of etcd's data fits on the disk before any of it is written. A member whose disk is full exits, and
//! does not start again until there is space.

use std::path::{Path, PathBuf};

use host::facts::Mount;
use host::{Code, Explain, HostError, Observe};
use thiserror::Error;

use super::member_host;

/// The space that stays free on etcd's file system: for several write-ahead logs of 64 MB, and for other programs.
const MARGIN: u64 = 256 << 20;

/// Why the space check failed.
#[derive(Debug, Error)]
pub enum SpaceError {
    #[error(transparent)]
    Host(#[from] HostError),
    /// There is not enough free space.
    #[error("{} has {} MiB of free space, but {} MiB are needed", directory.display(), free >> 20, needed.div_ceil(1 << 20))]
    Full {
        /// The directory that was to be written to.
        directory: PathBuf,
        /// The free space, in bytes.
        free: u64,
        /// The required space in bytes, including the margin for etcd.
        needed: u64,
        /// Copies that earlier runs have left beside the data of this node's member.
        copies: Vec<PathBuf>,
    },
}

impl Explain for SpaceError {
    fn inner(&self) -> Option<&dyn Explain> {
        if let Self::Host(e) = self { Some(e) } else { None }
    }

    fn code(&self) -> Code {
        match self {
            Self::Full { .. } => Code("etcd.disk-space"),
            Self::Host(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::Full { copies, .. } if copies.is_empty() => Some("free space there".into()),
            Self::Full { copies, .. } => {
                let copies: String = copies.iter().map(|path| format!("\n  {}", path.display())).collect();
                Some(format!(
                    "free space there. Earlier runs left these copies; remove those that you no longer need:{copies}"
                ))
            }
            _ => self.inner()?.help(),
        }
    }
}

/// Checks that a directory, which need not exist yet, has room for `bytes`. `data` is the data directory of this node's
/// member; on the same file system, a margin for etcd is required too.
pub fn require(
    host: &dyn Observe,
    directory: &Path,
    bytes: u64,
    data: Option<&Path>,
) -> Result<(), SpaceError> {
    let directory = existing(host, directory)?;
    let is_shared = match data {
        Some(data) => mount_of(host, &existing(host, data)?)? == mount_of(host, &directory)?,
        None => false,
    };
    let needed = bytes.saturating_add(if is_shared { MARGIN } else { 0 });
    let free = host.free_space(&directory)?;
    if free >= needed {
        return Ok(());
    }
    let copies = data.filter(|_| is_shared).map_or(Ok(Vec::new()), |data| member_host::copies(host, data))?;
    Err(SpaceError::Full { directory, free, needed, copies })
}

/// Whether what is written to one directory takes room from the other. Neither need exist yet.
pub fn share_file_system(host: &dyn Observe, one: &Path, other: &Path) -> Result<bool, HostError> {
    let mounts = host.mounts()?;
    let one = Mount::containing(&mounts, &existing(host, one)?);
    let other = Mount::containing(&mounts, &existing(host, other)?);
    // A device can be mounted several times. Other sources, such as `tmpfs`, name no file system.
    let is_same_device =
        |(one, other): (&Mount, &Mount)| one.source.starts_with("/dev/") && one.source == other.source;
    Ok(one == other || one.zip(other).is_some_and(is_same_device))
}

/// The directory itself, or its nearest ancestor that exists.
pub fn existing(host: &dyn Observe, directory: &Path) -> Result<PathBuf, HostError> {
    let mut found = directory.ancestors().filter_map(|it| host.canonical(it).transpose());
    found.next().unwrap_or_else(|| Ok("/".into()))
}

/// The mount point above a directory, unless that is `/`.
pub fn own_disk(host: &dyn Observe, directory: &Path) -> Result<Option<PathBuf>, HostError> {
    Ok(mount_of(host, &existing(host, directory)?)?.filter(|disk| disk.parent().is_some()))
}

/// Whether something is mounted at this very path.
pub fn is_mounted(host: &dyn Observe, disk: &Path) -> Result<bool, HostError> {
    Ok(host.mounts()?.iter().any(|mount| mount.target == disk))
}

/// The mount point of the file system that has a path without links.
fn mount_of(host: &dyn Observe, path: &Path) -> Result<Option<PathBuf>, HostError> {
    Ok(Mount::containing(&host.mounts()?, path).map(|mount| mount.target.clone()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::FakeHost;

    const DATA: &str = "/var/lib/etcd";

    #[test]
    fn etcd_keeps_space_where_it_writes() {
        let mut host = FakeHost::ready();
        host.directory(DATA).directory("/srv/backups").file("/var/lib/etcd-recovery-1.db", "");
        host.mounts = vec![("/", "ext4"), ("/srv/backups", "ext4")];
        host.free_space = 300 << 20;
        let check = |directory: &str, megabytes: u64, expected: Option<&str>| {
            let found = require(&host, Path::new(directory), megabytes << 20, Some(Path::new(DATA)));
            assert_eq!(
                found.map_err(|e| e.to_string()).err().as_deref(),
                expected,
                "{directory} {megabytes}"
            );
        };
        check("/var/lib/etcd-restoring", 40, None);
        check(
            "/var/lib/etcd-restoring",
            50,
            Some("/var/lib has 300 MiB of free space, but 306 MiB are needed"),
        );
        check("/srv/backups/daily", 300, None);
        check(
            "/srv/backups/daily",
            301,
            Some("/srv/backups has 300 MiB of free space, but 301 MiB are needed"),
        );
        let full = require(&host, Path::new(DATA), 1 << 40, Some(Path::new(DATA))).unwrap_err();
        assert!(full.help().unwrap().ends_with("\n  /var/lib/etcd-recovery-1.db"));
    }
}
