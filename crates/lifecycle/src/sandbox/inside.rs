//! The first process of the sandbox. When it ends, the kernel ends all others.

#![allow(clippy::disallowed_methods, reason = "it starts servers, in a root directory of its own")]

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::{self, Child, Command, Stdio};
use std::time::Duration;

use cluster::artifacts::static_pod::Component;
use cluster::etcd::snapshot::{SnapshotError, Source};
use cluster::kube::{Client, Connection};
use host::action::Action;
use host::{Host, HostError, Secret};
use kubeadm::Context;
use kubeadm::observed::evidence::telling;
use kubeadm::observed::pod_user::PodUser;
use pki::BackupKey;
use rustix::thread::{Gid, Uid, set_thread_gid, set_thread_groups, set_thread_uid};
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::order::{DATA, MEMBER, OWN, Order, Process};
use super::programs::{ETCDUTL, PROGRAMS};
use super::{Census, Verdict, census, enclosure, memory, ownership};
use crate::etcd::snapshot::encrypted::write_plain;

const SNAPSHOT: &str = "/sandbox/snapshot.db";
const POLL_INTERVAL: Duration = Duration::from_millis(250);
const READY_TIMEOUT: Duration = Duration::from_secs(240);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(70);
/// For everything together, so that a timer's run ends.
const TIMEOUT: Duration = Duration::from_secs(3600);

/// Reads an order from `input`, and carries it out. Ends the process as soon as `input` is closed.
pub async fn run_inside(context: Context<'_>, input: impl Read + Send + 'static) -> Verdict {
    // Anywhere else, this would mount over directories of the host.
    if process::id() != 1 {
        return Verdict::NotRun("this command is only for Kubewright itself".into());
    }
    let (mut input, mut line) = (BufReader::new(input), String::new());
    let read = input.read_line(&mut line).map(|_| Secret::new(line));
    let Some(order) = read.ok().and_then(|line| serde_json::from_str(line.expose()).ok()) else {
        return Verdict::NotRun("the sandbox has got no order".into());
    };
    std::thread::spawn(move || {
        let _ = io::copy(&mut input, &mut io::sink());
        process::exit(1);
    });
    let late = |_| {
        Err(Verdict::NotRun(format!("the sandbox has not ended within {} minutes", TIMEOUT.as_secs() / 60)))
    };
    Verdict::of(tokio::time::timeout(TIMEOUT, run(context.host, &order)).await.unwrap_or_else(late))
}

async fn run(host: &dyn Host, order: &Order) -> Result<Census, Verdict> {
    if !memory::is_limited(host, order.memory) {
        return Err(Verdict::NotRun("this kernel does not limit the memory of cgroups".into()));
    }
    // If the node runs out of memory all the same, the kernel kills the sandbox first.
    let score = "/proc/self/oom_score_adj";
    fs::write(score, "1000").map_err(|e| HostError::file("write", score, e))?;
    host.act(Action::RaiseLoopback)?;
    let root = enclosure::build(host, order)?;
    if let Some((file, key)) = &order.snapshot {
        let source = Source::open::<SnapshotError>(host, file, || Ok(BackupKey::parse(key).ok()))
            .map_err(Verdict::not_run)?;
        write_plain(host, &source, &enclosure::below(&root, Path::new(SNAPSHOT)))
            .await
            .map_err(Verdict::not_run)?;
    }
    host::local::change_root(&root)?;
    if order.snapshot.is_some() {
        restore(host).await?;
    }
    if let Some(owner) = &order.data_owner {
        ownership::give_tree(host, Path::new(DATA), owner)?;
    }
    let mut etcd = Running::start(Component::Etcd.name(), &order.etcd)?;
    let mut api_server = Running::start(Component::KubeApiServer.name(), &order.api_server)?;
    let listed = async {
        let client = client(order).await?;
        await_readiness(&client).await?;
        census::take(&client).await
    };
    let outcome = tokio::select! {
        ended = etcd.failure() => return Err(ended),
        ended = api_server.failure() => return Err(ended),
        outcome = listed => outcome,
    };
    if outcome.is_err() {
        // A request fails a moment before the end of its server can be seen.
        sleep(POLL_INTERVAL).await;
        etcd.has_ended()?;
        api_server.has_ended()?;
    }
    outcome
}

async fn restore(host: &dyn Host) -> Result<(), Verdict> {
    let member = MEMBER.iter().map(|(name, value)| format!("--{name}={value}"));
    // The hash has just been verified.
    let arguments = ["snapshot", "restore", SNAPSHOT, "--skip-hash-check"]
        .map(String::from)
        .into_iter()
        .chain(member)
        .collect();
    let mut utility = Running::start(ETCDUTL, &Process { arguments, ..Process::default() })?;
    while !utility.has_ended()? {
        sleep(POLL_INTERVAL).await;
    }
    Ok(host.remove_file(Path::new(SNAPSHOT)).map(drop)?)
}

