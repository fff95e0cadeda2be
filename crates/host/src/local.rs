//! [`Observe`] and [`Host`] for the local machine. `local/windows.rs` takes its place on Windows.

mod cgroups;
#[cfg_attr(target_os = "macos", path = "local/macos.rs")]
mod kernel;
mod mounts;
mod network;
mod open_files;
mod probe;
mod streams;
mod tree;
mod users;

use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::net::{IpAddr, SocketAddr, TcpListener, ToSocketAddrs};
use std::os::unix::ffi::OsStringExt;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use std::time::{Duration, Instant};

use rustix::fs::{AtFlags, CWD, FileType, FlockOperation, Gid, Mode, OFlags, StatVfsMountFlags, Uid};
use rustix::process::{Flock, FlockType, fcntl_getlk};

use crate::action::Action;
use crate::commands::{self, DEFAULT_SEARCH_PATH, Input, Invocation, Output};
use crate::facts::{Facts, Mount, NetworkFacts};
use crate::files::{self, FileSpec, Growing, PartialFile, permissions};
use crate::mutation::Mutation;
use crate::probe::{Probe, ProbeError};
use crate::recent_units::RECENT_UNITS;
use crate::service::{Query, ServiceAction, ServiceManager, is_loaded};
use crate::{
    FileInfo, FileKind, Host, HostError, KeepTop, ListenError, Lock, Observe, PinnedFile, UnmountFlags,
};

pub use kernel::MAX_SOCKET_PATH_BYTES;
pub use mounts::unescape;
pub use open_files::allow_many_open_files;

/// Timeout for a command that only queries the host.
const QUERY_TIMEOUT: Duration = Duration::from_secs(30);
const SYSTEMD_RETURN_TIMEOUT: Duration = Duration::from_secs(30);
const SYSTEMD_RETURN_INTERVAL: Duration = Duration::from_millis(200);
/// Timeout for starting or stopping a service. systemd itself gives up after 90 s.
const SERVICE_ACTION_TIMEOUT: Duration = Duration::from_secs(120);

/// The local machine, accessed with the privileges of this process.
#[derive(Clone, Debug)]
pub struct LocalHost {
    search_path: String,
    streams: streams::Streams,
}

impl LocalHost {
    /// `search_path` has the form of `PATH` and says where programs are looked up. Relative directories are ignored.
    pub fn new(search_path: Option<&str>) -> Self {
        let given = search_path.unwrap_or(DEFAULT_SEARCH_PATH);
        let absolute: Vec<&str> = given.split(':').filter(|directory| directory.starts_with('/')).collect();
        Self { search_path: absolute.join(":"), streams: streams::Streams::default() }
    }

    /// Appends a directory to the search path, unless it is already in it.
    pub fn also_searching(mut self, directory: &str) -> Self {
        if !self.searches(Path::new(directory)) {
            self.search_path = format!("{}:{directory}", self.search_path);
        }
        self
    }

    fn run(&self, invocation: &Invocation, input: Input<'_>, limit: Duration) -> Result<Output, HostError> {
        let Some(program) = self.find_program(&invocation.program) else {
            return Err(HostError::NoProgram {
                program: invocation.program.clone(),
                searched: self.search_path.clone(),
            });
        };
        commands::run(&program, invocation, input, &self.search_path, limit)
    }

    /// Runs a command that changes a service.
    fn change(&self, invocation: &Invocation) -> Result<(), HostError> {
        let _mutation = Mutation::begin("run", invocation.line());
        let output = self.run(invocation, Input::EMPTY, SERVICE_ACTION_TIMEOUT);
        RECENT_UNITS.forget();
        output?.require_success(invocation).map(drop)
    }

