//! What the schedule of this node has saved, for `status` and `doctor`.

use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use host::{HostError, ShellWord};
use jiff::Timestamp;
use kubeadm::Context;
use kubeadm::actions::unit;
use kubeadm::observed::etcd::access::EtcdPurpose;
use kubeadm::situation::names::SNAPSHOT_TIMER;
use tokio::time::timeout;

use super::owners::Owners;
use super::retention::Listed;
pub use super::schedule_key::ReplacedKey;
use super::schedule_key::ScheduleKey;
use super::watched::{Watched, authorities};
use super::{names, own_cluster, read_key};

/// The snapshots that a schedule has saved.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Backups {
    pub directory: PathBuf,
    /// The time of the newest snapshot, or of the last good one after a loss of data; `None` if there is none.
    pub newest: Option<Timestamp>,
    /// When the schedule was made, if that is known.
    pub since: Option<Timestamp>,
    /// The snapshots that retention leaves alone, because they are not known to be of this cluster.
    pub foreign: Vec<PathBuf>,
    /// The snapshots of this cluster that retention leaves alone, because the schedule's key does not open them.
    pub of_other_keys: Vec<PathBuf>,
    pub replaced_key: Option<ReplacedKey>,
    pub loss: Option<DataLoss>,
}

/// etcd holds another cluster than the schedule is for, under the same CA. It prints as a sentence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DataLoss {
    /// The UID of the cluster that is lost.
    pub lost: String,
    /// The UID of the cluster that etcd holds now.
    pub present: String,
    /// The last snapshot of the lost cluster; `None` if none is left.
    pub last_good: Option<PathBuf>,
    /// The file with the key of that snapshot, or a placeholder; `None` if it needs no key.
    key_file: Option<PathBuf>,
}

impl fmt::Display for DataLoss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "etcd has lost its data: it holds the new cluster {} instead of {}",
            self.present, self.lost
        )?;
        match &self.last_good {
            Some(path) => write!(f, ". The last good snapshot is {}", path.display()),
            None => write!(f, ", of which this node has no snapshot"),
        }
    }
}

impl DataLoss {
    /// The commands that end the alarm.
    pub fn advice(&self) -> String {
        let snapshot = ShellWord::of(self.last_good.as_deref().unwrap_or(Path::new("FILE")));
        let key = self.key_file.as_ref().map(|path| format!(" --key-file {}", ShellWord::of(path)));
        format!(
            "to give the lost cluster up, run your `etcd snapshot schedule` with --new-cluster. To restore it: kubewright etcd restore {snapshot}{}",
            key.unwrap_or_default()
        )
    }
}

/// Returns what this node's schedule has saved, or `None` if it has no schedule. `patience` is the timeout for etcd.
pub async fn observe(context: Context<'_>, patience: Duration) -> Result<Option<Backups>, HostError> {
    let Some(installed) = Installed::load(context)? else { return Ok(None) };
    // Ask etcd, because the next run of the timer may be hours away.
    let cluster = timeout(patience, own_cluster(context, EtcdPurpose::Main)).await.ok().flatten();
    installed.observe(context, cluster.as_deref()).map(Some)
}

/// The snapshots of this node's schedule that have its certificates and keys, each with its time, its file and the file of the key.
pub(crate) fn with_keys(context: Context<'_>) -> Result<Vec<(Timestamp, PathBuf, PathBuf)>, HostError> {
    let Some(Installed { directory, key_file: Some(key_file), has_pki: true }) = Installed::load(context)?
    else {
        return Ok(Vec::new());
    };
    let all = names::all(context.host, &directory)?.into_iter();
    Ok(all.filter_map(|path| Some((names::time_of(&path)?, path, key_file.clone()))).collect())
}

/// A schedule, as the command of its unit describes it.
pub(super) struct Installed {
    pub directory: PathBuf,
    /// The schedule's copy of the key. In the unit of an earlier release, it is the user's file.
    pub key_file: Option<PathBuf>,
    pub has_pki: bool,
}

