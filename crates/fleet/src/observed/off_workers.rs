//! Decides which of the hosts that were not reached a run may leave out.
//!
//! A worker is *off* if no SSH server responds at its address, and its Node is not Ready. Nothing is stored about it: when it is back,
//! it differs from the file like any other host.

use host::diagnostic::ExitStatus;
use host::{Code, Explain};
use lifecycle::settings::KnownNode;
use thiserror::Error;

use crate::FleetError;
use crate::connection::hosts::{Arrival, OffWorker};
use crate::file::{HostSpec, Role, State};

/// The advice for a change that needs every node.
pub(crate) const START_OR_REMOVE: &str =
    "start the host, or give it state: absent to remove it from the cluster";

/// The end of a run that has done everything else.
#[derive(Debug, Error)]
#[error("these workers are down, and were skipped: {}", hosts.join(", "))]
pub struct LeftOut {
    /// The names of the workers.
    pub hosts: Vec<String>,
}

impl LeftOut {
    /// Returns `None` if there are no such workers.
    pub fn of(workers: &[OffWorker]) -> Option<Self> {
        let hosts: Vec<String> = workers.iter().map(|worker| worker.host.clone()).collect();
        (!hosts.is_empty()).then_some(Self { hosts })
    }
}

impl Explain for LeftOut {
    fn code(&self) -> Code {
        Code("cluster.partly")
    }

    fn help(&self) -> Option<String> {
        Some(
            "when they are back, run the command again; to remove one for good, give it state: absent".into(),
        )
    }

    fn exit_status(&self) -> ExitStatus {
        ExitStatus::Partly
    }
}

impl Arrival<'_> {
    /// Moves the workers that are off from `errors` to `off`. The errors of other unresponsive hosts then say why those cannot be left
    /// out. `nodes` is `None` if the cluster does not respond.
    pub fn leave_out_off_workers(&mut self, nodes: Option<&[KnownNode]>) {
        // Without a cluster, every host is needed.
        if nodes.is_some_and(<[KnownNode]>::is_empty) {
            return;
        }
        for (host, error) in std::mem::take(&mut self.errors) {
            if host.state == State::Absent || !self.unresponsive.contains(&host.name) {
                self.errors.push((host, error));
                continue;
            }
            match off_worker(host, error.reason(), nodes) {
                Ok(worker) => self.off.push(worker),
                Err(refusal) => self.errors.push((host, refusal)),
            }
        }
    }
}

fn off_worker(host: &HostSpec, reason: String, nodes: Option<&[KnownNode]>) -> Result<OffWorker, FleetError> {
    let (obstacle, help) = match nodes.map(|nodes| nodes.iter().find(|node| node.name == host.name)) {
        None => (
            "the cluster does not say whether its Node is Ready",
            "start the host, or find the cause on a control-plane node: kubewright doctor",
        ),
        Some(None) => (
            "it is not a node of the cluster",
            "start the host, or correct its address; to continue without it, take it out of the file",
        ),
        Some(Some(node)) if node.is_control_plane || host.role == Role::ControlPlane => (
            "a control-plane host is never left out",
            "start the host, or make `ssh` work; if it is lost for good, give it state: absent, and apply the file",
        ),
        Some(Some(node)) if node.is_ready => (
            "its Node is Ready",
            "if the host is off, wait about a minute until its Node is NotReady, and run the command again; otherwise make `ssh` work",
        ),
        Some(Some(node)) => {
            return Ok(OffWorker { host: host.name.clone(), reason, kubelet_version: node.version.clone() });
        }
    };
    Err(FleetError::unfit(&host.name, &format!("{reason}; {obstacle}"), Some(help.into())))
}
