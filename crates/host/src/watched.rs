//! A host that notes each failed read in its [`FailedReads`]. Every command runs on one.

use std::ffi::OsString;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use crate::action::Action;
use crate::commands::Output;
use crate::facts::{Facts, Mount, NetworkFacts};
use crate::failed_reads::{FailedRead, FailedReads};
use crate::files::{FileSpec, PartialFile};
use crate::probe::{Probe, ProbeError};
use crate::service::{Query, ServiceAction, ServiceManager};
use crate::windows::{self, Windows};
use crate::{
    FileInfo, FileKind, Host, HostError, KeepTop, ListenError, Lock, Observe, PinnedFile, UnmountFlags,
};

/// Errors that are an answer: there is no such file at this path.
const ANSWERS: [ErrorKind; 6] = [
    ErrorKind::NotFound,
    ErrorKind::NotADirectory,
    ErrorKind::IsADirectory,
    ErrorKind::InvalidInput,
    ErrorKind::InvalidFilename,
    ErrorKind::FileTooLarge,
];

/// Whether a file is one of the kernel. Their failures are not noted, because they occur on healthy machines: processes end,
/// and the kernel answers with an error for what does not apply.
pub fn is_of_kernel(path: &Path) -> bool {
    path.starts_with("/proc") || path.starts_with("/sys")
}

/// Passes everything on to another host, and notes the reads that fail.
pub struct WatchedHost<'a> {
    inner: &'a dyn Host,
    failed_reads: FailedReads,
}

impl<'a> WatchedHost<'a> {
    /// Watches a host on which no read has failed yet.
    pub fn new(inner: &'a dyn Host) -> Self {
        Self { inner, failed_reads: FailedReads::new() }
    }

    /// The host itself, for a report that says by itself what it could not read.
    pub fn unwatched(&self) -> &'a dyn Host {
        self.inner
    }

    fn noted<T>(&self, path: &Path, result: Result<T, HostError>) -> Result<T, HostError> {
        if let Err(error) = &result
            && let Some(source) = error.io().filter(|source| !ANSWERS.contains(&source.kind()))
            && !is_of_kernel(path)
        {
            let needs_root = error.is_denied() && self.inner.facts().is_ok_and(|facts| facts.uid != 0);
            self.failed_reads.add(FailedRead::new(path, source, needs_root));
        }
        result
    }

    /// Like [`Self::noted`], for the content of a file. A socket has none, and Windows denies reading a directory.
    fn noted_content<T>(&self, path: &Path, result: Result<T, HostError>) -> Result<T, HostError> {
        let has_no_content = |info: FileInfo| matches!(info.kind, FileKind::Directory | FileKind::Other);
        if result.is_err() && self.inner.info(path).is_ok_and(|info| info.is_some_and(has_no_content)) {
            return result;
        }
        self.noted(path, result)
    }
}

/// Defines methods that call the same method of the inner host, after the check that is named with `if`.
macro_rules! pass_on {
    ($(fn $name:ident($($argument:ident: $type:ty),*) -> $result:ty $(, if $check:ident)?;)*) => {
        $(fn $name(&self, $($argument: $type),*) -> $result {
            $(self.failed_reads.$check()?;)?
            self.inner.$name($($argument),*)
        })*
    };
}

