//! What `status` and `doctor` know of the backups. They ask the target, because only it knows what has arrived.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use host::{Diagnostic, ShellWord};
use jiff::Timestamp;
use kubeadm::Context;
use kubeadm::actions::etcd::member_host::EtcdMemberHost;
use kubeadm::observed::etcd::access;
use tokio::time::timeout;

use super::folder::{Finding, is_young};
use super::notes::{BackupNote, Seen};
use super::outbox::Outbox;
use super::{BackupError, Copy, Destination, Drill, Folder, Schedule, cluster_uid, unnamed_keys};
use crate::etcd::snapshot::sealed::read_key;

/// How long a new schedule may take for its first backup.
const FIRST_BACKUP_DELAY: Duration = Duration::from_mins(5);

/// The backups of one of this node's schedules.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Copies {
    pub schedule: Schedule,
    /// The times of the backups, the oldest first.
    pub listed: Vec<Timestamp>,
    /// Why the target does not say which backups it has.
    pub unreachable: Option<String>,
    /// If the target does not answer or has another owner, the newest that it has shown before.
    pub newest: Option<Timestamp>,
    /// Whether a restore would refuse the newest backup.
    pub is_newest_unusable: bool,
    /// Whether the sender of the newest backup could not read it back.
    pub is_newest_unchecked: bool,
    /// Whether another instance of the cluster has taken over the folder.
    pub is_taken_over: bool,
    /// Set if etcd holds another cluster than that of the schedule.
    pub data_loss: Option<DataLoss>,
    /// Whether etcd does not say which cluster it holds, so that a loss of data would not show.
    pub is_cluster_unseen: bool,
    /// The number of backups that need another key than the schedule's, by its fingerprint if that is known.
    pub other_keys: BTreeMap<Option<String>, usize>,
    /// The fingerprint of the key in the administrator's file, if that is no longer the key of the schedule.
    pub changed_key: Option<String>,
    /// The drill that speaks for the backups, on any node.
    pub drill: Option<Drill>,
}

/// A cluster that is not the one whose backups the node has sent, as after etcd has started without its data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DataLoss {
    /// The UID that the cluster has now.
    pub found: String,
    /// The name of the last backup from before the loss, with its folder; `None` if the target does not say.
    pub last_backup: Option<String>,
    /// The commands that restore it.
    pub restore_command: String,
}

impl Copies {
    /// Whether the cluster has lost its data; `None` if that could not be checked.
    pub fn is_data_lost(&self) -> Option<bool> {
        (!self.is_cluster_unseen).then_some(self.data_loss.is_some())
    }

    /// Whether two backups in a row have not come.
    pub fn are_old(&self, now: Timestamp) -> bool {
        let policy = &self.schedule.policy;
        match self.newest {
            Some(newest) => !is_young(newest, policy.every().saturating_mul(2), now),
            // Only a local schedule begins without a backup.
            None => {
                !(policy.is_local()
                    && policy.decided.is_some_and(|time| is_young(time, FIRST_BACKUP_DELAY, now)))
            }
        }
    }
}

/// The backups of each schedule that can be read, the main one first. The `Situation` says whether one cannot be read.
pub async fn observe(context: Context<'_>, patience: Duration) -> Vec<Copies> {
    let (schedules, mut all) = (Schedule::readable(context), Vec::new());
    if schedules.is_empty() {
        return all;
    }
    let running = timeout(patience, cluster_uid(context)).await.ok().flatten();
    for schedule in schedules {
        let own_drill = all.is_empty().then(|| Drill::load_as_hint(context)).flatten();
        all.push(of_schedule(context, schedule, running.clone(), own_drill, patience).await);
    }
    all
}

