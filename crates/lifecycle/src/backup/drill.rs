//! `etcd drill`: shows that a backup can be restored. It restores the backup in memory, and starts etcd and the API server of the result.

use std::path::{Path, PathBuf};
use std::time::Instant;

use cluster::artifacts::images::etcd_image;
use cluster::artifacts::static_pod::Component;
use cluster::etcd::snapshot::archive::SavedFile;
use host::{Diagnostic, HostError, Secret};
use jiff::Timestamp;
use kubeadm::actions::etcd::member_host::EtcdMemberHost;
use kubeadm::actions::etcd::space::SpaceError;
use kubeadm::init::InitError;
use kubeadm::observed::manifest::Manifest;
use kubeadm::plan::blank::Blank;
use kubeadm::plan::overlay::{Overlay, WouldBe};
use kubeadm::situation::{BackupPolicy, Operation};
use kubeadm::{Context, Event};
use serde::{Deserialize, Serialize};

use super::folder::{Finding, Mark, is_young, put_mark};
use super::notes::{BackupNote, Seen};
use super::proof::{Flaw, check_cluster};
use super::settings::read_key;
use super::{BackupError, Catalog, Copy, Destination, Folder, Occasion, cluster_uid, fetch, unnamed_keys};
use crate::etcd::disk_thresholds;
use crate::etcd::restore::{BackupContents, EmptyHostPlan, RestoreError, require_readable, room};
use crate::sandbox::{Census, Data, PROGRAMS_ROOM, Sandbox, Trial, Verdict};

/// A drill that has ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Drill {
    pub time: Timestamp,
    /// When the copy was made; `None` for a file, or if there was none.
    pub copy: Option<Timestamp>,
    /// Of another node's drill, only the kind is known.
    pub verdict: Verdict,
    pub seconds: u64,
    /// Set if the drill was put off for lack of disk space, and so has not run: when the first of these drills in a row began.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub put_off_since: Option<Timestamp>,
    /// Why this host could not have restored the backup of its own last drill, if it lacked the disk space.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lacking_room: Option<String>,
}

impl Drill {
    /// The drill that speaks for the backups, of this node's note and the marks at the target.
    pub(super) fn standing(own: Option<Self>, folder: Option<&Folder>, now: Timestamp) -> Option<Self> {
        let marked = folder.and_then(|folder| folder.standing_drill(now)).map(|mark| {
            let verdict = match mark.finding {
                Finding::Passed => Verdict::Passed(Census::default()),
                _ => Verdict::Failed("another node has run it".into()),
            };
            // The drill of another node says nothing about the disk of this one.
            let lacking_room = own.as_ref().and_then(|own| own.lacking_room.clone());
            Self {
                time: mark.time,
                copy: Some(mark.copy),
                verdict,
                seconds: 0,
                put_off_since: None,
                lacking_room,
            }
        });
        match (own, marked) {
            (Some(own), Some(marked)) => Some(if own.supersedes(&marked) { own } else { marked }),
            (own, marked) => own.or(marked),
        }
    }

    /// A verdict belongs to its backup: that of an older backup says nothing about a newer one, and a drill that could not run
    /// takes back no failure.
    fn supersedes(&self, other: &Self) -> bool {
        let is_later = self.time.as_second() >= other.time.as_second();
        match (&self.verdict, &other.verdict) {
            (Verdict::NotRun(_), Verdict::Failed(_)) => false,
            (Verdict::Failed(_), Verdict::NotRun(_)) => true,
            (Verdict::NotRun(_), _) | (_, Verdict::NotRun(_)) => is_later,
            // A backup from a clock that was ahead must not outrank all later ones.
            _ => match self.second_of_backup().cmp(&other.second_of_backup()) {
                std::cmp::Ordering::Equal => is_later,
                order => order.is_gt(),
            },
        }
    }

    fn second_of_backup(&self) -> Option<i64> {
        self.copy.map(|copy| copy.min(self.time).as_second())
    }
}

