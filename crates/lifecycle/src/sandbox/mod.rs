//! The sandbox: a real etcd and API server that can reach nothing, and that nothing can reach.
//!
//! They are ordinary processes, because a kubelet ends containers that it does not know. They have network, mount and process
//! namespaces of their own, and a root directory in memory, which a cgroup limits. So their data never touches a disk, and
//! is gone with them, however they end.

#[cfg(target_os = "linux")]
mod census;
#[cfg(target_os = "linux")]
mod enclosure;
#[cfg(target_os = "linux")]
mod inside;
mod memory;
mod order;
mod ownership;
mod programs;

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use cluster::etcd::snapshot::archive::SavedFile;
use host::service::ServiceManager;
use host::{Diagnostic, Explain, HostError, KeepTop, Lock, Observe, Secret};
use kubeadm::Context;
use kubeadm::observed::manifest::Manifest;
use serde::{Deserialize, Serialize};

#[cfg(target_os = "linux")]
pub use inside::run_inside;
use order::Order;
pub(crate) use programs::ROOM as PROGRAMS_ROOM;

/// The directory, in the state directory, for programs and encrypted data.
const DIRECTORY: &str = kubeadm::situation::names::SANDBOX;
const LOCK: &str = "/run/kubewright-sandbox.lock";
/// A timer's drill must not keep new files from being tried.
const LOCK_TIMEOUT: Duration = Duration::from_secs(600);
const LOCK_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The command that calls [`run_inside`].
const INSIDE: [&str; 2] = ["etcd", "sandbox"];
const UNSHARE: [&str; 7] = ["unshare", "--net", "--mount", "--pid", "--ipc", "--fork", "--kill-child"];

/// What the sandbox has found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Verdict {
    Passed(Census),
    /// The data, a file or an argument is at fault.
    Failed(String),
    /// Nothing is known, for this reason.
    NotRun(String),
}

/// What the API server has listed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Census {
    pub nodes: u64,
    pub namespaces: u64,
    pub objects: u64,
    /// Each has been read.
    pub secrets: u64,
    /// What cannot be judged without a network.
    pub unjudged: Vec<String>,
}

impl Verdict {
    /// The name in JSON.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Passed(_) => "passed",
            Self::Failed(_) => "failed",
            Self::NotRun(_) => "not-run",
        }
    }

    pub(crate) fn failed(error: impl Explain) -> Self {
        Self::Failed(Diagnostic::of(&error).one_line())
    }

    pub(crate) fn not_run(error: impl Explain) -> Self {
        Self::NotRun(Diagnostic::of(&error).one_line())
    }

    /// Joins the two ways in which a trial ends.
    pub(crate) fn of(outcome: Result<Census, Self>) -> Self {
        outcome.map_or_else(|verdict| verdict, Self::Passed)
    }
}

/// Whatever goes wrong on the host says nothing about what is tried.
impl From<HostError> for Verdict {
    fn from(error: HostError) -> Self {
        Self::not_run(error)
    }
}

/// What is to be tried.
pub(crate) struct Trial<'a> {
    pub api_server: &'a Manifest,
    /// The manifest with etcd's arguments. Without it, etcd has its defaults.
    pub etcd: Option<&'a Manifest>,
    pub api_server_image: &'a str,
    pub etcd_image: &'a str,
    /// By their paths on the node.
    pub files: &'a [SavedFile],
    /// The host that has these files after a restore. With it, the files keep their modes and owners, the components run as the
    /// users of their manifests, and etcd uses its certificates. Without it, all belongs to root.
    pub restored: Option<&'a dyn Observe>,
    /// Without data, etcd is empty.
    pub data: Option<Data<'a>>,
}

/// An encrypted snapshot.
pub(crate) struct Data<'a> {
    pub file: &'a Path,
    /// The text of its key.
    pub key: &'a Secret<String>,
    pub size: u64,
}

/// The right to use the node's only sandbox. Its directory is removed with it.
pub(crate) struct Sandbox<'a> {
    context: Context<'a>,
    directory: PathBuf,
    _lock: Lock,
}

