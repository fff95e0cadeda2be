//! The lock of a cluster: only one run at a time creates or removes its machines.

use std::fs::{File, OpenOptions};
use std::io::{self, Read, Seek, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;

/// How long to wait for the lock, for example while the commands of a killed run finish.
const LOCK_TIMEOUT: Duration = Duration::from_secs(20);
const LOCK_RETRY_INTERVAL: Duration = Duration::from_millis(20);

/// A failure to take the lock.
#[derive(Debug, thiserror::Error)]
pub enum LockError {
    /// The file can't be accessed.
    #[error("the lock {path} can't be accessed")]
    Io { path: PathBuf, source: io::Error },
    /// Another run holds the lock.
    #[error(
        "another command is working on this cluster (process {holder}, lock {path}); wait for it to finish, or stop it"
    )]
    Held {
        path: PathBuf,
        /// The process that took the lock. It may have exited while its commands still run.
        holder: String,
    },
}

/// Takes the lock, creating its file and directory if necessary. The lock is held until the file, and every
/// copy of the descriptor that commands have inherited, is closed.
pub fn acquire(path: &Path) -> Result<File, LockError> {
    let failed = |source| LockError::Io { path: path.to_owned(), source };
    let deadline = Instant::now() + LOCK_TIMEOUT;
    let open = || {
        if let Some(directory) = path.parent() {
            std::fs::create_dir_all(directory)?;
        }
        OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)
    };
    loop {
        let mut file = match open() {
            // The directory was removed since it was found or made.
            Err(error)
                if [io::ErrorKind::NotFound, io::ErrorKind::AlreadyExists].contains(&error.kind())
                    && Instant::now() < deadline =>
            {
                std::thread::sleep(LOCK_RETRY_INTERVAL);
                continue;
            }
            opened => opened.map_err(failed)?,
        };
        match flock(&file, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) if is_at(&file, path).map_err(failed)? => {
                sign(&mut file).map_err(failed)?;
                return Ok(file);
            }
            // The previous holder removed the file together with the cluster, so lock the new file.
            Ok(()) => {}
            Err(Errno::WOULDBLOCK) if Instant::now() > deadline => {
                let mut holder = String::new();
                let _ = file.read_to_string(&mut holder);
                return Err(LockError::Held { path: path.to_owned(), holder });
            }
            Err(Errno::WOULDBLOCK) => std::thread::sleep(LOCK_RETRY_INTERVAL),
            Err(error) => return Err(failed(error.into())),
        }
    }
}

fn is_at(file: &File, path: &Path) -> io::Result<bool> {
    let own = file.metadata()?;
    match std::fs::metadata(path) {
        Ok(there) => Ok((there.dev(), there.ino()) == (own.dev(), own.ino())),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(error),
    }
}

/// Writes this process's ID into the lock file, for the error message of other runs.
fn sign(file: &mut File) -> io::Result<()> {
    file.set_len(0)?;
    file.rewind()?;
    write!(file, "{}", std::process::id())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_of_the_descriptor_keeps_the_lock() {
        let directory = std::env::temp_dir().join(format!("lock-copy-{}", std::process::id()));
        let path = directory.join("lock");
        let taken = |path: &Path| {
            let file = File::open(path).unwrap();
            flock(&file, FlockOperation::NonBlockingLockExclusive).is_err()
        };
        let lock = acquire(&path).unwrap();
        let copy = lock.try_clone().unwrap();
        drop(lock);
        assert!(taken(&path));
        drop(copy);
        // A process that another test starts has a copy too, until it executes its program.
        acquire(&path).unwrap();
        std::fs::remove_dir_all(directory).unwrap();
    }

    #[test]
    fn a_lock_whose_file_was_removed_is_taken_on_the_new_file() {
        let directory = std::env::temp_dir().join(format!("lock-removed-{}", std::process::id()));
        let path = directory.join("lock");
        let old = acquire(&path).unwrap();
        std::fs::remove_dir_all(&directory).unwrap();
        let new = acquire(&path).unwrap();
        assert!(is_at(&new, &path).unwrap());
        assert!(!is_at(&old, &path).unwrap());
        std::fs::remove_dir_all(directory).unwrap();
    }
}