    /// Runs the command of a query.
    fn ask(&self, invocation: &Invocation, query: Query<'_>) -> Result<Output, HostError> {
        let always_prints = invocation.program == "systemctl"
            && matches!(query, Query::ServiceActive(_) | Query::ServiceUnit(_) | Query::ServiceRestart(_));
        let begin = Instant::now();
        loop {
            let answer = self.run(invocation, Input::EMPTY, QUERY_TIMEOUT)?;
            // systemd drops its connections when it executes itself again, as after an update of the C library.
            let is_lost = always_prints && !answer.success && answer.stdout.is_empty() && may_ask_systemd();
            if !is_lost || begin.elapsed() > SYSTEMD_RETURN_TIMEOUT {
                return Ok(answer);
            }
            self.sleep(SYSTEMD_RETURN_INTERVAL);
        }
    }
}

/// Makes another directory the root of this process.
pub fn change_root(root: &Path) -> Result<(), HostError> {
    rustix::process::chroot(root)
        .and_then(|()| rustix::process::chdir("/"))
        .map_err(|e| HostError::file("change the root to", root, e))
}

/// Whether systemd has booted this machine, and this user can reach it without D-Bus.
fn may_ask_systemd() -> bool {
    rustix::process::geteuid().is_root() && Path::new("/run/systemd/private").exists()
}

impl Observe for LocalHost {
    fn read(&self, path: &Path) -> Result<Option<Vec<u8>>, HostError> {
        self.read_at_most(path, u64::MAX)
    }

    fn read_at_most(&self, path: &Path, limit: u64) -> Result<Option<Vec<u8>>, HostError> {
        if let Some(content) = self.streams.recall(path) {
            return Ok(Some(content));
        }
        match rustix::fs::open(path, OFlags::RDONLY | OFlags::CLOEXEC, Mode::empty()) {
            Ok(descriptor) => {
                let file = File::from(descriptor);
                let size = file.metadata().ok().filter(|found| found.is_file()).map(|found| found.len());
                let mut bytes = Vec::new();
                // Growing would leave parts of a key in freed memory. If there is no room, reading fails.
                let _ = bytes.try_reserve_exact(usize::try_from(size.unwrap_or(0).min(limit)).unwrap_or(0));
                let read = file.take(limit.saturating_add(1)).read_to_end(&mut bytes);
                if read.map_err(|e| HostError::file("read", path, e))? as u64 > limit {
                    return Err(HostError::too_large(path, limit));
                }
                if size.is_none() {
                    self.streams.remember(path, &bytes);
                }
                Ok(Some(bytes))
            }
            Err(rustix::io::Errno::NOENT) => Ok(None),
            Err(e) => Err(HostError::file("read", path, e)),
        }
    }

    fn read_part(&self, path: &Path, offset: u64, length: usize) -> Result<Vec<u8>, HostError> {
        let failed = |e: io::Error| HostError::file("read", path, e);
        let descriptor = rustix::fs::open(path, OFlags::RDONLY | OFlags::CLOEXEC, Mode::empty());
        let mut file = File::from(descriptor.map_err(|e| failed(e.into()))?);
        file.seek(SeekFrom::Start(offset)).map_err(failed)?;
        let left = file.metadata().map_err(failed)?.len().saturating_sub(offset);
        let length = left.min(length as u64);
        let mut bytes = Vec::with_capacity(usize::try_from(length).unwrap_or_default());
        file.take(length).read_to_end(&mut bytes).map_err(failed)?;
        Ok(bytes)
    }

    fn pin_file(&self, path: &Path, limit: u64) -> Result<Option<PinnedFile>, HostError> {
        files::pinned::open(path, limit)
    }

    #[allow(clippy::useless_conversion, reason = "a mode has 16 bits on macOS")]
    fn info(&self, path: &Path) -> Result<Option<FileInfo>, HostError> {
        match rustix::fs::lstat(path) {
            Ok(stat) => Ok(Some(FileInfo {
                kind: match FileType::from_raw_mode(stat.st_mode) {
                    FileType::RegularFile => FileKind::File,
                    FileType::Directory => FileKind::Directory,
                    FileType::Symlink => FileKind::Link,
                    _ => FileKind::Other,
                },
                mode: u32::from(stat.st_mode) & 0o7777,
                uid: stat.st_uid,
                gid: stat.st_gid,
                size: u64::try_from(stat.st_size).unwrap_or(0),
            })),
            Err(rustix::io::Errno::NOENT | rustix::io::Errno::NOTDIR) => Ok(None),
            Err(e) => Err(HostError::file("look at", path, e)),
        }
    }