/// Runs a drill of a backup on this node, or of a snapshot with its keys beside it.
pub async fn drill_file(context: Context<'_>, file: &Path, key_file: &Path) -> Result<Drill, BackupError> {
    let (begin, time) = (Instant::now(), context.clock.now());
    Operation::EtcdDrill.check(context).await?;
    read_key(context, key_file)?;
    let (mut put_off_since, mut lacking_room) = (None, None);
    let outcome = async {
        let sandbox = Sandbox::open(context)?;
        let real_file = context.host.canonical(file)?.unwrap_or_else(|| file.into());
        lacking_room =
            warn_of_room_for_restore(context, context.host.info(&real_file)?.map_or(0, |info| info.size));
        if let Some(verdict) = put_off(context, 0)? {
            put_off_since = Some(time);
            return Err(verdict);
        }
        try_restore(context, &sandbox, file, key_file, None).await
    };
    let verdict = Verdict::of(outcome.await);
    Ok(Drill { time, copy: None, verdict, seconds: begin.elapsed().as_secs(), put_off_since, lacking_room })
}

/// Runs a drill of the backup with this name, or of the newest. Without `key_file`, the schedule's key is used. Returns `None` if a
/// timer finds that no drill is due.
pub async fn drill_backup(
    context: Context<'_>,
    destination: &Destination,
    (name, key_file): (Option<&str>, Option<&Path>),
    occasion: Occasion,
) -> Result<Option<Drill>, BackupError> {
    let (begin, time) = (Instant::now(), context.clock.now());
    if occasion == Occasion::Now {
        Operation::EtcdDrill.check(context).await?;
    } else if !Operation::EtcdDrill.may_run_now(context).await {
        return Ok(None);
    }
    let cluster = match destination.scheduled_cluster() {
        Some(scheduled) => Some(scheduled.into()),
        None => cluster_uid(context).await,
    };
    let catalog = Catalog::observe_for(context, destination, (name, cluster.as_deref())).await?;
    let policy = destination.schedule().map(|schedule| &schedule.policy);
    let folder = catalog
        .folders
        .iter()
        .find(|folder| Some(folder.cluster.as_str()) == destination.scheduled_cluster());
    let standing = Drill::standing(Drill::load_as_hint(context), folder, time);
    let newest = catalog.choose(name, cluster.as_deref()).await?;
    // While nodes have different keys, each tries what it can open. `doctor` names the difference.
    let has_own_key =
        |copy: &&Copy| policy.is_some_and(|it| it.key_fingerprint == copy.key) && copy.time <= newest.time;
    let own = folder.filter(|_| name.is_none() && key_file.is_none() && newest.key.is_some());
    let copy = own.and_then(|folder| folder.copies.iter().rfind(has_own_key)).unwrap_or(newest);
    if occasion == Occasion::Timer && !is_due(policy, standing.as_ref(), copy, time) {
        return Ok(None);
    }
    let key_file =
        key_file.map(Into::into).or_else(|| catalog.kept_key(copy)).ok_or(BackupError::NoSchedule)?;
    let (key, _) = read_key(context, &key_file)?;
    let (mut has_key, mut put_off_since, mut lacking_room) = (true, None, None);
    let outcome = async {
        catalog.require_key(copy, &key).inspect_err(|_| has_key = false).map_err(Verdict::failed)?;
        let sandbox = Sandbox::open(context)?;
        lacking_room = warn_of_room_for_restore(context, copy.object.size);
        if let Some(verdict) = put_off(context, copy.object.size)? {
            put_off_since = standing.as_ref().and_then(|drill| drill.put_off_since).or(Some(time));
            return Err(verdict);
        }
        sandbox.memory_for(copy.object.size)?;
        let file = sandbox.file(&copy.object.name);
        context.say(format!("Fetching {} from {}.", copy.object.name, destination.address()));
        fetch(context, &catalog.target, copy, &file).await.map_err(Verdict::not_run)?;
        has_key = copy.key.is_some() || !unnamed_keys::needs_other_key(context, &file, &key);
        try_restore(context, &sandbox, &file, &key_file, Some(copy)).await
    };
    let verdict = Verdict::of(outcome.await);
    let drill = Drill {
        time,
        copy: Some(copy.time),
        verdict,
        seconds: begin.elapsed().as_secs(),
        put_off_since,
        lacking_room,
    };
    // A drill with the wrong key says nothing about its backup, and one of another cluster nothing about this schedule.
    if let Some(folder) = folder.filter(|folder| has_key && folder.cluster == copy.object.folder) {
        record(context, &catalog, folder, &drill).await;
    }
    Ok(Some(drill))
}

/// The verdict of a drill that must wait, because it would cross a threshold of the kubelet. It fetches `fetched_size` bytes.
fn put_off(context: Context<'_>, fetched_size: u64) -> Result<Option<Verdict>, HostError> {
    let size = fetched_size.saturating_add(PROGRAMS_ROOM);
    let crossed = disk_thresholds::crossed_by(context.host, context.state_directory, size)?;
    Ok(crossed.map(|crossed| Verdict::NotRun(format!("it is postponed, because it would leave {crossed}"))))
}

