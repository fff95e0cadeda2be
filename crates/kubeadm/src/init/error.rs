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
use crate::observed::etcd::member_data::MemberDataError;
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
    #[error(
        "this node belongs to a cluster whose settings cannot be read, and defaults could damage that cluster"
    )]
    SettingsUnknown,
    /// A new manifest would start etcd without its data, or on the wrong copy.
    #[error("etcd's manifest is lost, and it is not known where the member has its data")]
    MemberData(#[source] MemberDataError),
    /// A phase would make these files anew.
    #[error(
        "these files are missing, and new ones would not be the same: {}. With a new CA, all nodes and kubeconfigs stop working. With a new \
         sa.key, all tokens of service accounts do",
        .lost.join(", ")
    )]
    NewKeys { lost: Vec<String> },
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
            Self::SettingsUnknown | Self::MemberData(_) => Code("init.settings-unknown"),
            Self::NewKeys { .. } => Code("init.new-keys"),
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
            Self::SettingsUnknown | Self::MemberData(_) => {
                Some("to get lost files back as they were: kubewright doctor --fix. To decide all settings yourself, add --config FILE".into())
            }
            Self::NewKeys { .. } => {
                Some("to get the files back from a backup or another node: kubewright doctor --fix. To make new ones, add --allow-new-keys".into())
            }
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
            Self::SettingsUnknown | Self::MemberData(_) | Self::NewKeys { .. } => ExitStatus::Unsafe,
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}