    fn list(&self, directory: &Path) -> Result<Option<Vec<OsString>>, HostError> {
        let fail = |e: rustix::io::Errno| HostError::file("list", directory, e);
        let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
        let opened = match rustix::fs::open(directory, flags, Mode::empty()) {
            Ok(opened) => opened,
            Err(rustix::io::Errno::NOENT) => return Ok(None),
            Err(e) => return Err(fail(e)),
        };
        let mut names = Vec::new();
        for entry in rustix::fs::Dir::new(opened).map_err(fail)? {
            let name = entry.map_err(fail)?.file_name().to_bytes().to_vec();
            if name != b"." && name != b".." {
                names.push(OsString::from_vec(name));
            }
        }
        names.sort();
        Ok(Some(names))
    }

    fn modified(&self, path: &Path) -> Option<SystemTime> {
        path.metadata().ok()?.modified().ok()
    }

    fn read_link(&self, path: &Path) -> Result<PathBuf, HostError> {
        let target =
            rustix::fs::readlink(path, Vec::new()).map_err(|e| HostError::file("read link", path, e))?;
        Ok(PathBuf::from(OsString::from_vec(target.into_bytes())))
    }

    fn canonical(&self, path: &Path) -> Result<Option<PathBuf>, HostError> {
        match path.canonicalize() {
            Ok(resolved) => Ok(Some(resolved)),
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(e) => Err(HostError::file("resolve", path, e)),
        }
    }

    fn find_program(&self, name: &str) -> Option<PathBuf> {
        self.search_path.split(':').map(|directory| Path::new(directory).join(name)).find(|path| {
            rustix::fs::stat(path).is_ok_and(|stat| {
                FileType::from_raw_mode(stat.st_mode) == FileType::RegularFile && stat.st_mode & 0o111 != 0
            })
        })
    }

    fn searches(&self, directory: &Path) -> bool {
        self.search_path.split(':').any(|searched| Path::new(searched) == directory)
    }

    fn query(&self, query: Query<'_>) -> Result<Output, HostError> {
        let invocation = query.invocation(self)?;
        let ask = || self.ask(&invocation, query);
        match query {
            Query::ServiceUnit(_) | Query::ServiceEnabled(_) => {
                RECENT_UNITS.answer(format!("{} {}", self.search_path, invocation.line()), ask)
            }
            _ => ask(),
        }
    }

    fn service_manager(&self) -> Option<ServiceManager> {
        if self.find_program("systemctl").is_some() {
            return Some(ServiceManager::Systemd);
        }
        let openrc = ["openrc", "rc-service", "rc-update"];
        openrc.iter().all(|program| self.find_program(program).is_some()).then_some(ServiceManager::OpenRc)
    }

    fn facts(&self) -> Result<Facts, HostError> {
        let names = rustix::system::uname();
        Ok(Facts {
            host_name: names.nodename().to_string_lossy().into_owned(),
            kernel_release: names.release().to_string_lossy().into_owned(),
            system: names.sysname().to_string_lossy().into_owned(),
            uid: rustix::process::geteuid().as_raw(),
            processors: kernel::processors(self),
            memory: kernel::memory(),
        })
    }

    fn network(&self) -> Result<NetworkFacts, HostError> {
        network::observe(self)
    }

    fn mounts(&self) -> Result<Vec<Mount>, HostError> {
        let path = Path::new("/proc/self/mountinfo");
        Ok(mounts::parse_mountinfo(&self.read(path)?.unwrap_or_default()))
    }

    fn free_space(&self, directory: &Path) -> Result<u64, HostError> {
        let found = rustix::fs::statvfs(directory)
            .map_err(|errno| HostError::file("look at the space of", directory, errno))?;
        Ok(found.f_bavail.saturating_mul(found.f_frsize))
    }

