//! Why the Kubernetes packages of a node cannot be upgraded.

use std::path::Path;

use cluster::api::version::KubernetesVersion;
use host::diagnostic::ExitStatus;
use host::{Code, Explain, HostError};
use thiserror::Error;

/// Why the Kubernetes packages of a node cannot be upgraded.
#[derive(Debug, Error)]
pub enum PackageError {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error("this node does not run {} from a package named kubelet", program.display())]
    NoPackage { program: &'static Path },
    #[error("the kubelet of this node was installed with {program}, and only apt and dnf are supported")]
    OtherManager { program: &'static str },
    #[error("no package repository of this node offers the kubelet {wanted}; {found}")]
    NotOffered {
        /// The version, or the minor version.
        wanted: String,
        /// What is offered, as a clause.
        found: String,
        /// Why the index could not be refreshed.
        source: Option<HostError>,
    },
    #[error("the package manager has failed")]
    Manager(#[source] HostError),
    #[error("the packages are installed, but `kubelet --version` does not report v{version}")]
    OtherKubelet { version: KubernetesVersion },
}

impl Explain for PackageError {
    fn inner(&self) -> Option<&dyn Explain> {
        if let Self::Host(e) = self { Some(e) } else { None }
    }

    fn code(&self) -> Code {
        match self {
            Self::Host(_) => self.inner_code(),
            _ => Code("upgrade.packages"),
        }
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::Host(e) => return e.help(),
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
            Self::Manager(_) | Self::OtherKubelet { .. } => ExitStatus::General,
            _ => ExitStatus::Preflight,
        }
    }
}
