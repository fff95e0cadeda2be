//! Why a token command failed.

use std::path::PathBuf;

use cluster::kube::{ApiError, ConnectError};
use host::diagnostic::ExitStatus;
use host::{Code, Explain, HostError};
use thiserror::Error;

use super::access::Mode;
use crate::config::load::LoadError;
use crate::join_command::JoinCommandError;

/// Why a token command failed.
#[derive(Debug, Error)]
pub enum TokenError {
    /// The kubeconfig is malformed.
    #[error("failed to load {}kubeconfig: {reason}", match mode { Mode::Real => "admin ", Mode::DryRun => "" })]
    Kubeconfig {
        path: PathBuf,
        /// Whether this was a dry run.
        mode: Mode,
        reason: String,
        /// What is wrong with its YAML, in plain words.
        syntax: Option<String>,
    },
    #[error("failed to load {}kubeconfig: open {path}: no such file or directory", match mode { Mode::Real => "admin ", Mode::DryRun => "" })]
    NoKubeconfig {
        /// The first path that was tried.
        path: PathBuf,
        /// Whether this was a dry run.
        mode: Mode,
    },
    #[error("failed to create API client configuration from kubeconfig")]
    Connect(#[from] ConnectError),
    #[error(transparent)]
    Host(#[from] HostError),
    /// The configuration cannot be loaded.
    #[error(transparent)]
    Load(#[from] LoadError),
    #[error("the configuration contains no bootstrap token")]
    NoToken,
    /// The join command cannot be built.
    #[error("failed to get join command")]
    JoinCommand(#[from] JoinCommandError),
    /// A token with this ID exists already.
    #[error("a token with id \"{id}\" already exists")]
    Exists { id: String },
    /// The token's Secret cannot be created.
    #[error("failed to create or update bootstrap token with name {name}")]
    Create { name: String, source: ApiError },
    #[error("failed to list bootstrap tokens")]
    List(#[source] ApiError),
    #[error("failed to delete bootstrap token \"{id}\"")]
    Delete { id: String, source: ApiError },
    /// There is no such token.
    #[error("failed to delete bootstrap token \"{id}\": secrets \"bootstrap-token-{id}\" not found")]
    Absent { id: String },
}

impl Explain for TokenError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Connect(e) => e,
            Self::Host(e) => e,
            Self::Load(e) => e,
            Self::JoinCommand(e) => e,
            Self::Create { source, .. } | Self::List(source) | Self::Delete { source, .. } => source,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        match self {
            Self::Kubeconfig { .. } | Self::NoKubeconfig { .. } => Code("token.kubeconfig"),
            Self::NoToken => Code("token.none"),
            Self::Exists { .. } => Code("token.exists"),
            Self::Absent { .. } => Code("token.absent"),
            Self::Connect(_)
            | Self::Host(_)
            | Self::Load(_)
            | Self::JoinCommand(_)
            | Self::Create { .. }
            | Self::List(_)
            | Self::Delete { .. } => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::Kubeconfig { syntax: Some(syntax), .. } => Some(syntax.clone()),
            Self::Kubeconfig { .. } => {
                Some("use the administrator's kubeconfig: --kubeconfig /etc/kubernetes/admin.conf".into())
            }
            Self::NoKubeconfig { .. } => {
                Some("run the command on a control-plane node, or choose a file: --kubeconfig FILE".into())
            }
            Self::NoToken => Some("add one to bootstrapTokens of the InitConfiguration".into()),
            Self::Exists { id } => Some(format!("delete it first: kubeadm token delete {id}")),
            Self::Absent { .. } => Some("list the existing tokens: kubeadm token list".into()),
            _ => self.inner()?.help(),
        }
    }

    fn place(&self) -> Option<String> {
        match self {
            Self::Kubeconfig { path, .. } | Self::NoKubeconfig { path, .. } => {
                Some(path.display().to_string())
            }
            _ => self.inner()?.place(),
        }
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::NoToken | Self::Exists { .. } => ExitStatus::Validation,
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}
