//! The lock on the user database, which `useradd`, `systemd-sysusers` and others also take. See lckpwdf(3).

use std::fs::File;
use std::io;
use std::path::Path;
use std::time::Duration;

use rustix::fs::{FlockOperation, Mode, OFlags};
use rustix::io::Errno;

use crate::{HostError, Lock};

pub(super) const PATH: &str = "/etc/.pwd.lock";
/// The attempts add up to 15 s, the timeout of the C library.
const ATTEMPTS: u32 = 150;
const LOCK_RETRY_INTERVAL: Duration = Duration::from_millis(100);

pub(super) fn lock(path: &Path) -> Result<Lock, HostError> {
    let fail = |e: Errno| HostError::file("lock", path, io::Error::from(e));
    let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let file = File::from(rustix::fs::open(path, flags, Mode::from_raw_mode(0o600)).map_err(fail)?);
    for _ in 0..ATTEMPTS {
        match rustix::fs::fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => return Ok(Lock { _file: Some(file) }),
            Err(Errno::AGAIN | Errno::ACCESS) => std::thread::sleep(LOCK_RETRY_INTERVAL),
            Err(e) => return Err(fail(e)),
        }
    }
    let holder = "a program that changes users, such as useradd".to_owned();
    Err(HostError::Locked { path: path.into(), holder })
}
