//! Why a reset ends early.

use std::path::PathBuf;

use cluster::api::ConfigError;
use host::diagnostic::{ExitStatus, Fault};
use host::{Code, Explain, HostError};
use thiserror::Error;

use super::ResetChangeError;
use crate::config::load::LoadError;
use crate::config::selection::UnknownPhase;
use crate::context::question::Unconfirmed;
use crate::preflight::PreflightError;

/// Why `reset` ended early.
#[derive(Debug, Error)]
pub enum ResetError {
    #[error(transparent)]
    Load(#[from] LoadError),
    #[error(transparent)]
    Phase(#[from] UnknownPhase),
    /// A preflight check failed.
    #[error(transparent)]
    Preflight(#[from] PreflightError),
    /// The host cannot be inspected, or another run holds the lock.
    #[error(transparent)]
    Host(#[from] HostError),
    /// The user did not agree.
    #[error(transparent)]
    NotConfirmed(#[from] Unconfirmed),
    /// A change failed, and continuing without it would be unsafe.
    #[error("")]
    Change { phase: &'static str, source: ResetChangeError },
    /// There is no record of an `init` or `join`.
    #[error("nothing to undo: there is no record of an init or join on this host")]
    NothingToUndo,
    /// The kubelet's directory is a symbolic link.
    #[error("{link} is a symbolic link to {target}, which Kubewright did not create")]
    ForeignLink { link: PathBuf, target: PathBuf },
    /// Other nodes would lose their control plane.
    #[error("this is the last control-plane node, so a reset would delete the cluster, which still has other nodes: {}", some_of(.nodes))]
    LastControlPlane { nodes: Vec<String> },
    /// It is not known whether other nodes would lose their control plane.
    #[error(
        "this may be the last control-plane node of a cluster with other nodes: neither an API server nor etcd's data on this host lists them"
    )]
    NodesUnknown,
    /// Records cannot be removed.
    #[error("cannot delete the records of earlier runs")]
    Record(#[from] crate::plan::RecordError),
}

fn some_of(nodes: &[String]) -> String {
    const SHOWN: usize = 5;
    match nodes.split_at_checked(SHOWN) {
        Some((shown, rest)) if !rest.is_empty() => format!("{} and {} more", shown.join(", "), rest.len()),
        _ => nodes.join(", "),
    }
}

impl From<ConfigError> for ResetError {
    fn from(error: ConfigError) -> Self {
        Self::Load(error.into())
    }
}

impl Explain for ResetError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Load(e) => e,
            Self::Phase(e) => e,
            Self::Preflight(e) => e,
            Self::Host(e) => e,
            Self::Change { source, .. } => source,
            _ => return None,
        })
    }

    fn phase(&self) -> Option<&'static str> {
        match self {
            Self::NotConfirmed(_) => Some("preflight"),
            Self::Change { phase, .. } => Some(phase),
            _ => None,
        }
    }

    fn code(&self) -> Code {
        match self {
            Self::NotConfirmed(_) => Code("reset.not-confirmed"),
            Self::NothingToUndo => Code("reset.nothing-to-undo"),
            Self::ForeignLink { .. } => Code("reset.foreign-link"),
            Self::LastControlPlane { .. } | Self::NodesUnknown => Code("reset.last-control-plane"),
            Self::Record(_) => Code("record.unusable"),
            Self::Load(_) | Self::Phase(_) | Self::Preflight(_) | Self::Host(_) | Self::Change { .. } => {
                self.inner_code()
            }
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::NotConfirmed(e) => Some(e.help.clone()),
            Self::NothingToUndo => {
                Some("if another kubeadm set up this host, clean it up with: kubeadm reset".into())
            }
            Self::ForeignLink { target, .. } => Some(format!(
                "if you need nothing in {}, delete its contents yourself, then run the command again",
                target.display()
            )),
            Self::LastControlPlane { .. } | Self::NodesUnknown => Some(
                "check that this is the right host. Reset the other nodes first, or remove those that are lost \
                 (kubewright node remove NODE); if the API server is down, or to delete the cluster anyway, add --allow-quorum-loss"
                    .into(),
            ),
            _ => self.inner()?.help(),
        }
    }

    fn place(&self) -> Option<String> {
        None
    }

    fn faults(&self) -> Vec<Fault> {
        Vec::new()
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::ForeignLink { .. } | Self::LastControlPlane { .. } | Self::NodesUnknown => {
                ExitStatus::Unsafe
            }
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}
