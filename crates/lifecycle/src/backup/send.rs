//! `etcd snapshot send`: decides whether a backup is due, sends it, and deletes old ones.

use std::path::Path;
use std::time::Duration;

use cluster::kube::lease::{Held, Lease, holder_of};
use host::HostError;
use jiff::Timestamp;
use kubeadm::context::lock;
use kubeadm::observed::this_node;
use kubeadm::situation::{BackupPolicy, Situation, responding_server};
use kubeadm::{Context, Event};
use serde_json::Value;
use storage::{Object, StorageError};

use super::folder::{Finding, Mark, is_young};
use super::notes::{BackupNote, Seen};
use super::proof::{Flaw, ProvenBackup, flaw_of};
use super::retention::{DeletionPermit, Evidence, Purpose, keep_for_room};
use super::sender::Sender;
use super::{
    BackupError, Copy, Destination, Folder, Location, Ownership, Schedule, cluster_key, local, membership,
    unnamed_keys,
};
use crate::etcd::snapshot::sealed;

/// Keeps the timers of several nodes from sending at once.
pub(crate) const SENDING: Lease = Lease::new("kubewright-backup", SENDING_TIMEOUT.as_secs(), 5);
/// The Lease lasts long, because it is not renewed while `sftp` runs.
const SENDING_TIMEOUT: Duration = Duration::from_secs(600);

/// Why a run begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Occasion {
    /// A user wants it now.
    Now,
    /// A timer has fired. It does nothing if this or another node has done the work in time.
    Timer,
    /// A restore is about to discard the data. No backup is deleted or moved, because the restore may need any.
    BeforeRestore,
}

/// What a run has done.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sent {
    /// The backups that it has stored: those that have waited, and a new one.
    pub stored: Vec<Object>,
    pub removed: Vec<Object>,
    /// Why the last of them could not rebuild the cluster on empty hosts.
    pub flaw: Option<Flaw>,
}

struct Run<'a> {
    sender: Sender<'a>,
    /// The policy of this node's schedule; `None` if the user has named the target.
    policy: Option<BackupPolicy>,
    /// Whether an API server has taken note of this run.
    has_api_server: bool,
    occasion: Occasion,
}

/// Sends a backup with the key in `key_file`. Only a schedule deletes older ones.
pub async fn send(
    context: Context<'_>,
    destination: &Destination,
    key_file: &Path,
    occasion: Occasion,
    ownership: Ownership,
) -> Result<Sent, BackupError> {
    let key = sealed::read_key(context.host, key_file)?;
    let sender = Sender::prepare(context, destination.address(), destination.open(context)?, &key).await?;
    let mut schedule = match destination {
        Destination::Scheduled(schedule) => Some(sender.confirm_schedule(schedule)?),
        Destination::Once(schedule) => {
            let policy = BackupPolicy { cluster: Some(sender.cluster().into()), ..schedule.policy.clone() };
            Some(Schedule { policy, ..schedule.clone() })
        }
        Destination::Named(_) => None,
    };
    let mut of_cluster = None;
    if let Some(schedule) = &mut schedule {
        of_cluster = membership::register(context, &schedule.policy).await;
        let is_for_this = |policy: &BackupPolicy| policy.cluster.as_deref() == Some(sender.cluster());
        // The administrator has restored or accepted this cluster on another node.
        if !is_for_this(&schedule.policy) && of_cluster.as_ref().is_some_and(is_for_this) {
            schedule.move_to(context, sender.cluster())?;
        }
        if let Some(own) = schedule.policy.key_fingerprint.as_ref().filter(|own| **own != key.fingerprint()) {
            context.tell(Event::warning(format!(
                "this backup will not open with the key of the schedule, {own}"
            )));
        }
    }
    let run =
        Run { sender, policy: schedule.map(|it| it.policy), has_api_server: of_cluster.is_some(), occasion };
    let folder = match run.sender.list().await {
        Err(BackupError::Storage(source)) if run.may_keep_back() => {
            return Err(run.keep_back(source).await);
        }
        listed => listed?,
    };
    if occasion == Occasion::BeforeRestore && run.sender.waiting(run.sender.cluster())?.is_some() {
        return Err(BackupError::Waiting);
    }
    run.sender.check_owner(&folder, ownership)?;
    if folder.owner() != run.sender.owner() {
        run.sender.claim(&folder).await?;
    }
    run.note(&folder);
    let mut sent = Sent::default();
    if let Some(former) = run.lost_cluster().filter(|_| occasion != Occasion::BeforeRestore) {
        context.tell(Event::warning(format!(
            "the schedule is for the cluster {former}, but etcd now holds {}: it has lost its data, or is another cluster. No \
             backup is deleted. See: kubewright doctor",
            run.sender.cluster()
        )));
        sent.stored.extend(run.sender.rescue(former).await?);
    }
    if occasion != Occasion::Timer {
        return run.deliver(folder, sent).await;
    }
    if run.waiting()?.is_none() && !run.is_due(&folder).await? {
        return Ok(sent);
    }
    if run.sender.target.is_local() {
        return run.deliver(folder, sent).await;
    }
    let Ok(lease) = take_turn(context, run.every()).await else { return Ok(sent) };
    let sent = async { run.deliver(run.sender.list().await?, sent).await }.await;
    if let Some(lease) = lease {
        lease.release().await;
    }
    sent
}