impl Observe for WatchedHost<'_> {
    fn failed_reads(&self) -> &FailedReads {
        &self.failed_reads
    }

    fn read(&self, path: &Path) -> Result<Option<Vec<u8>>, HostError> {
        self.noted_content(path, self.inner.read(path))
    }

    fn read_at_most(&self, path: &Path, limit: u64) -> Result<Option<Vec<u8>>, HostError> {
        self.noted_content(path, self.inner.read_at_most(path, limit))
    }

    fn read_text_at_most(&self, path: &Path, limit: u64) -> Result<Option<String>, HostError> {
        let text = self.noted_content(path, self.inner.read_text_at_most(path, limit));
        if let Err(HostError::NotText(error)) = &text {
            let source =
                io::Error::new(ErrorKind::InvalidData, format!("line {} is not valid UTF-8", error.line));
            self.failed_reads.add(FailedRead::new(path, &source, false));
        }
        text
    }

    fn read_part(&self, path: &Path, offset: u64, length: usize) -> Result<Vec<u8>, HostError> {
        self.noted_content(path, self.inner.read_part(path, offset, length))
    }

    fn pin_file(&self, path: &Path, limit: u64) -> Result<Option<PinnedFile>, HostError> {
        self.noted(path, self.inner.pin_file(path, limit))
    }

    fn try_exists(&self, path: &Path) -> Result<bool, HostError> {
        self.noted(path, self.inner.try_exists(path))
    }

    fn info(&self, path: &Path) -> Result<Option<FileInfo>, HostError> {
        self.noted(path, self.inner.info(path))
    }

    fn list(&self, directory: &Path) -> Result<Option<Vec<OsString>>, HostError> {
        self.noted(directory, self.inner.list(directory))
    }

    fn read_link(&self, path: &Path) -> Result<PathBuf, HostError> {
        self.noted(path, self.inner.read_link(path))
    }

    fn canonical(&self, path: &Path) -> Result<Option<PathBuf>, HostError> {
        self.noted(path, self.inner.canonical(path))
    }

    pass_on! {
        fn modified(path: &Path) -> Option<SystemTime>;
        fn find_program(name: &str) -> Option<PathBuf>;
        fn searches(directory: &Path) -> bool;
        fn query(query: Query<'_>) -> Result<Output, HostError>;
        fn service_manager() -> Option<ServiceManager>;
        fn facts() -> Result<Facts, HostError>;
        fn as_windows() -> Option<&dyn Windows>;
        fn network() -> Result<NetworkFacts, HostError>;
        fn mounts() -> Result<Vec<Mount>, HostError>;
        fn free_space(directory: &Path) -> Result<u64, HostError>;
        fn total_space(directory: &Path) -> Result<u64, HostError>;
        fn is_read_only(directory: &Path) -> Result<bool, HostError>;
        fn try_listen(address: SocketAddr) -> Result<(), ListenError>;
        fn has_listener(socket: &Path) -> bool;
        fn lock_holder(path: &Path) -> Result<Option<u32>, HostError>;
        fn resolve(name: &str) -> io::Result<Vec<IpAddr>>;
        fn probe(probe: &Probe<'_>) -> Result<Vec<u8>, ProbeError>;
    }
}

// A method with a default would otherwise bypass what the inner host does in its place.
#[deny(clippy::missing_trait_methods)]
impl Host for WatchedHost<'_> {
    fn begin_file<'a>(&'a self, path: &Path, mode: u32) -> Result<Box<dyn PartialFile + 'a>, HostError> {
        self.failed_reads.allow_change()?;
        self.inner.begin_file(path, mode)
    }

    pass_on! {
        fn write_file(file: &FileSpec<'_>) -> Result<(), HostError>, if allow_change;
        fn write_files(files: &[FileSpec<'_>]) -> Result<(), HostError>, if allow_change;
        fn replace_pinned(former: &PinnedFile, content: &[u8]) -> Result<(), HostError>, if allow_change;
        fn replace_file(from: &Path, to: &Path) -> Result<(), HostError>, if allow_change;
        fn rename(from: &Path, to: &Path) -> Result<(), HostError>, if allow_change;
        fn set_mode(path: &Path, mode: u32) -> Result<(), HostError>, if allow_change;
        fn set_owner(path: &Path, user: u32, group: u32) -> Result<(), HostError>, if allow_change;
        fn replace_link(path: &Path, target: &Path) -> Result<(), HostError>, if allow_change;
        fn remove_file(path: &Path) -> Result<bool, HostError>, if allow_change;
        fn remove_tree(path: &Path, keep: KeepTop) -> Result<(), HostError>, if allow_change;
        fn remove_if_empty(path: &Path) -> Result<(), HostError>, if allow_change;
        fn unmount(path: &Path, flags: UnmountFlags) -> Result<(), HostError>, if allow_change;
        fn service(action: ServiceAction, service: &str) -> Result<(), HostError>, if allow_change;
        fn remove_cgroup(name: &Path) -> Result<(), HostError>, if allow_change;
        fn act(action: Action<'_>) -> Result<(), HostError>, if allow_change;
        fn act_and_read(action: Action<'_>) -> Result<String, HostError>, if allow_change;
        fn change_windows(change: windows::Change<'_>) -> Result<(), HostError>, if allow_change;
        fn append_synced(path: &Path, bytes: &[u8]) -> Result<(), HostError>, if allow_change;
        // Directories and locks only prepare a change, and need no rollback.
        fn create_directories(path: &Path, mode: u32) -> Result<(), HostError>;
        fn lock(path: &Path, holder: &str) -> Result<Lock, HostError>;
        fn lock_users() -> Result<Lock, HostError>;
        fn sleep(duration: Duration) -> ();
    }
}
