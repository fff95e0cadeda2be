//! Checks that a directory that the user names is private.
//!
//! Another user who owns it, or can write to it, can replace its contents.

use std::path::{Path, PathBuf};

use host::{FileInfo, HostError, Observe};

/// The sticky bit, as on `/tmp`: anyone can create files, but cannot remove or rename those of others.
const STICKY: u32 = 0o1000;

/// Returns the directory, or its ancestor, that belongs to another user or is writable by others. `None` means that only root
/// and the user can change its contents. The directory need not exist yet.
pub fn exposed(host: &dyn Observe, directory: &Path) -> Result<Option<PathBuf>, HostError> {
    let uid = host.facts()?.uid;
    for ancestor in directory.ancestors() {
        // A relative path starts at the working directory.
        let existing = if ancestor.as_os_str().is_empty() { Path::new(".") } else { ancestor };
        let Some(found) = host.canonical(existing)? else { continue };
        for place in found.ancestors() {
            let is_it = ancestor == directory && place == found;
            if host.info(place)?.is_some_and(|info| is_open(&info, uid, is_it)) {
                return Ok(Some(place.to_owned()));
            }
        }
        break;
    }
    Ok(None)
}

/// Whether other users can change a directory's contents. Write permission for root's or the user's own group does not count.
fn is_open(info: &FileInfo, uid: u32, is_directory_itself: bool) -> bool {
    let is_foreign = info.uid != 0 && info.uid != uid;
    let others_write = info.mode & 0o002 != 0 || info.mode & 0o020 != 0 && info.gid != 0 && info.gid != uid;
    let is_safe_below = info.mode & STICKY != 0 && !is_directory_itself;
    is_foreign || others_write && !is_safe_below
}

#[cfg(test)]
mod tests {
    use host::FileKind;

    use super::*;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn a_directory_that_is_yet_to_be_made_is_as_safe_as_that_around_it() {
        let mut host = FakeHost::ready();
        host.directory("/home/a").link(".", "/home/a");
        let check = |host: &FakeHost, expected: Option<&str>| {
            for directory in ["new", "new/pki", "/home/a/new"] {
                let found = exposed(host, Path::new(directory)).unwrap();
                assert_eq!(found.as_deref(), expected.map(Path::new), "{directory}");
            }
        };
        check(&host, None);
        check(host.owned("/home/a", 1001, 1001, 0o755), Some("/home/a"));
    }

    #[test]
    fn a_place_is_private_where_only_root_and_the_user_write() {
        let check = |(uid, gid, mode): (u32, u32, u32), itself: bool, below: bool| {
            let info = FileInfo { kind: FileKind::Directory, mode, uid, gid, size: 0 };
            let found = [true, false].map(|is_itself| is_open(&info, 1000, is_itself));
            assert_eq!(found, [itself, below], "{uid} {gid} {mode:o}");
        };
        check((0, 0, 0o755), false, false);
        check((0, 0, 0o775), false, false);
        check((1000, 1000, 0o775), false, false);
        check((1000, 50, 0o775), true, true);
        check((1001, 1001, 0o700), true, true);
        check((0, 0, 0o777), true, true);
        check((0, 0, 0o1777), true, false);
    }
}
