//! A machine in memory whose changes take effect, and can fail. Unlike a dry run, it moves directories and runs services.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use cluster::artifacts::static_pod::Component;
use host::action::Action;
use host::commands::Output;
use host::facts::{Facts, Mount, NetworkFacts};
use host::files::{FileSpec, PartialFile};
use host::service::{Query, ServiceAction, ServiceManager};
use host::{FileInfo, FileKind, Host, HostError, KeepTop, ListenError, Lock, Observe, UnmountFlags};
use kubeadm::testbed::fake_host::{FakeHost, output};

/// A change of a command that fails.
pub(super) struct Breakdown {
    /// The number of changes that succeed before it.
    number: usize,
    /// Whether all later changes fail too, which leaves what a killed command would.
    is_kill: bool,
    /// The changes that the command has asked for so far, such as `write /etc/hosts`.
    changes: Vec<String>,
}

impl Breakdown {
    pub fn at(number: usize, is_kill: bool) -> Self {
        Self { number, is_kill, changes: Vec::new() }
    }

    /// The change that has failed; `None` if the command has ended before it.
    pub fn failed_change(&self) -> Option<&str> {
        self.changes.get(self.number).map(String::as_str)
    }

    /// Whether the command has changed anything after the failure, for example to clean up.
    pub fn has_later_changes(&self) -> bool {
        self.changes.len() > self.number + 1
    }
}

pub struct Machine {
    state: Mutex<MachineState>,
    pub(super) breakdown: Mutex<Option<Breakdown>>,
}

#[derive(Clone)]
pub struct MachineState {
    pub files: FakeHost,
    /// The services and components that run.
    pub processes: BTreeSet<String>,
}

impl Machine {
    /// A machine on which the kubelet runs.
    pub(super) fn new(files: FakeHost) -> Self {
        let state = Mutex::new(MachineState { files, processes: BTreeSet::new() });
        let this = Self { state, breakdown: Mutex::default() };
        this.service(ServiceAction::Start, "kubelet").unwrap();
        this
    }

    pub fn state(&self) -> MutexGuard<'_, MachineState> {
        self.state.lock().unwrap()
    }

    pub fn runs(&self, process: &str) -> bool {
        self.state().processes.contains(process)
    }

    pub fn content(&self, path: impl AsRef<Path>) -> Option<Vec<u8>> {
        self.read(path.as_ref()).unwrap()
    }

    /// The files below a directory, each with its mode and content.
    pub fn files_below(&self, directory: &str) -> BTreeMap<PathBuf, (u32, Vec<u8>)> {
        let files = self.tree(directory.as_ref()).into_iter().filter(|(_, info)| info.kind == FileKind::File);
        files.map(|(path, info)| (path.clone(), (info.mode, self.content(path).unwrap()))).collect()
    }

    /// Counts a change, and fails if the breakdown hits it.
    pub(super) fn change(&self, action: &str) -> Result<(), HostError> {
        let mut breakdown = self.breakdown.lock().unwrap();
        let Some(Breakdown { number, is_kill, changes }) = &mut *breakdown else { return Ok(()) };
        let fails = changes.len() == *number || (*is_kill && changes.len() > *number);
        changes.push(action.into());
        if !fails {
            return Ok(());
        }
        Err(HostError::System {
            action: action.into(),
            source: io::Error::other("the machine has broken down"),
        })
    }

    /// A path and all below it, parents first.
    fn tree(&self, path: &Path) -> Vec<(PathBuf, FileInfo)> {
        let Some(info) = self.info(path).unwrap() else { return Vec::new() };
        let names = if info.kind == FileKind::Directory { self.list(path).unwrap() } else { None };
        let below = names.into_iter().flatten().flat_map(|name| self.tree(&path.join(name)));
        [(path.into(), info)].into_iter().chain(below).collect()
    }

    fn require_directory_of(&self, path: &Path) -> Result<(), HostError> {
        let directory = self.info(path.parent().unwrap())?;
        directory.map(drop).ok_or_else(|| HostError::file("write", path, ErrorKind::NotFound))
    }

    fn move_tree(&self, from: &Path, to: &Path) -> Result<(), HostError> {
        self.change(&format!("rename {}", from.display()))?;
        self.require_directory_of(to)?;
        self.info(from)?.ok_or_else(|| HostError::file("rename", from, ErrorKind::NotFound))?;
        let is_etcd_data = [from, to].contains(&Path::new("/var/lib/etcd/member"));
        assert!(
            !(is_etcd_data && self.runs(Component::Etcd.name())),
            "the data is moved while etcd writes to it"
        );
        for (path, info) in self.tree(from) {
            let target = text(&path).replacen(text(from), text(to), 1);
            let content = (info.kind == FileKind::File).then(|| self.content(&path).unwrap());
            let files = &mut self.state().files;
            match content {
                Some(content) => files.file(&target, content),
                None => files.directory(&target),
            };
            files.owned(&target, info.uid, info.gid, info.mode).without_file(text(&path));
        }
        Ok(())
    }

    fn edit_info(&self, path: &Path, edit: impl FnOnce(&mut FileInfo)) -> Result<(), HostError> {
        self.change(&format!("change the permissions of {}", path.display()))?;
        let mut info =
            self.info(path)?.ok_or_else(|| HostError::file("change", path, ErrorKind::NotFound))?;
        edit(&mut info);
        self.state().files.owned(text(path), info.uid, info.gid, info.mode);
        Ok(())
    }
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

