//! Removal of empty cgroups.

use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use rustix::fs::{FileType, Mode, OFlags};
use rustix::io::Errno;

use crate::HostError;

const ROOT: &str = "/sys/fs/cgroup";
/// The time that thawed processes get to exit.
const EXIT_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Removes a cgroup and its descendants from the v2 hierarchy or from every v1 hierarchy. Fails if one of
/// them still has processes.
pub(super) fn remove(name: &Path) -> Result<(), HostError> {
    let root = Path::new(ROOT);
    let deadline = thaw(&root.join("freezer").join(name))?.then(|| Instant::now() + EXIT_TIMEOUT);
    let hierarchies = std::iter::once(root.to_path_buf()).chain(directories(root)?);
    let mut groups = hierarchies.map(|hierarchy| hierarchy.join(name));
    // With cgroup v1 the root is read-only, so removing a missing directory there fails with an error other
    // than ENOENT.
    groups.try_for_each(|group| if group.is_dir() { remove_with_children(&group, deadline) } else { Ok(()) })
}

/// Thaws a cgroup of v1 and its descendants, and returns whether one was frozen.
///
/// runc freezes a container while it sets it up. If the kubelet stops just then, runc is killed, the runtime forgets the
/// container, and its process ignores even SIGKILL. With cgroup v2, frozen processes can be killed.
#[allow(clippy::disallowed_methods, reason = "a file of the kernel cannot be replaced")]
fn thaw(group: &Path) -> Result<bool, HostError> {
    let state = group.join("freezer.state");
    let is_frozen = std::fs::read(&state).is_ok_and(|text| text.trim_ascii() != b"THAWED");
    if is_frozen {
        std::fs::write(&state, "THAWED").map_err(|e| HostError::file("write", &state, e))?;
    }
    directories(group)?.iter().try_fold(is_frozen, |any, child| Ok(thaw(child)? || any))
}

fn remove_with_children(group: &Path, deadline: Option<Instant>) -> Result<(), HostError> {
    directories(group)?.iter().try_for_each(|child| remove_with_children(child, deadline))?;
    // The files in a cgroup belong to the kernel and disappear with the directory.
    loop {
        match rustix::fs::rmdir(group) {
            Ok(()) | Err(Errno::NOENT) => return Ok(()),
            Err(Errno::BUSY) if deadline.is_some_and(|it| Instant::now() < it) => {
                std::thread::sleep(POLL_INTERVAL)
            }
            Err(e) => return Err(HostError::file("remove", group, e)),
        }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[allow(clippy::disallowed_methods, reason = "the test prepares and inspects real files")]
    fn a_frozen_container_is_thawed() {
        let pods = tempfile::tempdir().unwrap();
        let state = pods.path().join("pod/container/freezer.state");
        std::fs::create_dir_all(state.parent().unwrap()).unwrap();
        std::fs::write(&state, "FROZEN\n").unwrap();
        assert!(thaw(pods.path()).unwrap());
        assert_eq!(std::fs::read(&state).unwrap(), b"THAWED");
        assert!(!thaw(pods.path()).unwrap() && !thaw(&pods.path().join("absent")).unwrap());
    }
}
