//! The errors of a patch.

use std::path::PathBuf;

use host::diagnostic::ExitStatus;
use host::{Code, Explain, HostError};
use kubeadm::actions::error::ChangeError;
use kubeadm::actions::packages::refresh::RefreshError;
use thiserror::Error;

use crate::node::NodeError;

#[derive(Debug, Error)]
pub enum PatchError {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    Node(#[from] NodeError),
    #[error(transparent)]
    Change(#[from] ChangeError),
    #[error(transparent)]
    Refresh(RefreshError),
    #[error("this host has neither apt nor dnf")]
    NoManager,
    #[error("{holder} holds {path}, so no package can be changed")]
    PackagesLocked { path: PathBuf, holder: String },
    #[error("apt has no sources, so it is not known which updates exist")]
    NoSources,
    #[error("a source of packages cannot be read, so it is not known which updates exist")]
    SourceUnread(#[source] HostError),
    #[error("the package manager cannot install the updates")]
    NoSolution(#[source] HostError),
    #[error("{unit} used old libraries, and its restart has failed")]
    NotRestarted { unit: String, source: HostError },
    #[error(
        "{unit} used old libraries, and has failed after its restart; start it, or to do without it, run `systemctl stop` and then \
         `systemctl reset-failed` for it"
    )]
    NotRunning { unit: String },
    #[error("the host did not reboot: its boot ID is unchanged")]
    NotRebooted,
    #[error("the node is not Ready again after {minutes} minutes: {lack}")]
    NotBack { minutes: u64, lack: String },
    /// The verdict on the node rules the patch out. Nothing was changed.
    #[error("{reason}")]
    Obstacle { code: Code, reason: String, help: String },
    /// The service has noted this.
    #[error("the patch has failed, and the node stays cordoned: {reason}")]
    Failed { reason: String },
    #[error("the service that patches this node has ended without a result")]
    Vanished,
}

impl Explain for PatchError {
    fn inner(&self) -> Option<&dyn Explain> {
        match self {
            Self::Host(e) => Some(e),
            Self::Node(e) => Some(e),
            Self::Change(e) => Some(e),
            Self::Refresh(e) => Some(e),
            _ => None,
        }
    }

    fn code(&self) -> Code {
        match self {
            Self::NoManager
            | Self::PackagesLocked { .. }
            | Self::NoSources
            | Self::SourceUnread(_)
            | Self::NoSolution(_) => Code("patch.packages"),
            Self::NotRestarted { .. }
            | Self::NotRunning { .. }
            | Self::NotRebooted
            | Self::NotBack { .. }
            | Self::Failed { .. }
            | Self::Vanished => Code("patch.failed"),
            Self::Obstacle { code, .. } => *code,
            Self::Host(_) | Self::Node(_) | Self::Change(_) | Self::Refresh(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::NoManager => "name your own command for the updates after two dashes: -- COMMAND".into(),
            Self::Obstacle { help, .. } => help.clone(),
            Self::NoSources => "add the sources of the distribution, and run the command again".into(),
            Self::SourceUnread(_) => "make the source reachable, or disable it, and run the command again".into(),
            Self::NoSolution(_) => "try the package manager's command on that host to see the conflict; hold those packages, and run this command again".into(),
            Self::PackagesLocked { .. } => "wait until it has ended, and run the command again".into(),
            Self::Host(_) | Self::Node(_) | Self::Change(_) | Self::Refresh(_) => return self.inner()?.help(),
            _ => "see on that host: journalctl --unit kubewright-patch. Fix the cause, and run the command again; or abort there: \
                  kubewright node patch abort"
                .into(),
        })
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::Obstacle { .. } => ExitStatus::Unsafe,
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}