impl Installed {
    /// Reads the unit; `None` if this node has no schedule.
    pub fn load(context: Context<'_>) -> Result<Option<Self>, HostError> {
        let text = context.host.read(&unit_file("service"))?.unwrap_or_default();
        let words = unit::words_of(&String::from_utf8_lossy(&text)).unwrap_or_default();
        let value = |flag: &str| words.iter().skip_while(|word| *word != flag).nth(1).map(PathBuf::from);
        let has_pki = words.iter().any(|word| word == "--with-pki");
        Ok(value("--directory").map(|directory| Self { directory, key_file: value("--key-file"), has_pki }))
    }

    /// Looks at the directory. `cluster` is what etcd holds now; if that is unknown, the answer of the last run counts.
    pub fn observe(&self, context: Context<'_>, cluster: Option<&str>) -> Result<Backups, HostError> {
        let (host, directory) = (context.host, &self.directory);
        let owners = Owners::load(context, directory)?;
        let cluster = cluster.unwrap_or(&owners.own);
        let key = self.key_file.as_ref().and_then(|path| read_key(host, path).ok());
        let listed = owners.list(host, directory, key.as_ref())?;
        let copies = ScheduleKey::load_all(context)?;
        let used = copies.iter().find(|it| Some(&it.copy) == self.key_file.as_ref());
        let mut backups = Backups {
            directory: directory.clone(),
            newest: newest(listed.iter(), context.clock.now()).and_then(|it| names::time_of(&it.path)),
            since: host.modified(&unit_file("timer")).and_then(|time| time.try_into().ok()),
            replaced_key: used.and_then(|it| it.replacement(context)),
            ..Backups::default()
        };
        match owners.watched() {
            // No run has sorted the snapshots yet.
            None => {}
            Some(watched) if watched.is_lost(cluster, &authorities(host)) => {
                let last_good = self.last_good(context, &watched, &listed);
                backups.newest = last_good.and_then(|it| names::time_of(&it.path));
                backups.loss = Some(DataLoss {
                    lost: watched.cluster,
                    present: cluster.into(),
                    last_good: last_good.map(|it| it.path.clone()),
                    key_file: last_good.and_then(|it| self.key_file_of(context, it, &copies)),
                });
            }
            Some(_) => {
                for Listed { path, cluster: owner, is_opened, .. } in listed {
                    if owner.as_deref() != Some(cluster) {
                        backups.foreign.push(path);
                    } else if !is_opened {
                        backups.of_other_keys.push(path);
                    }
                }
            }
        }
        Ok(backups)
    }

    fn last_good<'a>(
        &self,
        context: Context<'_>,
        lost: &Watched,
        listed: &'a [Listed],
    ) -> Option<&'a Listed> {
        let of_lost = || listed.iter().filter(|it| it.cluster.as_ref() == Some(&lost.cluster));
        let last = lost.last_in(&self.directory);
        let noted = of_lost().find(|it| Some(&it.path) == last.as_ref());
        noted.or_else(|| newest(of_lost(), context.clock.now())).or_else(|| of_lost().next_back())
    }

    fn key_file_of(
        &self,
        context: Context<'_>,
        snapshot: &Listed,
        copies: &[ScheduleKey],
    ) -> Option<PathBuf> {
        if snapshot.is_opened {
            return self.key_file.clone();
        }
        let opens = |key: &&ScheduleKey| {
            key.opens_in(context, &self.directory).is_ok_and(|all| all.contains(&snapshot.path))
        };
        Some(copies.iter().find(opens).map_or_else(|| "FORMER-KEY".into(), |key| key.copy.clone()))
    }
}

/// The newest snapshot, without those from a clock that was ahead.
fn newest<'a>(listed: impl Iterator<Item = &'a Listed>, now: Timestamp) -> Option<&'a Listed> {
    listed.filter(|it| names::time_of(&it.path).is_some_and(|time| time <= now)).max_by_key(|it| &it.path)
}

fn unit_file(extension: &str) -> PathBuf {
    Path::new(unit::DIRECTORY).join(format!("{SNAPSHOT_TIMER}.{extension}"))
}
