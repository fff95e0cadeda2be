//! The errors of `node runtime upgrade` and `node runtime rollback`.

use host::diagnostic::ExitStatus;
use host::{Code, Explain, HostError};
use kubeadm::actions::bundled::error::PrepareError;
use kubeadm::actions::error::ChangeError;
use kubeadm::plan::{RecordError, RunError};
use thiserror::Error;

use crate::node::NodeError;

/// Why containerd was not replaced.
#[derive(Debug, Error)]
pub enum RuntimeError {
    #[error(transparent)]
    Node(#[from] NodeError),
    /// A check has failed, before any change.
    #[error("containerd cannot be replaced: {reason}")]
    Refused { reason: String, help: String },
    /// The node does not work with the containerd that was just installed.
    #[error("{reason}")]
    NotWorking { reason: String },
    /// The former containerd runs again, and the node is uncordoned.
    #[error("the node does not work with containerd {to}, so it runs {from} again")]
    RolledBack { from: String, to: String, source: Option<Box<RuntimeError>> },
    /// The way back has failed too.
    #[error("the node does not work with its former containerd either, and stays cordoned")]
    Stuck(#[source] Box<RuntimeError>),
}

impl RuntimeError {
    pub(super) fn refused(reason: impl Into<String>, help: impl Into<String>) -> Self {
        Self::Refused { reason: reason.into(), help: help.into() }
    }
}

macro_rules! from_node_errors {
    ($($source:ty),*) => {
        $(impl From<$source> for RuntimeError {
            fn from(error: $source) -> Self {
                Self::Node(error.into())
            }
        })*
    };
}

from_node_errors!(HostError, PrepareError, RecordError, RunError<ChangeError>, cri::Error);

impl Explain for RuntimeError {
    fn inner(&self) -> Option<&dyn Explain> {
        if let Self::Node(e) = self { Some(e) } else { None }
    }

    fn code(&self) -> Code {
        match self {
            Self::Node(_) => self.inner_code(),
            Self::Refused { .. } => Code("node.runtime-refused"),
            Self::NotWorking { .. } | Self::RolledBack { .. } | Self::Stuck(_) => Code("node.runtime-failed"),
        }
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::Node(e) => return e.help(),
            Self::Refused { help, .. } => format!("nothing was changed; {help}"),
            Self::NotWorking { .. } | Self::RolledBack { .. } => {
                "containerd's log shows the cause: journalctl --unit containerd. Fix it, and run the command again".into()
            }
            Self::Stuck(_) => {
                "find the cause: kubewright doctor. Fix it, and finish: kubewright node runtime continue".into()
            }
        })
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::Node(e) => e.exit_status(),
            Self::Refused { .. } => ExitStatus::Preflight,
            _ => ExitStatus::General,
        }
    }
}
