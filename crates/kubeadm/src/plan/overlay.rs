//! A host whose changes exist only in memory, for dry runs.
//!
//! It sees the real host only through [`Observe`], which has no method that writes. A dry run therefore cannot change
//! anything, whatever its plan contains.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use host::action::Action;
use host::commands::Output;
use host::facts::{Facts, Mount, NetworkFacts};
use host::failed_reads::FailedReads;
use host::files::{FileSpec, PartialFile};
use host::service::{Query, ServiceAction, ServiceManager};
use host::windows::{self, Windows};
use host::{FileInfo, FileKind, Host, HostError, KeepTop, ListenError, Lock, Observe, UnmountFlags};

/// A file that would be written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WouldBe {
    pub mode: u32,
    pub content: Vec<u8>,
    /// The user and group IDs, if the owner is not the current user.
    pub owner: Option<(u32, u32)>,
}

#[derive(Default)]
struct Layer {
    files: BTreeMap<PathBuf, WouldBe>,
    /// Directories that would be made, with their permission bits.
    directories: BTreeMap<PathBuf, u32>,
    /// The user and group IDs of those directories that would be given to somebody.
    directory_owners: BTreeMap<PathBuf, (u32, u32)>,
    removed: BTreeSet<PathBuf>,
}

/// The real host, with the changes of a dry run layered over it.
pub struct Overlay<'a> {
    base: &'a dyn Observe,
    layer: Mutex<Layer>,
}

impl<'a> Overlay<'a> {
    /// An overlay without any changes.
    pub fn over(base: &'a dyn Observe) -> Self {
        Self { base, layer: Mutex::default() }
    }

    /// The files that would be written, by path.
    pub fn files(&self) -> BTreeMap<PathBuf, WouldBe> {
        self.layer().files.clone()
    }

    /// Writes the overlay's files below `directory` to the real host, so that the user can inspect them.
    pub fn write_out(&self, host: &dyn Host, directory: &Path) -> Result<(), HostError> {
        for (path, mode) in self.directories() {
            if path.starts_with(directory) {
                host.create_directories(&path, mode)?;
            }
        }
        for (path, file) in self.files() {
            if path.starts_with(directory) {
                host.write_file(&FileSpec::new(&path, file.mode, &file.content))?;
            }
        }
        Ok(())
    }

    /// The directories that would be made, parents before their children.
    pub fn directories(&self) -> BTreeMap<PathBuf, u32> {
        self.layer().directories.clone()
    }

    /// Locks the layer, ignoring poison: every change is one insertion, so a panic cannot leave the maps half-changed.
    fn layer(&self) -> MutexGuard<'_, Layer> {
        self.layer.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn is_removed(&self, path: &Path) -> bool {
        path.ancestors().any(|ancestor| self.layer().removed.contains(ancestor))
    }
}