/// Fails if another node is sending. Without an API server, a second copy is better than none.
async fn take_turn(context: Context<'_>, every: Duration) -> Result<Option<Held>, ()> {
    let Some(client) = responding_server(context.host).await else { return Ok(None) };
    let (found, node) = (SENDING.find(&client).await.unwrap_or_default(), this_node::name(context).await);
    if found.as_ref().is_some_and(|lease| is_held_by_another(lease, &node, every, context.clock.now())) {
        return Err(());
    }
    match SENDING.take((&client, &[]), &node, found.as_ref(), Value::Null).await {
        Err(e) if e.is_conflict() || e.is_already_exists() => Err(()),
        taken => Ok(taken.ok()),
    }
}

/// Each backup of a timer contains the Lease, so each restore brings back one whose holder is gone. Watching it until it expires
/// would keep this node's lock for minutes. So its time counts: a wrong clock costs at most a second backup.
fn is_held_by_another(lease: &Value, node: &str, every: Duration, now: Timestamp) -> bool {
    let renewed = lease["spec"]["renewTime"].as_str().and_then(|time| time.parse().ok());
    holder_of(lease) != node && renewed.is_some_and(|time| is_young(time, every.min(SENDING_TIMEOUT), now))
}

impl Run<'_> {
    /// The time between two backups of the schedule.
    fn every(&self) -> Duration {
        self.policy.as_ref().map(BackupPolicy::every).unwrap_or_default()
    }

    /// Whether a backup waits on this node if the target is away. What a restore discards must never pass for the newest.
    fn may_keep_back(&self) -> bool {
        !self.sender.target.is_local() && self.occasion != Occasion::BeforeRestore
    }

    /// The UID of the schedule's cluster, if etcd holds another one.
    fn lost_cluster(&self) -> Option<&str> {
        self.policy.as_ref()?.cluster.as_deref().filter(|scheduled| *scheduled != self.sender.cluster())
    }

    /// The backup that has not reached the target. One with another key was meant for another target, or is outdated.
    fn waiting(&self) -> Result<Option<Copy>, HostError> {
        let has_key = |copy: &Copy| copy.key.as_ref().is_none_or(|key| *key == self.sender.key.fingerprint());
        Ok(self.sender.waiting(self.sender.cluster())?.filter(has_key))
    }

    /// The note is about the folder of the schedule, so neither another cluster nor another target overwrites it. A node without
    /// a schedule needs it to recognize its own folder after a restore.
    fn note(&self, folder: &Folder) {
        let is_of_schedule = match &self.policy {
            Some(_) => self.lost_cluster().is_none(),
            None => matches!(Schedule::load(self.sender.context, Location::Remote), Ok(None)),
        };
        if is_of_schedule
            && let Some(seen) = self.sender.seen(folder.newest(self.sender.now()).map(|copy| copy.time))
        {
            seen.save(self.sender.context);
        }
    }

    async fn is_due(&self, folder: &Folder) -> Result<bool, BackupError> {
        let (context, now) = (self.sender.context, self.sender.now());
        let every = self.every();
        if self.occasion != Occasion::Timer || folder.young(every, None, now).is_none() {
            return Ok(true);
        }
        // With encrypted ConfigMaps, a backup is unusable if no API server has responded. So one gets a second try.
        let mut are_unusable =
            folder.copies.iter().rev().map(|copy| folder.finding(copy) == Some(Finding::Unusable));
        if self.has_api_server && are_unusable.next() == Some(true) && are_unusable.next() != Some(true) {
            return Ok(true);
        }
        if folder.young(every, Some(&self.sender.state()?), now).is_some() {
            return Ok(false);
        }
        // The state changes with each step of a rotation, and only the last one deserves a backup.
        Ok(lock::under_way(context.host).is_none() && Situation::observe(context).await.unfinished.is_empty())
    }

    /// While the target is away, the node keeps a backup that is young enough.
    async fn keep_back(&self, source: StorageError) -> BackupError {
        let (sender, outbox) = (&self.sender, self.sender.outbox());
        let kept = async {
            let (waiting, every) = (self.waiting()?, self.every());
            let mut times = waiting
                .iter()
                .map(|copy| copy.time)
                .chain(Seen::load_as_hint(sender.context).and_then(|it| it.newest));
            if self.occasion == Occasion::Timer && times.any(|time| is_young(time, every, sender.now())) {
                return Ok(waiting);
            }
            sender.take(self.policy.as_ref()).await.map(Some)
        };
        match kept.await.inspect_err(|e| sender.warn("no backup waits on this node either", e)) {
            Ok(Some(copy)) => BackupError::Unsent { file: outbox.file(&copy.object.name), source },
            _ => source.into(),
        }
    }

    async fn deliver(&self, mut folder: Folder, mut sent: Sent) -> Result<Sent, BackupError> {
        let (sender, mut last) = (&self.sender, None);
        if let Some(copy) = self.waiting()? {
            let (listed, proof) = match sender.store(&copy).await {
                Err(BackupError::Unsent { source, .. }) => return Err(self.keep_back(source).await),
                stored => stored?,
            };
            (folder, last) = (listed, Some((copy.object.name.clone(), proof)));
            sent.stored.push(copy.object);
        }
        if self.is_due(&folder).await? {
            let copy = self.take_with_room(&mut sent.removed).await?;
            let stored = sender.store(&copy).await;
            if stored.is_err() && self.occasion == Occasion::BeforeRestore && !sender.target.is_local() {
                sender.outbox().clear()?;
            }
            let (listed, proof) = stored.map_err(|error| match error {
                BackupError::Unsent { source, .. } if !self.may_keep_back() => source.into(),
                other => other,
            })?;
            if self.occasion == Occasion::BeforeRestore {
                sender.mark(sender.cluster(), Mark::name(sender.now(), Finding::Discarded, copy.time)).await;
            }
            (folder, last) = (listed, Some((copy.object.name.clone(), proof)));
            sent.stored.push(copy.object);
        }
        self.note(&folder);
        let Some((name, proof)) = last else { return Ok(sent) };
        // The warning about the lost data says all that matters.
        if self.lost_cluster().is_none() {
            sent.flaw = flaw_of(&proof).cloned();
            if let (Ok(proven), Some(policy)) = (&proof, self.deleting_policy()) {
                sent.removed.extend(self.prune(proven, &folder, policy, Purpose::Retention).await);
            }
        }
        if sender.target.is_local()
            && let Err(e) = cluster_key::share(sender.context).await
        {
            sender.warn("a new control-plane node may get another key for its backups", &e);
        }
        // Credentials need not have the right to see uploads.
        let _ = sender.target.sweep(sender.cluster(), |other| Copy::is_name(other) && *other <= *name).await;
        Ok(sent)
    }

    /// The policy by which this run deletes backups, if it may.
    fn deleting_policy(&self) -> Option<&BackupPolicy> {
        self.policy.as_ref().filter(|_| self.occasion != Occasion::BeforeRestore)
    }

    /// Takes a backup. In a directory that lacks the room, the oldest backups make way: in the default one all but the newest, because
    /// etcd needs that disk, and in the user's only those that the new backup would displace anyway. None goes unless that helps.
    async fn take_with_room(&self, removed: &mut Vec<Object>) -> Result<Copy, BackupError> {
        let (sender, context, directory) = (&self.sender, self.sender.context, Path::new(self.sender.place));
        let is_default = directory == local::default_directory(context);
        loop {
            let taken = async {
                if is_default && self.occasion == Occasion::Timer {
                    sender.require_no_threshold(directory).await?;
                }
                sender.take(self.policy.as_ref()).await
            };
            let (error, policy) = match (taken.await, self.deleting_policy()) {
                (Err(error), Some(policy)) if policy.is_local() => (error, policy),
                (taken, _) => return taken,
            };
            let Some(shortfall) = error.shortfall() else { return Err(error) };
            let folder = sender.list().await?;
            let least = if is_default { 1 } else { policy.keep.saturating_sub(1) };
            let Some(good) = folder.newest_good(sender.now()) else { return Err(error) };
            let Some(keep) = keep_for_room(&folder, good, least, shortfall) else { return Err(error) };
            let Ok(proven) = ProvenBackup::of_stored(context, &sender.target, good, sender.key).await? else {
                return Err(error);
            };
            let deleted =
                self.prune(&proven, &folder, &BackupPolicy { keep, ..policy.clone() }, Purpose::Room).await;
            if deleted.is_empty() {
                return Err(error);
            }
            removed.extend(deleted);
        }
    }

    /// Deletes what a policy does not keep, and returns it. A doubt or a refusal is only a warning.
    async fn prune(
        &self,
        proven: &ProvenBackup,
        folder: &Folder,
        own: &BackupPolicy,
        purpose: Purpose,
    ) -> Vec<Object> {
        let sender = &self.sender;
        if folder.copies.len() <= own.keep {
            return Vec::new();
        }
        // Another node may have got a new key while this backup was sent.
        let of_cluster = membership::register(sender.context, own).await;
        let evidence = Evidence { own, of_cluster: of_cluster.as_ref(), owner: sender.owner(), folder };
        let deleted = async {
            let permit = DeletionPermit::grant(proven, evidence).map_err(BackupError::Doubt)?;
            let opened_states = unnamed_keys::opened_states(sender, folder).await;
            let outdated =
                permit.outdated(&opened_states, purpose, sender.now()).map_err(BackupError::Doubt)?;
            let deletion = permit.delete(&sender.target, &outdated, sender.now()).await?;
            if !outdated.is_empty() {
                sender.report_deletion(deletion);
            }
            Ok::<_, BackupError>(outdated.into_iter().map(|copy| copy.object.clone()).collect())
        };
        deleted.await.inspect_err(|e| sender.warn("older backups stay", e)).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use jiff::SignedDuration;
    use kubeadm::testbed::now;
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_recent_lease_of_another_node_delays_a_backup() {
        let is_held = |holder: &str, minutes_ago, every_minutes| {
            let renewed = now() - SignedDuration::from_mins(minutes_ago);
            let lease = json!({ "spec": { "holderIdentity": holder, "renewTime": renewed } });
            is_held_by_another(&lease, "cp1", Duration::from_mins(every_minutes), now())
        };
        assert!(is_held("cp2", 9, 360) && !is_held("cp1", 0, 360));
        assert!(!is_held("cp2", 11, 360) && !is_held("cp2", 2, 1) && !is_held("cp2", -60, 360));
    }
}
