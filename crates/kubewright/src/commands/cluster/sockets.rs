//! Chooses the directory for the control sockets of shared SSH connections.

use std::path::{Path, PathBuf};

use host::local::MAX_SOCKET_PATH_BYTES;
use host::{FileKind, Host, ShellWord};

use super::{Command, Failure, usage};

/// The length limit for the directory. The socket's name takes 53 bytes, and `ssh` appends 17 more while it creates the
/// socket.
const MAX_DIRECTORY_BYTES: usize = MAX_SOCKET_PATH_BYTES - 53 - 17;

/// Returns the directory for the sockets, which only this user can access.
pub(super) fn sockets(command: &Command<'_>) -> Result<PathBuf, Failure> {
    let host = command.context.host;
    let uid = host.facts().map_err(|e| Failure::of(&e))?.uid;
    // Prefer the home directory, because a user who can log in to the hosts need not be root on this machine.
    let home = command.context.environment.home.as_deref();
    let usual = home.map_or_else(|| command.context.state_directory.join("ssh"), |home| home.join(".ssh"));
    let places = [
        usual.clone(),
        // These are fallbacks for a home directory with a long path, such as that of a domain user.
        PathBuf::from(format!("/run/user/{uid}")),
        PathBuf::from(format!("/tmp/kubewright-ssh-{uid}")),
    ];
    let is_short = |place: &&PathBuf| place.as_os_str().len() <= MAX_DIRECTORY_BYTES;
    let is_there = |place: &&PathBuf| !place.starts_with("/run/user") || host.exists(place);
    let place = places.iter().filter(is_short).find(is_there).unwrap_or(&usual);
    host.create_directories(place, 0o700).map_err(|e| Failure::of(&e))?;
    if *place == usual || is_private(host, place, uid) {
        Ok(place.clone())
    } else {
        let message = format!("{} belongs to somebody else, or is open to others", place.display());
        Err(usage(message, &format!("remove it, and run the command again: rm -r {}", ShellWord::of(place))))
    }
}

/// Whether only this user can access the directory. Anyone who could put a socket there would receive everything that
/// is meant for the hosts.
fn is_private(host: &dyn Host, place: &Path, uid: u32) -> bool {
    let info = host.info(place).ok().flatten();
    info.is_some_and(|it| it.kind == FileKind::Directory && it.uid == uid && it.mode & 0o077 == 0)
}
