//! The system calls that building components needs, and that only Linux has.

use std::fs::File;

pub(super) use rustix::fs::syncfs;
use rustix::fs::{Mode, OFlags, ResolveFlags, openat2};
use rustix::io::Errno;

/// Opens a file for reading, as if `root` were the root directory.
pub(super) fn open_inside(root: &File, path: &str) -> Result<File, Errno> {
    let flags = OFlags::RDONLY | OFlags::CLOEXEC;
    openat2(root, path, flags, Mode::empty(), ResolveFlags::IN_ROOT).map(File::from)
}
