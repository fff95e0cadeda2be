//! Gives the files of the sandbox the modes and owners that they have on a restored host.

use std::path::{Path, PathBuf};

use host::{FileInfo, HostError, Observe};
#[cfg(target_os = "linux")]
use host::{FileKind, Host};
use serde::{Deserialize, Serialize};

/// The mode of the directories that the container runtime and the kubelet create.
pub(super) const DIRECTORY_MODE: u32 = 0o755;

/// The mode and the owner of a path in the sandbox.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Ownership {
    pub path: PathBuf,
    pub mode: u32,
    pub user: u32,
    pub group: u32,
}

impl Ownership {
    /// What `inside` gets if it shows `outside`; `None` if the host lacks that path.
    pub fn observe(host: &dyn Observe, outside: &Path, inside: &Path) -> Result<Option<Self>, HostError> {
        let of =
            |info: FileInfo| Self { path: inside.into(), mode: info.mode, user: info.uid, group: info.gid };
        Ok(host.info(outside)?.map(of))
    }

    /// A directory of a container that leads to a mount.
    pub fn above_mount(path: &Path) -> Self {
        Self { path: path.into(), mode: DIRECTORY_MODE, user: 0, group: 0 }
    }
}

/// Applies an ownership to `path`, if that exists.
#[cfg(target_os = "linux")]
pub(super) fn apply(host: &dyn Host, path: &Path, ownership: &Ownership) -> Result<(), HostError> {
    if host.info(path)?.is_some() {
        host.set_owner(path, ownership.user, ownership.group)?;
        host.set_mode(path, ownership.mode)?;
    }
    Ok(())
}

/// Gives a directory and all that it holds to the owner.
#[cfg(target_os = "linux")]
pub(super) fn give_tree(host: &dyn Host, path: &Path, ownership: &Ownership) -> Result<(), HostError> {
    host.set_owner(path, ownership.user, ownership.group)?;
    if host.info(path)?.is_some_and(|info| info.kind == FileKind::Directory) {
        for name in host.list(path)?.unwrap_or_default() {
            give_tree(host, &path.join(name), ownership)?;
        }
    }
    Ok(())
}
