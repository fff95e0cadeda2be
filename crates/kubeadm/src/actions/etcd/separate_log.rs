//! A write-ahead log outside the member's data, in the directory of etcd's argument `wal-dir`.
//!
//! A database works only with its own log. So data that is moved aside or moved in has its log inside, where etcd has it by default.

use std::path::{Path, PathBuf};

use cluster::api::internal::LocalEtcd;
use cluster::artifacts::arguments;
use cluster::artifacts::static_pod::Component;
use host::files::FileSpec;
use host::{Host, HostError, Observe, Secret};

use super::member_host::DATA;
use crate::observed::manifest::Manifest;

const ARGUMENT: &str = "wal-dir";
/// The default directory of the log, in the member's data.
const INSIDE: &str = "wal";

/// The directory of such a log on the host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SeparateLog(PathBuf);

impl SeparateLog {
    /// The log of the member with this manifest.
    pub fn of(etcd: &Manifest) -> Option<Self> {
        etcd.file(ARGUMENT).map(Self)
    }

    /// The log of the member that this configuration creates.
    pub fn planned(etcd: &LocalEtcd) -> Option<Self> {
        let argument = arguments::last(&etcd.extra_args, ARGUMENT).filter(|it| !it.value.is_empty())?;
        Some(Self(argument.value.as_str().into()))
    }

    /// The log's directory.
    pub(super) fn directory(&self) -> &Path {
        &self.0
    }

    /// The bytes that the log needs beside the database, once that is moved aside.
    pub fn size(&self, host: &dyn Observe) -> Result<u64, HostError> {
        let size = |file: &PathBuf| Ok(host.info(file)?.map_or(0, |info| info.size));
        segments(host, &self.0)?.iter().map(size).sum()
    }

    /// Whether the argument only names the default directory in `data`.
    pub(super) fn is_default(&self, host: &dyn Observe, data: &Path) -> Result<bool, HostError> {
        let real = |path: &Path| Ok::<_, HostError>(host.canonical(path)?.unwrap_or_else(|| path.into()));
        Ok(real(&self.0)? == real(&data.join(INSIDE))?)
    }

    /// Copies the log into a member's data. It may be on another file system.
    pub(super) fn copy_into(&self, host: &dyn Host, data: &Path) -> Result<(), HostError> {
        replace(host, &self.0, &data.join(INSIDE))
    }

    /// Replaces the log by the one in a member's data, and removes that.
    pub(super) fn take_from(&self, host: &dyn Host, data: &Path) -> Result<(), HostError> {
        let inside = data.join(INSIDE);
        replace(host, &inside, &self.0)?;
        remove(host, &inside)?;
        host.remove_if_empty(&inside)
    }

    /// Removes the log's files.
    pub(super) fn remove(&self, host: &dyn Host) -> Result<(), HostError> {
        remove(host, &self.0)
    }
}

/// Removes the log of this node's member if its database is gone. The directory goes too if it has nothing else.
pub(crate) fn remove_if_orphaned(host: &dyn Host) -> Result<(), HostError> {
    let Some(etcd) = Manifest::read(host, Component::Etcd)? else { return Ok(()) };
    let Some((log, data)) = SeparateLog::of(&etcd).zip(etcd.file("data-dir")) else { return Ok(()) };
    if host.info(&data.join(DATA))?.is_some() {
        return Ok(());
    }
    log.remove(host)?;
    host.remove_if_empty(&log.0)
}

/// The files that have the log's entries. The others are reserved space, or damaged.
fn segments(host: &dyn Observe, directory: &Path) -> Result<Vec<PathBuf>, HostError> {
    let mut files = files_in(host, directory)?;
    files.retain(|file| file.extension().is_some_and(|it| it == "wal"));
    Ok(files)
}

/// The files of etcd in the directory of a log.
fn files_in(host: &dyn Observe, directory: &Path) -> Result<Vec<PathBuf>, HostError> {
    // etcd numbers its files in hexadecimal.
    let is_of_etcd = |(number, kind): (&str, &str)| {
        number.chars().all(|it| it.is_ascii_hexdigit() || it == '-')
            && matches!(kind, "wal" | "wal.broken" | "tmp")
    };
    let names = host.list(directory)?.unwrap_or_default().into_iter();
    let own = names.filter(|name| name.to_str().and_then(|it| it.split_once('.')).is_some_and(is_of_etcd));
    Ok(own.map(|name| directory.join(name)).collect())
}

fn remove(host: &dyn Host, directory: &Path) -> Result<(), HostError> {
    files_in(host, directory)?.iter().try_for_each(|file| host.remove_file(file).map(drop))
}

/// Replaces the log in `to` by a copy of the one in `from`, with its owner. Does nothing if `from` has none.
fn replace(host: &dyn Host, from: &Path, to: &Path) -> Result<(), HostError> {
    let files = segments(host, from)?;
    let Some(owner) = files.first().map(|file| host.info(file)).transpose()?.flatten() else { return Ok(()) };
    if host.info(to)?.is_none() {
        host.create_directories(to, 0o700)?;
        host.set_owner(to, owner.uid, owner.gid)?;
    }
    remove(host, to)?;
    for file in files {
        let (Some(name), Some(content)) = (file.file_name(), host.read(&file)?) else { continue };
        let copy = to.join(name);
        host.write_file(&FileSpec::new(&copy, 0o600, Secret::new(content).expose()))?;
        host.set_owner(&copy, owner.uid, owner.gid)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use host::local::LocalHost;
    use jiff::Timestamp;

    use super::*;
    use crate::actions::etcd::member_host::{EtcdMemberHost, Runner};

    const OLD: &str = "0000000000000000-0000000000000000.wal";
    const NEW: &str = "0000000000000001-0000000000000007.wal";

    #[test]
    fn a_log_leaves_and_arrives_with_its_database() {
        for place in ["disk/log", "etcd/member/log", "etcd/member/wal"] {
            let (host, root) = (LocalHost::new(None), tempfile::tempdir().unwrap());
            let (log, new) = (root.path().join(place), root.path().join("new"));
            for file in [root.path().join("etcd/member/snap/db"), log.join(OLD), new.join(INSIDE).join(NEW)] {
                host.create_directories(file.parent().unwrap(), 0o700).unwrap();
                host.write_file(&FileSpec::new(&file, 0o600, b"content")).unwrap();
            }
            let member = EtcdMemberHost {
                name: "cp1".into(),
                peer_url: String::new(),
                client_url: String::new(),
                directory: root.path().join("etcd"),
                log: Some(SeparateLog(log.clone())),
                runner: Runner::Pod("etcd".into()),
                cri_socket: String::new(),
                cgroup_driver: None,
            };
            let names = |path: &Path| host.list(path).unwrap().unwrap_or_default();

            let former = member.move_aside(&host, Timestamp::UNIX_EPOCH).unwrap().unwrap();
            assert_eq!(names(&former.join("member/wal")), [OLD], "{place}");
            assert!(names(&log).is_empty(), "{place}");
            member.move_in(&host, &new).unwrap();
            assert_eq!(names(&log), [NEW], "{place}");
        }
    }
}
