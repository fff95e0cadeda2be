//! The two interfaces to a host: [`Observe`] is read-only, and [`Host`] can make changes.

use std::ffi::OsString;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::time::SystemTime;

use crate::action::Action;
use crate::commands::Output;
use crate::facts::{Facts, Mount, NetworkFacts};
use crate::failed_reads::FailedReads;
use crate::files::{FileSpec, PartialFile};
use crate::probe::{Probe, ProbeError};
use crate::service::{Query, ServiceAction, ServiceManager};
use crate::windows::{self, Windows};
use crate::{HostError, PinnedFile, Secret, text};

/// The size limit of a key, of credentials and of similar files, in bytes.
pub const SMALL_FILE_LIMIT: u64 = 2 << 20;
/// The size limit of any other text that users write. It protects against a snapshot or a device that is named by mistake.
pub const TEXT_LIMIT: u64 = 64 << 20;

/// The type of a file. Links are not followed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileKind {
    File,
    Directory,
    Link,
    /// A socket, device or pipe.
    Other,
}

/// The metadata of a file. Links are not followed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileInfo {
    pub kind: FileKind,
    /// Permission bits (`0o600`).
    pub mode: u32,
    pub uid: u32,
    pub gid: u32,
    /// In bytes.
    pub size: u64,
}

/// Why a TCP port cannot be listened on.
#[derive(Debug, thiserror::Error)]
#[error("listen {address}: {source}")]
pub struct ListenError {
    /// `host:port`.
    pub address: String,
    pub source: io::Error,
}

/// Inspects a host. No method writes, so code that has only this trait cannot change anything.
pub trait Observe: Send + Sync {
    /// The reads that have failed on this host. Only a [`WatchedHost`](crate::watched::WatchedHost) notes any.
    fn failed_reads(&self) -> &FailedReads {
        static NONE: FailedReads = FailedReads::new();
        &NONE
    }

    /// The content of a file, links followed; `None` when it does not exist.
    fn read(&self, path: &Path) -> Result<Option<Vec<u8>>, HostError>;

    /// Reads a text file, and fails unless [`text::decode`] accepts it. Returns `None` if it does not exist.
    fn read_text(&self, path: &Path) -> Result<Option<String>, HostError> {
        self.read_text_at_most(path, TEXT_LIMIT)
    }

    /// Like [`Self::read_text`], for a file of at most `limit` bytes.
    fn read_text_at_most(&self, path: &Path, limit: u64) -> Result<Option<String>, HostError> {
        let content = self.read_at_most(path, limit)?.map(Secret::new);
        content.map(|content| text::decode(path, content.expose()).map_err(HostError::NotText)).transpose()
    }

    /// Reads a file that is only searched, so that a damaged file or a comment in Latin-1 is no error. See [`text::lossy`].
    fn read_lossy(&self, path: &Path) -> Result<Option<String>, HostError> {
        Ok(self.read_at_most(path, TEXT_LIMIT)?.map(|content| text::lossy(Secret::new(content).expose())))
    }

    /// Like [`Self::read`], but fails if the file has more than `limit` bytes, which is a multiple of 1 MiB.
    fn read_at_most(&self, path: &Path, limit: u64) -> Result<Option<Vec<u8>>, HostError> {
        match self.read(path)? {
            Some(content) if content.len() as u64 > limit => Err(HostError::too_large(path, limit)),
            content => Ok(content),
        }
    }

    /// Whether a path exists. This includes anonymous pipes and files that this user cannot read.
    fn try_exists(&self, path: &Path) -> Result<bool, HostError> {
        match self.read(path) {
            Err(_) if matches!(self.info(path), Ok(Some(_))) => Ok(true),
            content => Ok(content?.is_some()),
        }
    }

    /// Like [`Self::try_exists`]. If the answer is not known, it is `true`, and counts among the [`Self::failed_reads`].
    fn exists(&self, path: &Path) -> bool {
        self.try_exists(path).unwrap_or(true)
    }

    /// Reads up to `length` bytes at `offset` from an existing file, following links.
    fn read_part(&self, path: &Path, offset: u64, length: usize) -> Result<Vec<u8>, HostError> {
        let content = self.read(path)?.unwrap_or_default();
        let start = usize::try_from(offset).unwrap_or(usize::MAX).min(content.len());
        Ok(content.into_iter().skip(start).take(length).collect())
    }

    /// Reads a file that another user controls. The path is absolute, and no link in it is followed. Returns `None` unless it is a
    /// regular file of at most `limit` bytes.
    fn pin_file(&self, path: &Path, limit: u64) -> Result<Option<PinnedFile>, HostError> {
        PinnedFile::by_path(self, path, limit)
    }

