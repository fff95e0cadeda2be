//! The errors of `etcd snapshot save`.

use cluster::etcd::EtcdError;
use host::{Code, Explain, HostError};
use kubeadm::actions::etcd::take::TakeError;
use kubeadm::observed::stacked_etcd::EtcdAccessError;
use thiserror::Error;

use super::SealError;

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

    fn code(&self) -> Code {
        match self {
            Self::Randomness(_) => Code("host.randomness"),
            Self::Access(_) | Self::Etcd(_) | Self::Host(_) | Self::Take(_) | Self::Seal(_) => {
                self.inner_code()
            }
        }
    }
}
