//! Takes snapshots regularly with a systemd timer.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

use host::HostError;
use jiff::Timestamp;
use kubeadm::Context;
use kubeadm::actions::unit;
use kubeadm::actions::unit::timer::{Timer, end as end_timer};
use kubeadm::situation::names::SNAPSHOT_TIMER;

use super::owners::Owners;
use super::{Encrypted, retention};

/// How long a scheduled run waits for etcd. The first run is due 30 s after a boot, before etcd is up. A failed run
/// still counts for the timer, so the next would come a whole interval later.
const ETCD_WAIT_TIMEOUT: &str = "15m";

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

/// Installs the timer. The first snapshot is taken within a minute, which shows whether the schedule works.
pub fn begin(context: Context<'_>, schedule: &Schedule) -> Result<(), HostError> {
    let timer = Timer {
        name: SNAPSHOT_TIMER,
        description: "Saves a snapshot of etcd",
        words: words(schedule),
        first: Duration::from_secs(30),
        every: schedule.every,
        directory: Some(schedule.directory.clone()),
        needs: None,
    };
    timer.begin(context)
}

/// Removes the timer, and returns whether there was one. Existing snapshots are kept.
pub fn end(context: Context<'_>) -> Result<bool, HostError> {
    end_timer(context.host, SNAPSHOT_TIMER)
}

/// The snapshots that a schedule has saved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Backups {
    pub directory: PathBuf,
    /// The time of the newest snapshot; `None` if there is none yet.
    pub newest: Option<Timestamp>,
    /// When the schedule was made, if that is known.
    pub since: Option<Timestamp>,
    /// The snapshots that retention leaves alone, because they are not known to be of this cluster.
    pub foreign: Vec<PathBuf>,
}

/// Returns what this node's schedule has saved, or `None` if it has no schedule.
pub fn observe(context: Context<'_>) -> Result<Option<Backups>, HostError> {
    let mut words = scheduled(context)?.into_iter().skip_while(|word| word != "--directory").skip(1);
    let Some(directory) = words.next().map(PathBuf::from) else { return Ok(None) };
    let newest = retention::newest(context.host, &directory, context.clock.now())?;
    let sorted =
        Owners::noted(context, &directory).map(|it| it.sort(context.host, &directory)).transpose()?;
    let timer = Path::new(unit::DIRECTORY).join(format!("{SNAPSHOT_TIMER}.timer"));
    let since = context.host.modified(&timer).and_then(|time| time.try_into().ok());
    Ok(Some(Backups { directory, newest, since, foreign: sorted.unwrap_or_default().1 }))
}

/// Whether this node has a schedule that saves no certificates and keys.
pub fn omits_keys(context: Context<'_>) -> Result<bool, HostError> {
    let words = scheduled(context)?;
    Ok(!words.is_empty() && words.iter().all(|word| word != "--with-pki"))
}

/// The command that the schedule of this node runs; empty if it has none.
fn scheduled(context: Context<'_>) -> Result<Vec<OsString>, HostError> {
    let unit = Path::new(unit::DIRECTORY).join(format!("{SNAPSHOT_TIMER}.service"));
    let words = context.host.read(&unit)?.and_then(|text| unit::words_of(&String::from_utf8_lossy(&text)));
    Ok(words.unwrap_or_default())
}

fn words(schedule: &Schedule) -> Vec<OsString> {
    let Schedule { keep, directory, encryption, .. } = schedule;
    let mut words: Vec<OsString> = ["etcd", "snapshot", "save", "--directory"].map(Into::into).into();
    words.extend([directory.into(), "--keep".into(), keep.to_string().into()]);
    words.extend(["--wait".into(), ETCD_WAIT_TIMEOUT.into()]);
    if let Some((encrypted, key)) = encryption {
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
                "etcd snapshot save --directory /srv/backups --keep 28 --wait 15m {expected} --key-file /root/key"
            );
            assert_eq!(words(&schedule).join(OsStr::new(" ")), *expected);
        };
        check(Encrypted::Pki, "--with-pki");
        check(Encrypted::Snapshot, "--encrypt");
        check(Encrypted::All, "--encrypt --with-pki");
    }
}
