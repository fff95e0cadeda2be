//! Why `join` ended early.

use std::path::PathBuf;

use host::diagnostic::ExitStatus;
use host::{Code, Explain, HostError};
use pki::CertificateKeyError;
use thiserror::Error;

use super::cluster_state::ClusterStateError;
use super::discovery::DiscoveryError;
use super::readiness::NotReady;
use super::windows::WindowsRefusal;
use crate::actions::error::ChangeError;
use crate::config::load::LoadError;
use crate::config::selection::UnknownPhase;
use crate::control_plane::artifacts::error::{ArtifactError, Unrendered};
use crate::plan::{RecordError, RunError};
use crate::preflight::PreflightError;

/// Why `join` ended early.
#[derive(Debug, Error)]
pub enum JoinError {
    #[error(transparent)]
    Load(#[from] LoadError),
    #[error(transparent)]
    Phase(#[from] UnknownPhase),
    /// A preflight check failed.
    #[error(transparent)]
    Preflight(#[from] PreflightError),
    /// The cluster was not found, or is not trusted.
    #[error("couldn't validate the identity of the API Server")]
    Discovery { phase: &'static str, source: DiscoveryError },
    /// The cluster's configuration cannot be read, or the node's name is taken.
    #[error("")]
    ClusterState { phase: &'static str, source: ClusterStateError },
    #[error("")]
    Artifacts(#[from] ArtifactError),
    /// The host cannot be inspected, or another run holds the lock.
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    Record(#[from] RecordError),
    #[error("{}", task(.phase))]
    Change { phase: &'static str, step: String, source: ChangeError },
    /// An earlier `join` has finished, but the cluster has no Node for this host.
    #[error("this host has joined earlier, but the cluster has no Node for it")]
    NoNode(#[source] ChangeError),
    /// The CA certificate on this host belongs to another cluster.
    #[error("{path} is not the CA certificate of the cluster that you join")]
    ForeignAuthority { path: PathBuf },
    /// An unfinished run had other settings.
    #[error("an earlier `join` on this host ({began}) did not finish, and used different settings:\n  {}", .differences.join("\n  "))]
    OtherIntent {
        began: String,
        /// One line for each field, with the earlier and the current value.
        differences: Vec<String>,
    },
    /// The cluster cannot accept another control-plane node, or this host lacks the shared certificates.
    #[error(
        "\nOne or more conditions for hosting a new control plane instance is not \
         satisfied.\n\n{0}\n\nPlease ensure that:\n* The cluster has a stable controlPlaneEndpoint address.\n* The \
         certificates that must be shared among control plane instances are provided.\n\n"
    )]
    NotReady(NotReady),
    /// The certificate key is malformed.
    #[error("error downloading certs")]
    CertificateKey(#[from] CertificateKeyError),
    /// A file of the control plane cannot be rendered.
    #[error("")]
    Unrendered { phase: &'static str, source: ArtifactError },
    /// The phase needs `admin.conf`, which does not exist.
    #[error(
        "File {path} does not exists. Please use 'kubeadm join phase control-plane-prepare' subcommands to generate it."
    )]
    NoAdminKubeconfig { path: PathBuf },
    #[error(transparent)]
    Windows(#[from] WindowsRefusal),
}

/// The text that kubeadm adds to errors of some phases.
const TASKS: [(&str, &str); 5] = [
    ("control-plane-prepare/certs", "error creating PKI assets"),
    ("control-plane-prepare/kubeconfig", "error generating kubeconfig files"),
    ("etcd-join", "error creating local etcd static pod manifest file"),
    ("control-plane-join/etcd", "error creating local etcd static pod manifest file"),
    ("control-plane-join/mark-control-plane", "error applying control-plane label and taints"),
];

fn task(phase: &str) -> &'static str {
    TASKS.iter().find(|(of, _)| *of == phase).map(|(_, task)| *task).unwrap_or_default()
}

impl From<RunError<ChangeError>> for JoinError {
    fn from(error: RunError<ChangeError>) -> Self {
        match error {
            RunError::Step { step, phase, source } => Self::Change { phase, step, source },
            RunError::Record(e) => Self::Record(e),
        }
    }
}

impl From<NotReady> for JoinError {
    /// Not derived with `#[from]`: the reason is part of the message, and must not be repeated as its source.
    fn from(reason: NotReady) -> Self {
        Self::NotReady(reason)
    }
}

impl From<Unrendered> for JoinError {
    fn from(Unrendered { phase, source }: Unrendered) -> Self {
        let phase = if phase == "kubelet-start" { phase } else { "control-plane-prepare/control-plane" };
        Self::Unrendered { phase, source }
    }
}

impl Explain for JoinError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Load(e) => e,
            Self::Phase(e) => e,
            Self::Preflight(e) => e,
            Self::Discovery { source, .. } => source,
            Self::ClusterState { source, .. } => source,
            Self::Artifacts(e) => e,
            Self::NotReady(e) => e,
            Self::Unrendered { source, .. } => source,
            Self::Host(e) => e,
            Self::Windows(e) => e,
            Self::Change { source, .. } | Self::NoNode(source) => source,
            _ => return None,
        })
    }

    fn phase(&self) -> Option<&'static str> {
        Some(match self {
            Self::Discovery { phase, .. }
            | Self::ClusterState { phase, .. }
            | Self::Change { phase, .. }
            | Self::Unrendered { phase, .. } => phase,
            Self::Artifacts(_) => "kubelet-start",
            Self::NotReady(_) => "preflight",
            Self::CertificateKey(_) => "control-plane-prepare/download-certs",
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        match self {
            Self::Record(_) => Code("record.unusable"),
            Self::ForeignAuthority { .. } => Code("join.foreign-authority"),
            Self::OtherIntent { .. } => Code("join.other-intent"),
            Self::CertificateKey(_) => Code("join.certificate-key"),
            Self::NoAdminKubeconfig { .. } => Code("join.no-admin-kubeconfig"),
            Self::Load(_)
            | Self::Phase(_)
            | Self::Preflight(_)
            | Self::Discovery { .. }
            | Self::ClusterState { .. }
            | Self::Artifacts(_)
            | Self::Host(_)
            | Self::Change { .. }
            | Self::NoNode(_)
            | Self::NotReady(_)
            | Self::Windows(_)
            | Self::Unrendered { .. } => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::ForeignAuthority { path } => Some(format!(
                "if this host no longer belongs to its earlier cluster, clean it up: kubewright reset; otherwise \
                 compare {} with the cluster's CA certificate",
                path.display()
            )),
            Self::OtherIntent { .. } => Some(
                "run the command with the earlier settings to finish it, or `reset` this host and start over"
                    .into(),
            ),
            Self::CertificateKey(_) => Some(
                "`kubeadm init phase upload-certs --upload-certs` on a control-plane node prints one".into(),
            ),
            _ => self.inner()?.help(),
        }
    }

    fn place(&self) -> Option<String> {
        match self {
            Self::Change { step, .. } => Some(format!("join / {step}")),
            _ => self.inner()?.place(),
        }
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::ForeignAuthority { .. } => ExitStatus::Trust,
            Self::OtherIntent { .. } => ExitStatus::Validation,
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}
