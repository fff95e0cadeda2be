//! Keeps the cluster's list of sending nodes true, and says when that list is empty.
//!
//! None of this may fail a backup, a join or a restore, so errors become warnings or leave the cluster's part unknown.

use host::Diagnostic;
use jiff::{SignedDuration, Timestamp};
use kubeadm::observed::restored;
use kubeadm::situation::{
    BackupPolicy, BackupSituation, ClusterBackups, Feature, SERVER_TIMEOUT, responding_server,
};
use kubeadm::{Context, Event};
use tokio::time::timeout;

use super::{BackupError, Location, Schedule, cluster_uid, hasten};

/// Changes the cluster's ConfigMap. `change` gets the name of this node. Returns `None` if the cluster cannot be asked.
async fn update(context: Context<'_>, change: impl Fn(&mut ClusterBackups, &str)) -> Option<ClusterBackups> {
    let (client, node) = (responding_server(context.host).await?, BackupSituation::on_host(context).node);
    let updated = ClusterBackups::update(&client, context.clock.now(), |backups| change(backups, &node));
    timeout(SERVER_TIMEOUT, updated).await.ok()?.ok()
}

/// Tells the cluster that this node sends by a policy. Returns the policy that holds afterwards; a local one needs no agreement.
pub(super) async fn register(context: Context<'_>, policy: &BackupPolicy) -> Option<BackupPolicy> {
    if policy.is_local() {
        return Some(policy.clone());
    }
    update(context, |backups, node| backups.add_sender(node, policy, context.clock.now())).await?.policy
}

/// Tells the cluster that only these nodes still send. Without a sender, it wants no backups any more.
pub(super) async fn resign(context: Context<'_>, others: &[&str]) -> Option<ClusterBackups> {
    update(context, |backups, _| {
        backups.senders.retain(|name, _| others.contains(&name.as_str()));
        if others.is_empty() {
            backups.policy = None;
        }
    })
    .await
}

pub(super) async fn observe(context: Context<'_>) -> BackupSituation {
    BackupSituation::observe(context, responding_server(context.host).await.as_ref()).await
}

/// After a control-plane node has joined: says so if the cluster wants backups, which this node does not send.
pub async fn after_join(context: Context<'_>) {
    let situation = observe(context).await;
    let Some(policy) = situation.policy().filter(|_| situation.own.is_none()) else { return };
    // An earlier node of this name may have sent backups.
    update(context, |backups, node| drop(backups.senders.remove(node))).await;
    if !warn_if_unsent(context, &situation) {
        context.say(format!(
            "This node sends no remote backups yet; {} do. To add it: {}",
            situation.senders().join(", "),
            policy.schedule_command()
        ));
    }
}

/// How a cluster has got its data back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RestoreKind {
    /// `init` has built it on a host that was empty, so it has none of its former senders.
    Rebuilt,
    /// The administrator has chosen its data on this node, so it is the cluster that the schedule is for.
    InPlace,
    /// Its data was replaced elsewhere, or not at all.
    Reconciled,
}

/// After a restore, whose ConfigMap is that of the past: gives the cluster the policy of this node, or else of the backup.
pub async fn after_restore(context: Context<'_>, kind: RestoreKind) {
    let is_rebuilt = kind == RestoreKind::Rebuilt;
    if is_rebuilt && !Feature::Restored.is_on(context) {
        return;
    }
    if kind == RestoreKind::InPlace
        && let Err(e) = follow_restore(context).await
    {
        let reason = Diagnostic::of(&e).one_line();
        context.tell(Event::warning(format!("the schedule of backups may be for another cluster: {reason}")));
    }
    let own = BackupSituation::on_host(context).own;
    // The first backup of a schedule is older than the ConfigMap.
    let saved = context.host.read(&restored::saved_backup_policy(context)).unwrap_or_default();
    let saved = saved.filter(|_| is_rebuilt).and_then(|text| BackupPolicy::parse(&text));
    update(context, |backups, node| {
        backups.senders.retain(|name, _| !is_rebuilt && name != node);
        saved.iter().for_each(|policy| backups.consider(policy));
        // The timer completes settings of version 1, and registers them.
        if let Some(policy) = own.as_ref().filter(|policy| policy.key_fingerprint.is_some()) {
            backups.add_sender(node, policy, context.clock.now());
        }
    })
    .await;
    hasten(context);
    warn_if_unsent(context, &observe(context).await);
}

async fn follow_restore(context: Context<'_>) -> Result<(), BackupError> {
    for location in [Location::Remote, Location::Local] {
        let Some(mut schedule) = Schedule::load(context, location)? else { continue };
        let cluster = cluster_uid(context).await.ok_or(BackupError::NoCluster)?;
        if schedule.policy.cluster.as_ref().is_some_and(|scheduled| *scheduled != cluster) {
            schedule.policy.decided = Some(later_than(schedule.policy.decided, context.clock.now()));
            schedule.move_to(context, &cluster)?;
        }
    }
    Ok(())
}

/// The time of a new decision. It is later than the earlier one, whatever the clocks say.
pub(super) fn later_than(earlier: Option<Timestamp>, now: Timestamp) -> Timestamp {
    earlier
        .and_then(|time| time.checked_add(SignedDuration::from_secs(1)).ok())
        .map_or(now, |next| next.max(now))
}

/// The words between the target and the command in the warning that no node sends backups.
const UNSENT_ADVICE: &str = "and no node sends them. Run this on each control-plane node";

/// Whether a node's warning advises scheduling backups by hand. A cluster file with the field `backup` schedules them itself.
pub fn is_advice_to_schedule(warning: &str) -> bool {
    warning.contains(UNSENT_ADVICE)
}

fn warn_if_unsent(context: Context<'_>, situation: &BackupSituation) -> bool {
    let Some(policy) = situation.unsent() else { return false };
    context.tell(Event::warning(format!(
        "backups are configured for {}, {UNSENT_ADVICE}: {}",
        policy.to,
        policy.schedule_command()
    )));
    true
}
