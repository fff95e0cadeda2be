//! The errors of backups.

use std::path::PathBuf;

use host::diagnostic::ExitStatus;
use host::{Code, Explain, HostError};
use kubeadm::actions::etcd::space::SpaceError;
use storage::StorageError;
use thiserror::Error;

use crate::etcd::snapshot::{ReadError, SaveError, SealError};

#[derive(Debug, Error)]
pub enum BackupError {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    Storage(#[from] StorageError),
    #[error(transparent)]
    Save(#[from] SaveError),
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error(transparent)]
    Key(#[from] SealError),
    #[error(transparent)]
    Space(#[from] SpaceError),
    #[error("{path} is damaged: {reason}")]
    Settings { path: PathBuf, reason: String },
    #[error("this node sends no backups")]
    NoSchedule,
    #[error("{program} cannot be run as root again and again: {reason}")]
    Program { program: PathBuf, reason: String },
    #[error(
        "etcd has no leader, or does not say which cluster it holds; its data may be old, so no copy is made"
    )]
    NoCluster,
    #[error(
        "this node's etcd member no longer belongs to the cluster; its keys may be old, so no copy is made"
    )]
    NoMember,
    #[error("the cluster's keys or its version have changed while the snapshot was taken")]
    Changed,
    /// The copy stays on the node.
    #[error("the copy could not be sent, and waits in {file}")]
    Unsent { file: PathBuf, source: StorageError },
    #[error("{place} has accepted {name}, but does not list it with its size")]
    Unlisted { place: String, name: String },
    #[error(
        "the copies in {place} are sent by another instance of this cluster: one of the two was restored from a backup"
    )]
    OtherOwner { place: String },
    #[error("{place} has no copy {}", name.as_deref().unwrap_or("of this cluster"))]
    NoCopy { place: String, name: Option<String> },
    #[error("{place} has copies of several clusters; the newest are: {}", newest.join(", "))]
    SeveralClusters { place: String, newest: Vec<String> },
}

impl Explain for BackupError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Host(e) => e,
            Self::Storage(e) | Self::Unsent { source: e, .. } => e,
            Self::Save(e) => e,
            Self::Read(e) => e,
            Self::Key(e) => e,
            Self::Space(e) => e,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        Code(match self {
            Self::Settings { .. } | Self::NoSchedule | Self::Program { .. } => "backup.settings",
            Self::NoCluster | Self::NoMember | Self::Changed => "backup.not-taken",
            Self::Unlisted { .. } => "backup.refused",
            Self::OtherOwner { .. } => "backup.other-owner",
            Self::NoCopy { .. } | Self::SeveralClusters { .. } => "backup.no-copy",
            Self::Host(_)
            | Self::Storage(_)
            | Self::Save(_)
            | Self::Read(_)
            | Self::Key(_)
            | Self::Space(_)
            | Self::Unsent { .. } => {
                return self.inner_code();
            }
        })
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::Settings { .. } | Self::NoSchedule => "name a target with --to, or see: kubewright etcd snapshot schedule --help".into(),
            Self::Program { .. } => "put it into a directory of root, such as /usr/local/bin".into(),
            Self::NoMember => "reset this node, and join it again".into(),
            Self::NoCluster => "see: kubewright etcd status".into(),
            Self::Changed => "run the command again; a timer does so by itself".into(),
            Self::Unlisted { .. } => "no older copy was deleted; check whether the target is full".into(),
            Self::OtherOwner { .. } => "if the other instance is gone for good, run `kubewright etcd snapshot send --take-over` here, or \
                 add that flag to `schedule`. If both are to live, give this one another folder"
                .into(),
            Self::NoCopy { .. } => "see what is there: kubewright etcd snapshot list".into(),
            Self::SeveralClusters { .. } => "name the copy, with the folder of its cluster".into(),
            _ => return self.inner()?.help(),
        })
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::OtherOwner { .. } => ExitStatus::Unsafe,
            Self::Settings { .. }
            | Self::NoSchedule
            | Self::Program { .. }
            | Self::NoCopy { .. }
            | Self::SeveralClusters { .. } => ExitStatus::Validation,
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}