impl Observe for Overlay<'_> {
    fn failed_reads(&self) -> &FailedReads {
        self.base.failed_reads()
    }

    fn read(&self, path: &Path) -> Result<Option<Vec<u8>>, HostError> {
        if let Some(file) = self.layer().files.get(path) {
            return Ok(Some(file.content.clone()));
        }
        if self.is_removed(path) { Ok(None) } else { self.base.read(path) }
    }

    fn try_exists(&self, path: &Path) -> Result<bool, HostError> {
        let is_written = self.layer().files.contains_key(path);
        Ok(is_written || (!self.is_removed(path) && self.base.try_exists(path)?))
    }

    fn read_part(&self, path: &Path, offset: u64, length: usize) -> Result<Vec<u8>, HostError> {
        if let Some(file) = self.layer().files.get(path) {
            let start = usize::try_from(offset).unwrap_or(usize::MAX).min(file.content.len());
            return Ok(file.content[start..].iter().take(length).copied().collect());
        }
        // Do not read the whole file: a bundle has hundreds of megabytes.
        if self.is_removed(path) { Ok(Vec::new()) } else { self.base.read_part(path, offset, length) }
    }

    fn info(&self, path: &Path) -> Result<Option<FileInfo>, HostError> {
        let layer = self.layer();
        let made = |kind, mode, size| FileInfo { kind, mode, uid: 0, gid: 0, size };
        if let Some(file) = layer.files.get(path) {
            let (uid, gid) = file.owner.unwrap_or_default();
            return Ok(Some(FileInfo {
                uid,
                gid,
                ..made(FileKind::File, file.mode, file.content.len() as u64)
            }));
        }
        let directory = layer.directories.get(path).copied();
        let (uid, gid) = layer.directory_owners.get(path).copied().unwrap_or_default();
        drop(layer);
        if self.is_removed(path) {
            return Ok(None);
        }
        let found = self.base.info(path)?;
        Ok(found
            .or_else(|| directory.map(|mode| FileInfo { uid, gid, ..made(FileKind::Directory, mode, 0) })))
    }

    fn modified(&self, path: &Path) -> Option<SystemTime> {
        if self.layer().files.contains_key(path) || self.is_removed(path) {
            None
        } else {
            self.base.modified(path)
        }
    }

    fn list(&self, directory: &Path) -> Result<Option<Vec<OsString>>, HostError> {
        let mut names: BTreeSet<OsString> = BTreeSet::new();
        let below = if self.is_removed(directory) { None } else { self.base.list(directory)? };
        let layer = self.layer();
        let exists = below.is_some() || layer.directories.contains_key(directory);
        names.extend(below.unwrap_or_default());
        names.retain(|name| !layer.removed.contains(&directory.join(name)));
        let added = layer.files.keys().filter(|path| path.parent() == Some(directory));
        names.extend(added.filter_map(|path| path.file_name().map(OsString::from)));
        Ok(exists.then(|| names.into_iter().collect()))
    }

    fn read_link(&self, path: &Path) -> Result<PathBuf, HostError> {
        self.base.read_link(path)
    }

    fn canonical(&self, path: &Path) -> Result<Option<PathBuf>, HostError> {
        self.base.canonical(path)
    }

    fn find_program(&self, name: &str) -> Option<PathBuf> {
        self.base.find_program(name)
    }

    fn searches(&self, directory: &Path) -> bool {
        self.base.searches(directory)
    }

    fn query(&self, query: Query<'_>) -> Result<Output, HostError> {
        self.base.query(query)
    }

    fn service_manager(&self) -> Option<ServiceManager> {
        self.base.service_manager()
    }

    fn facts(&self) -> Result<Facts, HostError> {
        self.base.facts()
    }

    fn as_windows(&self) -> Option<&dyn Windows> {
        self.base.windows()
    }

    fn network(&self) -> Result<NetworkFacts, HostError> {
        self.base.network()
    }

    fn mounts(&self) -> Result<Vec<Mount>, HostError> {
        self.base.mounts()
    }

    fn free_space(&self, directory: &Path) -> Result<u64, HostError> {
        self.base.free_space(directory)
    }

    fn total_space(&self, directory: &Path) -> Result<u64, HostError> {
        self.base.total_space(directory)
    }

    fn is_read_only(&self, directory: &Path) -> Result<bool, HostError> {
        self.base.is_read_only(directory)
    }

    fn try_listen(&self, address: SocketAddr) -> Result<(), ListenError> {
        self.base.try_listen(address)
    }

    fn has_listener(&self, socket: &Path) -> bool {
        self.base.has_listener(socket)
    }

    fn lock_holder(&self, path: &Path) -> Result<Option<u32>, HostError> {
        self.base.lock_holder(path)
    }

    fn resolve(&self, name: &str) -> io::Result<Vec<IpAddr>> {
        self.base.resolve(name)
    }
}

