//! Why the Kubernetes packages of a node cannot be upgraded.

use std::path::{Path, PathBuf};

use cluster::api::version::KubernetesVersion;
use host::diagnostic::ExitStatus;
use host::{Code, Explain, HostError};
use thiserror::Error;

use super::refresh::RefreshError;

/// Why the Kubernetes packages of a node cannot be upgraded.
#[derive(Debug, Error)]
pub enum PackageError {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    Refresh(#[from] RefreshError),
    #[error("this node does not run {} from a package named kubelet", program.display())]
    NoPackage { program: &'static Path },
    #[error("the kubelet of this node was installed with {program}, and only apt and dnf are supported")]
    OtherManager { program: &'static str },
    #[error("the source of the Kubernetes packages is disabled in {}", file.display())]
    SourceDisabled {
        file: PathBuf,
        /// The edit that enables the source.
        remedy: String,
    },
    #[error("{program} has no source of the Kubernetes packages on this node")]
    NoSource {
        program: &'static str,
        /// The version of the node's kubelet.
        version: String,
    },
    #[error("no package repository of this node offers the kubelet {wanted}; {found}")]
    NotOffered {
        /// The version, or the minor version.
        wanted: String,
        /// What is offered, as a clause.
        found: String,
        /// Why the index could not be refreshed.
        source: Option<RefreshError>,
    },
    #[error("the package manager has failed")]
    Manager(#[source] HostError),
    #[error("the packages are installed, but `kubelet --version` does not report v{version}")]
    OtherKubelet { version: KubernetesVersion },
}

impl Explain for PackageError {
    fn inner(&self) -> Option<&dyn Explain> {
        match self {
            Self::Host(e) => Some(e),
            Self::Refresh(e) => Some(e),
            _ => None,
        }
    }

    fn code(&self) -> Code {
        match self {
            Self::Host(_) | Self::Refresh(_) => self.inner_code(),
            _ => Code("upgrade.packages"),
        }
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::Host(_) | Self::Refresh(_) => return self.inner()?.help(),
            Self::SourceDisabled { remedy, .. } => format!("in that file, {remedy}; then run the command again"),
            Self::NoSource { version, .. } => format!(
                "if the packages come from a mirror, copy its source from another node. Otherwise, add the source: \
                 kubewright node prepare --packages --kubernetes-version {version}"
            ),
            Self::NoPackage { .. } | Self::OtherManager { .. } => {
                "upgrade this node from a bundle: kubewright upgrade node --drain --bundle FILE".into()
            }
            Self::NotOffered { .. } => {
                "choose a version that the repository has, or make the repository of that version available. If its address does \
                 not contain the minor version, switch the node to it yourself"
                    .into()
            }
            Self::Manager(_) => "fix the cause, and run the command again".into(),
            Self::OtherKubelet { .. } => {
                "remove the other kubelet that comes first in PATH, or reinstall the package; to find it: type -a kubelet".into()
            }
        })
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::Host(e) => e.exit_status(),
            Self::Refresh(e) => e.exit_status(),
            Self::Manager(_) | Self::OtherKubelet { .. } => ExitStatus::General,
            _ => ExitStatus::Preflight,
        }
    }
}
