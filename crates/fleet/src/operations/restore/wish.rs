//! What the command line of `cluster restore` asks for.

use std::path::PathBuf;

use jiff::Timestamp;

/// What the user has said about data that is newer than the backup.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Choice {
    /// Nothing yet.
    #[default]
    Open,
    /// The cluster goes on from it.
    Recover,
    /// It is discarded, even if a majority of members works.
    Force,
}

/// What the user has said about the target of backups.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum BackupWish {
    /// Nothing: the cluster takes it over if the hosts are the original's.
    #[default]
    Open,
    /// The original is gone for good.
    TakeOver,
    /// The original lives, and keeps it.
    Practice,
}

/// What the command line asks for.
#[derive(Clone, Debug, Default)]
pub struct RestoreWish {
    /// What happens to newer data.
    pub choice: Choice,
    /// What happens to the target.
    pub backups: BackupWish,
    /// The value of `--copy`.
    pub copy: Option<String>,
    /// The SHA-256 of the file that `--copy` names, if it names one.
    pub copy_digest: Option<String>,
    /// The path of the cluster file.
    pub path: PathBuf,
    /// The command without `--copy`, `abort` and `--yes`, for advice.
    pub command: String,
    /// Whether hosts are declared gone.
    pub has_gone_hosts: bool,
    /// When the command was given.
    pub now: Timestamp,
}
