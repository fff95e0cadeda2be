//! Errors of `etcd create` and `etcd upgrade`.

use std::time::Duration;

use cluster::artifacts::certificates::SubjectError;
use cluster::artifacts::static_pod::StaticPodError;
use cluster::etcd::EtcdError;
use host::diagnostic::{ExitStatus, Fault};
use host::{Code, Explain, HostError};
use kubeadm::actions::error::ChangeError;
use kubeadm::certs::CertsError;
use kubeadm::config::load::LoadError;
use kubeadm::plan::{RecordError, RunError};
use kubeadm::preflight::PreflightError;
use thiserror::Error;

/// Why an external etcd could not be created or upgraded.
#[derive(Debug, Error)]
pub enum CreateError {
    /// This host or another one cannot be changed.
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    Load(#[from] LoadError),
    #[error(
        "the configuration already has an external etcd (etcd.external), so there is no etcd cluster to create"
    )]
    External,
    #[error("the port for HTTP is already the client or peer port of etcd")]
    HttpPort,
    /// A host has no address.
    #[error(transparent)]
    Subject(#[from] SubjectError),
    #[error(transparent)]
    Manifest(#[from] StaticPodError),
    #[error(transparent)]
    Certificate(#[from] CertsError),
    /// The etcd CA or the client certificate cannot be created.
    #[error("{step} failed")]
    Change { step: String, source: ChangeError },
    #[error(transparent)]
    Record(#[from] RecordError),
    /// The etcd client cannot be created, for example because its certificates are unusable.
    #[error(transparent)]
    Etcd(#[from] EtcdError),
    /// The members cannot be upgraded to the requested version.
    #[error(transparent)]
    Unfit(#[from] PreflightError),
    /// The command does not name as many hosts as etcd has members.
    #[error("etcd has {there} members, and the command names {named}")]
    Unnamed { there: usize, named: usize },
    /// An existing member runs without the separate HTTP port.
    #[error("{url} does not respond: the existing member there runs without this port")]
    NoHttp { url: String, source: EtcdError },
    #[error("etcd did not become healthy within {} s: {missing}", limit.as_secs())]
    NoVote {
        /// The last observed state.
        missing: String,
        limit: Duration,
    },
}

impl From<RunError<ChangeError>> for CreateError {
    fn from(error: RunError<ChangeError>) -> Self {
        match error {
            RunError::Step { step, source, .. } => Self::Change { step, source },
            RunError::Record(e) => Self::Record(e),
        }
    }
}

impl Explain for CreateError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Host(e) => e,
            Self::Load(e) => e,
            Self::Certificate(e) => e,
            Self::Change { source, .. } => source,
            Self::Etcd(e) => e,
            Self::Unfit(e) => e,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        match self {
            Self::NoVote { .. } => Code("etcd.deadline"),
            Self::External
            | Self::HttpPort
            | Self::Subject(_)
            | Self::Manifest(_)
            | Self::Record(_)
            | Self::Unnamed { .. }
            | Self::NoHttp { .. } => Code("etcd.create"),
            Self::Host(_)
            | Self::Load(_)
            | Self::Certificate(_)
            | Self::Change { .. }
            | Self::Etcd(_)
            | Self::Unfit(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::NoVote { .. } => Some(
                "read the log of a member on its host: crictl logs $(crictl ps --all --name etcd --quiet | head -1); \
                 then run the command again"
                    .into(),
            ),
            Self::NoHttp { url, .. } => Some(format!(
                "healthy members are not changed. Add --listen-client-http-urls={url} to \
                 /etc/kubernetes/manifests/etcd.yaml yourself, one host at a time"
            )),
            Self::Unnamed { .. } => Some("name the hosts of all members: each one is upgraded only while all others work".into()),
            Self::External => Some("remove etcd.external from the file, or use etcd.local".into()),
            Self::HttpPort => Some("choose a port other than 2379 and 2380".into()),
            _ => self.inner()?.help(),
        }
    }

    fn place(&self) -> Option<String> {
        None
    }

    fn faults(&self) -> Vec<Fault> {
        Vec::new()
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::NoVote { .. } => ExitStatus::Deadline,
            Self::External | Self::HttpPort | Self::Subject(_) | Self::Unnamed { .. } => {
                ExitStatus::Validation
            }
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}