fn unsupported(action: &str) -> HostError {
    HostError::System { action: action.into(), source: ErrorKind::Unsupported.into() }
}

/// Defines methods that ask the [`FakeHost`].
macro_rules! ask_files {
    ($(fn $name:ident($($argument:ident: $type:ty),*) -> $result:ty;)*) => {
        $(fn $name(&self, $($argument: $type),*) -> $result {
            self.state().files.$name($($argument),*)
        })*
    };
}

impl Observe for Machine {
    fn read_part(&self, path: &Path, offset: u64, length: usize) -> Result<Vec<u8>, HostError> {
        let content = self.read(path)?.unwrap_or_default();
        let rest = content.get(usize::try_from(offset).unwrap()..).unwrap_or_default();
        Ok(rest[..length.min(rest.len())].to_vec())
    }

    fn query(&self, query: Query<'_>) -> Result<Output, HostError> {
        match query {
            Query::ServiceActive(service) if self.runs(service) => Ok(output(true, "active\n")),
            Query::ServiceActive(_) => Ok(output(false, "inactive\n")),
            _ => self.state().files.query(query),
        }
    }

    ask_files! {
        fn read(path: &Path) -> Result<Option<Vec<u8>>, HostError>;
        fn info(path: &Path) -> Result<Option<FileInfo>, HostError>;
        fn list(directory: &Path) -> Result<Option<Vec<OsString>>, HostError>;
        fn read_link(path: &Path) -> Result<PathBuf, HostError>;
        fn canonical(path: &Path) -> Result<Option<PathBuf>, HostError>;
        fn find_program(name: &str) -> Option<PathBuf>;
        fn searches(directory: &Path) -> bool;
        fn service_manager() -> Option<ServiceManager>;
        fn facts() -> Result<Facts, HostError>;
        fn network() -> Result<NetworkFacts, HostError>;
        fn mounts() -> Result<Vec<Mount>, HostError>;
        fn free_space(directory: &Path) -> Result<u64, HostError>;
        fn total_space(directory: &Path) -> Result<u64, HostError>;
        fn is_read_only(directory: &Path) -> Result<bool, HostError>;
        fn try_listen(address: SocketAddr) -> Result<(), ListenError>;
        fn has_listener(socket: &Path) -> bool;
        fn lock_holder(path: &Path) -> Result<Option<u32>, HostError>;
        fn resolve(name: &str) -> io::Result<Vec<IpAddr>>;
    }
}

