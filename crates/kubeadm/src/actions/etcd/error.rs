//! Why maintenance of etcd fails or is refused.

use std::time::Duration;

use cluster::etcd::EtcdError;
use host::diagnostic::ExitStatus;
use host::{Code, Explain, HostError};
use thiserror::Error;

use crate::actions::error::ChangeError;
use crate::observed::etcd::members::GateError;
use crate::observed::stacked_etcd::EtcdAccessError;

/// Why members were not defragmented, or alarms were not disarmed.
#[derive(Debug, Error)]
pub enum CareError {
    #[error(transparent)]
    Access(#[from] EtcdAccessError),
    /// A member refused, or does not respond.
    #[error(transparent)]
    Etcd(#[from] EtcdError),
    /// Members are down, or disagree.
    #[error(transparent)]
    Gate(#[from] GateError),
    /// This host cannot be inspected, or another run holds the lock.
    #[error(transparent)]
    Host(#[from] HostError),
    /// The membership lock was not obtained, because other members keep joining or pausing.
    #[error(transparent)]
    Turn(#[from] ChangeError),
    /// The kubelet stopped a member while it was still defragmenting.
    #[error("etcd member {member} was restarted by the kubelet, because defragmenting its database took longer than {} s", .took.as_secs())]
    Ended {
        member: String,
        /// How long the member had been defragmenting.
        took: Duration,
        /// The error that the client got.
        source: EtcdError,
    },
    /// A database is still over its quota, so the next write would raise the alarm again.
    #[error("the database of etcd member {member} is still too large: {size} bytes, with a quota of {quota}")]
    Full {
        member: String,
        /// The size of the database, in bytes.
        size: i64,
        quota: i64,
    },
    /// Members have different data.
    #[error("these etcd members store different data than the others: {}", .members.join(", "))]
    Corrupt { members: Vec<String> },
}

impl Explain for CareError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Access(e) => e,
            Self::Etcd(e) => e,
            Self::Gate(e) => e,
            Self::Host(e) => e,
            Self::Turn(e) => e,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        match self {
            Self::Full { .. } => Code("etcd.no-space"),
            Self::Corrupt { .. } => Code("etcd.corrupt"),
            Self::Ended { .. } => Code("etcd.deadline"),
            Self::Access(_) | Self::Etcd(_) | Self::Gate(_) | Self::Host(_) | Self::Turn(_) => {
                self.inner_code()
            }
        }
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::Ended { .. } => "the database was not changed. The kubelet restarts a member that does not respond \
                                   for two minutes: stop the kubelet on that node (systemctl stop kubelet), run the \
                                   command again, and start the kubelet"
                .into(),
            Self::Full { .. } => "free space, then disarm the alarm:\n  kubewright etcd defrag --compact\n  \
                                  kubewright etcd alarm disarm\nIf the database is still too large, delete objects, \
                                  or raise etcd's --quota-backend-bytes"
                .into(),
            Self::Corrupt { .. } => "take a snapshot on a node that is not in this list, then reset the listed nodes \
                                     and join them again, one at a time"
                .into(),
            _ => self.inner()?.help()?,
        })
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::Ended { .. } => ExitStatus::Deadline,
            _ => self.inner().map_or(ExitStatus::Unsafe, Explain::exit_status),
        }
    }
}