/// The certificate is not verified: nobody else can listen here, and that of an old copy may have expired.
async fn client(order: &Order) -> Result<Client, Verdict> {
    let server = format!("https://127.0.0.1:{}", order.port);
    let kubeconfig = json!({
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{ "name": "sandbox", "cluster": { "server": server, "insecure-skip-tls-verify": true } }],
        "users": [{ "name": "sandbox", "user": { "token": order.token } }],
        "contexts": [{ "name": "sandbox", "context": { "cluster": "sandbox", "user": "sandbox" } }],
        "current-context": "sandbox",
    });
    let connection = Connection { request_timeout: REQUEST_TIMEOUT, ..Connection::default() };
    Client::from_kubeconfig(&kubeconfig.to_string(), &connection).await.map_err(Verdict::not_run)
}

async fn await_readiness(client: &Client) -> Result<(), Verdict> {
    let (deadline, seconds) = (Instant::now() + READY_TIMEOUT, READY_TIMEOUT.as_secs());
    loop {
        match client.health("/readyz").await {
            Ok((status, _)) if status.is_success() => return Ok(()),
            _ if Instant::now() < deadline => sleep(POLL_INTERVAL).await,
            Ok(_) => {
                let said = last_words(Component::KubeApiServer.name()).unwrap_or_default();
                return Err(Verdict::Failed(format!(
                    "the API server is not ready after {seconds} s: {said}"
                )));
            }
            Err(_) => {
                return Err(Verdict::NotRun(format!(
                    "the API server has not started within {seconds} s; this node may be too busy"
                )));
            }
        }
    }
}

struct Running {
    name: &'static str,
    child: Child,
}

impl Running {
    fn start(name: &'static str, process: &Process) -> Result<Self, HostError> {
        let failed = |source| HostError::Run { program: name.into(), source };
        let log = File::create(log(name)).map_err(failed)?;
        let mut command = Command::new(Path::new(OWN).join(PROGRAMS).join(name));
        command.args(&process.arguments).env_clear().envs(process.environment.iter().cloned());
        command.stdin(Stdio::null()).stdout(log.try_clone().map_err(failed)?).stderr(log);
        let child = match &process.user {
            Some(user) => spawn_as(user, &mut command),
            None => command.spawn(),
        };
        Ok(Self { name, child: child.map_err(failed)? })
    }

    /// Fails if the program has failed.
    fn has_ended(&mut self) -> Result<bool, Verdict> {
        let name = self.name;
        let Some(status) =
            self.child.try_wait().map_err(|source| HostError::Run { program: name.into(), source })?
        else {
            return Ok(false);
        };
        match status.code() {
            Some(0) => Ok(true),
            Some(_) => Err(Verdict::Failed(format!(
                "{name} has exited: {}",
                last_words(name).unwrap_or_else(|| status.to_string())
            ))),
            None => {
                Err(Verdict::NotRun(format!("{name} was killed, probably for lack of memory in the sandbox")))
            }
        }
    }

    /// Waits for the end of a server, which should not come.
    async fn failure(&mut self) -> Verdict {
        loop {
            match self.has_ended() {
                Ok(false) => sleep(POLL_INTERVAL).await,
                Ok(true) => {
                    return Verdict::Failed(format!(
                        "{} has exited: {}",
                        self.name,
                        last_words(self.name).unwrap_or_default()
                    ));
                }
                Err(verdict) => return verdict,
            }
        }
    }
}

/// A child inherits the IDs of the thread that starts it. `Command` itself cannot set supplemental groups.
fn spawn_as(user: &PodUser, command: &mut Command) -> io::Result<Child> {
    let spawn = || {
        set_thread_groups(&Vec::from_iter(user.supplemental_groups.iter().copied().map(Gid::from_raw)))?;
        set_thread_gid(Gid::from_raw(user.group))?;
        set_thread_uid(Uid::from_raw(user.user))?;
        command.spawn()
    };
    std::thread::scope(|scope| scope.spawn(spawn).join()).unwrap_or_else(|_| Err(io::ErrorKind::Other.into()))
}

fn log(name: &str) -> PathBuf {
    Path::new(OWN).join(name).with_extension("log")
}

fn last_words(name: &str) -> Option<String> {
    telling(&host::text::lossy(&fs::read(log(name)).ok()?).lines().collect::<Vec<_>>())
}
