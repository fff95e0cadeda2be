//! The items of `kernel.rs` for a Mac. A Mac is never a node, so what only nodes need is left out.

use std::num::NonZero;
use std::os::fd::BorrowedFd;
use std::path::Path;
use std::thread::available_parallelism;

use rustix::io::Errno;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use super::tree::Place;
use crate::{Observe, UnmountFlags};

/// The length limit for the path of a Unix socket.
pub const MAX_SOCKET_PATH_BYTES: usize = 103;
/// `OPEN_MAX`, the highest limit of open files that every version of macOS accepts.
const MAX_OPEN_FILES: u64 = 10240;

/// Raises the limit of open files. The usual 256 are too few for 100 hosts, because each `ssh` has three pipes.
pub fn allow_many_open_files() {
    let limit = getrlimit(Resource::Nofile);
    let wanted = limit.maximum.map_or(MAX_OPEN_FILES, |maximum| maximum.min(MAX_OPEN_FILES));
    if limit.current.is_some_and(|current| current < wanted) {
        // If the limit stays, it may still be enough. Otherwise, starting `ssh` reports the error.
        let _ = setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), ..limit });
    }
}

pub(super) fn processors(_: &dyn Observe) -> usize {
    available_parallelism().map_or(1, NonZero::get)
}

/// Always 0, because only the checks of a node read the memory.
pub(super) fn memory() -> u64 {
    0
}

pub(super) fn unmount(_: &Path, _: UnmountFlags) -> Result<(), Errno> {
    Err(Errno::NOSYS)
}

/// The identity of an open directory. macOS has no bind mounts, so the device identifies the mount.
pub(super) fn place_of(directory: BorrowedFd<'_>) -> Result<Place, Errno> {
    let stat = rustix::fs::fstat(directory)?;
    let device = stat.st_dev.cast_unsigned();
    Ok(Place { mount: device.into(), device: (0, device), inode: stat.st_ino })
}
