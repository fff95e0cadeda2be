//! Why an upgrade ended early.

use std::path::{Path, PathBuf};

use cluster::api::version::VersionError;
use cluster::artifacts::layout::ADMIN_KUBECONFIG;
use cluster::kube::ApiError;
use host::diagnostic::{ExitStatus, Fault};
use host::{Code, Explain, HostError};
use thiserror::Error;

use crate::actions::bundled::error::PrepareError;
use crate::actions::error::ChangeError;
use crate::actions::packages::error::PackageError;
use crate::config::load::LoadError;
use crate::config::selection::UnknownPhase;
use crate::config::stored_config::StoredError;
use crate::context::question::Unconfirmed;
use crate::control_plane::artifacts::error::{ArtifactError, Unrendered};
use crate::observed::self_hosted::SelfHosted;
use crate::observed::this_node::EndpointError;
use crate::plan::{RecordError, RunError};
use crate::preflight::PreflightError;

/// Why the cluster's configuration cannot be read.
#[derive(Debug, Error)]
pub enum ClusterError {
    #[error(transparent)]
    Stored(#[from] StoredError),
    /// The cluster stores no configuration.
    #[error("the ConfigMap \"kubeadm-config\" in the \"kube-system\" namespace was not found")]
    Missing,
    /// The stored configuration is invalid.
    #[error(transparent)]
    Load(#[from] LoadError),
    /// This node's Node object cannot be read.
    #[error("failed to get node registration: failed to get corresponding node")]
    Node { source: ApiError },
    /// The address of this node's API server cannot be determined.
    #[error(
        "failed to getAPIEndpoint: could not retrieve API endpoints for node {node:?} using pod annotations"
    )]
    Endpoint { node: String, source: EndpointError },
}

impl Explain for ClusterError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Stored(e) => e,
            Self::Load(e) => e,
            Self::Node { source, .. } => source,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        match self {
            Self::Missing => Code("upgrade.no-configuration"),
            Self::Endpoint { .. } => Code("upgrade.no-endpoint"),
            Self::Stored(_) | Self::Load(_) | Self::Node { .. } => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::Missing => {
                Some("upload it again: kubeadm init phase upload-config kubeadm --config FILE".into())
            }
            _ => self.inner()?.help(),
        }
    }

    fn place(&self) -> Option<String> {
        None
    }

    fn faults(&self) -> Vec<Fault> {
        Vec::new()
    }
}

