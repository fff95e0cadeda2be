//! The errors of `etcd reconcile`.

use cluster::kube::ApiError;
use host::{Code, Explain, HostError};
use kubeadm::actions::error::ChangeError;
use kubeadm::plan::RecordError;
use thiserror::Error;

use crate::encryption::EncryptionError;
use crate::endpoint::EndpointError;
use crate::etcd::snapshot::SealError;
use crate::node::NodeError;
use crate::rotation::RotationError;

/// Why a cluster and its node were not brought together.
#[derive(Debug, Error)]
pub enum ReconcileError {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    Record(#[from] RecordError),
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error(transparent)]
    Change(#[from] ChangeError),
    #[error(transparent)]
    Seal(#[from] SealError),
    #[error(transparent)]
    Encryption(#[from] EncryptionError),
    #[error(transparent)]
    Endpoint(#[from] EndpointError),
    #[error(transparent)]
    Rotation(#[from] RotationError),
    #[error(transparent)]
    Node(#[from] NodeError),
}

impl Explain for ReconcileError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Host(e) => e,
            Self::Api(e) => e,
            Self::Change(e) => e,
            Self::Seal(e) => e,
            Self::Encryption(e) => e,
            Self::Endpoint(e) => e,
            Self::Rotation(e) => e,
            Self::Node(e) => e,
            Self::Record(_) => return None,
        })
    }

    fn code(&self) -> Code {
        self.inner().map_or(Code("record.unusable"), Explain::code)
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::Encryption(EncryptionError::NotRewritten { .. }) => {
                let help = "if an admission webhook blocks the update, its Pods may not run yet. Find its configuration: kubectl get \
                            validatingwebhookconfigurations,mutatingwebhookconfigurations. Save it and remove it for now, or \
                            fix the other cause that is named above. Then run: kubewright etcd reconcile";
                Some(help.into())
            }
            _ => self.inner()?.help(),
        }
    }
}
