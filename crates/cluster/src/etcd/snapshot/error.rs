//! The errors of reading a snapshot.

use std::path::PathBuf;

use host::diagnostic::ExitStatus;
use host::{Code, Explain, HostError};
use pki::StreamError;
use thiserror::Error;

#[derive(Debug, Error)]
pub enum SnapshotError {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error("there is no file {path}")]
    Missing { path: PathBuf },
    #[error("{path} is not an etcd snapshot: {reason}")]
    Foreign {
        path: PathBuf,
        /// Why the file cannot be a snapshot.
        reason: &'static str,
    },
    #[error("the snapshot {path} is incomplete: it has {size} of {expected} bytes")]
    CutOff {
        path: PathBuf,
        /// The actual size in bytes.
        size: u64,
        /// The expected size in bytes.
        expected: u64,
    },
    #[error(
        "{path} is the database file of an etcd member, not a snapshot: it does not end with a SHA-256, so it cannot be verified"
    )]
    NoHash { path: PathBuf },
    #[error(
        "the snapshot {path} is damaged or was modified: its SHA-256 does not match the one stored in it"
    )]
    Altered { path: PathBuf },
    #[error("the snapshot {path} is encrypted, and no key was given")]
    Encrypted { path: PathBuf },
    #[error("the encrypted snapshot {path} cannot be decrypted")]
    Sealed { path: PathBuf, source: StreamError },
    /// The database structure is invalid, even if the hash matches.
    #[error("the database in {path} is damaged at page {page}")]
    Damaged { path: PathBuf, page: u64 },
}

impl Explain for SnapshotError {
    fn inner(&self) -> Option<&dyn Explain> {
        if let Self::Host(e) = self { Some(e) } else { None }
    }

    fn code(&self) -> Code {
        Code(match self {
            Self::Missing { .. } => "etcd.snapshot-missing",
            Self::Foreign { .. } | Self::NoHash { .. } => "etcd.snapshot-foreign",
            Self::Encrypted { .. }
            | Self::Sealed { source: StreamError::OtherKey | StreamError::Version { .. }, .. } => {
                "etcd.keys-sealed"
            }
            Self::CutOff { .. } | Self::Altered { .. } | Self::Sealed { .. } | Self::Damaged { .. } => {
                "etcd.snapshot-damaged"
            }
            Self::Host(_) => return self.inner_code(),
        })
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::Foreign { .. } => "save one: kubewright etcd snapshot save FILE".into(),
            Self::NoHash { .. } => {
                "if etcd is still running, save a snapshot: kubewright etcd snapshot save FILE".into()
            }
            Self::Encrypted { .. } => "add the key with which it was saved: --key-file FILE".into(),
            Self::Sealed { source: StreamError::OtherKey, .. } => {
                "use the key with which it was saved: --key-file FILE. If that is the right one, copy the snapshot again \
                 from its original location"
                    .into()
            }
            Self::Sealed { source: StreamError::Version { .. }, .. } => {
                "use the release of Kubewright that saved it, or a newer one".into()
            }
            Self::CutOff { .. } | Self::Altered { .. } | Self::Damaged { .. } | Self::Sealed { .. } => {
                "use another snapshot, or copy this one again from its original location".into()
            }
            _ => self.inner()?.help()?,
        })
    }

    fn exit_status(&self) -> ExitStatus {
        self.inner().map_or(ExitStatus::Validation, Explain::exit_status)
    }
}
