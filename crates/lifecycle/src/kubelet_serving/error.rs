//! Errors of `certs kubelet-serving`.

use cluster::artifacts::certificates::SubjectError;
use cluster::kube::{ApiError, ConnectError};
use host::diagnostic::{ExitStatus, Fault};
use host::{Code, Explain, HostError, ShellWord};
use kubeadm::actions::error::ChangeError;
use kubeadm::config::load::LoadError;
use kubeadm::config::stored_config::StoredError;
use kubeadm::observed::api_servers::advice_without_server;
use thiserror::Error;

/// Why CSRs could not be listed or approved.
#[derive(Debug, Error)]
pub enum ServingError {
    #[error(transparent)]
    Host(#[from] HostError),
    /// The kubeconfig cannot be used.
    #[error(transparent)]
    Connect(#[from] ConnectError),
    /// The API server rejected a request, or did not respond.
    #[error(transparent)]
    Api(#[from] ApiError),
    /// The cluster's configuration, which has the API servers' names, cannot be read.
    #[error(transparent)]
    Stored(#[from] StoredError),
    #[error(transparent)]
    Load(#[from] LoadError),
    /// The API servers' names in that configuration are invalid.
    #[error(transparent)]
    Subject(#[from] SubjectError),
    /// A kubelet could not be restarted.
    #[error(transparent)]
    Change(#[from] ChangeError),
    /// A kubelet configuration cannot be parsed.
    #[error("{place} is not a KubeletConfiguration")]
    Config { place: String, source: yaml::ParseError },
    /// The administrator has configured a serving certificate.
    #[error("the kubelet of this node serves with a certificate of your own, {certificate}")]
    OwnCertificate { certificate: String },
    /// An API server would reject self-signed certificates.
    #[error(
        "the API server on {node} verifies the certificates of kubelets, so `kubectl logs` would fail with self-signed ones"
    )]
    Verified { node: String },
    /// The arguments of an API server cannot be read.
    #[error(
        "it is not known whether the API server on {node} verifies the certificates of kubelets, because it has no Pod"
    )]
    NoServerPod { node: String },
    /// The mirror Pod of an API server may be outdated.
    #[error(
        "it is not known whether the API server on {node} verifies the certificates of kubelets, because its kubelet is unreachable"
    )]
    UnconfirmedPod { node: String, source: ApiError },
    #[error("there is no certificate signing request {name:?} of a kubelet for a serving certificate")]
    Absent { name: String },
    /// The API server rejected these approvals. The other CSRs were processed.
    #[error("the API server refused to approve the certificate signing requests {}", quoted(.names))]
    Refused { names: Vec<String>, source: ApiError },
    /// The certificate would let a node impersonate another node or a server.
    #[error("the certificate signing request {name:?} asks for something that its node may not have: {}", .faults.join("; "))]
    Unfit {
        name: String,
        faults: Vec<String>,
        /// The other node that has one of the requested addresses.
        holder: Option<String>,
    },
}

/// Quotes CSR names, because the requester chooses them.
fn quoted(names: &[String]) -> String {
    names.iter().map(|name| format!("{name:?}")).collect::<Vec<_>>().join(", ")
}

impl Explain for ServingError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Host(e) => e,
            Self::Connect(e) => e,
            Self::Api(e) | Self::Refused { source: e, .. } => e,
            Self::Stored(e) => e,
            Self::Load(e) => e,
            Self::Change(e) => e,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        match self {
            Self::Subject(_) => Code("endpoint.address"),
            Self::OwnCertificate { .. } => Code("certs.own-serving"),
            Self::Verified { .. } | Self::NoServerPod { .. } | Self::UnconfirmedPod { .. } => {
                Code("certs.serving-verified")
            }
            Self::Absent { .. } => Code("certs.no-request"),
            Self::Unfit { .. } => Code("certs.forged-request"),
            Self::Config { .. } => Code("change.bad-file"),
            Self::Host(_)
            | Self::Connect(_)
            | Self::Api(_)
            | Self::Stored(_)
            | Self::Load(_)
            | Self::Change(_)
            | Self::Refused { .. } => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::Subject(_) => {
                Some("correct it: kubectl --namespace kube-system edit configmap kubeadm-config".into())
            }
            Self::Config { place, .. } => Some(format!("correct {place}, and run the command again")),
            Self::OwnCertificate { .. } => Some(
                "to let the cluster sign it, remove tlsCertFile and tlsPrivateKeyFile from /var/lib/kubelet/config.yaml, or the \
                 flags --tls-cert-file and --tls-private-key-file"
                    .into(),
            ),
            Self::Verified { .. } => Some("first remove --kubelet-certificate-authority from all API servers".into()),
            Self::NoServerPod { node } => Some(advice_without_server(node)),
            Self::UnconfirmedPod { node, .. } => Some(format!(
                "start the kubelet of {node}, and let the API servers reach it. If that node is lost: kubewright node remove {}",
                ShellWord::new(node)
            )),
            Self::Absent { .. } => Some("list the requests: kubeadm certs kubelet-serving list".into()),
            Self::Unfit { holder: Some(holder), .. } => Some(format!(
                "find out which machine has the address; if it is not node {holder}, switch that one off, and free the address: \
                 kubewright node remove {}",
                ShellWord::new(holder)
            )),
            Self::Unfit { .. } => Some("find out which machine sent the request".into()),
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
            Self::Absent { .. } | Self::Config { .. } | Self::OwnCertificate { .. } => ExitStatus::Validation,
            Self::Unfit { .. } => ExitStatus::Trust,
            Self::Verified { .. } | Self::NoServerPod { .. } | Self::UnconfirmedPod { .. } => {
                ExitStatus::Unsafe
            }
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}
