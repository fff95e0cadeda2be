//! Takes snapshots regularly with a systemd timer.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

use host::diagnostic::ExitStatus;
use host::{Code, Explain, HostError};
use kubeadm::actions::unit::timer::{Timer, end as end_timer};
use kubeadm::observed::etcd::access::EtcdPurpose;
use kubeadm::situation::names::SNAPSHOT_TIMER;
use kubeadm::{Context, Event};
use thiserror::Error;

use super::owners::Owners;
use super::schedule_key::{self, ScheduleKey};
use super::scheduled::{DataLoss, Installed};
use super::watched::authorities;
use super::{Encrypted, SealError, own_cluster, read_key};

/// How long a scheduled run waits for etcd. The first run is due 30 s after a boot, before etcd is up. A failed run
/// still counts for the timer, so the next would come a whole interval later.
const ETCD_WAIT_TIMEOUT: &str = "15m";
/// How long the proof of a schedule waits for etcd, while a person waits for the proof.
const PROOF_WAIT_TIMEOUT: &str = "30s";

/// When snapshots are taken, and where they go.
#[derive(Clone, Debug)]
pub struct Schedule {
    /// The interval between two snapshots.
    pub every: Duration,
    /// The number of newest snapshots to keep.
    pub keep: usize,
    pub directory: PathBuf,
    /// What to encrypt, and the key file. With `None`, snapshots are unencrypted and nothing is saved next to them.
    pub encryption: Option<(Encrypted, PathBuf)>,
}

/// What a schedule does if etcd has lost the data of the cluster whose snapshots it keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AfterLoss {
    Refuse,
    /// The user gives the former cluster up.
    AcceptNewCluster,
}

/// Why snapshots cannot be scheduled. An earlier schedule goes on.
#[derive(Debug, Error)]
pub enum ScheduleError {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    Key(#[from] SealError),
    #[error("{0}")]
    DataLost(Box<DataLoss>),
}

impl Explain for ScheduleError {
    fn inner(&self) -> Option<&dyn Explain> {
        match self {
            Self::Host(e) => Some(e),
            Self::Key(e) => Some(e),
            Self::DataLost(_) => None,
        }
    }

    fn code(&self) -> Code {
        match self {
            Self::DataLost(_) => Code("etcd.cluster-replaced"),
            Self::Host(_) | Self::Key(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        if let Self::DataLost(loss) = self { Some(loss.advice()) } else { self.inner()?.help() }
    }

    fn exit_status(&self) -> ExitStatus {
        self.inner().map_or(ExitStatus::Unsafe, Explain::exit_status)
    }
}

/// A schedule that has passed the checks which need no systemd. Nothing has changed yet.
pub struct CheckedSchedule<'a> {
    context: Context<'a>,
    schedule: &'a Schedule,
    key: Option<ScheduleKey>,
    /// The schedule that this one replaces.
    former: Option<Installed>,
    /// The cluster that etcd holds, if it says so.
    cluster: Option<String>,
}

/// A schedule whose command has worked as its timer will run it.
pub struct ProvenSchedule<'a>(CheckedSchedule<'a>);

/// Reads the key, and checks that no loss of data would be forgotten.
pub async fn check<'a>(
    context: Context<'a>,
    schedule: &'a Schedule,
    after_loss: AfterLoss,
) -> Result<CheckedSchedule<'a>, ScheduleError> {
    let key = schedule.encryption.as_ref().map(|(_, path)| ScheduleKey::read(context, path)).transpose()?;
    let (former, cluster) = (Installed::load(context)?, own_cluster(context, EtcdPurpose::Main).await);
    if after_loss == AfterLoss::Refuse {
        let key_file = schedule.encryption.as_ref().map(|(_, path)| path.clone());
        let wanted = Installed { directory: schedule.directory.clone(), key_file, has_pki: false };
        for installed in former.iter().chain([&wanted]) {
            if let Some(loss) = installed.observe(context, cluster.as_deref())?.loss {
                return Err(ScheduleError::DataLost(loss.into()));
            }
        }
    }
    Ok(CheckedSchedule { context, schedule, key, former, cluster })
}

impl<'a> CheckedSchedule<'a> {
    /// The question that the user has to answer, if the schedule has another key than the one that it replaces.
    pub fn question(&self) -> Option<String> {
        let (key, former) = (self.key.as_ref()?, self.former.as_ref()?);
        let (new, path) = (key.fingerprint(), former.key_file.as_ref()?);
        let former_key = match read_key(self.context.host, path).map(|key| key.fingerprint()) {
            // The unit of an earlier release reads the user's file, which may have been overwritten since its last run.
            Ok(fingerprint)
                if fingerprint == new
                    && *path != key.copy
                    && !key.opens_newest_in(self.context, &former.directory) =>
            {
                "a former key".into()
            }
            Ok(fingerprint) if fingerprint == new => return None,
            Ok(fingerprint) => format!("the key {fingerprint}"),
            Err(_) => format!("the key in {}, which cannot be read", path.display()),
        };
        Some(format!(
            "The snapshots of this node are encrypted with {former_key}, and you have given the key {new}.\n\
             New snapshots will open only with {new}, so store it away from this node. The existing snapshots in {} still need the \
             former key, and stay until you delete them.\nChange the key?",
            former.directory.display()
        ))
    }