    /// The metadata of a path, without following links; `None` when it does not exist.
    fn info(&self, path: &Path) -> Result<Option<FileInfo>, HostError>;

    /// When a file was last written, links followed; `None` if that is not known.
    fn modified(&self, _path: &Path) -> Option<SystemTime> {
        None
    }

    /// The names in a directory, sorted; `None` when it does not exist.
    fn list(&self, directory: &Path) -> Result<Option<Vec<OsString>>, HostError>;

    /// The target of a symbolic link.
    fn read_link(&self, path: &Path) -> Result<PathBuf, HostError>;

    /// The path with every link resolved; `None` when the target does not exist.
    fn canonical(&self, path: &Path) -> Result<Option<PathBuf>, HostError>;

    /// The absolute path of a program, found in the fixed search path.
    fn find_program(&self, name: &str) -> Option<PathBuf>;

    /// Whether a directory is in the search path for programs.
    fn searches(&self, directory: &Path) -> bool;

    /// Runs one of the closed list of read-only commands.
    fn query(&self, query: Query<'_>) -> Result<Output, HostError>;

    /// The service manager of this host; `None` if it is neither systemd nor OpenRC.
    fn service_manager(&self) -> Option<ServiceManager>;

    /// Kernel, memory, processors, user and host name.
    fn facts(&self) -> Result<Facts, HostError>;

    /// What only Windows has; `None` on every other system. Callers use `windows`.
    fn as_windows(&self) -> Option<&dyn Windows> {
        None
    }

    /// Addresses and routes.
    fn network(&self) -> Result<NetworkFacts, HostError>;

    /// The mounts this process sees, in the order of the kernel.
    fn mounts(&self) -> Result<Vec<Mount>, HostError>;

    /// How many bytes can still be written below a directory.
    fn free_space(&self, directory: &Path) -> Result<u64, HostError>;

    /// The size in bytes of the file system that has a directory. Only hosts that can run etcd know it.
    fn total_space(&self, directory: &Path) -> Result<u64, HostError> {
        Err(HostError::file("look at the size of", directory, io::ErrorKind::Unsupported))
    }

    /// Whether a directory is on a read-only file system, as `/usr` is on image-based distributions.
    fn is_read_only(&self, directory: &Path) -> Result<bool, HostError>;

    /// Tries to listen on a TCP address, and closes the socket immediately.
    fn try_listen(&self, address: SocketAddr) -> Result<(), ListenError>;

    /// Whether something accepts connections on a unix socket or named pipe; a socket file left behind has no listener.
    fn has_listener(&self, socket: &Path) -> bool;

    /// The ID of the process that holds an fcntl(2) lock on a file. Package managers use such locks.
    fn lock_holder(&self, path: &Path) -> Result<Option<u32>, HostError>;

    /// Resolves a host name through the system's resolver.
    fn resolve(&self, name: &str) -> io::Result<Vec<std::net::IpAddr>>;

    /// Sends a probe, and returns the reply to its datagram. This blocks for up to the probe's timeout.
    fn probe(&self, _probe: &Probe<'_>) -> Result<Vec<u8>, ProbeError> {
        Err(ProbeError::NotSent(io::ErrorKind::Unsupported.into()))
    }
}

/// Only the program for Windows and tests meet a Windows host. Saying so lets other programs lose the code for one.
const MAY_BE_WINDOWS: bool = cfg!(any(windows, debug_assertions));

impl dyn Observe + '_ {
    /// What only Windows has; `None` on every other system.
    #[inline(always)]
    pub fn windows(&self) -> Option<&dyn Windows> {
        if MAY_BE_WINDOWS { self.as_windows() } else { None }
    }
}

impl dyn Host + '_ {
    /// What only Windows has; `None` on every other system.
    #[inline(always)]
    pub fn windows(&self) -> Option<&dyn Windows> {
        <dyn Observe>::windows(self)
    }
}

/// Flags of umount2(2).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct UnmountFlags {
    /// `MNT_FORCE`.
    pub force: bool,
    /// `MNT_DETACH`.
    pub detach: bool,
    /// `MNT_EXPIRE`.
    pub expire: bool,
    /// `UMOUNT_NOFOLLOW`.
    pub no_follow: bool,
}

/// Changes a host.
pub trait Host: Observe {
    /// Writes a file atomically, with exactly this content and mode. A reader sees either the old or the new
    /// file, even after a power loss, and the mode is never wider than requested. Fails if the parent
    /// directory is missing.
    fn write_file(&self, file: &FileSpec<'_>) -> Result<(), HostError> {
        self.write_files(std::slice::from_ref(file))
    }