/// Why an upgrade ended early.
#[derive(Debug, Error)]
pub enum UpgradeError {
    #[error(transparent)]
    Load(#[from] LoadError),
    #[error(transparent)]
    Phase(#[from] UnknownPhase),
    /// No version was given.
    #[error("missing one or more required arguments. Required arguments: [version]")]
    NoVersion,
    /// The command line has more arguments than the version.
    #[error("too many arguments. Required arguments: [version]")]
    FurtherWords,
    /// The version is malformed.
    #[error(transparent)]
    Version(#[from] VersionError),
    /// No client can be created from the kubeconfig.
    #[error("couldn't create a Kubernetes client from file {kubeconfig:?}: {reason}")]
    Client { kubeconfig: PathBuf, reason: String },
    /// The cluster's configuration cannot be read.
    #[error("{stage}")]
    Cluster {
        /// The prefix of kubeadm's message.
        stage: &'static str,
        source: ClusterError,
    },
    /// A preflight check failed.
    #[error(transparent)]
    Preflight(#[from] PreflightError),
    /// The running versions cannot be read from the API server.
    #[error("{stage}")]
    Versions {
        phase: Option<&'static str>,
        /// The prefix of kubeadm's message.
        stage: &'static str,
        source: ApiError,
    },
    /// A release label cannot be resolved.
    #[error("[upgrade/versions] FATAL: {0}")]
    Label(String),
    /// The version skew policy forbids the upgrade.
    #[error(
        "the version argument is invalid due to these fatal errors:\n\n{}\nPlease fix \
         the misalignments highlighted above and try upgrading again", list(.0)
    )]
    Unreachable(Vec<String>),
    /// The version skew policy allows the upgrade only with `--force`.
    #[error(
        "the version argument is invalid due to these errors:\n\n{}\nCan be bypassed if \
         you pass the --force flag", list(.reasons)
    )]
    Unadvisable { reasons: Vec<String> },
    /// The user did not confirm.
    #[error(transparent)]
    NotConfirmed(#[from] Unconfirmed),
    #[error("")]
    Unrendered { phase: &'static str, source: ArtifactError },
    /// The host cannot be inspected, or another run holds the lock.
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    SelfHosted(#[from] SelfHosted),
    /// A bundle cannot be used.
    #[error(transparent)]
    Bundle(#[from] PrepareError),
    /// The Kubernetes packages cannot be upgraded.
    #[error(transparent)]
    Packages(#[from] PackageError),
    /// A call to the container runtime failed.
    #[error("the container runtime does not respond")]
    Runtime(#[from] cri::Error),
    #[error(transparent)]
    Record(#[from] RecordError),
    #[error("")]
    Change { phase: &'static str, step: String, source: ChangeError },
    /// A manifest to compare does not exist.
    #[error("the manifest file {path:?} does not exist: stat {path}: no such file or directory")]
    NoManifest { path: String },
}

fn list(reasons: &[String]) -> String {
    reasons.iter().map(|reason| format!("\t- {reason}\n")).collect()
}

impl From<RunError<ChangeError>> for UpgradeError {
    fn from(error: RunError<ChangeError>) -> Self {
        match error {
            RunError::Step { step, phase, source } => Self::Change { phase, step, source },
            RunError::Record(e) => Self::Record(e),
        }
    }
}

impl From<Unrendered> for UpgradeError {
    fn from(Unrendered { phase, source }: Unrendered) -> Self {
        // Rendering is shared with `init`, so map its phase names to those of `upgrade`.
        let phase = match phase {
            "kubelet-start" => "kubelet-config",
            phase if phase.starts_with("addon/") => phase,
            _ => "control-plane",
        };
        Self::Unrendered { phase, source }
    }
}

impl Explain for UpgradeError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Load(e) => e,
            Self::Phase(e) => e,
            Self::Cluster { source, .. } => source,
            Self::Preflight(e) => e,
            Self::Versions { source, .. } => source,
            Self::Unrendered { source, .. } => source,
            Self::Host(e) => e,
            Self::SelfHosted(e) => e,
            Self::Bundle(e) => e,
            Self::Packages(e) => e,
            Self::Change { source, .. } => source,
            _ => return None,
        })
    }

    fn phase(&self) -> Option<&'static str> {
        match self {
            Self::Unreachable(_) | Self::Unadvisable { .. } | Self::NotConfirmed(_) => Some("preflight"),
            Self::Versions { phase, .. } => *phase,
            Self::Unrendered { phase, .. } | Self::Change { phase, .. } => Some(phase),
            _ => None,
        }
    }

    fn code(&self) -> Code {
        match self {
            Self::NoVersion | Self::FurtherWords => Code("upgrade.no-version"),
            Self::Version(_) | Self::Label(_) => Code("config.version"),
            Self::Client { .. } => Code("kubeconfig.unusable"),
            Self::Unreachable(_) | Self::Unadvisable { .. } => Code("upgrade.version"),
            Self::NotConfirmed(_) => Code("upgrade.not-confirmed"),
            Self::Record(_) => Code("record.unusable"),
            Self::NoManifest { .. } => Code("upgrade.no-manifest"),
            Self::Runtime(_) => Code("upgrade.failed"),
            Self::Load(_)
            | Self::Phase(_)
            | Self::Cluster { .. }
            | Self::Preflight(_)
            | Self::Versions { .. }
            | Self::Unrendered { .. }
            | Self::Host(_)
            | Self::SelfHosted(_)
            | Self::Bundle(_)
            | Self::Packages(_)
            | Self::Change { .. } => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::NoVersion => Some("`kubeadm upgrade plan` lists the available versions".into()),
            Self::FurtherWords => Some("flags take their value after =, as in --etcd-upgrade=false".into()),
            Self::Unreachable(_) | Self::Unadvisable { .. } => {
                Some("upgrade one minor version at a time: `kubeadm upgrade plan` shows the next".into())
            }
            Self::NotConfirmed(e) => Some(e.help.clone()),
            Self::Client { kubeconfig, .. } if kubeconfig == Path::new(ADMIN_KUBECONFIG) => Some(
                "run the command on a control-plane node, or choose a kubeconfig: --kubeconfig FILE".into(),
            ),
            _ => self.inner()?.help(),
        }
    }

    fn place(&self) -> Option<String> {
        match self {
            Self::Change { step, .. } => Some(format!("upgrade / {step}")),
            _ => self.inner()?.place(),
        }
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::NoVersion | Self::FurtherWords | Self::Version(_) => ExitStatus::Validation,
            Self::Unreachable(_) | Self::Unadvisable { .. } => ExitStatus::Unsafe,
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}
