//! Ensures that only one `cluster apply` runs at a time.
//!
//! A run holds a lock on each host of the cluster, which the kernel releases when the process on that host exits. Two
//! cluster files for the same cluster can name different hosts, so a run also takes a Lease once the cluster exists.

use std::path::Path;
use std::time::{Duration, Instant};

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::lease::{Held, OPERATION, Tenure};
use host::{HostError, Lock};
use kubeadm::Context;
use serde_json::Value;
use tokio::time::sleep;

use crate::node::NodeError;
use crate::node::administrator;

/// The lock file is in `/run`, so a reboot removes it along with its holder.
const PATH: &str = "/run/kubewright-cluster.lock";
/// The holder that a command leaves in the lock file when it finds the lock free.
const LOCAL_COMMAND: &str = "a command on this host";
/// The longest time that a lock stays held after its holder was killed.
const LOCK_RELEASE_TIMEOUT: Duration = Duration::from_secs(2);
const LOCK_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The result of an attempt to take a lock or the Lease.
#[derive(Debug)]
pub enum Turn<T> {
    /// The caller holds the lock until this value is dropped.
    Own(T),
    /// Another run holds the lock. The string is that run's description of itself.
    Other(String),
}

/// Takes the lock of this machine.
pub async fn lock_host(context: Context<'_>, holder: &str) -> Result<Turn<Lock>, HostError> {
    let begin = Instant::now();
    loop {
        match context.host.lock(Path::new(PATH), holder) {
            Ok(lock) => return Ok(Turn::Own(lock)),
            Err(HostError::Locked { .. }) if begin.elapsed() < LOCK_RELEASE_TIMEOUT => {
                sleep(LOCK_POLL_INTERVAL).await
            }
            Err(HostError::Locked { holder, .. }) => return Ok(Turn::Other(holder)),
            Err(e) => return Err(e),
        }
    }
}

/// Returns the run that has locked this machine since `holder` did. The lock file keeps the name of its last holder until a reboot.
pub fn later_holder(context: Context<'_>, holder: &str) -> Result<Option<String>, HostError> {
    let last = host::text::lossy(&context.host.read(Path::new(PATH))?.unwrap_or_default());
    Ok(Some(last.trim().to_owned())
        .filter(|last| !["", LOCAL_COMMAND, holder.trim()].contains(&last.as_str())))
}

/// Whether the agent of a `cluster` command holds this machine. A command that runs meanwhile is a step of that one.
pub fn is_held_by_cluster_command(context: Context<'_>) -> bool {
    matches!(context.host.lock(Path::new(PATH), LOCAL_COMMAND), Err(HostError::Locked { .. }))
}

/// Takes the Lease in this machine's cluster.
pub async fn reserve_cluster(context: Context<'_>, holder: &str) -> Result<Turn<Held>, NodeError> {
    let client = administrator(context, None).await?;
    let failed = |source| NodeError::Api {
        context: format!("cannot take the Lease {KUBE_SYSTEM}/{}", OPERATION.name),
        source,
    };
    loop {
        let abandoned = match OPERATION.tenure(&client, |_| {}).await.map_err(failed)? {
            Tenure::Free => None,
            Tenure::Abandoned(lease) => Some(lease),
            Tenure::Renewed(other) | Tenure::Unclear(other) => return Ok(Turn::Other(other)),
        };
        match OPERATION.take((&client, &[]), holder, abandoned.as_ref(), Value::Null).await {
            // Another run took the Lease first.
            Err(e) if e.is_conflict() || e.is_already_exists() => {}
            taken => return taken.map(Turn::Own).map_err(failed),
        }
    }
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    #[test]
    fn a_run_that_has_come_and_gone_is_noticed() {
        for (last, expected) in
            [(None, None), (Some("ann"), None), (Some(LOCAL_COMMAND), None), (Some("bob"), Some("bob"))]
        {
            let mut machine = FakeHost::ready();
            if let Some(last) = last {
                machine.file(PATH, last);
            }
            let (found, _) = Testbed::new(machine).run(async |context| later_holder(context, "ann").unwrap());
            assert_eq!(found.as_deref(), expected, "{last:?}");
        }
    }
}