/// A drill needs less disk space than a restore, so it could pass on a host that cannot restore the backup. Returns what
/// is lacking.
fn warn_of_room_for_restore(context: Context<'_>, backup_size: u64) -> Option<String> {
    let checked = EtcdMemberHost::observe_any(context.host).map_err(SpaceError::from).and_then(|site| {
        // The database is nearly all of a backup.
        let member = site.as_ref().map(|site| (site.directory.as_path(), backup_size));
        room::require_for_backup(context.host, backup_size, member)
    });
    let error = checked.err()?;
    let finding = match error {
        SpaceError::Full { .. } => "this host lacks the disk space to restore this backup",
        SpaceError::Host(_) => "it is unknown whether this host has the disk space to restore this backup",
    };
    let reason = Diagnostic::of(&error).one_line();
    context.tell(Event::warning(format!("{finding}: {reason}")));
    matches!(error, SpaceError::Full { .. }).then_some(reason)
}

/// After a failure, the next backup is tried at once. A drill that was put off stays due.
fn is_due(policy: Option<&BackupPolicy>, standing: Option<&Drill>, newest: &Copy, now: Timestamp) -> bool {
    let Some(every) = policy.and_then(BackupPolicy::drill_every) else { return false };
    standing.is_none_or(|drill| {
        !is_young(drill.time, every, now)
            || drill.put_off_since.is_some()
            || matches!(drill.verdict, Verdict::Failed(_)) && drill.copy < Some(newest.time)
    })
}

async fn record(context: Context<'_>, catalog: &Catalog<'_>, folder: &Folder, drill: &Drill) {
    if Drill::load_as_hint(context).is_none_or(|earlier| drill.supersedes(&earlier)) {
        drill.save(context);
    }
    let finding = match drill.verdict {
        Verdict::Passed(_) => Finding::Passed,
        Verdict::Failed(_) => Finding::Failed,
        // Another node may be able to run it.
        Verdict::NotRun(_) => return,
    };
    // An instance of the cluster that does not own the folder writes nothing there.
    let is_owner = |owner: &str| Seen::load_as_hint(context).is_some_and(|seen| seen.etcd == owner);
    let Some(copy) = drill.copy.filter(|_| folder.owner().is_none_or(is_owner)) else { return };
    if let Err(e) =
        put_mark(context, &catalog.target, &folder.cluster, Mark::name(drill.time, finding, copy)).await
    {
        context.tell(Event::warning(format!(
            "other nodes do not learn of this drill: {}",
            Diagnostic::of(&e).one_line()
        )));
    }
}

