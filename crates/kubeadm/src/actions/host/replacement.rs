//! Files that take the place of others: who could read the former one can read the new one.

use std::path::{Path, PathBuf};

use host::files::FileSpec;
use host::{Host, HostError};

/// Writes a file in the place of another one, which may be behind a link.
pub(crate) fn replace(host: &dyn Host, file: FileSpec<'_>) -> Result<(), HostError> {
    let path = place(host, file.path)?;
    host.write_file(&in_place_of(host, FileSpec { path: &path, ..file })?)
}

/// Where the file is to which links may lead.
pub fn place(host: &dyn Host, path: &Path) -> Result<PathBuf, HostError> {
    Ok(host.canonical(path)?.unwrap_or_else(|| path.into()))
}

/// The components that read a file may run as other users, and people open files to others: owner, mode and access list stay.
pub fn in_place_of<'a>(host: &dyn Host, file: FileSpec<'a>) -> Result<FileSpec<'a>, HostError> {
    Ok(match host.info(file.path)? {
        Some(former) => {
            FileSpec { mode: former.mode, keeps_access_list: true, ..file }.owned_by(former.uid, former.gid)
        }
        None => file,
    })
}