impl Host for Overlay<'_> {
    fn write_files(&self, files: &[FileSpec<'_>]) -> Result<(), HostError> {
        let mut layer = self.layer();
        for file in files {
            layer.removed.remove(file.path);
            let content = WouldBe { mode: file.mode, content: file.content.to_vec(), owner: file.owner };
            layer.files.insert(file.path.into(), content);
        }
        Ok(())
    }

    fn replace_file(&self, from: &Path, to: &Path) -> Result<(), HostError> {
        let missing = || HostError::file("replace", to, io::ErrorKind::NotFound);
        let (content, info) = self.read(from)?.zip(self.info(from)?).ok_or_else(missing)?;
        self.write_file(&FileSpec::new(to, info.mode, &content))?;
        self.remove_file(from).map(drop)
    }

    fn begin_file<'a>(&'a self, path: &Path, mode: u32) -> Result<Box<dyn PartialFile + 'a>, HostError> {
        Ok(Box::new(Part { overlay: self, path: path.into(), mode, content: Vec::new() }))
    }

    /// The content of a renamed directory is not carried over, because nothing reads it again.
    fn rename(&self, from: &Path, to: &Path) -> Result<(), HostError> {
        match self.read(from) {
            Ok(Some(content)) => self.write_file(&FileSpec::new(to, 0o600, &content))?,
            _ => self.create_directories(to, 0o700)?,
        }
        self.remove_tree(from, KeepTop::Remove)
    }

    fn create_directories(&self, path: &Path, mode: u32) -> Result<(), HostError> {
        for directory in path.ancestors() {
            if self.info(directory)?.is_none() {
                self.layer().directories.insert(directory.to_path_buf(), mode);
            }
        }
        Ok(())
    }

    fn set_mode(&self, path: &Path, mode: u32) -> Result<(), HostError> {
        let Layer { files, directories, .. } = &mut *self.layer();
        if let Some(found) = files.get_mut(path).map(|file| &mut file.mode).or(directories.get_mut(path)) {
            *found = mode;
        }
        Ok(())
    }

    /// Only what the overlay has created changes its owner.
    fn set_owner(&self, path: &Path, user: u32, group: u32) -> Result<(), HostError> {
        let mut layer = self.layer();
        match layer.files.get_mut(path) {
            Some(file) => file.owner = Some((user, group)),
            None => _ = layer.directory_owners.insert(path.into(), (user, group)),
        }
        Ok(())
    }

    fn replace_link(&self, path: &Path, target: &Path) -> Result<(), HostError> {
        let content = self.read(target)?.unwrap_or_default();
        self.write_file(&FileSpec::new(path, 0o777, &content))
    }

    fn remove_file(&self, path: &Path) -> Result<bool, HostError> {
        let existed = self.info(path)?.is_some();
        let mut layer = self.layer();
        layer.files.remove(path);
        layer.removed.insert(path.into());
        Ok(existed)
    }

    fn remove_tree(&self, path: &Path, _keep: KeepTop) -> Result<(), HostError> {
        let mut layer = self.layer();
        layer.files.retain(|file, _| !file.starts_with(path));
        layer.removed.insert(path.into());
        Ok(())
    }

    fn unmount(&self, _path: &Path, _flags: UnmountFlags) -> Result<(), HostError> {
        Ok(())
    }

    fn service(&self, _action: ServiceAction, _service: &str) -> Result<(), HostError> {
        Ok(())
    }

    fn remove_cgroup(&self, _name: &Path) -> Result<(), HostError> {
        Ok(())
    }

    fn act(&self, _action: Action<'_>) -> Result<(), HostError> {
        Ok(())
    }

    fn change_windows(&self, _change: windows::Change<'_>) -> Result<(), HostError> {
        Ok(())
    }

    fn append_synced(&self, path: &Path, bytes: &[u8]) -> Result<(), HostError> {
        let mut content = self.read(path)?.unwrap_or_default();
        content.extend_from_slice(bytes);
        self.write_file(&FileSpec::new(path, 0o600, &content))
    }

    fn lock(&self, _path: &Path, _holder: &str) -> Result<Lock, HostError> {
        Ok(Lock::none())
    }

    fn lock_users(&self) -> Result<Lock, HostError> {
        Ok(Lock::none())
    }

    fn sleep(&self, _duration: Duration) {}
}

/// A file that would be written part by part.
struct Part<'a> {
    overlay: &'a Overlay<'a>,
    path: PathBuf,
    mode: u32,
    content: Vec<u8>,
}

impl PartialFile for Part<'_> {
    fn append(&mut self, part: &[u8]) -> Result<(), HostError> {
        self.content.extend_from_slice(part);
        Ok(())
    }

    fn complete(mut self: Box<Self>, rest: &[u8]) -> Result<(), HostError> {
        self.content.extend_from_slice(rest);
        self.overlay.write_file(&FileSpec::new(&self.path, self.mode, &self.content))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn parts_are_those_of_the_file_that_would_be_there() {
        let mut machine = FakeHost::ready();
        machine.file("/a", "0123456").file("/b", "0123456").file("/c", "0123456");
        let host = Overlay::over(&machine);
        host.write_file(&FileSpec::new(Path::new("/b"), 0o600, b"abc")).unwrap();
        host.remove_file(Path::new("/c")).unwrap();
        let check = |path: &str, offset, length, expected: &[u8]| {
            assert_eq!(
                host.read_part(Path::new(path), offset, length).unwrap(),
                expected,
                "{path} at {offset}"
            );
        };
        check("/a", 2, 3, b"234");
        check("/b", 1, 9, b"bc");
        check("/b", 9, 1, b"");
        check("/c", 0, 3, b"");
    }
}
