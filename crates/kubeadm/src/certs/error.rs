//! Errors of the `certs` commands.

use std::path::PathBuf;
use std::time::Duration;

use cluster::api::schema::GoDuration;
use host::diagnostic::ExitStatus;
use host::{Code, Explain, HostError};
use jiff::Timestamp;
use pki::IssueError;
use thiserror::Error;

use super::stored::KubeconfigFault;
use crate::actions::error::ChangeError;
use crate::config::load::LoadError;
use crate::observed::certificates::authority::{AuthorityError, PairError};
use crate::observed::certificates::files::FileFault;
use crate::observed::self_hosted::SelfHosted;

/// Why certificates could not be inspected or renewed.
#[derive(Debug, Error)]
pub enum CertsError {
    /// The configuration could not be loaded.
    #[error(transparent)]
    Load(#[from] LoadError),
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    SelfHosted(#[from] SelfHosted),
    /// A key could not be generated, or a file could not be written.
    #[error(transparent)]
    Change(#[from] ChangeError),
    /// A CA, or a certificate that it signed, is unusable.
    #[error("Error checking external CA condition for {base_name} certificate authority")]
    Authority {
        /// The name of the CA's files, without extension.
        base_name: &'static str,
        source: AuthorityError,
    },
    /// A certificate cannot be read.
    #[error("failed to load existing certificate {base_name}")]
    Existing {
        /// The name of the certificate's file, without extension.
        base_name: String,
        source: FileFault,
    },
    /// The key of a certificate cannot be read.
    #[error("failed to load the key of certificate {name}")]
    Key { name: &'static str, source: FileFault },
    /// A kubeconfig holds no certificate that could be renewed.
    #[error(transparent)]
    Kubeconfig(#[from] KubeconfigFault),
    /// The certificate or the key of a CA cannot be read.
    #[error("failure loading {base_name} certificate authority")]
    Pair {
        /// The name of the CA's files, without extension.
        base_name: &'static str,
        source: PairError,
    },
    /// Other users could replace the files in a directory.
    #[error("{directory} is not a safe place for keys: other users can change its contents")]
    SharedDirectory { directory: PathBuf },
    #[error("the CA certificate {path} expired at {end}")]
    ExpiredAuthority { path: PathBuf, end: Timestamp },
    /// A CA is not valid yet: the clock of this host or of the host that created the CA is wrong.
    #[error("the CA certificate {path} is not valid yet: it is valid from {begin}, {} from now by the clock of this host", GoDuration::from(*ahead))]
    EarlyUse {
        path: PathBuf,
        begin: Timestamp,
        /// The time from now until `begin`.
        ahead: Duration,
    },
    #[error("Kubernetes' built-in signers do not issue the certificate {name}: {reason}")]
    NoSigner { name: &'static str, reason: &'static str },
    #[error("cannot create the certificate signing request for {name}")]
    Request { name: &'static str, source: Box<dyn std::error::Error + Send + Sync> },
    #[error("the issued certificate {name} cannot be used: {reason}")]
    Unusable { name: &'static str, reason: String },
    /// A component could not be stopped for its restart.
    #[error("{component} could not be restarted")]
    Restart { component: &'static str, source: cri::Error },
    /// This node's certificates are renewed, but etcd lacks quorum until other nodes have renewed theirs.
    #[error("etcd has no quorum yet, so these components of this node do not work yet: {}", .waiting.join(", "))]
    NoQuorum { waiting: Vec<&'static str> },
    /// A certificate has no extended key usage, so no replacement can be issued from it.
    #[error("failed to renew certificate {name}")]
    NoUsage { name: &'static str, source: IssueError },
    #[error("failed to renew certificate {name}: unable to sign certificate")]
    Issue { name: &'static str, source: IssueError },
}

impl CertsError {
    /// Whether the error concerns a single certificate, so that the others can still be renewed.
    pub(super) fn is_of_one_certificate(&self) -> bool {
        matches!(self, Self::Existing { .. } | Self::Kubeconfig(_) | Self::Authority { .. })
    }

    /// Wraps a failure to issue the certificate `name`.
    pub(super) fn issue(name: &'static str, source: IssueError) -> Self {
        match source {
            IssueError::NoUsage => Self::NoUsage { name, source },
            _ => Self::Issue { name, source },
        }
    }
}

impl Explain for CertsError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Load(e) => e,
            Self::Host(e) => e,
            Self::SelfHosted(e) => e,
            Self::Change(e) => e,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        match self {
            Self::Authority { .. } => Code("certs.authority"),
            Self::Existing { .. } => Code("certs.certificate"),
            Self::Key { .. } => Code("certs.key"),
            Self::Kubeconfig(_) => Code("certs.kubeconfig"),
            Self::Pair { .. } => Code("certs.authority-files"),
            Self::SharedDirectory { .. } => Code("certs.shared-directory"),
            Self::ExpiredAuthority { .. } => Code("certs.expired-authority"),
            Self::EarlyUse { .. } => Code("certs.clock-skew"),
            Self::NoSigner { .. } => Code("certs.no-signer"),
            Self::Request { .. } => Code("certs.request"),
            Self::Unusable { .. } => Code("certs.unfit"),
            Self::Restart { .. } => Code("certs.restart"),
            Self::NoQuorum { .. } => Code("certs.no-quorum"),
            Self::NoUsage { .. } | Self::Issue { .. } => Code("certs.not-issued"),
            Self::Load(_) | Self::Host(_) | Self::SelfHosted(_) | Self::Change(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::Authority { source, .. } => source.detail(),
            Self::Existing { source, .. } | Self::Key { source, .. } => source.detail(),
            Self::Pair { source, .. } => source.detail(),
            Self::Kubeconfig(_) => Some(
                "move the file away and recreate it: kubeadm init phase kubeconfig all --config FILE".into(),
            ),
            Self::SharedDirectory { .. } => Some(
                "use a directory that only you can write to, such as /root/k8s; check files that you received from \
                 others before you move them there"
                    .into(),
            ),
            Self::ExpiredAuthority { .. } => {
                Some("certificates signed by an expired CA are not trusted: replace the CA first".into())
            }
            Self::EarlyUse { .. } => Some(
                "check the clock of this host (timedatectl), correct it, and run the command again; if it is right, \
                 the clock of the host that created the CA was fast, and certificates signed by the CA are not \
                 trusted before that time"
                    .into(),
            ),
            Self::Restart { component, .. } => Some(format!(
                "its certificates were renewed, but it still uses the old ones; check its container (crictl ps --name \
                 {component}), then run the same command again"
            )),
            Self::NoQuorum { .. } => Some(
                "run the same command on the other control-plane nodes; when most of them have new certificates, the \
                 components start by themselves (kubewright status)"
                    .into(),
            ),
            Self::Issue { source: IssueError::KeyMismatch { .. }, .. } => Some(
                "the CA certificate and the CA key do not match: copy both files from another control-plane node or a \
                 backup"
                    .into(),
            ),
            Self::NoSigner { name, .. } => Some(format!(
                "renew it with the CA key (kubeadm certs renew {name}), or use --signer with a signer that issues it"
            )),
            Self::Unusable { .. } => {
                Some("the old certificate is still in place; have the certificate signing request signed again".into())
            }
            _ => self.inner()?.help(),
        }
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::ExpiredAuthority { .. } | Self::EarlyUse { .. } | Self::SharedDirectory { .. } => {
                ExitStatus::Trust
            }
            Self::NoQuorum { .. } => ExitStatus::Unfinished,
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}
