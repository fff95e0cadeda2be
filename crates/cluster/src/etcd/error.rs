//! The errors of the etcd client.

use std::time::Duration;

use host::{Code, Explain};
use thiserror::Error;

/// A call to etcd that failed.
#[derive(Debug, Error)]
pub enum EtcdError {
    #[error("the etcd client's {what} cannot be used: {reason}")]
    Identity {
        /// The unusable item: CA, certificate or key.
        what: &'static str,
        reason: String,
    },
    #[error("the etcd endpoint {endpoint:?} is not an https URL")]
    Endpoint { endpoint: String },
    #[error("no etcd endpoint is known")]
    NoEndpoint,
    #[error("{endpoint}: {reason}")]
    Unreachable {
        endpoint: String,
        /// The innermost cause.
        reason: String,
    },
    #[error("context deadline exceeded")]
    Deadline {
        endpoint: String,
        /// The timeout that expired.
        limit: Duration,
    },
    /// The responding member considers another member down, and refuses membership changes meanwhile.
    #[error("etcdserver: unhealthy cluster")]
    MembersDown,
    /// etcd rejected the request with this message.
    #[error("{message}")]
    Refused {
        /// Such as `etcdserver: too many learner members in cluster`.
        message: String,
    },
}

impl Explain for EtcdError {
    fn code(&self) -> Code {
        Code(match self {
            Self::Identity { .. } => "etcd.identity",
            Self::Endpoint { .. } | Self::NoEndpoint => "etcd.endpoint",
            Self::Unreachable { .. } => "etcd.unreachable",
            Self::Deadline { .. } => "etcd.deadline",
            Self::MembersDown => "etcd.member-down",
            Self::Refused { .. } => "etcd.refused",
        })
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::Identity { .. } => "recreate it: kubeadm init phase certs etcd-healthcheck-client".into(),
            Self::Unreachable { .. } | Self::Deadline { .. } => {
                "check the etcd containers on all control-plane nodes: crictl ps -a --name etcd".into()
            }
            Self::MembersDown => {
                "find out which member is down: kubewright etcd status. Start it, or if its machine \
                 is gone, remove it: kubewright node remove NODE"
                    .into()
            }
            Self::Endpoint { .. } | Self::NoEndpoint | Self::Refused { .. } => return None,
        })
    }
}
