//! Notices of etcd maintenance, backup and restore.

use std::path::PathBuf;
use std::time::Duration;

use super::Notice;

#[derive(Clone, Debug, PartialEq)]
pub enum EtcdNotice {
    /// The history before this revision is being compacted.
    Compacting(i64),
    /// No member has a leader, so the snapshot may lack data that other members have.
    SnapshotWithoutMajority,
    /// This volume of the control plane is too large to be saved with the snapshot.
    NotKept(PathBuf),
    /// etcd cannot deliver a snapshot yet, and the request is retried.
    WaitingForSnapshot {
        reason: String,
        /// The timeout for the retries.
        limit: Duration,
    },
    /// A member is being restored from this snapshot.
    Restoring(PathBuf),
    /// A member's previous data was moved to this directory.
    MovedAside(PathBuf),
    /// Alarms inherited from the snapshot's cluster could not be cleared, for this reason.
    AlarmsStay(String),
    /// A new member is receiving the data from the others.
    CatchingUp,
    /// A member's defragmentation may take so long that the kubelet restarts it.
    LongPause {
        member: String,
        /// The number of bytes to rewrite.
        size: i64,
        /// How long the kubelet tolerates an unresponsive member.
        limit: Duration,
    },
    /// A member has been defragmented.
    Defragmented {
        member: String,
        /// The earlier database size in bytes.
        before: i64,
        /// The new database size in bytes.
        after: i64,
        took: Duration,
    },
}

impl From<EtcdNotice> for Notice {
    fn from(notice: EtcdNotice) -> Self {
        Self::Etcd(notice)
    }
}
