//! Why `init` ended early.

use host::diagnostic::ExitStatus;
use host::{Code, Explain, HostError};
use thiserror::Error;

use super::external_ca::ExternalCaError;
use crate::actions::error::ChangeError;
use crate::config::load::LoadError;
use crate::config::selection::{MissingPhases, UnknownPhase};
use crate::control_plane::artifacts::error::{ArtifactError, Unrendered};
use crate::join_command::JoinCommandError;
use crate::network::NetworkError;
use crate::plan::{RecordError, RunError};
use crate::preflight::PreflightError;

/// Why `init` ended early.
#[derive(Debug, Error)]
pub enum InitError {
    #[error(transparent)]
    Load(#[from] LoadError),
    #[error(transparent)]
    Phase(#[from] UnknownPhase),
    /// A selected phase depends on phases that are skipped.
    #[error(transparent)]
    MissingPhases(#[from] MissingPhases),
    /// The CA is external, and a file that it must sign is missing or invalid.
    #[error(transparent)]
    ExternalCa(#[from] ExternalCaError),
    #[error("")]
    Artifacts {
        /// The first phase that needs the artifact.
        phase: &'static str,
        source: ArtifactError,
    },
    /// A preflight check failed.
    #[error(transparent)]
    Preflight(#[from] PreflightError),
    /// The host cannot be inspected, or another run holds the lock.
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    Record(#[from] RecordError),
    #[error("")]
    Change { phase: &'static str, step: String, source: ChangeError },
    #[error("error decoding certificate key")]
    CertificateKey(#[from] pki::CertificateKeyError),
    #[error(transparent)]
    Randomness(#[from] pki::RandomnessError),
    #[error("can't use upload-certs with an external CA or an external front-proxy CA")]
    UploadOfExternal,
    /// An unfinished run had other settings.
    #[error("an earlier `init` on this host ({began}) did not finish, and used different settings:\n  {}", .differences.join("\n  "))]
    OtherIntent {
        began: String,
        /// One line for each field, with the earlier and the current value.
        differences: Vec<String>,
    },
    /// The requested Pod network cannot be installed.
    #[error(transparent)]
    Network(#[from] NetworkError),
    #[error("failed to print join command")]
    JoinCommand(#[from] JoinCommandError),
}

impl From<RunError<ChangeError>> for InitError {
    fn from(error: RunError<ChangeError>) -> Self {
        match error {
            RunError::Step { step, phase, source } => Self::Change { phase, step, source },
            RunError::Record(e) => Self::Record(e),
        }
    }
}

impl From<Unrendered> for InitError {
    fn from(error: Unrendered) -> Self {
        Self::Artifacts { phase: error.phase, source: error.source }
    }
}

impl Explain for InitError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Load(e) => e,
            Self::Phase(e) => e,
            Self::MissingPhases(e) => e,
            Self::ExternalCa(e) => e,
            Self::Artifacts { source, .. } => source,
            Self::Preflight(e) => e,
            Self::Host(e) => e,
            Self::Change { source, .. } => source,
            Self::JoinCommand(e) => e,
            Self::Network(e) => e,
            _ => return None,
        })
    }

    fn phase(&self) -> Option<&'static str> {
        match self {
            Self::Artifacts { phase, .. } | Self::Change { phase, .. } => Some(phase),
            _ => None,
        }
    }

    fn code(&self) -> Code {
        match self {
            Self::Record(_) => Code("record.unusable"),
            Self::CertificateKey(_) => Code("config.certificate-key"),
            Self::Randomness(_) => Code("host.randomness"),
            Self::UploadOfExternal => Code("init.upload-of-external-ca"),
            Self::OtherIntent { .. } => Code("init.other-intent"),
            Self::Load(_)
            | Self::Phase(_)
            | Self::MissingPhases(_)
            | Self::ExternalCa(_)
            | Self::Artifacts { .. }
            | Self::Preflight(_)
            | Self::Host(_)
            | Self::Change { .. }
            | Self::Network(_)
            | Self::JoinCommand(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::OtherIntent { .. } => Some(
                "run the command with the earlier settings to finish it, or `reset` this host and start over"
                    .into(),
            ),
            Self::CertificateKey(_) => Some("generate one: kubeadm certs certificate-key".into()),
            _ => self.inner()?.help(),
        }
    }

    fn place(&self) -> Option<String> {
        match self {
            Self::Change { step, .. } => Some(format!("init / {step}")),
            Self::Artifacts { phase, .. } => Some(format!("init / {phase}")),
            _ => self.inner()?.place(),
        }
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::CertificateKey(_) | Self::UploadOfExternal | Self::OtherIntent { .. } => {
                ExitStatus::Validation
            }
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}
