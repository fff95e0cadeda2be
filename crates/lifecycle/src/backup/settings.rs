//! Where a node sends its backups, how often, and with which key.

use std::path::{Path, PathBuf};
use std::time::Duration;

use host::files::FileSpec;
use host::{HostError, Secret};
use kubeadm::Context;
use kubeadm::actions::etcd::space;
use kubeadm::actions::unit::passed_on;
use kubeadm::notes::Note;
use kubeadm::situation::names::{BACKUP_TIMER, BACKUPS, DRILL_TIMER};
use kubeadm::situation::{BackupPolicy, BackupSituation};
use pki::BackupKey;
use serde::{Deserialize, Serialize};
use storage::{Access, Address, Target};

use super::notes::{BackupNote, Seen};
use super::{BackupError, Copy, Drill};
use crate::etcd::snapshot::sealed;

/// The time between two drills of remote backups, unless the administrator names another.
pub const DEFAULT_DRILL_INTERVAL: Duration = Duration::from_hours(24);

/// Which of a node's two schedules is meant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Location {
    /// The schedule whose target is away from the node.
    Remote,
    /// The schedule whose target is a directory.
    Local,
}

impl Location {
    /// The schedule that has a target with this address.
    pub fn of(address: &str) -> Self {
        if matches!(address.parse(), Ok(Address::Directory(_))) { Self::Local } else { Self::Remote }
    }

    fn note(self) -> Note {
        match self {
            Self::Remote => Note::BackupSchedule,
            Self::Local => Note::LocalBackupSchedule,
        }
    }
}

/// A target, and what opens it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Place {
    /// A [`storage::Address`].
    pub to: String,
    pub credentials: Option<PathBuf>,
    pub trust: Option<PathBuf>,
}

/// The schedule that an administrator asks for. It names secrets only by their paths.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Settings {
    #[serde(flatten)]
    pub place: Place,
    /// The file with the key.
    pub key: PathBuf,
    pub every_seconds: u64,
    /// The number of newest copies that stay.
    pub keep: usize,
    /// `None` if no timer runs drills.
    pub drill_every_seconds: Option<u64>,
}

/// The schedule that a node has stored: the policy that it shares with the cluster, and its own files.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schedule {
    #[serde(flatten)]
    pub policy: BackupPolicy,
    /// The file with the credentials of the target.
    pub credentials: Option<PathBuf>,
    /// The file with the CA or the host key of the target.
    pub trust: Option<PathBuf>,
    /// The file that the administrator has named. The schedule uses its own copy: see [`Self::key_file`].
    #[serde(rename = "key")]
    pub given_key: PathBuf,
    /// The mount point of the disk that had the administrator's directory when it was scheduled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk: Option<PathBuf>,
}

/// The target that a command works with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Destination {
    /// That of this node's schedule. It is reached as the timer reaches it, whoever runs the command.
    Scheduled(Schedule),
    /// That of a schedule that holds for one run, and is not stored.
    Once(Schedule),
    /// One that the user has named. It is reached with the user's environment.
    Named(Place),
}

impl Place {
    /// Reads the credentials anew, because temporary ones are replaced.
    pub(super) fn open<'a>(
        &self,
        context: Context<'a>,
        variables: &[(String, String)],
        is_unattended: bool,
    ) -> Result<Target<'a>, BackupError> {
        let (credentials, trust) = (self.credentials.as_deref(), self.trust.as_deref());
        Ok(Target::open(
            context.host,
            &self.to.parse()?,
            Access { credentials, trust, variables, is_unattended },
        )?)
    }
}

impl Settings {
    /// The time between two backups.
    pub fn every(&self) -> Duration {
        Duration::from_secs(self.every_seconds)
    }

    /// The time between two drills.
    pub fn drill_every(&self) -> Option<Duration> {
        self.drill_every_seconds.map(Duration::from_secs)
    }
}

impl Schedule {
    /// Whether the key was made for the cluster, and is not one of the administrator.
    pub(crate) fn has_cluster_key(&self) -> bool {
        self.given_key
            .parent()
            .is_some_and(|directory| directory.ends_with(kubeadm::situation::names::BACKUP_KEYS))
    }

    /// `None` if this node has no such schedule.
    pub fn load(context: Context<'_>, location: Location) -> Result<Option<Self>, BackupError> {
        let damaged = |path, e: serde_json::Error| BackupError::Settings { path, reason: e.to_string() };
        let loaded = location.note().of(context).load::<Self>(context.host);
        let Some(mut schedule) = loaded.map_err(|e| e.into_error(damaged))? else { return Ok(None) };
        // Version 1 has the cluster only in this note.
        if schedule.policy.cluster.is_none() && location == Location::Remote {
            schedule.policy.cluster = Seen::load(context)?.map(|seen| seen.cluster);
        }
        Ok(Some(schedule))
    }

    /// The schedule that commands use unless a target is named: the remote one, or else the local one.
    pub fn main(context: Context<'_>) -> Result<Option<Self>, BackupError> {
        match Self::load(context, Location::Remote)? {
            None => Self::load(context, Location::Local),
            remote => Ok(remote),
        }
    }

    /// The schedules that can be read, the main one first.
    pub fn readable(context: Context<'_>) -> Vec<Self> {
        [Location::Remote, Location::Local]
            .into_iter()
            .filter_map(|it| Self::load(context, it).ok()?)
            .collect()
    }

    /// Fails if the disk of the schedule's directory is not mounted. Backups would fill the disk below it, and be hidden later.
    fn require_disk(&self, context: Context<'_>) -> Result<(), BackupError> {
        match &self.disk {
            Some(disk) if !space::is_mounted(context.host, disk)? => {
                Err(BackupError::NotMounted { disk: disk.clone() })
            }
            _ => Ok(()),
        }
    }

