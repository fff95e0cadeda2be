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
        context.after_failed_read(operation.after_failed_read())?;
        operation.refuse_beside(context, found)?;
        for other in found.iter().filter(|it| operation.row().beside(it.condition) != Rule::Go) {
            context.tell(Event::warning(other.sentence()));
        }
        Ok(Self { operation, _lock: Arc::new(lock) })
    }
}

impl Operation {
    /// Asks the table without taking the lock: for an operation that needs no [`Permit`], or before a command asks the user
    /// or runs long checks. An operation that is running counts as one that is unfinished.
    pub async fn check(self, context: Context<'_>) -> Result<(), HostError> {
        let mut found = self.unfinished(context).await;
        context.after_failed_read(self.after_failed_read())?;
        let Some(holder) = lock::under_way(context.host) else { return self.refuse_beside(context, &found) };
        // A running upgrade may replace manifests at any moment, even if its record has none yet.
        if holder.operation == Self::Upgrade.row().command {
            let upgrades = found.iter().filter(|it| it.condition == Condition::UpgradeRest);
            let replacing = |it: &Unfinished| Unfinished { condition: Condition::Upgrade, ..it.clone() };
            found.extend(upgrades.map(replacing).collect::<Vec<_>>());
        }
        // The advice for an unfinished operation would be wrong while its command is still at it.
        self.refuse_beside(context, &found).map_err(|_| holder.refusal())
    }

    /// Like [`Self::check`], for a timer. Returns `false` if the table refuses, because the timer simply comes again.
    pub async fn may_run_now(self, context: Context<'_>) -> bool {
        let checked = self.check(context).await;
        if let Err(refusal) = &checked {
            context.say(format!("`{}` waits for a later run: {refusal}", self.row().command));
        }
        checked.is_ok()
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
        Err(HostError::Unfinished { reason, help: other.condition.advice(), code, status })
    }
}