    /// Writes several files like [`Host::write_file`]. None is replaced before all are complete.
    fn write_files(&self, files: &[FileSpec<'_>]) -> Result<(), HostError>;

    /// Replaces a file atomically in the directory in which it was read, wherever its path leads now. Its owner, mode and ACL stay.
    fn replace_pinned(&self, former: &PinnedFile, content: &[u8]) -> Result<(), HostError> {
        let file =
            FileSpec { keeps_access_list: true, ..FileSpec::new(&former.path, former.info.mode, content) };
        self.write_file(&file.owned_by(former.info.uid, former.info.gid))
    }

    /// Atomically renames a file over another one on the same file system. This needs no free space.
    fn replace_file(&self, from: &Path, to: &Path) -> Result<(), HostError>;

    /// Starts a file that is written in parts and appears only when it is complete.
    fn begin_file<'a>(&'a self, path: &Path, mode: u32) -> Result<Box<dyn PartialFile + 'a>, HostError>;

    /// Renames a file or directory within a file system. Fails if the new name exists.
    fn rename(&self, from: &Path, to: &Path) -> Result<(), HostError>;

    /// Makes a directory and its missing parents, each with this mode; existing ones are left as they are.
    fn create_directories(&self, path: &Path, mode: u32) -> Result<(), HostError>;

    /// Sets permission bits; a link is an error.
    fn set_mode(&self, path: &Path, mode: u32) -> Result<(), HostError>;

    /// Sets the owner and group of a file or directory; a link is an error.
    fn set_owner(&self, path: &Path, user: u32, group: u32) -> Result<(), HostError>;

    /// Atomically creates or retargets a symbolic link. Fails if the path exists and is not a link.
    fn replace_link(&self, path: &Path, target: &Path) -> Result<(), HostError>;

    /// Removes a file or link if it exists; reports whether it did.
    fn remove_file(&self, path: &Path) -> Result<bool, HostError>;

    /// Removes a directory tree, or only its content. Never follows a link or enters another mount. If the
    /// directory itself is a mount point, it is emptied only with [`KeepTop::Keep`].
    fn remove_tree(&self, path: &Path, keep: KeepTop) -> Result<(), HostError>;

    /// Removes a directory if it is empty. A link or a mount point stays, because somebody else has put it there.
    fn remove_if_empty(&self, path: &Path) -> Result<(), HostError> {
        let is_unused = self.info(path)?.is_some_and(|info| info.kind == FileKind::Directory)
            && self.list(path)?.is_some_and(|names| names.is_empty())
            && self.mounts()?.iter().all(|mount| mount.target != path);
        if is_unused { self.remove_tree(path, KeepTop::Remove) } else { Ok(()) }
    }

    /// Unmounts one mount point.
    fn unmount(&self, path: &Path, flags: UnmountFlags) -> Result<(), HostError>;

    /// Starts, stops or restarts a service, and waits until the service manager has done so.
    fn service(&self, action: ServiceAction, service: &str) -> Result<(), HostError>;

    /// Removes a cgroup and its descendants, given its path from the cgroup root. Fails if one still has processes.
    fn remove_cgroup(&self, name: &Path) -> Result<(), HostError>;

    /// Runs one of the closed list of programs that change a host.
    fn act(&self, action: Action<'_>) -> Result<(), HostError>;

    /// Like [`Host::act`], and returns what the program has printed.
    fn act_and_read(&self, action: Action<'_>) -> Result<String, HostError> {
        self.act(action).map(|()| String::new())
    }

    /// Makes a change that only Windows knows.
    fn change_windows(&self, _change: windows::Change<'_>) -> Result<(), HostError> {
        let action = "change a setting of Windows".into();
        Err(HostError::System { action, source: io::ErrorKind::Unsupported.into() })
    }

    /// Appends bytes to a file that only this program writes and waits until they are on disk.
    /// The file is made with mode 0600, its directory with 0700.
    fn append_synced(&self, path: &Path, bytes: &[u8]) -> Result<(), HostError>;

    /// Takes the exclusive lock of a file, which the kernel releases when the process ends.
    fn lock(&self, path: &Path, holder: &str) -> Result<Lock, HostError>;

    /// Locks the user database against `useradd` and similar tools, waiting for them if necessary.
    fn lock_users(&self) -> Result<Lock, HostError>;

    /// Sleeps. Callers sleep through this method so that tests can skip the wait.
    fn sleep(&self, duration: Duration);
}

/// Whether [`Host::remove_tree`] keeps the directory itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeepTop {
    /// Remove only the content.
    Keep,
    /// Remove the directory too.
    Remove,
}

/// A file lock, held until it is dropped.
#[derive(Debug)]
pub struct Lock {
    pub(crate) _file: Option<std::fs::File>,
}

impl Lock {
    /// A lock on nothing, for hosts that exist only in memory.
    pub fn none() -> Self {
        Self { _file: None }
    }
}
