//! The errors of `dev`.

use dev::cluster::ClusterError;
use dev::components::ComponentsError;
use dev::machine::{DownError, ExecError, LabError, NameError};
use host::diagnostic::ExitStatus;
use host::{Code, Explain, HostError};

use crate::commands::components;

#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the texts say it, and each wrapped error is documented where it is made")]
pub enum DevError {
    #[error(transparent)]
    Name(#[from] NameError),
    #[error(transparent)]
    Lab(#[from] LabError),
    #[error(transparent)]
    Down(#[from] DownError),
    #[error(transparent)]
    Components(#[from] ComponentsError),
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    #[error(transparent)]
    Exec(#[from] ExecError),
    /// A command ran in a machine and exited with a status other than 0.
    #[error("the command exited with status {0}")]
    Ended(i32),
    #[error("{0}")]
    Usage(String),
    #[error("{path}: {reason}")]
    Configuration { path: String, reason: String },
    /// A kubeconfig that the cluster cannot be added to.
    #[error("{path}: {reason}; nothing was changed")]
    Kubeconfig { path: String, reason: String },
    #[error(transparent)]
    Host(#[from] HostError),
}

impl Explain for DevError {
    fn inner(&self) -> Option<&dyn Explain> {
        if let Self::Host(e) = self { Some(e) } else { None }
    }

    fn code(&self) -> Code {
        match self {
            Self::Name(_) => Code("dev.name"),
            Self::Lab(_) | Self::Down(_) => Code("dev.machines"),
            Self::Components(_) => components::CODE,
            Self::Cluster(_) => Code("dev.cluster"),
            Self::Exec(_) | Self::Ended(_) => Code("dev.command"),
            Self::Usage(_) => Code("dev.usage"),
            Self::Configuration { .. } => Code("dev.configuration"),
            Self::Kubeconfig { .. } => Code("dev.kubeconfig"),
            Self::Host(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::Cluster(_) => Some(
                "run the same command again to resume, or remove the cluster: kubewright dev down".into(),
            ),
            Self::Components(e) => components::help(e),
            Self::Kubeconfig { .. } => Some(
                "save the cluster's kubeconfig in a separate file: kubewright dev kubeconfig > dev.conf"
                    .into(),
            ),
            Self::Lab(LabError::Unknown { cluster, known, .. }) if known.is_empty() => Some(format!(
                "create it: kubewright dev up {cluster}; `kubewright dev ls` lists the existing clusters"
            )),
            Self::Lab(LabError::Unknown { .. }) => {
                Some("list the existing machines: kubewright dev ls".into())
            }
            _ => self.inner()?.help(),
        }
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::Name(_) | Self::Usage(_) | Self::Configuration { .. } | Self::Kubeconfig { .. } => {
                ExitStatus::Validation
            }
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cluster_that_is_not_there_is_not_one_without_machines() {
        let check = |known: &[&str], message: &str, help: &str| {
            let known = known.iter().map(|name| (*name).to_owned()).collect();
            let unknown =
                LabError::Unknown { cluster: "dev".parse().unwrap(), machine: "cp1".parse().unwrap(), known };
            let error = DevError::from(unknown);
            assert_eq!(error.to_string(), message);
            assert!(error.help().unwrap_or_default().starts_with(help), "{:?}", error.help());
        };
        check(&[], "there is no cluster named dev", "create it: kubewright dev up dev");
        check(&["w1"], "the cluster dev has no machine named cp1; it has w1", "list the existing machines");
    }
}
