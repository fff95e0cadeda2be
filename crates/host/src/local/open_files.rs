//! The limit of open files of this process.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// `OPEN_MAX`, the highest limit of open files that every version of macOS accepts.
const MAX_OPEN_FILES: u64 = 10240;

/// Raises the limit of open files. Each `ssh` has three pipes, so the usual 1024 are too few for 350 hosts, and the 256 of a Mac
/// for 100.
pub fn allow_many_open_files() {
    let limit = getrlimit(Resource::Nofile);
    let wanted = limit.maximum.map_or(MAX_OPEN_FILES, |maximum| maximum.min(MAX_OPEN_FILES));
    if limit.current.is_some_and(|current| current < wanted) {
        // If the limit stays, it may still be enough. Otherwise, starting `ssh` reports the error.
        let _ = setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), ..limit });
    }
}
