//! An in-memory machine whose state the test sets.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::io;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};

use cri::{CgroupDriver, Condition, RUNTIME_READY, RuntimeConfig, Status};
use host::commands::Output;
use host::facts::{Facts, Interface, Mount, NetworkFacts, Route};
use host::probe::{Probe, ProbeError};
use host::service::{Query, ServiceManager};
use host::windows::Windows;
use host::{FileInfo, FileKind, HostError, ListenError, Observe};

use super::failing_reads::ReadCounter;
use super::fake_windows::FakeWindows;
use crate::preflight::check::Check;
use crate::preflight::ignore::IgnoredChecks;
use crate::preflight::report::Report;
use crate::preflight::run;
use crate::preflight::runtime::{Answers, RuntimeAnswers};
use crate::preflight::view::View;

/// A node of the tree of files.
#[derive(Clone, Debug)]
enum Node {
    File(Vec<u8>),
    Directory,
    Link(PathBuf),
    Unreadable(io::ErrorKind),
}

/// A machine that passes every check until something is changed.
#[derive(Clone, Debug)]
pub struct FakeHost {
    pub facts: Facts,
    pub manager: Option<ServiceManager>,
    pub programs: BTreeSet<&'static str>,
    pub mounts: Vec<(&'static str, &'static str)>,
    pub taken: BTreeSet<SocketAddr>,
    /// Unix sockets that have a listener.
    pub sockets: BTreeSet<&'static str>,
    pub routes: Vec<((IpAddr, u8), &'static str)>,
    /// The addresses of the machine's interface. If empty, any address can be bound.
    pub addresses: Vec<IpAddr>,
    pub lookup: Result<Vec<IpAddr>, &'static str>,
    /// What the network does with a probe.
    pub on_probe: fn(&Probe<'_>) -> Result<Vec<u8>, ProbeError>,
    pub free_space: u64,
    pub total_space: u64,
    pub read_only: Vec<&'static str>,
    /// `None` on Linux.
    pub windows: Option<FakeWindows>,
    pub(super) reads: ReadCounter,
    nodes: BTreeMap<PathBuf, Node>,
    /// User, group and mode of the files that are not root's with mode 0644.
    owners: BTreeMap<PathBuf, (u32, u32, u32)>,
    answers: BTreeMap<String, Output>,
}

/// A program's output.
pub fn output(success: bool, stdout: &str) -> Output {
    exited(if success { 0 } else { 3 }, stdout)
}

/// The output of a program that ended with this status.
pub fn exited(code: i32, stdout: &str) -> Output {
    let status = format!("exit status {code}");
    Output { success: code == 0, code: Some(code), status, stdout: stdout.into(), stderr: String::new() }
}

/// The responses of a healthy container runtime.
pub fn runtime() -> RuntimeAnswers {
    let ready =
        Condition { name: RUNTIME_READY.into(), holds: true, reason: String::new(), message: String::new() };
    RuntimeAnswers(Ok(Answers {
        status: Ok(Status { conditions: vec![ready], info: BTreeMap::new() }),
        config: Ok(Some(RuntimeConfig { cgroup_driver: Some(CgroupDriver::Systemd) })),
    }))
}

/// The findings of one check, as kubeadm prints them.
pub fn lines(host: &FakeHost, check: Check) -> Vec<String> {
    let runtime = runtime();
    shown(&run(&[check], &View::new(host, &runtime), &IgnoredChecks::default()))
}

/// Findings as kubeadm prints them, without indentation.
pub fn shown(report: &Report) -> Vec<String> {
    report.findings.iter().map(|finding| finding.reference_line().trim().to_owned()).collect()
}

const KERNEL_CONFIG: &str = include_str!("../preflight/system/testdata/kernel.config");

impl FakeHost {
    pub fn ready() -> Self {
        let facts = Facts {
            host_name: "vm".into(),
            kernel_release: "6.18.44".into(),
            system: "Linux".into(),
            uid: 0,
            processors: 2,
            memory: 2 << 30,
        };
        let mut host = Self {
            facts,
            manager: Some(ServiceManager::Systemd),
            programs: BTreeSet::from(["losetup", "mount", "getent", "cp", "kubelet"]),
            mounts: vec![("/sys/fs/cgroup", "cgroup2")],
            taken: BTreeSet::new(),
            sockets: BTreeSet::new(),
            routes: Vec::new(),
            addresses: Vec::new(),
            lookup: Ok(vec![[10, 1, 2, 3].into()]),
            on_probe: |_| Err(ProbeError::NotSent(io::ErrorKind::Unsupported.into())),
            free_space: 1 << 40,
            total_space: 1 << 41,
            read_only: Vec::new(),
            windows: None,
            reads: ReadCounter::default(),
            nodes: BTreeMap::new(),
            owners: BTreeMap::new(),
            answers: BTreeMap::new(),
        };
        host.file("/boot/config-6.18.44", KERNEL_CONFIG)
            .file("/proc/sys/net/ipv4/ip_forward", "1\n")
            .file("/proc/sys/net/ipv6/conf/default/forwarding", "1\n")
            .file("/proc/swaps", "Filename Type Size Used Priority\n")
            .file("/sys/fs/cgroup/cgroup.controllers", "cpuset cpu io memory hugetlb pids\n")
            .file("/sys/fs/cgroup/system.slice/cgroup.freeze", "0\n")
            .file("/etc/resolv.conf", "# local\nnameserver 10.0.0.2\n")
            .says("KubeletVersion", output(true, "Kubernetes v1.37.0\n"))
            .says("ServiceExists(\"kubelet\")", output(true, "LoadState=loaded\n"))
            .says("ServiceEnabled(\"kubelet\")", output(true, "enabled\n"))
            .says("ServiceActive(\"firewalld\")", output(false, "inactive\n"));
        host
    }

    /// Windows Server 2022 on which nothing is installed, used by an administrator.
    pub fn plain_windows() -> Self {
        let linux = Self::ready();
        let facts =
            Facts { kernel_release: "10.0.20348".into(), system: "Windows".into(), ..linux.facts.clone() };
        Self {
            facts,
            manager: None,
            programs: BTreeSet::from(["xcopy"]),
            mounts: Vec::new(),
            windows: Some(FakeWindows::default()),
            nodes: BTreeMap::new(),
            answers: BTreeMap::new(),
            ..linux
        }
    }

    /// Adds a file and its parent directories.
    pub fn file(&mut self, path: &str, content: impl AsRef<[u8]>) -> &mut Self {
        self.node(path, Node::File(content.as_ref().to_vec()))
    }

    pub fn directory(&mut self, path: &str) -> &mut Self {
        self.node(path, Node::Directory)
    }

    pub fn link(&mut self, path: &str, target: &str) -> &mut Self {
        self.node(path, Node::Link(target.into()))
    }

    /// Adds a file whose reading fails with `error`.
    pub fn unreadable(&mut self, path: &str, error: io::ErrorKind) -> &mut Self {
        self.node(path, Node::Unreadable(error))
    }

    /// Counts a read, and fails it below a directory that is unreadable.
    fn reach(&self, path: &Path) -> Result<(), HostError> {
        self.reads.count(path)?;
        path.ancestors().skip(1).try_for_each(|directory| match self.nodes.get(directory) {
            Some(Node::Unreadable(kind)) => Err(failed(path, *kind)),
            _ => Ok(()),
        })
    }

    /// Sets the owner, group and mode of a path.
    pub fn owned(&mut self, path: &str, user: u32, group: u32, mode: u32) -> &mut Self {
        self.owners.insert(path.into(), (user, group, mode));
        self
    }

    pub fn without_file(&mut self, path: &str) -> &mut Self {
        self.nodes.remove(Path::new(path));
        self
    }

    /// Sets the response to a query. `query` is the query's `Debug` output.
    pub fn says(&mut self, query: &str, answer: Output) -> &mut Self {
        self.answers.insert(query.to_owned(), answer);
        self
    }

    /// Lets systemd know a service in `/etc/systemd/system`, with further properties.
    pub fn unit(&mut self, name: &str, command: &str, properties: &str) -> &mut Self {
        let unit = format!("LoadState=loaded\nFragmentPath=/etc/systemd/system/{name}.service");
        let answer = format!("{unit}\nExecStart={{ path=- ; argv[]={command} ; pid=0 }}\n{properties}\n");
        self.says(&format!("ServiceUnit({name:?})"), output(true, &answer))
    }

    /// Marks an address as having a listener.
    pub fn listening(&mut self, address: &str) -> &mut Self {
        self.taken.insert(address.parse().unwrap());
        self
    }

    /// All paths that exist.
    pub(super) fn paths(&self) -> impl Iterator<Item = &Path> {
        self.nodes.keys().map(PathBuf::as_path)
    }

    fn node(&mut self, path: &str, node: Node) -> &mut Self {
        for parent in Path::new(path).ancestors().skip(1) {
            self.nodes.entry(parent.into()).or_insert(Node::Directory);
        }
        self.nodes.insert(path.into(), node);
        self
    }

    fn follow(&self, path: &Path) -> Option<(&Path, &Node)> {
        match self.nodes.get_key_value(path)? {
            (_, Node::Link(target)) => self.follow(target),
            (path, node) => Some((path, node)),
        }
    }
}

fn failed(path: &Path, kind: io::ErrorKind) -> HostError {
    HostError::file("read", path, kind)
}

impl Observe for FakeHost {
    fn read(&self, path: &Path) -> Result<Option<Vec<u8>>, HostError> {
        self.reach(path)?;
        match self.follow(path) {
            None => Ok(None),
            Some((_, Node::File(content))) => Ok(Some(content.clone())),
            Some((_, Node::Unreadable(kind))) => Err(failed(path, *kind)),
            Some(_) => Err(failed(path, io::ErrorKind::IsADirectory)),
        }
    }

    fn info(&self, path: &Path) -> Result<Option<FileInfo>, HostError> {
        self.reach(path)?;
        let (kind, size) = match self.nodes.get(path) {
            None => return Ok(None),
            Some(Node::Directory) => (FileKind::Directory, 0),
            Some(Node::Link(_)) => (FileKind::Link, 0),
            Some(Node::File(content)) => (FileKind::File, content.len()),
            Some(Node::Unreadable(_)) => (FileKind::File, 0),
        };
        let (uid, gid, mode) = self.owners.get(path).copied().unwrap_or((0, 0, 0o644));
        Ok(Some(FileInfo { kind, mode, uid, gid, size: size as u64 }))
    }

    fn list(&self, directory: &Path) -> Result<Option<Vec<OsString>>, HostError> {
        self.reads.count(directory)?;
        match self.follow(directory) {
            None => Ok(None),
            Some((_, Node::Directory)) => {
                let children = self.nodes.keys().filter(|path| path.parent() == Some(directory));
                Ok(Some(children.filter_map(|path| path.file_name().map(OsString::from)).collect()))
            }
            Some((_, Node::Unreadable(kind))) => Err(failed(directory, *kind)),
            Some(_) => Err(failed(directory, io::ErrorKind::NotADirectory)),
        }
    }

    fn read_link(&self, path: &Path) -> Result<PathBuf, HostError> {
        self.reads.count(path)?;
        match self.nodes.get(path) {
            Some(Node::Link(target)) => Ok(target.clone()),
            _ => Err(failed(path, io::ErrorKind::InvalidInput)),
        }
    }

    fn canonical(&self, path: &Path) -> Result<Option<PathBuf>, HostError> {
        self.reads.count(path)?;
        Ok(self.follow(path).map(|(path, _)| path.to_path_buf()))
    }

    fn find_program(&self, name: &str) -> Option<PathBuf> {
        self.programs.contains(name).then(|| Path::new("/usr/bin").join(name))
    }

    fn searches(&self, directory: &Path) -> bool {
        ["/usr/bin", "/opt/bin"].iter().any(|searched| Path::new(searched) == directory)
    }

    fn query(&self, query: Query<'_>) -> Result<Output, HostError> {
        let missing =
            |program: &str| HostError::NoProgram { program: program.into(), searched: String::new() };
        match query {
            Query::KubeletVersion if !self.programs.contains("kubelet") => Err(missing("kubelet")),
            Query::KernelConfigModule if !self.programs.contains("modprobe") => Err(missing("modprobe")),
            _ => Ok(self.answers.get(&format!("{query:?}")).cloned().unwrap_or_else(|| output(false, ""))),
        }
    }

    fn service_manager(&self) -> Option<ServiceManager> {
        self.manager
    }

    fn facts(&self) -> Result<Facts, HostError> {
        Ok(self.facts.clone())
    }

    fn as_windows(&self) -> Option<&dyn Windows> {
        Some(self.windows.as_ref()?)
    }

    fn network(&self) -> Result<NetworkFacts, HostError> {
        // IPv6 default routes need a gateway here: the kernel also lists some without one, which lead nowhere.
        let router = |(address, _): (IpAddr, u8)| {
            (address == Ipv6Addr::UNSPECIFIED).then(|| [0xfe80, 0, 0, 0, 0, 0, 0, 1].into())
        };
        let route = |(destination, interface): &((IpAddr, u8), &str)| Route {
            destination: *destination,
            gateway: router(*destination),
            interface: (*interface).into(),
        };
        let interface = Interface {
            name: "eth0".into(),
            up: true,
            loopback: false,
            point_to_point: false,
            addresses: self.addresses.iter().map(|address| (*address, 24)).collect(),
        };
        let interfaces = if self.addresses.is_empty() { Vec::new() } else { vec![interface] };
        Ok(NetworkFacts { interfaces, routes: Some(self.routes.iter().map(route).collect()) })
    }

    fn mounts(&self) -> Result<Vec<Mount>, HostError> {
        let mount = |(target, kind): &(&str, &str)| Mount {
            target: target.into(),
            kind: (*kind).into(),
            source: "none".into(),
        };
        Ok(self.mounts.iter().map(mount).collect())
    }

    fn free_space(&self, _: &Path) -> Result<u64, HostError> {
        Ok(self.free_space)
    }

    fn total_space(&self, _: &Path) -> Result<u64, HostError> {
        Ok(self.total_space)
    }

    fn is_read_only(&self, directory: &Path) -> Result<bool, HostError> {
        Ok(self.read_only.iter().any(|read_only| directory.starts_with(read_only)))
    }

    fn try_listen(&self, address: SocketAddr) -> Result<(), ListenError> {
        let clashes = |taken: &SocketAddr| {
            let overlap =
                taken.ip() == address.ip() || taken.ip().is_unspecified() || address.ip().is_unspecified();
            taken.port() == address.port() && overlap
        };
        let is_foreign = !self.addresses.is_empty()
            && !address.ip().is_unspecified()
            && !self.addresses.contains(&address.ip());
        let refused = |kind: io::ErrorKind| ListenError { address: address.to_string(), source: kind.into() };
        match self.taken.iter().any(clashes) {
            _ if is_foreign => Err(refused(io::ErrorKind::AddrNotAvailable)),
            false => Ok(()),
            true => Err(refused(io::ErrorKind::AddrInUse)),
        }
    }

    fn has_listener(&self, socket: &Path) -> bool {
        self.sockets.iter().any(|listening| Path::new(listening) == socket)
    }

    fn lock_holder(&self, _: &Path) -> Result<Option<u32>, HostError> {
        Ok(None)
    }

    fn resolve(&self, _name: &str) -> io::Result<Vec<IpAddr>> {
        self.lookup.clone().map_err(io::Error::other)
    }

    fn probe(&self, probe: &Probe<'_>) -> Result<Vec<u8>, ProbeError> {
        (self.on_probe)(probe)
    }
}
