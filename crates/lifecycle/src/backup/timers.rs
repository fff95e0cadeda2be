//! The timers that take backups and run drills. One pair serves both schedules of a node.

use std::time::Duration;

use cluster::artifacts::layout::API_SERVER_MANIFEST;
use host::HostError;
use host::service::ServiceAction;
use kubeadm::Context;
use kubeadm::actions::unit::timer::{self, Timer};
use kubeadm::observed::this_node;
use kubeadm::situation::names::{BACKUP_TIMER, DRILL_TIMER};
use kubeadm::situation::{BackupPolicy, BackupSituation};

/// The longest time between two looks at the target.
const LOOK_INTERVAL: Duration = Duration::from_secs(600);

/// The timers that this node's schedules need, by name.
fn wanted(context: Context<'_>) -> [(&'static str, Option<Timer>); 2] {
    let BackupSituation { own: remote, local, .. } = BackupSituation::on_host(context);
    let most_frequent = remote.iter().chain(&local).min_by_key(|policy| policy.every_seconds);
    // A disk that cannot be mounted must not hold up remote backups.
    let directory = local.as_ref().filter(|_| remote.is_none()).map(|policy| policy.to.clone().into());
    let sending = most_frequent.map(|policy| Timer { directory, ..sending(context, policy) });
    [(BACKUP_TIMER, sending), (DRILL_TIMER, remote.or(local).and_then(|policy| drilling(context, &policy)))]
}

/// Brings the timers in line with the schedules, and gives them the proxy variables of this command.
pub(super) fn begin(context: Context<'_>) -> Result<(), HostError> {
    update(context, |timer| timer.begin(context))
}

/// Brings the timers in line with the schedules. Their variables stay.
pub(super) fn install(context: Context<'_>) -> Result<(), HostError> {
    update(context, |timer| timer.install(context.host))
}

fn update(context: Context<'_>, install: impl Fn(&Timer) -> Result<(), HostError>) -> Result<(), HostError> {
    // A schedule that cannot be read keeps its timer, whose failure then shows.
    let situation = BackupSituation::on_host(context);
    let is_known = !situation.is_damaged && situation.unreadable.is_none();
    for (name, timer) in wanted(context) {
        match timer {
            Some(timer) => install(&timer)?,
            None if is_known && timer::is_there(context.host, name)? => drop(timer::end(context.host, name)?),
            None => {}
        }
    }
    Ok(())
}

/// Removes the timers, and returns whether there were any.
pub(super) fn end(context: Context<'_>) -> Result<bool, HostError> {
    Ok(timer::end(context.host, BACKUP_TIMER)? | timer::end(context.host, DRILL_TIMER)?)
}

/// Whether the timers of this node's schedules are installed.
pub fn are_installed(context: Context<'_>) -> Result<bool, HostError> {
    let mut timers = wanted(context).into_iter().filter_map(|(_, timer)| timer);
    timers.try_fold(true, |all, timer| Ok(all && timer.is_installed(context.host)?))
}

/// Lets the timer look within a minute whether a backup is due, as after an upgrade. If this fails, it looks later.
pub fn hasten(context: Context<'_>) {
    if timer::is_there(context.host, BACKUP_TIMER).unwrap_or_default() {
        let _ = context.host.service(ServiceAction::Restart, &format!("{BACKUP_TIMER}.timer"));
    }
}

pub(super) fn sending(context: Context<'_>, policy: &BackupPolicy) -> Timer {
    let (words, first) = (["etcd", "snapshot", "send", "--if-due"], Duration::from_secs(30));
    looking(context, (BACKUP_TIMER, "Backs up the cluster"), &words, policy.every(), first)
}

fn drilling(context: Context<'_>, policy: &BackupPolicy) -> Option<Timer> {
    let (words, every) = (["etcd", "drill", "--if-due"], policy.drill_every()?);
    let description = "Tries the newest copy of the cluster in a sandbox";
    Some(looking(context, (DRILL_TIMER, description), &words, every, every.min(LOOK_INTERVAL)))
}

fn looking(
    context: Context<'_>,
    (name, description): (&'static str, &'static str),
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
        // A host of an external etcd has no API server.
        needs: this_node::has_control_plane(context.host).then_some(API_SERVER_MANIFEST),
    }
}
