//! The timers that send backups and run drills.

use std::time::Duration;

use cluster::artifacts::layout::API_SERVER_MANIFEST;
use host::service::ServiceAction;
use host::{HostError, Observe};
use kubeadm::Context;
use kubeadm::actions::unit::timer::{self, Timer};
use kubeadm::situation::BackupPolicy;
use kubeadm::situation::names::{BACKUP_TIMER, DRILL_TIMER};

/// The longest time between two looks at the target.
const LOOK_INTERVAL: Duration = Duration::from_secs(600);

/// Installs the timers of a policy.
pub(super) fn begin(context: Context<'_>, policy: &BackupPolicy) -> Result<(), HostError> {
    sending(policy).begin(context)?;
    match drilling(policy) {
        Some(drilling) => drilling.begin(context),
        None => timer::end(context.host, DRILL_TIMER).map(drop),
    }
}

/// Removes the timers, and returns whether there were any.
pub(super) fn end(context: Context<'_>) -> Result<bool, HostError> {
    Ok(timer::end(context.host, BACKUP_TIMER)? | timer::end(context.host, DRILL_TIMER)?)
}

/// Whether the timers of this policy are installed.
pub fn are_installed(host: &dyn Observe, policy: &BackupPolicy) -> Result<bool, HostError> {
    Ok(sending(policy).is_installed(host)?
        && drilling(policy).map_or(Ok(true), |it| it.is_installed(host))?)
}

/// Lets the timer look within a minute whether a backup is due, as after an upgrade. If this fails, it looks later.
pub fn hasten(context: Context<'_>) {
    if timer::is_there(context.host, BACKUP_TIMER).unwrap_or_default() {
        let _ = context.host.service(ServiceAction::Restart, &format!("{BACKUP_TIMER}.timer"));
    }
}

pub(super) fn sending(policy: &BackupPolicy) -> Timer {
    let (words, first) = (["etcd", "snapshot", "send", "--if-due"], Duration::from_secs(30));
    looking(BACKUP_TIMER, "Sends a copy of the cluster away from this node", &words, policy.every(), first)
}

fn drilling(policy: &BackupPolicy) -> Option<Timer> {
    let (words, every) = (["etcd", "drill", "--if-due"], policy.drill_every()?);
    let description = "Tries the newest copy of the cluster in a sandbox";
    Some(looking(DRILL_TIMER, description, &words, every, every.min(LOOK_INTERVAL)))
}

fn looking(
    name: &'static str,
    description: &'static str,
    words: &[&str],
    every: Duration,
    first: Duration,
) -> Timer {
    Timer {
        name,
        description,
        words: words.iter().map(Into::into).collect(),
        first,
        every: (every / 4).clamp(Duration::from_secs(1), LOOK_INTERVAL),
        directory: None,
        needs: Some(API_SERVER_MANIFEST),
    }
}
