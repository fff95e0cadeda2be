//! The messages that the processes of a sandbox exchange.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// What is to be run, and where.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Plan {
    /// The layers of the root file system, the uppermost first.
    pub layers: Vec<PathBuf>,
    /// A host directory that is mounted over inside the sandbox.
    pub mount_point: PathBuf,
    /// The addresses of the machine.
    pub network: Network,
    /// Files that are written before anything runs.
    pub seeds: Vec<Seed>,
    /// A shell script that runs before the commands. Its output is discarded unless it fails.
    pub prepare: String,
    /// Additional environment variables for the commands.
    pub environment: BTreeMap<String, String>,
    /// What each of the commands reads from its standard input.
    pub input: String,
    /// The commands. They run in order, even after one has failed.
    pub commands: Vec<Vec<String>>,
}

/// The network of a sandbox.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Network {
    /// 10.0.0.11 and fd00::11 on one interface, with default routes.
    #[default]
    DualStack,
    /// Without IPv6 addresses.
    Ipv4,
    /// Without IPv4 addresses.
    Ipv6,
    /// As [`Network::DualStack`], but without a default route.
    NoRoute,
    /// The network of the calling process.
    Surrounding,
}

/// A file that is written before anything runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seed {
    /// The absolute path inside the sandbox.
    pub path: String,
    pub content: String,
}

/// The result of a plan.
#[derive(Debug, Serialize, Deserialize)]
pub struct Outcome {
    /// The commands in their order.
    pub executions: Vec<Execution>,
    /// Everything that differs from the layers, sorted by path.
    pub entries: Vec<Entry>,
}

/// A command that was run.
#[derive(Debug, Serialize, Deserialize)]
pub struct Execution {
    /// The command line.
    pub command: String,
    /// The exit code, or `signal N`.
    pub status: String,
    pub stdout: String,
    pub stderr: String,
}

/// A file system entry that differs from the layers.
#[derive(Debug, Serialize, Deserialize)]
pub struct Entry {
    /// The absolute path inside the sandbox.
    pub path: String,
    pub kind: EntryKind,
    /// The permissions.
    pub mode: u32,
    /// The user ID and group ID.
    pub owner: (u32, u32),
    /// When it was last changed, in seconds since 1970.
    pub modified: i64,
    /// Whether the commands created or changed it.
    pub written: bool,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EntryKind {
    /// A file with its content.
    File(String),
    /// A directory that was created, or whose mode or owner changed.
    Directory,
    /// A symbolic link.
    Link(String),
    /// An entry of the layers that was deleted.
    Removed,
    /// A socket and the like.
    Other,
}
