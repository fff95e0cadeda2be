//! The order of work of `etcd restore`, and of `etcd reconcile` and `etcd rejoin`, which finish a restore.
//!
//! A restore first replaces the data ([`crate::etcd::restore`]). On a control-plane node, it then brings the cluster together with
//! the node ([`crate::reconcile`]), and gives the cluster the node's schedule of backups. Other hosts have no API server for that.

#[cfg(test)]
mod tests;

use std::path::PathBuf;

use cluster::artifacts::layout::ETCD_MANIFEST;
use host::{Diagnostic, Explain};
use kubeadm::observed::this_node::{has_control_plane, name_on_disk};
use kubeadm::{Context, Event};
use thiserror::Error;

use crate::backup::{self, RestoreKind};
use crate::etcd::rejoin::{self, RejoinRequest};
use crate::etcd::restore::{KeptKeys, RestoreError, RestoreRequest, Restored, restore_data};
use crate::reconcile::{self, RECONCILE_COMMAND, ReconcileError, Task};

/// What `etcd restore` has done, and what is left to the user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestoreOutcome {
    pub restored: Restored,
    /// Whether the members of this etcd cluster run on its control-plane nodes.
    pub is_stacked: bool,
    /// What the nodes must still do, in this order. `None` if this host has no control plane, and so has reconciled nothing.
    pub tasks: Option<Vec<Task>>,
}

/// What `etcd rejoin` has done, and what is left to the user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RejoinOutcome {
    /// The directory to which the member's former data was moved.
    pub former: Option<PathBuf>,
    /// What this node must still do.
    pub tasks: Vec<Task>,
}

/// Why `etcd rejoin` has failed.
#[derive(Debug, Error)]
pub enum RejoinError {
    #[error(transparent)]
    Member(#[from] RestoreError),
    /// The member has joined, but the node has not got its Node back.
    #[error(transparent)]
    Node(#[from] ReconcileError),
}

impl Explain for RejoinError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Member(e) => e,
            Self::Node(e) => e,
        })
    }
}

/// Restores a snapshot on this host, and does as much of the rest as this host can.
pub async fn restore(
    context: Context<'_>,
    request: RestoreRequest<'_>,
) -> Result<RestoreOutcome, RestoreError> {
    let restored = restore_data(context, request).await?;
    if !has_control_plane(context.host) {
        return Ok(RestoreOutcome { restored, is_stacked: false, tasks: None });
    }
    let is_stacked = context.host.exists(ETCD_MANIFEST.as_ref());
    // The data is restored whatever happens now, and the user has to learn how the other members rejoin it.
    let tasks = match reconcile::reconcile(context, None).await {
        Ok(tasks) => tasks,
        Err(error) => vec![leave_unfinished(context, &error)],
    };
    backup::after_restore(context, RestoreKind::InPlace).await;
    Ok(RestoreOutcome { restored, is_stacked, tasks: Some(tasks) })
}

/// `etcd reconcile`: finishes a restore that has stopped early, or that was made by hand or on another host.
pub async fn finish(context: Context<'_>, keys: Option<&KeptKeys>) -> Result<Vec<Task>, ReconcileError> {
    let tasks = reconcile::reconcile(context, keys).await?;
    if has_control_plane(context.host) {
        backup::after_restore(context, RestoreKind::Reconciled).await;
    }
    Ok(tasks)
}

/// Joins this host's member to a restored or recovered cluster.
pub async fn rejoin(context: Context<'_>, request: RejoinRequest<'_>) -> Result<RejoinOutcome, RejoinError> {
    let former = rejoin::rejoin(context, request).await?;
    let tasks =
        if has_control_plane(context.host) { reconcile::register(context).await? } else { Vec::new() };
    Ok(RejoinOutcome { former, tasks })
}

/// Warns that reconciling has failed, and returns the task of repeating it.
fn leave_unfinished(context: Context<'_>, error: &ReconcileError) -> Task {
    let reason = Diagnostic::of(error).one_line();
    context.tell(Event::warning(format!("the cluster and this node are not reconciled yet: {reason}")));
    let node = name_on_disk(context.host).unwrap_or_default();
    Task { node, reason: Task::UNFINISHED.into(), command: RECONCILE_COMMAND.into() }
}
