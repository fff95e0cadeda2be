//! Finds the data of this node's etcd member, also if no manifest names its directory any more.
//!
//! The directory is in the cluster's configuration, which is in the data, and people move the data without changing either. So the
//! host is searched, and the data itself has to show that it is the one that the member has used last.

use std::collections::{BTreeSet, VecDeque};
use std::path::{Path, PathBuf};

use cluster::artifacts::layout::{KUBELET_DIR, TEMP_DIR};
use cluster::etcd::Member;
use cluster::etcd::snapshot::{self, Contents, Protections, SnapshotError};
use host::{FileKind, Observe};
use jiff::{SignedDuration, Timestamp};
use pki::Certificate;
use thiserror::Error;

use crate::observed::pod_volumes;

/// The database file, relative to the data directory.
const DATABASE: &str = "member/snap/db";
const SEARCH_DEPTH: usize = 5;
/// The search ends after it has looked at this many names.
const SEARCH_BUDGET: usize = 100_000;
/// The directories of the system and of containers, and the copies that upgrades leave.
const NOT_SEARCHED: [&str; 12] = [
    "/boot",
    "/dev",
    "/proc",
    "/run",
    "/sys",
    "/usr",
    "/var/lib/containerd",
    "/var/lib/containers",
    "/var/lib/docker",
    "/var/log",
    KUBELET_DIR,
    TEMP_DIR,
];
/// The prefixes of file systems that can hang when their server is away.
const REMOTE_FILE_SYSTEMS: [&str; 5] = ["nfs", "cifs", "smb", "ceph", "fuse"];
/// A running member can reuse a page while it is being read.
const READ_ATTEMPTS: usize = 3;
/// The Leases of a working cluster change the database at least this often.
const WRITE_INTERVAL: SignedDuration = SignedDuration::from_secs(10);
/// Restores move the data that they replace to a directory with this in its name.
const FORMER_DATA: &str = "before-";

/// The data of an etcd member.
#[derive(Clone, Debug)]
pub struct MemberData {
    /// The data directory on the host.
    pub directory: PathBuf,
    /// What the database holds.
    pub contents: Contents,
    /// The members that the database lists.
    pub members: Vec<Member>,
    /// When the database was last written.
    pub written: Option<Timestamp>,
}

/// Why it is not known where the member has its data.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum MemberDataError {
    #[error("no etcd data of this cluster was found on this host")]
    NotFound,
    #[error("it is not certain that etcd has last used the data in {}", Vec::from_iter(.0.iter().map(|it| it.display().to_string())).join(" or "))]
    Doubtful(Vec<PathBuf>),
}

impl MemberData {
    /// Reads a data directory. `authorities` are the cluster's CAs as far as they are known; the data of another cluster counts as none.
    pub fn observe(
        host: &dyn Observe,
        directory: &Path,
        authorities: &[Certificate],
    ) -> Result<Self, MemberDataError> {
        let database = directory.join(DATABASE);
        let read = || {
            Some((snapshot::contents_of(host, &database).ok()?, snapshot::members_in(host, &database).ok()?))
        };
        let (contents, members) = (0..READ_ATTEMPTS).find_map(|_| read()).ok_or(MemberDataError::NotFound)?;
        let stored = Certificate::parse_all_pem(contents.authority().unwrap_or_default().as_bytes())
            .unwrap_or_default();
        let is_shared =
            |one: &Certificate| authorities.iter().any(|other| other.public_key() == one.public_key());
        let is_foreign = !authorities.is_empty() && !stored.is_empty() && !stored.iter().any(is_shared);
        // A member that has started empty has the right CA too, but nobody has stored a configuration in it.
        if is_foreign || !contents.has_configuration() {
            return Err(MemberDataError::NotFound);
        }
        Ok(Self { directory: directory.into(), contents, members, written: modified(host, &database) })
    }

    /// Searches the host. `last_used` is the directory that the member's last Pod had, if an API server still knows that.
    ///
    /// Of several copies, the one that was written last is taken, if it has the highest revision too. A copy can also be the only
    /// one in sight, because the disk with the real data is not mounted.
    pub fn search(
        host: &dyn Observe,
        last_used: Option<&Path>,
        authorities: &[Certificate],
    ) -> Result<Self, MemberDataError> {
        if let Some(directory) = last_used {
            return Self::observe(host, directory, authorities);
        }
        let mut found: Vec<Self> = directories_with_data(host)
            .iter()
            .filter_map(|directory| Self::observe(host, directory, authorities).ok())
            .collect();
        found.sort_by_key(|data| data.written);
        let last = found.pop().ok_or(MemberDataError::NotFound)?;
        if found
            .iter()
            .any(|other| other.written.is_none() || other.contents.revision >= last.contents.revision)
        {
            return Err(MemberDataError::Doubtful(
                found.into_iter().chain([last]).map(|data| data.directory).collect(),
            ));
        }
        let last_token = pod_volumes::tokens(host).iter().filter_map(|token| modified(host, token)).max();
        if last.is_older_than(last_token) {
            return Err(MemberDataError::Doubtful(vec![last.directory]));
        }
        Ok(last)
    }

    /// Whether the cluster has still worked at this time, although the data was not written any more.
    pub fn is_older_than(&self, time: Option<Timestamp>) -> bool {
        time.is_some_and(|time| {
            self.written.is_none_or(|written| time.duration_since(written) > WRITE_INTERVAL)
        })
    }

    /// How the values are encrypted.
    pub fn protections(&self, host: &dyn Observe) -> Result<Protections, SnapshotError> {
        let read = || Protections::of_member(host, &self.directory.join(DATABASE));
        (1..READ_ATTEMPTS).fold(read(), |earlier, _| earlier.or_else(|_| read()))
    }
}

fn modified(host: &dyn Observe, path: &Path) -> Option<Timestamp> {
    host.modified(path)?.try_into().ok()
}

/// Walks the host, level by level. A directory that cannot be read has no data that could be used.
fn directories_with_data(host: &dyn Observe) -> Vec<PathBuf> {
    let mounts = host.mounts().unwrap_or_default().into_iter();
    let remote = mounts.filter(|mount| REMOTE_FILE_SYSTEMS.iter().any(|kind| mount.kind.starts_with(kind)));
    let skipped: BTreeSet<PathBuf> =
        remote.map(|mount| mount.target).chain(NOT_SEARCHED.map(PathBuf::from)).collect();
    let (mut waiting, mut found, mut budget) =
        (VecDeque::from([(PathBuf::from("/"), 0)]), Vec::new(), SEARCH_BUDGET);
    while let Some((directory, depth)) = waiting.pop_front() {
        if matches!(host.info(&directory.join(DATABASE)), Ok(Some(_))) {
            found.push(directory);
        } else if depth < SEARCH_DEPTH && budget > 0 {
            let names = host.list(&directory).unwrap_or_default().unwrap_or_default();
            for path in names.iter().take(budget).map(|name| directory.join(name)) {
                budget -= 1;
                let is_directory =
                    || matches!(host.info(&path), Ok(Some(info)) if info.kind == FileKind::Directory);
                let is_former =
                    path.file_name().is_some_and(|name| name.to_string_lossy().contains(FORMER_DATA));
                if !skipped.contains(&path) && !is_former && is_directory() {
                    waiting.push_back((path, depth + 1));
                }
            }
        }
    }
    found
}
