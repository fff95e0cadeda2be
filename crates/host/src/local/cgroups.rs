//! Removal of empty cgroups.

use std::io;
use std::path::{Path, PathBuf};

use rustix::fs::{FileType, Mode, OFlags};
use rustix::io::Errno;

use crate::HostError;

const ROOT: &str = "/sys/fs/cgroup";

/// Removes a cgroup and its descendants from the v2 hierarchy or from every v1 hierarchy. Fails if one of
/// them still has processes.
pub(super) fn remove(name: &Path) -> Result<(), HostError> {
    let root = Path::new(ROOT);
    let hierarchies = std::iter::once(root.to_path_buf()).chain(directories(root)?);
    let mut groups = hierarchies.map(|hierarchy| hierarchy.join(name));
    // With cgroup v1 the root is read-only, so removing a missing directory there fails with an error other
    // than ENOENT.
    groups.try_for_each(|group| if group.is_dir() { remove_with_children(&group) } else { Ok(()) })
}

fn remove_with_children(group: &Path) -> Result<(), HostError> {
    directories(group)?.iter().try_for_each(|child| remove_with_children(child))?;
    // The files in a cgroup belong to the kernel and disappear with the directory.
    match rustix::fs::rmdir(group) {
        Ok(()) | Err(Errno::NOENT) => Ok(()),
        Err(e) => Err(HostError::file("remove", group, e)),
    }
}

/// The subdirectories of `path`, or none if it does not exist. Skips the links that cgroup v1 has next to them.
fn directories(path: &Path) -> Result<Vec<PathBuf>, HostError> {
    let failed = |e: Errno| HostError::file("list", path, io::Error::from(e));
    let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let opened = match rustix::fs::open(path, flags, Mode::empty()) {
        Ok(opened) => opened,
        Err(Errno::NOENT | Errno::NOTDIR) => return Ok(Vec::new()),
        Err(e) => return Err(failed(e)),
    };
    let mut found = Vec::new();
    for entry in rustix::fs::Dir::new(opened).map_err(failed)? {
        let entry = entry.map_err(failed)?;
        let name = entry.file_name().to_string_lossy();
        if entry.file_type() == FileType::Directory && name != "." && name != ".." {
            found.push(path.join(&*name));
        }
    }
    Ok(found)
}
