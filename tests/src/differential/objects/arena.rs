//! The test process's side of a test cluster: starts it, and asks it to run a program.

use std::io::{self, BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::{Child, ChildStdin, ChildStdout};

use dev::components::ComponentSet;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::super::arms::Arms;
use super::servers::ARENA;
use crate::sandbox::{self, Namespaces, Outcome, Plan, SandboxError};

/// A failure of the test cluster.
#[derive(Debug, thiserror::Error)]
pub enum ArenaError {
    /// Its processes can't be started.
    #[error(transparent)]
    Sandbox(#[from] SandboxError),
    /// The cluster has exited or sent something unexpected. The reason is on standard error.
    #[error("the cluster of bare etcd and API server doesn't answer")]
    Silent { source: io::Error },
}

/// The settings in which test clusters differ.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    pub service_range: String,
    /// The API server's port.
    pub port: u16,
}

/// Everything that is needed to start a cluster.
#[derive(Debug, Serialize, Deserialize)]
pub struct Blueprint {
    pub settings: Settings,
    /// A host directory that is mounted over inside the namespaces, to hold the cluster's files.
    pub mount_point: PathBuf,
    pub etcd: PathBuf,
    pub kube_apiserver: PathBuf,
    pub kubectl: PathBuf,
    /// The kubeadm that creates the cluster's certificates and kubeconfigs.
    pub kubeadm: PathBuf,
}

/// Credentials for programs that run in the cluster.
#[derive(Debug, Serialize, Deserialize)]
pub struct Kubeconfigs {
    /// Has no permissions until they are granted.
    pub admin: String,
    /// Has all permissions.
    pub super_admin: String,
    /// The certificate and key of the CA that the API server trusts.
    pub authority: [String; 2],
}

/// A request to run commands against the cluster.
#[derive(Debug, Serialize, Deserialize)]
pub struct Request {
    /// The commands and their sandbox.
    pub plan: Plan,
    /// The name of a Node that is created first.
    pub node: String,
}

/// The result of a request. By the time it is sent, the cluster is back in its earlier state.
#[derive(Debug, Serialize, Deserialize)]
pub struct Answer {
    /// What the commands printed and wrote.
    pub outcome: Outcome,
    /// Objects that were created or changed, by their paths.
    pub objects: Vec<(String, Value)>,
}

/// A running cluster. Dropping this value stops it.
pub struct Arena {
    pub settings: Settings,
    pub kubeconfigs: Kubeconfigs,
    process: Child,
    requests: ChildStdin,
    answers: BufReader<ChildStdout>,
}

impl Arena {
    /// Starts a cluster, and waits until its API server is ready.
    pub fn start(arms: &Arms, set: &ComponentSet, settings: Settings) -> Result<Self, ArenaError> {
        let mut process = sandbox::helper(Namespaces::Own, ARENA)?;
        let (Some(mut requests), Some(answers)) = (process.stdin.take(), process.stdout.take()) else {
            return Err(silent("it has no pipes"));
        };
        let mut answers = BufReader::new(answers);
        let blueprint = Blueprint {
            settings: settings.clone(),
            mount_point: arms.mount_point(),
            etcd: set.etcd.clone(),
            kube_apiserver: set.kube_apiserver.clone(),
            kubectl: set.kubectl.clone(),
            kubeadm: set.kubeadm_reference.clone(),
        };
        write_line(&mut requests, &blueprint)?;
        let kubeconfigs = read_line(&mut answers)?;
        Ok(Self { settings, kubeconfigs, process, requests, answers })
    }

    /// Runs a program against the cluster.
    pub fn ask(&mut self, request: &Request) -> Result<Answer, ArenaError> {
        write_line(&mut self.requests, request)?;
        read_line(&mut self.answers)
    }
}

impl Drop for Arena {
    fn drop(&mut self) {
        // All processes of the cluster die with this one.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn silent(text: &str) -> ArenaError {
    ArenaError::Silent { source: io::Error::other(text.to_owned()) }
}

/// Writes a value as one line of JSON.
pub fn write_line(to: &mut impl Write, value: &impl Serialize) -> Result<(), ArenaError> {
    let line = serde_json::to_string(value).map_err(io::Error::from);
    let written = line.and_then(|line| writeln!(to, "{line}")).and_then(|()| to.flush());
    written.map_err(|source| ArenaError::Silent { source })
}

/// Reads a value from one line of JSON.
pub fn read_line<T: DeserializeOwned>(from: &mut impl BufRead) -> Result<T, ArenaError> {
    let mut line = String::new();
    from.read_line(&mut line).map_err(|source| ArenaError::Silent { source })?;
    serde_json::from_str(&line).map_err(|error| ArenaError::Silent { source: error.into() })
}
