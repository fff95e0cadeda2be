//! Errors of automatic certificate renewal.

use host::diagnostic::ExitStatus;
use host::{Code, Explain, HostError};
use kubeadm::certs::CertsError;
use thiserror::Error;

use crate::etcd::CreateError;

/// Why automatic renewal did not run.
#[derive(Debug, Error)]
pub enum RenewalError {
    #[error(transparent)]
    Certs(#[from] CertsError),
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    EtcdHosts(Box<CreateError>),
    /// This is not a control-plane node. Its kubelet renews its own certificates.
    #[error("this host has no control plane whose certificates could be renewed")]
    NoControlPlane,
}

impl Explain for RenewalError {
    fn inner(&self) -> Option<&dyn Explain> {
        match self {
            Self::Certs(e) => Some(e),
            Self::Host(e) => Some(e),
            Self::EtcdHosts(e) => Some(&**e),
            Self::NoControlPlane => None,
        }
    }

    fn code(&self) -> Code {
        match self {
            Self::NoControlPlane => Code("certs.no-control-plane"),

            Self::Certs(e) => e.code(),
            Self::Host(e) => e.code(),
            Self::EtcdHosts(e) => e.code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::NoControlPlane => {
                Some("run the command on control-plane nodes; kubelets of worker nodes renew their certificates themselves".into())
            }

            _ => self.inner()?.help(),
        }
    }

    fn exit_status(&self) -> ExitStatus {
        self.inner().map_or(ExitStatus::Unsafe, Explain::exit_status)
    }
}
