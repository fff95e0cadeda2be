//! Why a simulation, or one of its nodes, fails.

use cluster::kube::{ApiError, ConnectError};
use host::diagnostic::ExitStatus;
use host::{Code, Explain, HostError};
use kubeadm::actions::error::ChangeError;
use kubeadm::join::JoinError;
use kubeadm::join_command::JoinCommandError;
use thiserror::Error;

/// Why a simulation, or one of its nodes, fails.
#[derive(Debug, Error)]
pub enum SimulationError {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    Kubeconfig(#[from] JoinCommandError),
    #[error(transparent)]
    Connect(#[from] ConnectError),
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error(transparent)]
    Join(#[from] JoinError),
    #[error(transparent)]
    Change(#[from] ChangeError),
    #[error("cannot generate a key or token: {0}")]
    Key(String),
    #[error("the cluster has not signed its ConfigMap cluster-info for a new token, so no node can join")]
    Unsigned,
    #[error(
        "nodes reach this cluster through a proxy on their own host, at {endpoint}, and this kubeconfig does not"
    )]
    LocalEndpoint { endpoint: String },
    #[error("the removal of the simulated nodes was interrupted")]
    Interrupted,
    #[error("the cluster has room for {room} simulated nodes, not {wanted}: {reason}")]
    NoRoom { wanted: u32, room: u64, reason: String },
    #[error("{wanted} simulated nodes need {needed} open files, and this process may have {allowed}")]
    OpenFiles { wanted: u32, needed: u64, allowed: u64 },
}

impl SimulationError {
    pub(super) fn key(error: impl ToString) -> Self {
        Self::Key(error.to_string())
    }
}

impl Explain for SimulationError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Host(e) => e,
            Self::Kubeconfig(e) => e,
            Self::Connect(e) => e,
            Self::Api(e) => e,
            Self::Join(e) => e,
            Self::Change(e) => e,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        match self {
            Self::Key(_) | Self::Unsigned | Self::LocalEndpoint { .. } | Self::Interrupted => {
                Code("dev.nodes-failed")
            }
            Self::NoRoom { .. } | Self::OpenFiles { .. } => Code("dev.nodes-no-room"),
            _ => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::Unsigned => {
                Some("check kube-controller-manager on a control-plane node: kubewright doctor".into())
            }
            Self::LocalEndpoint { .. } => Some(
                "run the command on a node of the cluster, with a copy of /etc/kubernetes/admin.conf".into(),
            ),
            Self::Interrupted => Some("remove the rest: kubewright dev nodes 0".into()),
            Self::NoRoom { wanted, .. } => Some(format!(
                "simulate fewer, or see what a cluster of this size needs: kubewright capacity --nodes {wanted}"
            )),
            Self::OpenFiles { needed, .. } => Some(format!("raise the limit as root: ulimit -n {needed}")),
            _ => self.inner()?.help(),
        }
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::NoRoom { .. } => ExitStatus::Unsafe,
            Self::OpenFiles { .. } | Self::LocalEndpoint { .. } => ExitStatus::Preflight,
            Self::Interrupted => ExitStatus::Interrupted,
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}