impl<'a> Sandbox<'a> {
    /// Removes what a killed run has left.
    pub fn open(context: Context<'a>) -> Result<Self, Verdict> {
        let host = context.host;
        if host.service_manager() != Some(ServiceManager::Systemd) {
            return Err(Verdict::NotRun("only systemd can limit the memory of the sandbox".into()));
        }
        let mut waited = Duration::ZERO;
        let lock = loop {
            match host.lock(Path::new(LOCK), &format!("a sandbox (process {})", std::process::id())) {
                Err(HostError::Locked { holder, .. }) if waited.is_zero() => {
                    context.say(format!("Waiting for {holder}."))
                }
                Err(HostError::Locked { .. }) if waited < LOCK_TIMEOUT => {}
                taken => break taken?,
            }
            host.sleep(LOCK_POLL_INTERVAL);
            waited += LOCK_POLL_INTERVAL;
        };
        let sandbox = Self { context, directory: context.state_directory.join(DIRECTORY), _lock: lock };
        sandbox.clear()?;
        host.create_directories(&sandbox.directory, 0o700)?;
        Ok(sandbox)
    }

    /// A place for a file that holds no secret in plain text.
    pub fn file(&self, name: &str) -> PathBuf {
        self.directory.join(name)
    }

    /// Fails unless the node can spare the memory for a database of this size. Returns the limit.
    pub fn memory_for(&self, size: u64) -> Result<u64, Verdict> {
        memory::limit(self.context.host, size)
    }

    /// Starts etcd and the API server, and lists every resource.
    pub async fn run(&self, trial: &Trial<'_>) -> Result<Census, Verdict> {
        let (context, root) = (self.context, self.file("root"));
        let order = Order::of(context.host, trial, &self.directory)?;
        let size = trial.data.as_ref().map_or(0, |data| data.size);
        self.memory_for(size)?;
        programs::provide(context, trial, &self.directory).await?;
        context.host.create_directories(&root, 0o700)?;
        let order = Order { memory: self.memory_for(size)?, ..order };
        context.say(format!(
            "Starting etcd and the API server in the sandbox, with at most {} MiB.",
            order.memory >> 20
        ));
        let mut census = enclose(context, &order)?;
        census.unjudged.splice(0..0, order::unjudged(trial));
        Ok(census)
    }

    fn clear(&self) -> Result<(), HostError> {
        programs::release(self.context.host, &self.directory)?;
        self.context.host.remove_tree(&self.directory, KeepTop::Remove)
    }
}

impl Drop for Sandbox<'_> {
    fn drop(&mut self) {
        // The next run tries again.
        let _ = self.clear();
    }
}

/// Runs this program in the namespaces. It ends with all its children as soon as its input is closed.
fn enclose(context: Context<'_>, order: &Order) -> Result<Census, Verdict> {
    let failed = |source| HostError::Run { program: "systemd-run".into(), source };
    let program = context
        .host
        .find_program("systemd-run")
        .ok_or_else(|| failed(std::io::ErrorKind::NotFound.into()))?;
    #[allow(clippy::disallowed_methods, reason = "its input stays open, as a sign that this process lives")]
    let mut child = Command::new(program)
        .args(["--scope", "--quiet", "--collect", "--nice=10", "--description=Kubewright's sandbox"])
        .args([format!("--property=MemoryMax={}", order.memory), "--property=MemorySwapMax=0".into()])
        .args(UNSHARE)
        .arg(format!("/proc/{}/exe", std::process::id()))
        .args(INSIDE)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(failed)?;
    let (mut input, line) = (child.stdin.take(), Secret::new(serde_json::to_vec(order).unwrap_or_default()));
    // If the program has not started, its output says why.
    let _ = input.as_mut().map(|input| input.write_all(line.expose()).and_then(|()| input.write_all(b"\n")));
    let output = child.wait_with_output().map_err(failed)?;
    drop(input);
    match serde_json::from_slice(&output.stdout) {
        Ok(Verdict::Passed(census)) => Ok(census),
        Ok(verdict) => Err(verdict),
        Err(_) => {
            let said = String::from_utf8_lossy(&output.stderr);
            let killed = format!("it was killed, probably for using more than {} MiB", order.memory >> 20);
            Err(Verdict::NotRun(format!(
                "the sandbox has ended early: {}",
                said.lines().last().unwrap_or(&killed)
            )))
        }
    }
}