/// Restores the files on an empty host in memory, and starts its manifests with the backup's data in the sandbox.
async fn try_restore(
    context: Context<'_>,
    sandbox: &Sandbox<'_>,
    file: &Path,
    key_file: &Path,
    copy: Option<&Copy>,
) -> Result<Census, Verdict> {
    let refused = |e: RestoreError| if e.is_of_host() { Verdict::not_run(e) } else { Verdict::failed(e) };
    let (key, key_text) = read_key(context, key_file).map_err(Verdict::not_run)?;
    let (backup, source) = BackupContents::verify(context, file, &key).await.map_err(refused)?;
    copy.map(|copy| check_cluster(&backup, copy))
        .transpose()
        .map_err(|flaw: Flaw| Verdict::Failed(flaw.reason().into()))?;
    let plan = EmptyHostPlan::for_former_address(context, &backup, &source).await.map_err(refused)?;
    let no_manifest = || Verdict::NotRun("it has no manifest of the API server".into());
    backup.manifest(Component::KubeApiServer).ok_or_else(no_manifest)?;
    let machine = Blank("drill");
    let restored = Overlay::over(&machine);
    plan.install_in_memory(context, &backup, &restored).await.map_err(|error| match error {
        InitError::Host(_) => Verdict::not_run(error),
        _ => Verdict::failed(error),
    })?;
    let api_server = Manifest::read(&restored, Component::KubeApiServer)?.ok_or_else(no_manifest)?;
    let etcd = Manifest::read(&restored, Component::Etcd)?;
    let prefix = format!("{}/secrets/", api_server.etcd_prefix());
    let stored = plan.protections.values().filter(|(key, _)| key.starts_with(&prefix)).count() as u64;
    // For an external etcd, the version's own image has to do.
    let etcd_image = etcd
        .as_ref()
        .and_then(Manifest::image)
        .map_or_else(|| etcd_image(&plan.config.cluster), String::from);
    require_readable(backup.database.storage_version.as_deref(), &etcd_image).map_err(Verdict::not_run)?;
    // The sandbox needs the memory.
    drop(plan);
    let saved = |(path, file): (PathBuf, WouldBe)| SavedFile {
        path,
        mode: file.mode,
        content: Secret::new(file.content),
    };
    let trial = Trial {
        api_server: &api_server,
        etcd: etcd.as_ref(),
        api_server_image: api_server.image().unwrap_or_default(),
        etcd_image: &etcd_image,
        files: &Vec::from_iter(restored.files().into_iter().map(saved)),
        restored: Some(&restored),
        data: Some(Data { file, key: &key_text, size: source.size() }),
    };
    match sandbox.run(&trial).await? {
        census if census.secrets == stored => Ok(census),
        census => {
            Err(Verdict::Failed(format!("the API server has read {} of {stored} Secrets", census.secrets)))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::folder::tests::{at, copy, folder, mark};

    fn drill(hour: i64, verdict: Verdict, copy: i64) -> Option<Drill> {
        Some(Drill {
            time: at(hour),
            copy: Some(at(copy)),
            verdict,
            seconds: 0,
            put_off_since: None,
            lacking_room: None,
        })
    }

    #[test]
    fn a_lack_of_room_is_stored_and_outlasts_the_drill_of_another_node() {
        let own = drill(2, Verdict::Passed(Census::default()), 1)
            .map(|it| Drill { lacking_room: Some("9 MiB are needed".into()), ..it });
        let stored = serde_json::from_value(serde_json::to_value(own).unwrap()).unwrap();
        let standing = Drill::standing(stored, Some(&folder(vec![mark(5, true, 2)])), at(9)).unwrap();
        assert_eq!((standing.time, standing.lacking_room.as_deref()), (at(5), Some("9 MiB are needed")));
    }

    #[test]
    fn a_failure_stands_until_the_same_or_a_newer_backup_passes() {
        let failed = folder(vec![copy(1), copy(2), mark(3, false, 2)]);
        let word = |own, folder| Drill::standing(own, Some(folder), at(9)).unwrap().verdict.word();
        let passed = || Verdict::Passed(Census::default());
        assert_eq!(word(drill(4, passed(), 1), &failed), "failed");
        assert_eq!(word(drill(4, Verdict::NotRun(String::new()), 2), &failed), "failed");
        assert_eq!(
            [word(drill(4, passed(), 2), &failed), word(drill(4, passed(), 3), &failed)],
            ["passed"; 2]
        );
        let with_older_pass = folder(vec![mark(3, false, 2), mark(4, true, 1)]);
        assert_eq!(word(None, &with_older_pass), "failed");
        let with_pass = folder(vec![mark(3, true, 2)]);
        assert_eq!(word(drill(4, Verdict::NotRun(String::new()), 2), &with_pass), "not-run");
    }

    #[test]
    fn a_drill_that_is_put_off_stays_due_until_any_node_runs_one() {
        let policy = BackupPolicy { drill_every_seconds: Some(24 * 3600), ..BackupPolicy::default() };
        let put_off =
            drill(4, Verdict::NotRun(String::new()), 2).map(|it| Drill { put_off_since: Some(at(3)), ..it });
        let check = |marks, expected: (&str, bool)| {
            let standing = Drill::standing(put_off.clone(), Some(&folder(marks)), at(9)).unwrap();
            let is_due = is_due(Some(&policy), Some(&standing), &Copy::of(&copy(2)).unwrap(), at(9));
            assert_eq!((standing.verdict.word(), is_due), expected);
        };
        check(vec![mark(2, true, 1)], ("not-run", true));
        check(vec![mark(5, true, 2)], ("passed", false));
    }

    #[test]
    fn the_backup_after_a_failure_is_tried_at_once() {
        let policy = BackupPolicy { drill_every_seconds: Some(24 * 3600), ..BackupPolicy::default() };
        let due = |verdict, newest| {
            is_due(Some(&policy), drill(2, verdict, 1).as_ref(), &Copy::of(&copy(newest)).unwrap(), at(9))
        };
        assert!(due(Verdict::Failed(String::new()), 7));
        assert!(!due(Verdict::Failed(String::new()), 1) && !due(Verdict::Passed(Census::default()), 7));
    }
}