    fn total_space(&self, directory: &Path) -> Result<u64, HostError> {
        let found = rustix::fs::statvfs(directory)
            .map_err(|errno| HostError::file("look at the size of", directory, errno))?;
        Ok(found.f_blocks.saturating_mul(found.f_frsize))
    }

    fn is_read_only(&self, directory: &Path) -> Result<bool, HostError> {
        let found =
            rustix::fs::statvfs(directory).map_err(|errno| HostError::file("look at", directory, errno))?;
        Ok(found.f_flag.contains(StatVfsMountFlags::RDONLY))
    }

    fn try_listen(&self, address: SocketAddr) -> Result<(), ListenError> {
        TcpListener::bind(address)
            .map(drop)
            .map_err(|source| ListenError { address: format!("tcp {address}"), source })
    }

    fn has_listener(&self, socket: &Path) -> bool {
        UnixStream::connect(socket).is_ok()
    }

    fn lock_holder(&self, path: &Path) -> Result<Option<u32>, HostError> {
        let fail = |errno| HostError::file("look at the lock of", path, errno);
        let file = match rustix::fs::open(path, OFlags::RDONLY | OFlags::CLOEXEC, Mode::empty()) {
            Ok(file) => file,
            Err(rustix::io::Errno::NOENT) => return Ok(None),
            Err(e) => return Err(fail(e)),
        };
        let holder = fcntl_getlk(&file, &Flock::from(FlockType::WriteLock)).map_err(fail)?;
        Ok(holder.and_then(|lock| u32::try_from(lock.pid?.as_raw_nonzero().get()).ok()))
    }

    fn resolve(&self, name: &str) -> io::Result<Vec<IpAddr>> {
        Ok((name, 0).to_socket_addrs()?.map(|address| address.ip()).collect())
    }

    fn probe(&self, probe: &Probe<'_>) -> Result<Vec<u8>, ProbeError> {
        probe::send(probe)
    }
}

