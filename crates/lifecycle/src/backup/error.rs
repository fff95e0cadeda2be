//! The errors of backups.

use std::io::ErrorKind;
use std::path::PathBuf;

use cluster::kube::ApiError;
use host::diagnostic::ExitStatus;
use host::{Code, Explain, HostError};
use kubeadm::actions::etcd::space::SpaceError;
use kubeadm::actions::etcd::take::TakeError;
use kubeadm::context::question::Unconfirmed;
use storage::StorageError;
use thiserror::Error;

use super::{Doubt, Flaw};
use crate::etcd::restore::RestoreError;
use crate::etcd::snapshot::{SaveError, SealError};

#[derive(Debug, Error)]
pub enum BackupError {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    Storage(#[from] StorageError),
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error(transparent)]
    Save(#[from] SaveError),
    #[error(transparent)]
    Key(#[from] SealError),
    #[error(transparent)]
    Space(#[from] SpaceError),
    #[error(transparent)]
    Restore(#[from] Box<RestoreError>),
    #[error(transparent)]
    NotConfirmed(Unconfirmed),
    #[error(transparent)]
    Doubt(Doubt),
    #[error("the cluster's backups have {former}, and the given key is another one, {fingerprint}")]
    KeyNotConfirmed { former: String, fingerprint: String, source: Unconfirmed },
    #[error(
        "the backups are those of the cluster {scheduled}, but etcd now holds {found}, so it may have lost its data"
    )]
    OtherCluster { scheduled: String, found: String },
    #[error("{name} needs the key with the fingerprint {needed}, and the given key has {given}")]
    OtherKey {
        name: String,
        needed: String,
        given: String,
        /// The newest backup of that cluster that the given key may open.
        opened: Option<String>,
    },
    #[error("{name} is not known to rebuild the cluster on empty hosts: {}", flaw.reason())]
    Flawed { name: String, flaw: Flaw },
    #[error("the newest backup, {name}, cannot rebuild the cluster on empty hosts")]
    NewestUnusable { name: String, good: String },
    #[error("no local backup is taken, because it would leave {crossed}")]
    Threshold { crossed: String, shortfall: u64 },
    #[error("the disk of the local backups is not mounted at {disk}")]
    NotMounted { disk: PathBuf },
    #[error("no backup with the key of the schedule would be left")]
    LastBackup,
    #[error("the schedule has changed meanwhile")]
    Rescheduled,
    #[error("an earlier backup has not reached the target, and the restore may need it")]
    Waiting,
    #[error("{path} is damaged: {reason}")]
    Settings { path: PathBuf, reason: String },
    #[error("this node has no schedule of backups")]
    NoSchedule,
    #[error("{program} cannot be run as root again and again: {reason}")]
    Program { program: PathBuf, reason: String },
    #[error(
        "etcd has no leader, or does not say which cluster it holds; its data may be old, so no backup is made"
    )]
    NoCluster,
    #[error(
        "this node's etcd member no longer belongs to the cluster; its keys may be old, so no backup is made"
    )]
    NoMember,
    #[error("the cluster's keys or its version have changed while the snapshot was taken")]
    Changed,
    /// The copy stays on the node.
    #[error("the backup could not be sent, and waits in {file}")]
    Unsent { file: PathBuf, source: StorageError },
    #[error("{place} has accepted {name}, but the stored backup differs from what was sent")]
    Unlisted { place: String, name: String },
    #[error(
        "the backups in {place} are sent by another instance of this cluster: one of the two was restored from a backup"
    )]
    OtherOwner { place: String },
    #[error("{place} has no backup {}", name.as_deref().unwrap_or("of this cluster"))]
    NoCopy {
        place: String,
        name: Option<String>,
        /// Addresses near the target that do have backups.
        elsewhere: Vec<String>,
    },
    #[error("{place} has backups of several clusters; the newest are: {}", newest.join(", "))]
    SeveralClusters { place: String, newest: Vec<String> },
}

impl BackupError {
    /// If a disk lacks the room for a backup, how many bytes it lacks at least.
    pub(super) fn shortfall(&self) -> Option<u64> {
        match self {
            Self::Threshold { shortfall, .. } => Some(*shortfall),
            Self::Save(SaveError::Take(TakeError::Space(SpaceError::Full { free, needed, .. }))) => {
                Some(needed.saturating_sub(*free))
            }
            Self::Save(SaveError::Take(TakeError::Host(e))) => {
                matches!(e.io()?.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded).then_some(1)
            }
            _ => None,
        }
    }
}

