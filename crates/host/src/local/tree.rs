//! Removes directory trees without following links or crossing mount points.

use std::ffi::{CStr, CString, OsStr};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use rustix::fs::{AtFlags, CWD, Dir, FileType, Mode, OFlags};
use rustix::io::Errno;

use super::kernel::place_of;
use crate::{HostError, KeepTop};

/// Removes a tree. Every step is relative to an open directory that was reached without following a link. A
/// mount point inside the tree is an error, and its content is left alone. After an error, the rest is still
/// removed.
pub(super) fn remove(path: &Path, keep: KeepTop) -> Result<(), HostError> {
    let fail = |e: Errno| HostError::file("remove", path, e);
    let stat = match rustix::fs::lstat(path) {
        Ok(stat) => stat,
        Err(Errno::NOENT) => return Ok(()),
        Err(e) => return Err(fail(e)),
    };
    match FileType::from_raw_mode(stat.st_mode) {
        FileType::Directory => {}
        FileType::Symlink => return Err(HostError::Link { path: path.into() }),
        _ => return rustix::fs::unlink(path).map_err(fail),
    }
    let (here, place) = open(CWD, path).map_err(fail)?;
    // A mount point cannot be removed anyway, and its content may belong to something else.
    if keep == KeepTop::Remove && is_mounted(&here, &place).map_err(fail)? {
        return Err(fail(Errno::BUSY));
    }
    let levels = vec![Level { name: c"".into(), place, directories: Vec::new() }];
    Walk { top: path, here, levels, outcome: Ok(()) }.empty()?;
    match keep {
        KeepTop::Keep => Ok(()),
        KeepTop::Remove => rustix::fs::rmdir(path).map_err(fail),
    }
}

/// The unique identity of a directory.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Place {
    pub mount: u64,
    pub device: (u32, u32),
    pub inode: u64,
}

/// A directory that is being emptied.
struct Level {
    /// The name of the directory in its parent.
    name: CString,
    place: Place,
    /// Subdirectories that have not been visited yet.
    directories: Vec<CString>,
}

/// A depth-first walk. Only the current directory is open, so the tree can have any depth. The walk goes back
/// up through `..` and checks that it arrives where it came from.
struct Walk<'a> {
    top: &'a Path,
    here: OwnedFd,
    levels: Vec<Level>,
    /// The first error, if any.
    outcome: Result<(), HostError>,
}

impl Walk<'_> {
    fn empty(mut self) -> Result<(), HostError> {
        self.remove_files();
        while let Some(level) = self.levels.last_mut() {
            match level.directories.pop() {
                Some(name) => self.descend(name),
                None => self.ascend()?,
            }
        }
        self.outcome
    }

    /// Removes everything in the current directory except subdirectories, which are queued.
    fn remove_files(&mut self) {
        let entries = match Dir::read_from(&self.here) {
            Ok(entries) => entries,
            Err(e) => return self.fail("list", c"", e),
        };
        for entry in entries {
            let entry = match entry {
                Ok(entry) => entry,
                Err(e) => return self.fail("list", c"", e),
            };
            let name = entry.file_name();
            if name == c"." || name == c".." {
                continue;
            }
            match rustix::fs::unlinkat(&self.here, name, AtFlags::empty()) {
                Ok(()) | Err(Errno::NOENT) => {}
                Err(Errno::ISDIR | Errno::PERM) => {
                    self.levels.last_mut().into_iter().for_each(|level| level.directories.push(name.into()));
                }
                Err(e) => self.fail("remove", name, e),
            }
        }
    }

    fn descend(&mut self, name: CString) {
        match open(self.here.as_fd(), &*name) {
            Ok((directory, place))
                if self.levels.first().is_some_and(|top| top.place.mount == place.mount) =>
            {
                self.here = directory;
                self.levels.push(Level { name, place, directories: Vec::new() });
                self.remove_files();
            }
            // `rmdir` returns the same error for a mount point.
            Ok(_) => self.fail("remove", &name, Errno::BUSY),
            // The entry is not a directory but a file that is protected against removal.
            Err(Errno::NOTDIR) => self.fail("remove", &name, Errno::PERM),
            Err(Errno::NOENT) => {}
            Err(e) => self.fail("remove", &name, e),
        }
    }

    /// Goes up to the parent and removes the current directory, unless it is the top of the tree.
    fn ascend(&mut self) -> Result<(), HostError> {
        let (Some(done), Some(above)) = (self.levels.pop(), self.levels.last()) else { return Ok(()) };
        let moved = |e| HostError::file("go back up from", self.path_of(&done.name), e);
        let (directory, place) = open(self.here.as_fd(), c"..").map_err(moved)?;
        if place != above.place {
            // The directory was moved during the walk, so its new parent is outside the tree.
            return Err(moved(Errno::STALE));
        }
        self.here = directory;
        match rustix::fs::unlinkat(&self.here, &*done.name, AtFlags::REMOVEDIR) {
            Ok(()) | Err(Errno::NOENT) => {}
            Err(e) => self.fail("remove", &done.name, e),
        }
        Ok(())
    }

    fn fail(&mut self, action: &'static str, name: &CStr, error: Errno) {
        if self.outcome.is_ok() {
            self.outcome = Err(HostError::file(action, self.path_of(name), error));
        }
    }

    fn path_of(&self, name: &CStr) -> PathBuf {
        let names = self.levels.iter().skip(1).map(|level| &*level.name).chain([name]);
        names.fold(self.top.to_owned(), |path, name| path.join(OsStr::from_bytes(name.to_bytes())))
    }
}

/// Whether an open directory is a mount point.
fn is_mounted(directory: &OwnedFd, place: &Place) -> Result<bool, Errno> {
    Ok(open(directory.as_fd(), c"..")?.1.mount != place.mount)
}

/// Opens a directory and returns it with its identity.
fn open(at: BorrowedFd<'_>, name: impl rustix::path::Arg) -> Result<(OwnedFd, Place), Errno> {
    let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let directory = rustix::fs::openat(at, name, flags, Mode::empty())?;
    let place = place_of(directory.as_fd())?;
    Ok((directory, place))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::disallowed_methods, reason = "tests prepare and inspect real files")]

    use super::*;

    #[test]
    fn a_mount_is_told_from_a_directory() {
        let check = |path: &Path, expected: bool| {
            let (directory, place) = open(CWD, path).unwrap();
            assert_eq!(is_mounted(&directory, &place), Ok(expected), "{}", path.display());
        };
        check(Path::new("/proc"), true);
        let directory = tempfile::tempdir().unwrap();
        let inner = directory.path().join("inner");
        std::fs::create_dir(&inner).unwrap();
        check(&inner, false);
    }
}