    /// Which of the node's schedules this is.
    pub fn location(&self) -> Location {
        Location::of(&self.policy.to)
    }

    pub(super) fn save(&self, context: Context<'_>) -> Result<(), HostError> {
        self.location().note().of(context).save(context.host, self)
    }

    /// The target, and what opens it.
    pub fn place(&self) -> Place {
        Place { to: self.policy.to.clone(), credentials: self.credentials.clone(), trust: self.trust.clone() }
    }

    /// The settings that give another node this schedule.
    pub fn settings(&self, context: Context<'_>) -> Settings {
        let BackupPolicy { every_seconds, keep, drill_every_seconds, .. } = self.policy;
        Settings {
            place: self.place(),
            key: self.key_file(context),
            every_seconds,
            keep,
            drill_every_seconds,
        }
    }

    /// The file with the key of this schedule. Settings of version 1 have no copy of it until their timer has run.
    pub fn key_file(&self, context: Context<'_>) -> PathBuf {
        self.policy
            .key_fingerprint
            .as_ref()
            .map_or_else(|| self.given_key.clone(), |it| kept_key_file(context, it))
    }

    /// The file with the key for a backup: a former key that this node has kept, or else that of the schedule.
    pub(super) fn key_file_for(&self, context: Context<'_>, copy: &Copy) -> PathBuf {
        kept_key_for(context, copy).unwrap_or_else(|| self.key_file(context))
    }

    /// Completes settings that lack their cluster or, in version 1, their key. The time of their decision stays unknown, so they
    /// give way to every other.
    pub(super) fn migrate(&mut self, context: Context<'_>, cluster: &str) -> Result<(), BackupError> {
        let mut completed = self.clone();
        if self.policy.key_fingerprint.is_none() {
            let (key, text) = read_key(context, &self.given_key)?;
            keep_key(context, &key, &text)?;
            completed.policy.key_fingerprint = Some(key.fingerprint());
        }
        completed.policy.cluster.get_or_insert_with(|| cluster.into());
        if completed != *self {
            completed.save(context)?;
            *self = completed;
        }
        Ok(())
    }

    /// Makes the schedule one for another cluster, which the administrator has restored or accepted.
    pub(super) fn move_to(&mut self, context: Context<'_>, cluster: &str) -> Result<(), HostError> {
        self.policy.cluster = Some(cluster.into());
        self.save(context)?;
        Drill::NOTE.of(context).remove(context.host).map(drop)
    }

    /// The directory with the settings, keys and notes, which only root can read.
    pub fn directory(context: Context<'_>) -> PathBuf {
        context.state_directory.join(BACKUPS)
    }
}

impl Destination {
    /// The address of the target.
    pub fn address(&self) -> &str {
        match self {
            Self::Scheduled(schedule) | Self::Once(schedule) => &schedule.policy.to,
            Self::Named(place) => &place.to,
        }
    }

    /// The schedule, unless the user has named the target.
    pub fn schedule(&self) -> Option<&Schedule> {
        match self {
            Self::Scheduled(schedule) | Self::Once(schedule) => Some(schedule),
            Self::Named(_) => None,
        }
    }

    /// The UID of the cluster that the schedule is for, even if the node has another one by now.
    pub fn scheduled_cluster(&self) -> Option<&str> {
        self.schedule()?.policy.cluster.as_deref()
    }

    /// Reads the credentials. Opens no connection.
    pub fn open<'a>(&self, context: Context<'a>) -> Result<Target<'a>, BackupError> {
        match self {
            Self::Named(place) => place.open(context, &context.outbound_proxies()?, false),
            Self::Scheduled(schedule) | Self::Once(schedule) => {
                schedule.require_disk(context)?;
                schedule.place().open(context, &passed_on(context, BACKUP_TIMER, &[DRILL_TIMER])?, true)
            }
        }
    }
}

/// Where a node keeps a key that a schedule was given. Former keys stay there, for the backups that need them.
pub(super) fn kept_key_file(context: Context<'_>, fingerprint: &str) -> PathBuf {
    Schedule::directory(context).join(BackupSituation::name_of_kept_key(fingerprint))
}

/// This node's copy of the key that a backup needs, if it has one.
pub(super) fn kept_key_for(context: Context<'_>, copy: &Copy) -> Option<PathBuf> {
    copy.key.as_ref().map(|key| kept_key_file(context, key)).filter(|file| context.host.exists(file))
}

/// Reads a key together with its text, so that both are of one moment.
pub(super) fn read_key(
    context: Context<'_>,
    path: &Path,
) -> Result<(BackupKey, Secret<String>), BackupError> {
    let text = sealed::read_key_text(context.host, path)?;
    let key = BackupKey::parse(text.expose())
        .map_err(|source| sealed::SealError::Key { path: path.into(), source })?;
    Ok((key, text))
}

/// Saves the node's copy of a key.
pub(super) fn keep_key(
    context: Context<'_>,
    key: &BackupKey,
    text: &Secret<String>,
) -> Result<(), HostError> {
    write(context, kept_key_file(context, &key.fingerprint()), text.expose().as_bytes())
}

/// Writes a file into the directory of the settings.
pub(super) fn write(context: Context<'_>, name: impl AsRef<Path>, content: &[u8]) -> Result<(), HostError> {
    let directory = Schedule::directory(context);
    context.host.create_directories(&directory, 0o700)?;
    context.host.write_file(&FileSpec::new(&directory.join(name), 0o600, content))
}