/// `running` is the cluster that etcd holds.
async fn of_schedule(
    context: Context<'_>,
    schedule: Schedule,
    running: Option<String>,
    own_drill: Option<Drill>,
    patience: Duration,
) -> Copies {
    let now = context.clock.now();
    let cluster = schedule.policy.cluster.clone().or(running.clone()).unwrap_or_default();
    let seen = Seen::load_as_hint(context)
        .filter(|seen| seen.cluster == cluster && !schedule.policy.is_local())
        .unwrap_or_default();
    let listed = async {
        let target = Destination::Scheduled(schedule.clone()).open(context)?.within(patience);
        Ok::<_, BackupError>(Folder::of(&cluster, &target.list(Some(&cluster)).await?))
    };
    let (folder, unreachable) = match listed.await {
        Ok(folder) => (Some(folder), None),
        Err(e) => (None, Some(Diagnostic::of(&e).one_line())),
    };
    let mut is_taken_over = false;
    if let Some(owner) = folder.as_ref().and_then(Folder::owner).filter(|owner| *owner != seen.etcd) {
        // After a restore in place, another node may have claimed the folder for the new etcd cluster.
        let own = async { access::client(context.host).ok()?.status().await.ok()?.header };
        is_taken_over = timeout(patience, own)
            .await
            .ok()
            .flatten()
            .is_some_and(|it| format!("{:x}", it.cluster_id) != owner);
    }
    let own_folder = folder.as_ref().filter(|_| !is_taken_over);
    let newest = own_folder.map(|folder| (folder, folder.newest(now)));
    let finding = newest.and_then(|(folder, copy)| folder.finding(copy?));
    let fingerprint = schedule.policy.key_fingerprint.as_ref();
    let given = read_key(context.host, &schedule.given_key).map(|key| key.fingerprint());
    Copies {
        listed: folder.iter().flat_map(|folder| &folder.copies).map(|copy| copy.time).collect(),
        unreachable,
        newest: newest.map_or(seen.newest, |(_, copy)| copy.map(|copy| copy.time)),
        is_newest_unusable: finding == Some(Finding::Unusable),
        is_newest_unchecked: finding == Some(Finding::Unchecked),
        is_taken_over,
        is_cluster_unseen: running.is_none(),
        data_loss: running
            .filter(|uid| *uid != cluster)
            .map(|found| data_loss(context, &schedule, &cluster, folder.as_ref(), found)),
        other_keys: own_folder
            .zip(fingerprint)
            .map(|(folder, own)| other_keys(context, folder, own))
            .unwrap_or_default(),
        // The administrator may well have moved the file away.
        changed_key: given.ok().filter(|given| fingerprint.is_some_and(|own| own != given)),
        drill: Drill::standing(own_drill, own_folder, now),
        schedule,
    }
}

fn other_keys(context: Context<'_>, folder: &Folder, own: &str) -> BTreeMap<Option<String>, usize> {
    let is_known_as_other = unnamed_keys::is_known_as_other(context, own);
    let mut counts = BTreeMap::new();
    for copy in &folder.copies {
        if copy.key.as_ref().map_or_else(|| is_known_as_other(copy), |key| key != own) {
            *counts.entry(copy.key.clone()).or_default() += 1;
        }
    }
    counts
}

fn data_loss(
    context: Context<'_>,
    schedule: &Schedule,
    cluster: &str,
    folder: Option<&Folder>,
    found: String,
) -> DataLoss {
    const FILE: &str = "/root/last-backup.tar.age";
    let outbox = Outbox::of(context, cluster);
    let stored = folder.and_then(|folder| folder.newest_good(context.clock.now()));
    // The file of a waiting backup moves to the target as soon as that responds.
    let waiting = outbox.waiting().unwrap_or_default().filter(|_| !schedule.policy.is_local());
    let waiting = waiting.filter(|it| stored.is_none_or(|stored| stored.time < it.time));
    let restore = |file: PathBuf, copy: Option<&Copy>| {
        let key =
            copy.map_or_else(|| schedule.key_file(context), |copy| schedule.key_file_for(context, copy));
        let command =
            format!("kubewright etcd restore {} --key-file {}", ShellWord::of(&file), ShellWord::of(&key));
        if matches!(EtcdMemberHost::observe_any(context.host), Ok(None)) {
            return format!(
                "echo Copy the file and the key to a host of the external etcd, and run there: {command}"
            );
        }
        command
    };
    let restore_command = match &waiting {
        Some(copy) if folder.is_none() => restore(outbox.file(&copy.object.name), Some(copy)),
        _ if schedule.policy.is_local() => {
            let name = stored.map_or_else(|| "FILE".into(), |copy| copy.object.path());
            restore(Path::new(&schedule.policy.to).join(name), stored)
        }
        _ => {
            let (first, copy) =
                (waiting.as_ref().map(|_| "kubewright etcd snapshot send && "), waiting.as_ref().or(stored));
            let name = copy.map_or_else(|| "newest".into(), |copy| copy.object.path());
            format!(
                "{}kubewright etcd snapshot get {} {FILE} && {}",
                first.unwrap_or_default(),
                ShellWord::new(&name),
                restore(FILE.into(), copy)
            )
        }
    };
    DataLoss {
        found,
        last_backup: waiting.as_ref().or(stored).map(|copy| copy.object.path()),
        restore_command,
    }
}
