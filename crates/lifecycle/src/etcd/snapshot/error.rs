//! The errors of `etcd snapshot save`.

use std::path::PathBuf;

use cluster::etcd::EtcdError;
use host::{Code, Explain, HostError};
use kubeadm::actions::etcd::take::TakeError;
use kubeadm::observed::stacked_etcd::EtcdAccessError;
use thiserror::Error;

use super::{ReadError, SealError};

#[derive(Debug, Error)]
pub enum SaveError {
    #[error(transparent)]
    Access(#[from] EtcdAccessError),
    #[error(transparent)]
    Etcd(#[from] EtcdError),
    /// The snapshot cannot be written.
    #[error(transparent)]
    Host(#[from] HostError),
    /// The snapshot could not be received.
    #[error(transparent)]
    Take(#[from] TakeError),
    /// The certificates and keys cannot be encrypted.
    #[error(transparent)]
    Seal(#[from] SealError),
    #[error(transparent)]
    Randomness(#[from] pki::RandomnessError),
    /// A new key is unusable.
    #[error(transparent)]
    Key(#[from] pki::BackupKeyError),
    /// The disk returns other bytes than were written.
    #[error("a new snapshot in {directory} cannot be read back")]
    ReadBack { directory: PathBuf, source: ReadError },
}

impl Explain for SaveError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Access(e) => e,
            Self::Etcd(e) => e,
            Self::Host(e) => e,
            Self::Take(e) => e,
            Self::Seal(e) => e,
            _ => return None,
        })
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::ReadBack { .. } => {
                Some("look for errors of that disk: journalctl --dmesg --priority err".into())
            }
            _ => self.inner()?.help(),
        }
    }

    fn code(&self) -> Code {
        match self {
            Self::Randomness(_) => Code("host.randomness"),
            Self::Key(_) => Code("etcd.keys-sealed"),
            Self::ReadBack { .. } => Code("etcd.snapshot-damaged"),
            Self::Access(_) | Self::Etcd(_) | Self::Host(_) | Self::Take(_) | Self::Seal(_) => {
                self.inner_code()
            }
        }
    }
}