    /// Lets systemd save one snapshot and read it back. The snapshot is not kept, and an earlier schedule is not touched.
    pub fn prove(self) -> Result<ProvenSchedule<'a>, HostError> {
        let (context, copy) = (self.context, self.key.as_ref().map(|key| key.copy.as_path()));
        let new_key = self.key.as_ref().filter(|key| !context.host.exists(&key.copy));
        new_key.map(|key| key.save(context)).transpose()?;
        let mut check = words(self.schedule, copy, PROOF_WAIT_TIMEOUT);
        check.push("--check".into());
        let proven = self.timer().prove(context, &check);
        // Another part of the command may still fail, and must not leave a key behind.
        let removed = new_key.map_or(Ok(()), |key| schedule_key::remove(context, &key.copy));
        proven.and(removed).map(|()| ProvenSchedule(self))
    }

    fn timer(&self) -> Timer {
        Timer {
            name: SNAPSHOT_TIMER,
            description: "Saves a snapshot of etcd",
            words: words(self.schedule, self.key.as_ref().map(|key| key.copy.as_path()), ETCD_WAIT_TIMEOUT),
            first: Duration::from_secs(30),
            every: self.schedule.every,
            directory: Some(self.schedule.directory.clone()),
            needs: None,
        }
    }
}

impl ProvenSchedule<'_> {
    /// Installs the timer, which takes the first snapshot within a minute. Returns the fingerprint of its key.
    pub fn begin(self) -> Result<Option<String>, HostError> {
        let CheckedSchedule { context, schedule, key, former, cluster } = &self.0;
        let (context, directory) = (*context, &schedule.directory);
        let mut owners = Owners::load(context, directory)?;
        // `check` has refused a loss of data that the user has not accepted.
        if let Some(cluster) =
            cluster.clone().or_else(|| Some(owners.own.clone()).filter(|it| !it.is_empty()))
        {
            owners.watch(&cluster, |watched| watched.accept(&cluster, authorities(context.host)));
            owners.save(context, directory)?;
        }
        key.as_ref().map(|key| key.save(context)).transpose()?;
        self.0.timer().begin(context)?;
        let directories = former.iter().map(|it| it.directory.as_path()).chain([directory.as_path()]);
        forget_keys(context, key.as_ref().map(|key| key.copy.as_path()), &directories.collect::<Vec<_>>())?;
        Ok(key.as_ref().map(ScheduleKey::fingerprint))
    }
}

/// Removes the timer and its key, and returns whether there was a timer. Existing snapshots are kept.
pub fn end(context: Context<'_>) -> Result<bool, HostError> {
    let installed = Installed::load(context)?;
    let was_there = end_timer(context.host, SNAPSHOT_TIMER)?;
    forget_keys(context, None, installed.as_ref().map(|it| it.directory.as_path()).as_slice())?;
    Ok(was_there)
}

/// Removes the copies of keys that no timer uses. A copy stays if it may be the last one of a key that snapshots need.
fn forget_keys(context: Context<'_>, used: Option<&Path>, directories: &[&Path]) -> Result<(), HostError> {
    for key in ScheduleKey::load_all(context)?.iter().filter(|key| Some(key.copy.as_path()) != used) {
        // Without a schedule, nothing says where the snapshots are.
        let is_needed =
            || directories.is_empty() || directories.iter().any(|it| key.is_needed_in(context, it));
        if key.is_in_given_file(context) || !is_needed() {
            schedule_key::remove(context, &key.copy)?;
            continue;
        }
        context.tell(Event::warning(format!(
            "existing snapshots need the key {}, which your file no longer has, so its copy stays. Move it to a safe place: {}",
            key.fingerprint(),
            key.copy.display()
        )));
    }
    Ok(())
}

/// Whether this node has a schedule that saves no certificates and keys.
pub fn omits_keys(context: Context<'_>) -> Result<bool, HostError> {
    Ok(Installed::load(context)?.is_some_and(|installed| !installed.has_pki))
}

fn words(schedule: &Schedule, key: Option<&Path>, wait: &str) -> Vec<OsString> {
    let Schedule { keep, directory, encryption, .. } = schedule;
    let mut words: Vec<OsString> = ["etcd", "snapshot", "save", "--directory"].map(Into::into).into();
    words.extend([directory.into(), "--keep".into(), keep.to_string().into()]);
    words.extend(["--wait".into(), wait.into()]);
    if let Some(((encrypted, _), key)) = encryption.as_ref().zip(key) {
        words.extend(encrypted.has_snapshot().then(|| "--encrypt".into()));
        words.extend(encrypted.has_pki().then(|| "--with-pki".into()));
        words.extend(["--key-file".into(), key.into()]);
    }
    words
}

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;

    use super::*;

    #[test]
    fn the_command_says_what_was_asked_for() {
        let check = |encrypted: Encrypted, expected: &str| {
            let schedule = Schedule {
                every: Duration::from_secs(6 * 3600),
                keep: 28,
                directory: "/srv/backups".into(),
                encryption: Some((encrypted, "/root/key".into())),
            };
            let expected = format!(
                "etcd snapshot save --directory /srv/backups --keep 28 --wait 15m {expected} --key-file /copy"
            );
            assert_eq!(
                words(&schedule, Some(Path::new("/copy")), ETCD_WAIT_TIMEOUT).join(OsStr::new(" ")),
                *expected
            );
        };
        check(Encrypted::Pki, "--with-pki");
        check(Encrypted::Snapshot, "--encrypt");
        check(Encrypted::All, "--encrypt --with-pki");
    }
}
