//! Removes a cluster, whatever state an interrupted run left it in.
//!
//! This doesn't rely on the record. The table of slots says which names belong to the cluster. Everything
//! with such a name is removed, and finally the cluster's directory and its slot.

use std::io;
use std::path::{Path, PathBuf};

use rustix::mount::{UnmountFlags, unmount};

use super::cgroup::CgroupError;
use super::lab::{Lab, lock_path, machines_directory};
use super::lock::{self, LockError};
use super::name::ClusterName;
use super::network::{self, NetworkError};
use super::reservation::{ReservationError, TABLE, Table};

/// A cluster that can't be removed.
#[derive(Debug, thiserror::Error)]
pub enum DownError {
    /// Another run holds the cluster's lock.
    #[error(transparent)]
    Lock(#[from] LockError),
    /// The cluster's slot can't be found or released.
    #[error(transparent)]
    Reservation(#[from] ReservationError),
    /// The cluster's processes or cgroups can't be removed.
    #[error(transparent)]
    Cgroup(#[from] CgroupError),
    #[error(transparent)]
    Network(#[from] NetworkError),
    #[error(transparent)]
    Directory(#[from] DirectoryError),
}

/// A directory that can't be removed.
#[derive(Debug, thiserror::Error)]
#[error("{path} can't be removed")]
pub struct DirectoryError {
    path: PathBuf,
    source: io::Error,
}

/// Whether there was anything to remove.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Down {
    Removed,
    Absent,
}

impl Lab {
    /// Removes a cluster: its processes, control groups, network, files and reservation.
    pub fn down(&self, cluster: &ClusterName) -> Result<Down, DownError> {
        let directory = self.cluster_directory(cluster);
        let held = || Table::open(Path::new(TABLE))?.held_by(&directory);
        if !directory.exists() && held()?.is_empty() {
            return Ok(Down::Absent);
        }
        let lock = lock::acquire(&lock_path(&directory))?;
        let slots = held()?;
        for slot in &slots {
            let groups = self.hierarchies.list(*slot)?;
            self.hierarchies.kill(&groups)?;
            for group in &groups {
                self.hierarchies.remove(group)?;
            }
            for name in network::list(*slot)? {
                network::remove(&lock, &name)?;
            }
        }
        // Remove the large directories first, then the reservation, and last the directory that shows that
        // the cluster exists.
        remove_directory(&machines_directory(&directory))?;
        for slot in slots {
            Table::open(Path::new(TABLE))?.release(slot)?;
        }
        remove_last(&directory)?;
        Ok(Down::Removed)
    }
}

/// Removes the directory of a cluster, with its lock file last. From then on, a run that waits for the lock
/// can recreate the cluster in the same place, and that directory is left alone.
fn remove_last(cluster: &Path) -> Result<(), DirectoryError> {
    let failed = |source| DirectoryError { path: cluster.to_owned(), source };
    unmount_all(cluster).map_err(failed)?;
    let lock = lock_path(cluster);
    for entry in std::fs::read_dir(cluster).map_err(failed)? {
        let path = entry.map_err(failed)?.path();
        match path.is_dir() && !path.is_symlink() {
            true => std::fs::remove_dir_all(&path).map_err(failed)?,
            false if path != lock => std::fs::remove_file(&path).map_err(failed)?,
            false => {}
        }
    }
    std::fs::remove_file(&lock).map_err(failed)?;
    match std::fs::remove_dir(cluster) {
        Err(source) if source.kind() != io::ErrorKind::DirectoryNotEmpty => Err(failed(source)),
        _ => Ok(()),
    }
}

/// Removes a directory tree. Anything that is mounted in it is unmounted first, never deleted.
pub(super) fn remove_directory(path: &Path) -> Result<(), DirectoryError> {
    let failed = |source| DirectoryError { path: path.to_owned(), source };
    unmount_all(path).map_err(failed)?;
    match std::fs::remove_dir_all(path) {
        Err(source) if source.kind() != io::ErrorKind::NotFound => Err(failed(source)),
        _ => Ok(()),
    }
}

fn unmount_all(directory: &Path) -> io::Result<()> {
    let mounts = std::fs::read_to_string("/proc/self/mountinfo")?;
    for mount in mounts_below(directory, &mounts).into_iter().rev() {
        unmount(&mount, UnmountFlags::DETACH)?;
    }
    Ok(())
}

/// The mounts in a directory or on it, in the order in which they were made.
fn mounts_below(directory: &Path, mountinfo: &str) -> Vec<PathBuf> {
    mountinfo
        .lines()
        .filter_map(|line| line.split(' ').nth(4))
        .map(|path| PathBuf::from(unescape(path)))
        .filter(|path| path.starts_with(directory))
        .collect()
}

/// Decodes a path from the mount table, where white space and backslashes are octal escapes.
fn unescape(path: &str) -> String {
    [("\\040", " "), ("\\011", "\t"), ("\\012", "\n"), ("\\134", "\\")]
        .iter()
        .fold(path.to_owned(), |path, (written, meant)| path.replace(written, meant))
}

#[cfg(test)]
mod tests {
    use super::*;

    const MOUNTINFO: &str = "20 1 0:1 / / rw - ext4 /dev/vda rw\n\
        21 20 0:2 / /state/clusters/a/machines/m/disk rw - ext4 /dev/loop0 rw\n\
        22 20 0:3 / /state/clusters/ab rw - tmpfs tmpfs rw\n\
        23 20 0:4 / /state/clusters/a\\040b rw - tmpfs tmpfs rw\n";

    fn check(directory: &str, expected: &[&str]) {
        let expected: Vec<_> = expected.iter().map(PathBuf::from).collect();
        assert_eq!(mounts_below(Path::new(directory), MOUNTINFO), expected);
    }

    #[test]
    fn whoever_waits_for_a_cluster_can_begin_it_anew() {
        let cluster = std::env::temp_dir().join(format!("cluster-removed-{}", std::process::id()));
        let path = lock_path(&cluster);
        for _ in 0..100 {
            let held = lock::acquire(&path).unwrap();
            std::fs::create_dir(machines_directory(&cluster)).unwrap();
            let next = std::thread::scope(|scope| {
                let next = scope.spawn(|| lock::acquire(&path));
                remove_last(&cluster).unwrap();
                drop(held);
                next.join().unwrap().unwrap()
            });
            assert!(path.exists() && !machines_directory(&cluster).exists());
            drop(next);
        }
        std::fs::remove_dir_all(cluster).unwrap();
    }

    #[test]
    fn only_mounts_in_a_directory_are_found() {
        check("/state/clusters/a", &["/state/clusters/a/machines/m/disk"]);
        check("/state/clusters/a b", &["/state/clusters/a b"]);
        check("/state/clusters/c", &[]);
    }
}