impl Explain for BackupError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Host(e) => e,
            Self::Storage(e) | Self::Unsent { source: e, .. } => e,
            Self::Api(e) => e,
            Self::Save(e) => e,
            Self::Key(e) => e,
            Self::Space(e) => e,
            Self::Restore(e) => e.as_ref(),
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        Code(match self {
            Self::Settings { .. } | Self::NoSchedule | Self::Program { .. } => "backup.settings",
            Self::NoCluster | Self::NoMember | Self::Changed | Self::Rescheduled | Self::Waiting => {
                "backup.not-taken"
            }
            Self::KeyNotConfirmed { .. } | Self::OtherKey { .. } => "backup.other-key",
            Self::Threshold { .. } => "etcd.disk-space",
            Self::OtherCluster { .. } => "backup.other-cluster",
            Self::Flawed { .. } | Self::NewestUnusable { .. } => "backup.unusable",
            Self::Doubt(_) | Self::LastBackup => "backup.not-deleted",
            Self::NotConfirmed(_) => "etcd.not-confirmed",
            Self::Unlisted { .. } | Self::NotMounted { .. } => "backup.refused",
            Self::OtherOwner { .. } => "backup.other-owner",
            Self::NoCopy { .. } | Self::SeveralClusters { .. } => "backup.no-copy",
            Self::Host(_)
            | Self::Storage(_)
            | Self::Api(_)
            | Self::Save(_)
            | Self::Key(_)
            | Self::Space(_)
            | Self::Restore(_)
            | Self::Unsent { .. } => {
                return self.inner_code();
            }
        })
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::Settings { .. } | Self::NoSchedule => "name a target with --to, or see: kubewright etcd snapshot schedule --help".into(),
            Self::Program { .. } => "put it into a directory of root, such as /usr/local/bin".into(),
            Self::Threshold { .. } => "free space there, or name another disk: kubewright etcd snapshot schedule --directory DIRECTORY".into(),
            Self::NotMounted { .. } => "mount it. If the disk is gone for good, run `kubewright etcd snapshot schedule --directory DIRECTORY` again".into(),
            Self::Waiting => "send it first: kubewright etcd snapshot send".into(),
            Self::NoMember => "reset this node, and join it again".into(),
            Self::NoCluster => "see: kubewright etcd status".into(),
            Self::Changed | Self::Rescheduled => "run the command again; a timer does so by itself".into(),
            Self::Unlisted { .. } => "no older backup was deleted; check whether the target is full or broken".into(),
            Self::OtherOwner { .. } => "if the other instance is gone for good, run `kubewright etcd snapshot send --take-over` here, or \
                 add that flag to `schedule`. If both are to live, give this one another folder"
                .into(),
            Self::NotConfirmed(e) => e.help.clone(),
            Self::KeyNotConfirmed { source, .. } => format!(
                "use the same key on all nodes. To change it on purpose, {}; existing backups then stay, and still need the former key",
                source.help
            ),
            Self::OtherCluster { .. } => "`kubewright doctor` says how to restore the data. To keep the new cluster, add --new-cluster; \
                 the former backups stay"
                .into(),
            Self::OtherKey { opened: Some(name), .. } => format!("use that key, or name the newest backup that yours may open: {name}"),
            Self::OtherKey { .. } => "use that key. A node that has sent the backup has it in /var/lib/kubewright/backup".into(),
            Self::Flawed { .. } => "no backup was deleted. Remove the cause, and then: kubewright etcd snapshot send".into(),
            Self::NewestUnusable { good, .. } => format!("name it to use it on an existing node, or name the newest good one: {good}"),
            Self::LastBackup => "send one first: kubewright etcd snapshot send".into(),
            Self::Doubt(_) => "see: kubewright doctor".into(),
            Self::NoCopy { elsewhere, .. } if !elsewhere.is_empty() => format!("there are backups in: {}", elsewhere.join(", ")),
            Self::NoCopy { .. } => "see what is there: kubewright etcd snapshot list".into(),
            Self::SeveralClusters { .. } => "name the backup, with the folder of its cluster".into(),
            _ => return self.inner()?.help(),
        })
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::OtherOwner { .. }
            | Self::OtherCluster { .. }
            | Self::KeyNotConfirmed { .. }
            | Self::Doubt(_)
            | Self::LastBackup => ExitStatus::Unsafe,
            Self::Settings { .. }
            | Self::NoSchedule
            | Self::Program { .. }
            | Self::NoCopy { .. }
            | Self::OtherKey { .. }
            | Self::SeveralClusters { .. } => ExitStatus::Validation,
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}