impl Host for LocalHost {
    fn write_files(&self, files: &[FileSpec<'_>]) -> Result<(), HostError> {
        files::write(files)
    }

    fn replace_pinned(&self, former: &PinnedFile, content: &[u8]) -> Result<(), HostError> {
        files::pinned::replace(former, content)
    }

    fn replace_file(&self, from: &Path, to: &Path) -> Result<(), HostError> {
        files::replace(from, to)
    }

    fn begin_file<'a>(&'a self, path: &Path, mode: u32) -> Result<Box<dyn PartialFile + 'a>, HostError> {
        Ok(Box::new(Growing::create(path, mode)?))
    }

    fn rename(&self, from: &Path, to: &Path) -> Result<(), HostError> {
        files::rename(from, to)
    }

    fn create_directories(&self, path: &Path, mode: u32) -> Result<(), HostError> {
        if let Some(info) = self.info(path)? {
            return match info.kind {
                FileKind::Directory => Ok(()),
                // A link to a directory is deliberate (a data disk, for example), so accept it.
                FileKind::Link if self.canonical(path)?.is_some_and(|p| p.is_dir()) => Ok(()),
                _ => Err(HostError::file("create directory", path, io::ErrorKind::NotADirectory)),
            };
        }
        let Some(parent) = path.parent() else { return Ok(()) };
        self.create_directories(parent, mode)?;
        let made = {
            let _mutation = Mutation::begin("mkdir", path.display());
            rustix::fs::mkdir(path, permissions(mode))
        };
        match made {
            Ok(()) | Err(rustix::io::Errno::EXIST) => {}
            Err(e) => return Err(HostError::file("create directory", path, e)),
        }
        self.set_mode(path, mode)?;
        files::sync_directory(parent)
    }

    fn set_mode(&self, path: &Path, mode: u32) -> Result<(), HostError> {
        files::refuse_link(path)?;
        let _mutation = Mutation::begin("chmod", path.display());
        rustix::fs::chmod(path, permissions(mode)).map_err(|e| HostError::file("set the mode of", path, e))
    }

    fn set_owner(&self, path: &Path, user: u32, group: u32) -> Result<(), HostError> {
        files::refuse_link(path)?;
        let _mutation = Mutation::begin("chown", path.display());
        let (user, group) = (Uid::from_raw(user), Gid::from_raw(group));
        rustix::fs::chownat(CWD, path, Some(user), Some(group), AtFlags::SYMLINK_NOFOLLOW)
            .map_err(|e| HostError::file("chown", path, e))
    }

    fn replace_link(&self, path: &Path, target: &Path) -> Result<(), HostError> {
        files::replace_link(path, target)
    }

    fn remove_file(&self, path: &Path) -> Result<bool, HostError> {
        files::remove(path)
    }

    fn remove_tree(&self, path: &Path, keep: KeepTop) -> Result<(), HostError> {
        let _mutation = Mutation::begin("remove", path.display());
        tree::remove(path, keep)
    }

    fn unmount(&self, path: &Path, flags: UnmountFlags) -> Result<(), HostError> {
        let _mutation = Mutation::begin("unmount", path.display());
        kernel::unmount(path, flags).map_err(|e| HostError::file("unmount", path, e))
    }

    fn service(&self, action: ServiceAction, service: &str) -> Result<(), HostError> {
        let manager = self.service_manager().ok_or(HostError::NoServiceManager)?;
        // `daemon-reload` takes a tenth of a second or more, so ask systemd whether it is needed. kubeadm
        // always reloads.
        if action != ServiceAction::Stop
            && let Some(reload) = manager.reload()
            && !is_loaded(self, service)
        {
            self.change(&reload)?;
        }
        self.change(&manager.action(action, service))
    }

    fn remove_cgroup(&self, name: &Path) -> Result<(), HostError> {
        let _mutation = Mutation::begin("remove-cgroup", name.display());
        cgroups::remove(name)
    }

    fn act(&self, action: Action<'_>) -> Result<(), HostError> {
        self.act_and_read(action).map(drop)
    }

    fn act_and_read(&self, action: Action<'_>) -> Result<String, HostError> {
        let invocation = action.invocation();
        let _mutation = Mutation::begin("run", invocation.line());
        let output = self.run(&invocation, action.input(), action.limit());
        RECENT_UNITS.forget();
        Ok(output?.require_success(&invocation)?.stdout)
    }

    fn append_synced(&self, path: &Path, bytes: &[u8]) -> Result<(), HostError> {
        if let Some(parent) = path.parent() {
            self.create_directories(parent, 0o700)?;
        }
        files::append(path, bytes)
    }

    fn lock(&self, path: &Path, holder: &str) -> Result<Lock, HostError> {
        if let Some(parent) = path.parent() {
            self.create_directories(parent, 0o700)?;
        }
        let fail = |e: io::Error| HostError::file("lock", path, e);
        let _mutation = Mutation::begin("lock", path.display());
        let flags = OFlags::RDWR | OFlags::CREATE | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let descriptor =
            rustix::fs::open(path, flags, Mode::from_raw_mode(0o600)).map_err(|e| fail(e.into()))?;
        match rustix::fs::flock(&descriptor, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => {}
            Err(rustix::io::Errno::WOULDBLOCK) => {
                let holder = self.read(path)?.unwrap_or_default();
                let holder = String::from_utf8_lossy(&holder).trim().to_owned();
                return Err(HostError::Locked { path: path.into(), holder });
            }
            Err(e) => return Err(fail(e.into())),
        }
        let mut file = File::from(descriptor);
        file.set_len(0).and_then(|()| file.write_all(holder.as_bytes())).map_err(fail)?;
        Ok(Lock { _file: Some(file) })
    }

    fn lock_users(&self) -> Result<Lock, HostError> {
        let _mutation = Mutation::begin("lock", users::PATH);
        users::lock(Path::new(users::PATH))
    }

    fn sleep(&self, duration: Duration) {
        std::thread::sleep(duration);
    }
}

#[cfg(test)]
mod tests;
