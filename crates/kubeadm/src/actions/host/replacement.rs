//! Replaces files so that everybody who could read the old file can read the new one.

use std::path::{Path, PathBuf};

use host::files::FileSpec;
use host::{Host, HostError};

/// Replaces a file, following symbolic links.
pub fn replace(host: &dyn Host, file: FileSpec<'_>) -> Result<(), HostError> {
    let path = place(host, file.path)?;
    host.write_file(&in_place_of(host, FileSpec { path: &path, ..file })?)
}

/// Whether only the owner can use a file with this mode.
pub fn is_private(mode: u32) -> bool {
    mode & 0o077 == 0
}

/// The path with symbolic links resolved, or the path itself if the file does not exist.
pub fn place(host: &dyn Host, path: &Path) -> Result<PathBuf, HostError> {
    Ok(host.canonical(path)?.unwrap_or_else(|| path.into()))
}

/// Copies the owner, mode and ACL of the existing file: components may run as other users, and administrators grant access
/// to files.
pub fn in_place_of<'a>(host: &dyn Host, file: FileSpec<'a>) -> Result<FileSpec<'a>, HostError> {
    Ok(match host.info(file.path)? {
        Some(former) => {
            FileSpec { mode: former.mode, keeps_access_list: true, ..file }.owned_by(former.uid, former.gid)
        }
        None => file,
    })
}
