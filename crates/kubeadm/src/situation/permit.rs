//! Asks the table, and takes the host lock.

use std::sync::Arc;

use cluster::kube::Client;
use host::diagnostic::ExitStatus;
use host::{Code, HostError, Lock};
use tokio::time::timeout;

use super::{Condition, Operation, Rule, SERVER_TIMEOUT, Unfinished, condition, responding_server};
use crate::context::lock;
use crate::{Context, Difference, Event};

/// Proves that an operation holds the host lock, and that the table lets it run. The lock ends with the last copy.
#[derive(Clone)]
pub struct Permit {
    operation: Operation,
    _lock: Arc<Lock>,
}

impl Permit {
    /// Takes the host lock and asks the table. A refusal has changed nothing.
    pub async fn take(context: Context<'_>, operation: Operation) -> Result<Self, HostError> {
        // The lock comes first: a command that is still running is not an unfinished one.
        let lock = lock::host_wide(context, operation.row().command)?;
        Self::grant(context, operation, lock, &operation.unfinished(context).await)
    }

    /// Like [`Self::take`], on a host that has no way to ask its cluster, or whose row does not depend on it.
    pub fn on_host(context: Context<'_>, operation: Operation) -> Result<Self, HostError> {
        let lock = lock::host_wide(context, operation.row().command)?;
        Self::grant(context, operation, lock, &condition::on_host(context))
    }

    /// For a single phase or for certificates. Only `kubewright` takes the lock: kubeadm lets scripts run these in parallel, in
    /// separate directories.
    pub(crate) fn for_part(context: Context<'_>, operation: Operation) -> Result<Self, HostError> {
        if context.does(Difference::LocksHostForPhases) {
            Self::on_host(context, operation)
        } else {
            Self::grant(context, operation, Lock::none(), &[])
        }
    }

    /// The operation that may run.
    pub fn operation(&self) -> Operation {
        self.operation
    }

    fn grant(
        context: Context<'_>,
        operation: Operation,
        lock: Lock,
        found: &[Unfinished],
    ) -> Result<Self, HostError> {
        operation.refuse_beside(context, found)?;
        for other in found.iter().filter(|it| operation.row().beside(it.condition) != Rule::Go) {
            context.tell(Event::warning(other.sentence()));
        }
        Ok(Self { operation, _lock: Arc::new(lock) })
    }
}

impl Operation {
    /// Fails as [`Permit::take`] would, before a command asks the user or runs long checks.
    pub async fn check(self, context: Context<'_>) -> Result<(), HostError> {
        // If another command is running, the lock will say so.
        if lock::under_way(context.host).is_some() {
            return Ok(());
        }
        self.refuse_beside(context, &self.unfinished(context).await)
    }

    /// Asks the table about the cluster of a client, which this host is about to join.
    pub(crate) async fn check_in(
        self,
        context: Context<'_>,
        client: &Client,
        mut found: Vec<Unfinished>,
    ) -> Result<(), HostError> {
        let _ = timeout(SERVER_TIMEOUT, condition::add_of_cluster(client, &mut found)).await;
        self.refuse_beside(context, &found)
    }

    async fn unfinished(self, context: Context<'_>) -> Vec<Unfinished> {
        let mut found = condition::on_host(context);
        let matters =
            |condition: Condition| condition.is_of_cluster() && self.row().beside(condition) != Rule::Go;
        if Condition::ALL.into_iter().any(matters)
            && let Some(client) = responding_server(context.host).await
        {
            let _ = timeout(SERVER_TIMEOUT, condition::add_of_cluster(&client, &mut found)).await;
        }
        found
    }

    fn refuse_beside(self, context: Context<'_>, found: &[Unfinished]) -> Result<(), HostError> {
        let row = self.row();
        // DIFFERS: kubeadm joins during a rotation, and the new control plane cannot start.
        let may_refuse = context.does(Difference::RefusesConflicts) || self == Self::JoinControlPlane;
        let Some(other) = found.iter().find(|it| may_refuse && row.beside(it.condition) == Rule::Refuse)
        else {
            return Ok(());
        };
        // Scripts know some pairs by codes of their own.
        let (code, status) = match (self, other.condition) {
            (Self::JoinControlPlane, _) => (Code("join.rotating"), ExitStatus::General),
            (Self::EncryptionChange, Condition::Rotation) => {
                (Code("encryption.unsupported"), ExitStatus::Validation)
            }
            (Self::RotationStart, Condition::Encryption) => {
                (Code("rotation.unsupported"), ExitStatus::Preflight)
            }
            (Self::RotationStart | Self::Rotation, _) => {
                (Code("certs.unfinished-operation"), ExitStatus::Unsafe)
            }
            _ => (Code("host.unfinished-operation"), ExitStatus::Unsafe),
        };
        let reason = format!("`{}` cannot run now: {}", row.command, other.sentence());
        Err(HostError::Unfinished { reason, help: other.condition.advice().into(), code, status })
    }
}
