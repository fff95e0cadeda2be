//! The local backups that every control-plane node keeps, unless its administrator has turned them off.

use std::path::{Path, PathBuf};

use host::service::ServiceManager;
use host::{Diagnostic, HostError};
use kubeadm::actions::etcd::space;
use kubeadm::notes::Note;
use kubeadm::observed::this_node;
use kubeadm::situation::BackupPolicy;
use kubeadm::situation::names::LOCAL_BACKUPS;
use kubeadm::{Context, Event};

use super::settings::{keep_key, read_key};
use super::{BackupError, Location, Schedule, cluster_key, cluster_uid, directories, snapshot_timer, timers};

const DEFAULT_INTERVAL_SECONDS: u64 = 12 * 3600;
const DEFAULT_KEEP: usize = 5;

/// The directory of the default schedule.
pub fn default_directory(context: Context<'_>) -> PathBuf {
    context.state_directory.join(LOCAL_BACKUPS)
}

/// Whether the administrator has turned local backups off on this node.
pub fn are_off(context: Context<'_>) -> Result<bool, HostError> {
    Ok(context.host.read(&Note::LocalBackupsOff.of(context).path())?.is_some())
}

/// Creates a directory for backups, and returns the file with their key: the user's, or else the one that is made for the cluster.
pub async fn prepare(
    context: Context<'_>,
    directory: &Path,
    key: Option<PathBuf>,
) -> Result<PathBuf, BackupError> {
    context.host.create_directories(directory, 0o700)?;
    if directory != default_directory(context) {
        directories::add(context, directory)?;
    }
    match key {
        Some(key) => Ok(key),
        None => cluster_key::obtain(context).await,
    }
}

/// A schedule for a directory. It is not stored, and names no cluster yet.
pub async fn schedule_for(
    context: Context<'_>,
    directory: &Path,
    keep: usize,
    key: Option<PathBuf>,
) -> Result<Schedule, BackupError> {
    let is_key_unknown = key.is_none() && directory != default_directory(context);
    let given_key = prepare(context, directory, key).await?;
    if is_key_unknown {
        let (directory, key) = (directory.display(), given_key.display());
        context.say(format!(
            "The backups in {directory} open only with {key}. Keep a copy of it away from this node."
        ));
    }
    let (key, text) = read_key(context, &given_key)?;
    keep_key(context, &key, &text)?;
    let policy = BackupPolicy {
        to: directory.display().to_string(),
        every_seconds: DEFAULT_INTERVAL_SECONDS,
        keep,
        key_fingerprint: Some(key.fingerprint()),
        decided: Some(context.clock.now()),
        ..BackupPolicy::default()
    };
    Ok(Schedule { disk: disk_of(context, &policy)?, policy, given_key, ..Schedule::default() })
}

/// The mount point above the target of a policy, if that is a directory of the administrator on another file system than `/`.
pub(super) fn disk_of(context: Context<'_>, policy: &BackupPolicy) -> Result<Option<PathBuf>, HostError> {
    let (host, directory) = (context.host, Path::new(&policy.to));
    if !policy.is_local() || directory == default_directory(context) {
        return Ok(None);
    }
    space::own_disk(host, directory)
}

/// The default schedule. It is not stored.
pub(super) async fn default_schedule(context: Context<'_>) -> Result<Schedule, BackupError> {
    schedule_for(context, &default_directory(context), DEFAULT_KEEP, None).await
}

/// Whether [`turn_on`] or [`turn_off`] would change something.
pub fn differ(context: Context<'_>, are_wanted: bool) -> Result<bool, HostError> {
    if !are_wanted {
        return Ok(!are_off(context)?);
    }
    let has_schedule = match Schedule::load(context, Location::Local) {
        Err(BackupError::Host(e)) => return Err(e),
        loaded => loaded.is_ok_and(|schedule| schedule.is_some()),
    };
    Ok(has_timers(context) && !(has_schedule && timers::are_installed(context)?))
}

fn has_timers(context: Context<'_>) -> bool {
    context.host.service_manager() == Some(ServiceManager::Systemd)
}