/// A call that finds nothing to do is not counted as a change.
impl Host for Machine {
    fn write_files(&self, files: &[FileSpec<'_>]) -> Result<(), HostError> {
        for file in files {
            self.change(&format!("write {}", file.path.display()))?;
            self.require_directory_of(file.path)?;
        }
        for file in files {
            let (path, (user, group)) = (text(file.path), file.owner.unwrap_or_default());
            self.state().files.file(path, file.content).owned(path, user, group, file.mode);
        }
        Ok(())
    }

    fn replace_file(&self, from: &Path, to: &Path) -> Result<(), HostError> {
        self.move_tree(from, to)
    }

    fn begin_file<'a>(&'a self, _: &Path, _: u32) -> Result<Box<dyn PartialFile + 'a>, HostError> {
        Err(unsupported("write a file in parts"))
    }

    fn rename(&self, from: &Path, to: &Path) -> Result<(), HostError> {
        match self.info(to)? {
            Some(_) => Err(HostError::file("rename", to, ErrorKind::AlreadyExists)),
            None => self.move_tree(from, to),
        }
    }

    fn create_directories(&self, path: &Path, mode: u32) -> Result<(), HostError> {
        if self.info(path)?.is_none() {
            self.change(&format!("create {}", path.display()))?;
            self.state().files.directory(text(path)).owned(text(path), 0, 0, mode);
        }
        Ok(())
    }

    fn set_mode(&self, path: &Path, mode: u32) -> Result<(), HostError> {
        self.edit_info(path, |info| info.mode = mode)
    }

    fn set_owner(&self, path: &Path, user: u32, group: u32) -> Result<(), HostError> {
        self.edit_info(path, |info| (info.uid, info.gid) = (user, group))
    }

    fn replace_link(&self, path: &Path, target: &Path) -> Result<(), HostError> {
        self.change(&format!("link {}", path.display()))?;
        self.state().files.link(text(path), text(target));
        Ok(())
    }

    fn remove_file(&self, path: &Path) -> Result<bool, HostError> {
        let exists = self.info(path)?.is_some();
        self.remove_tree(path, KeepTop::Remove).map(|()| exists)
    }

    fn remove_tree(&self, path: &Path, keep: KeepTop) -> Result<(), HostError> {
        let removed = Vec::from_iter(self.tree(path).into_iter().skip(usize::from(keep == KeepTop::Keep)));
        if !removed.is_empty() {
            self.change(&format!("remove {}", path.display()))?;
        }
        for (path, _) in removed {
            self.state().files.without_file(text(&path));
        }
        Ok(())
    }

    fn unmount(&self, _: &Path, _: UnmountFlags) -> Result<(), HostError> {
        Err(unsupported("unmount"))
    }

    /// A kubelet that starts also starts the static Pods. They keep running when it stops.
    fn service(&self, action: ServiceAction, service: &str) -> Result<(), HostError> {
        self.change(&format!("{action:?} {service}").to_lowercase())?;
        if action == ServiceAction::Stop {
            self.state().processes.remove(service);
            return Ok(());
        }
        let is_started =
            |component: &Component| service == "kubelet" && self.exists(component.manifest().as_ref());
        let started = Vec::from_iter(Component::ALL.into_iter().filter(is_started).map(Component::name));
        self.state().processes.extend(started.into_iter().chain([service]).map(String::from));
        Ok(())
    }

    fn remove_cgroup(&self, _: &Path) -> Result<(), HostError> {
        Err(unsupported("remove a cgroup"))
    }

    fn act(&self, action: Action<'_>) -> Result<(), HostError> {
        let set_at_boot = |service: &str, state: &str| {
            self.change(&format!("make {service} {state}"))?;
            let answer = output(state == "enabled", state);
            self.state().files.says(&format!("{:?}", Query::ServiceEnabled(service)), answer);
            Ok(())
        };
        match action {
            Action::Enable(service) => set_at_boot(service, "enabled"),
            Action::Disable(service) => set_at_boot(service, "disabled"),
            Action::SetParameter { name, value } => {
                let path = format!("/proc/sys/{}", name.replace('.', "/"));
                self.write_file(&FileSpec::new(path.as_ref(), 0o644, format!("{value}\n").as_bytes()))
            }
            _ => Err(unsupported("run a program")),
        }
    }

    fn append_synced(&self, path: &Path, bytes: &[u8]) -> Result<(), HostError> {
        self.create_directories(path.parent().unwrap(), 0o700)?;
        let content = [&self.read(path)?.unwrap_or_default(), bytes].concat();
        self.write_file(&FileSpec::new(path, 0o600, &content))
    }

    fn lock(&self, _: &Path, _: &str) -> Result<Lock, HostError> {
        self.change("take a lock").map(|()| Lock::none())
    }

    fn lock_users(&self) -> Result<Lock, HostError> {
        Ok(Lock::none())
    }

    fn sleep(&self, _: Duration) {}
}
