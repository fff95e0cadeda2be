//! The names of snapshots in a directory.

use std::path::{Path, PathBuf};

use host::{Host, HostError, Observe, is_temporary};
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

const BEGIN: &str = "etcd-";
const END: &str = ".db";
/// With this format, names sort by time.
const TIME: &str = "%Y%m%dT%H%M%SZ";

/// The name of a snapshot that is taken at this time.
pub(super) fn name(time: Timestamp) -> String {
    format!("{BEGIN}{}{END}", time.strftime(TIME))
}

/// The path for a new snapshot. A machine without a clock battery reaches the same second after each boot, and must not
/// overwrite the snapshot of an earlier one.
pub(super) fn unused(
    host: &dyn Observe,
    directory: &Path,
    mut time: Timestamp,
) -> Result<PathBuf, HostError> {
    while host.info(&directory.join(name(time)))?.is_some()
        && let Ok(later) = time.checked_add(SignedDuration::from_secs(1))
    {
        time = later;
    }
    Ok(directory.join(name(time)))
}

/// When a snapshot was taken, by its name.
pub(super) fn time_of(path: &Path) -> Option<Timestamp> {
    let time = path.file_name()?.to_str()?.strip_prefix(BEGIN)?.strip_suffix(END)?;
    Some(DateTime::strptime(TIME, time).ok()?.to_zoned(TimeZone::UTC).ok()?.timestamp())
}

/// The files in a directory that are named like snapshots, the oldest first.
pub(super) fn all(host: &dyn Observe, directory: &Path) -> Result<Vec<PathBuf>, HostError> {
    let names = host.list(directory)?.unwrap_or_default();
    Ok(names
        .iter()
        .filter(|name| name.to_str().is_some_and(is_ours))
        .map(|name| directory.join(name))
        .collect())
}

/// Removes the temporary files of interrupted runs, which may be as large as a snapshot.
pub(super) fn clean(host: &dyn Host, directory: &Path) -> Result<(), HostError> {
    let names = host.list(directory)?.unwrap_or_default();
    for name in names.iter().filter(|name| is_temporary(name)) {
        let name = name.to_string_lossy();
        let finished = name.trim_start_matches('.').split_once(".kubewright-").map(|(finished, _)| finished);
        let is_unfinished = |finished: &&str| is_ours(finished) && !host.exists(&directory.join(finished));
        if let Some(finished) = finished.filter(is_unfinished) {
            // `remove_file` also removes the temporary files that dead writers left for that path.
            host.remove_file(&directory.join(finished))?;
        }
    }
    Ok(())
}

fn is_ours(name: &str) -> bool {
    let time = name.strip_prefix(BEGIN).and_then(|rest| rest.strip_suffix(END));
    time.is_some_and(|time| {
        time.len() == 16 && time.bytes().all(|byte| byte.is_ascii_digit() || matches!(byte, b'T' | b'Z'))
    })
}

#[cfg(test)]
mod tests {
    use kubeadm::plan::overlay::Overlay;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    #[test]
    fn a_snapshot_does_not_go_with_a_leftover_of_the_same_name() {
        const SNAPSHOT: &str = "/srv/etcd-20260301T060000Z.db";
        let mut machine = FakeHost::ready();
        machine.file(SNAPSHOT, "whole").file("/srv/.etcd-20260301T060000Z.db.kubewright-812-0", "half");
        let host = Overlay::over(&machine);
        clean(&host, Path::new("/srv")).unwrap();
        assert!(host::Observe::exists(&host, Path::new(SNAPSHOT)));
    }

    #[test]
    fn names_tell_the_time_and_are_never_used_twice() {
        let (time, directory) = ("2026-12-17T18:45:00Z".parse().unwrap(), Path::new("/srv"));
        let mut machine = FakeHost::ready();
        machine.file("/srv/etcd-20261217T184500Z.db", "").file("/srv/etcd-before-upgrade.db", "");
        assert_eq!(all(&machine, directory).unwrap(), [directory.join(name(time))]);
        assert_eq!(time_of(&directory.join(name(time))), Some(time));
        assert_eq!(unused(&machine, directory, time).unwrap(), directory.join("etcd-20261217T184501Z.db"));
    }
}