/// Gives this node the default schedule, unless it has a local one. The timer takes the first backup within a minute.
pub async fn turn_on(context: Context<'_>) -> Result<(), BackupError> {
    snapshot_timer::convert(context).await?;
    // Damaged settings are replaced, as missing ones are.
    if matches!(Schedule::load(context, Location::Local), Ok(None) | Err(BackupError::Settings { .. })) {
        let (schedule, cluster) = tokio::join!(default_schedule(context), cluster_uid(context));
        let mut schedule = schedule?;
        schedule.policy.cluster = cluster;
        schedule.save(context)?;
    }
    Note::LocalBackupsOff.of(context).remove(context.host)?;
    Ok(timers::install(context)?)
}

/// Ends the local schedule, and keeps later commands from starting it. The backups and their key stay.
pub fn turn_off(context: Context<'_>) -> Result<(), HostError> {
    context.host.create_directories(&Schedule::directory(context), 0o700)?;
    Note::LocalBackupsOff.of(context).save_bytes(context.host, b"")?;
    snapshot_timer::end(context)?;
    Note::LocalBackupSchedule.of(context).remove(context.host)?;
    timers::install(context)
}

/// Turns local backups on after `init` or `join`, and returns whether that has changed something. A failure leaves the run
/// unfinished. `is_new` says that this run has made the node, so a schedule that the host still has was for a former cluster.
pub async fn after_setup(context: Context<'_>, is_new: bool) -> bool {
    let set_up = async {
        if !this_node::has_control_plane(context.host) || are_off(context)? {
            return Ok(false);
        }
        if is_new
            && let Some(mut former) = Schedule::load(context, Location::Local)?
            && let Some(cluster) = cluster_uid(context).await
        {
            former.move_to(context, &cluster)?;
        }
        if !differ(context, true)? {
            return Ok(false);
        }
        turn_on(context).await?;
        if let Some(Schedule { policy, given_key, .. }) = Schedule::load(context, Location::Local)? {
            context.say(format!(
                "[backup] This node keeps backups of the cluster in {}. Keep a copy of their key: {}",
                policy.to,
                given_key.display()
            ));
        }
        Ok::<_, BackupError>(true)
    };
    set_up.await.unwrap_or_else(|e| {
        let reason = Diagnostic::of(&e).one_line();
        context.tell(Event::unfinished(format!(
            "this node keeps no backups yet: {reason}; run the same command again"
        )));
        false
    })
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::damaged_notes::damage_in_turn;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;
    use crate::backup::Destination;

    #[test]
    fn the_default_schedule_has_a_key_of_its_own_and_ends_for_good() {
        let mut machine = FakeHost::ready();
        machine.file("/usr/bin/kubewright", "this release").link("/proc/self/exe", "/usr/bin/kubewright");
        Testbed::new(machine).run(async |context| {
            assert!(differ(context, true).unwrap());
            turn_on(context).await.unwrap();
            let schedule = Schedule::load(context, Location::Local).unwrap().unwrap();
            assert_eq!((schedule.policy.every_seconds, schedule.policy.keep), (43_200, 5));
            let text = cluster_key::of_schedule(context).unwrap().unwrap();
            assert!(text.expose().starts_with("AGE-SECRET-KEY-1") && !differ(context, true).unwrap());

            turn_off(context).unwrap();
            assert!(!differ(context, false).unwrap() && context.host.exists(&schedule.given_key));
            assert!(!kubeadm::situation::Feature::Backups.is_on(context));
        });
    }

    #[test]
    fn a_directory_gets_no_backup_while_its_disk_is_not_mounted() {
        let mut machine = FakeHost::ready();
        machine.directory("/srv/disk/b").mounts.push(("/srv/disk", "ext4"));
        let (destination, _) = Testbed::new(machine).run(async |context| {
            let schedule = schedule_for(context, "/srv/disk/b".as_ref(), 1, None).await.unwrap();
            let destination = Destination::Scheduled(schedule);
            assert!(destination.open(context).is_ok());
            destination
        });
        let (refusal, _) =
            Testbed::new(FakeHost::ready()).run(async |context| destination.open(context).err());
        assert_eq!(refusal.unwrap().to_string(), "the disk of the local backups is not mounted at /srv/disk");
    }

    #[test]
    fn a_damaged_mark_means_what_the_table_says() {
        damage_in_turn(Note::LocalBackupsOff, b"", async |context| are_off(context));
    }
}
