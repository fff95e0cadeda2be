//! The names and the retention of snapshots in a directory.

use std::path::{Path, PathBuf};

use host::{Host, HostError, Observe, is_temporary};
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;

use super::sealed_path;

const BEGIN: &str = "etcd-";
const END: &str = ".db";
/// With this format, names sort by time.
const TIME: &str = "%Y%m%dT%H%M%SZ";

/// The name of a snapshot that is taken now.
pub(super) fn name(now: Timestamp) -> String {
    format!("{BEGIN}{}{END}", now.strftime(TIME))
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

/// Removes all but the newest `keep` of this cluster's snapshots, with their key files. The snapshot just taken always stays.
pub(super) fn prune(
    host: &dyn Host,
    own: &[PathBuf],
    keep: usize,
    taken: &Path,
) -> Result<Vec<PathBuf>, HostError> {
    let names: Vec<&str> = own.iter().filter_map(|path| path.file_name()?.to_str()).collect();
    let new = taken.file_name().unwrap_or_default().to_string_lossy();
    let removed = outdated(&names, keep, &new).into_iter().map(|name| taken.with_file_name(name)).collect();
    remove(host, removed)
}

/// Frees `missing` bytes for a new snapshot by removing old ones that would be pruned afterwards anyway. Otherwise a
/// disk with room for exactly `keep` snapshots could never take a new one.
///
/// Removes nothing if that would not free enough. One snapshot always stays, because it is the only backup until the
/// new one is complete.
pub(super) fn make_room(
    host: &dyn Host,
    own: &[PathBuf],
    keep: usize,
    file: &Path,
    missing: u64,
) -> Result<Vec<PathBuf>, HostError> {
    let size = |path: &Path| Ok(host.info(path)?.map_or(0, |info| info.size));
    let names: Vec<&str> = own.iter().filter_map(|path| path.file_name()?.to_str()).collect();
    let new = file.file_name().unwrap_or_default().to_string_lossy();
    let (mut room, mut chosen) = (0, Vec::new());
    for name in outdated(&names, keep.max(2), &new) {
        if room >= missing {
            break;
        }
        let path = file.with_file_name(name);
        room += size(&path)? + size(&sealed_path(&path))?;
        chosen.push(path);
    }
    if room < missing { Ok(Vec::new()) } else { remove(host, chosen) }
}

/// Removes snapshots and returns the removed paths. A file that cannot be removed does not stop the others.
fn remove(host: &dyn Host, snapshots: Vec<PathBuf>) -> Result<Vec<PathBuf>, HostError> {
    let (mut removed, mut failure) = (Vec::new(), None);
    for path in snapshots {
        match host.remove_file(&sealed_path(&path)).and_then(|_| host.remove_file(&path)) {
            Ok(_) => removed.push(path),
            Err(e) => _ = failure.get_or_insert(e),
        }
    }
    failure.filter(|_| removed.is_empty()).map_or(Ok(removed), Err)
}

/// Returns the snapshots to prune once `taken` exists, oldest first. `names` must be sorted.
///
/// A name with a later time than `taken` comes from a clock that was ahead. Its real age is unknown, so it counts as
/// the oldest and cannot displace newer snapshots.
fn outdated<'a>(names: &[&'a str], keep: usize, taken: &str) -> Vec<&'a str> {
    let others = names.iter().copied().filter(|name| is_ours(name) && *name != taken);
    let (ahead, earlier): (Vec<&str>, Vec<&str>) = others.partition(|name| *name > taken);
    let mut oldest_first = [ahead, earlier].concat();
    oldest_first.truncate((oldest_first.len() + 1).saturating_sub(keep.max(1)));
    oldest_first
}

/// When the newest snapshot of a directory was taken.
pub(super) fn newest(
    host: &dyn Observe,
    directory: &Path,
    now: Timestamp,
) -> Result<Option<Timestamp>, HostError> {
    let names = host.list(directory)?.unwrap_or_default();
    let taken = names.iter().filter_map(|name| name.to_str()).filter(|name| is_ours(name));
    let taken = taken.filter_map(|name| {
        let time = name.trim_start_matches(BEGIN).trim_end_matches(END);
        Some(DateTime::strptime(TIME, time).ok()?.to_zoned(TimeZone::UTC).ok()?.timestamp())
    });
    Ok(taken.filter(|taken| *taken <= now).max())
}

fn is_ours(name: &str) -> bool {
    let time = name.strip_prefix(BEGIN).and_then(|rest| rest.strip_suffix(END));
    time.is_some_and(|time| {
        time.len() == 16 && time.bytes().all(|byte| byte.is_ascii_digit() || matches!(byte, b'T' | b'Z'))
    })
}

#[cfg(test)]
mod tests {
    use host::files::FileSpec;
    use kubeadm::plan::overlay::Overlay;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    #[test]
    fn the_newest_snapshot_is_known_by_its_name() {
        let mut machine = FakeHost::ready();
        let now: Timestamp = "2026-03-01T12:00:00Z".parse().unwrap();
        for name in
            ["etcd-20260301T060000Z.db", "etcd-20260228T060000Z.db", "etcd-20270101T000000Z.db", "other.db"]
        {
            machine.file(&format!("/srv/{name}"), "");
        }
        assert_eq!(
            newest(&machine, Path::new("/srv"), now).unwrap(),
            Some("2026-03-01T06:00:00Z".parse().unwrap())
        );
        assert_eq!(newest(&machine, Path::new("/missing"), now).unwrap(), None);
    }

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
    fn the_newest_stay_and_so_do_files_of_others() {
        let names = [
            "etcd-20261217T184500Z.db",
            "etcd-20261218T004500Z.db",
            "etcd-20261218T064500Z.db",
            "etcd-before-upgrade.db",
            "notes",
        ];
        assert_eq!(outdated(&names, 2, names[2]), &names[..1]);
        assert_eq!(outdated(&names, 0, names[2]), &names[..2]);
        assert!(outdated(&names, 28, names[2]).is_empty());
    }

    #[test]
    fn a_clock_that_was_ahead_or_is_behind_costs_no_new_snapshot() {
        let (old, new, ahead) =
            ("etcd-20261217T184500Z.db", "etcd-20261218T004500Z.db", "etcd-20991231T000000Z.db");
        assert_eq!(outdated(&[new, ahead], 1, new), [ahead]);
        assert_eq!(outdated(&[old, new, ahead], 2, new), [ahead]);
        // A machine without a clock battery starts in 1970.
        let behind = "etcd-19700101T000100Z.db";
        assert_eq!(outdated(&[behind, old, new], 2, behind), [old]);
        assert_eq!(outdated(&[behind, old, new], 2, new), [behind]);
    }

    #[test]
    fn room_is_made_of_what_goes_anyway_if_that_is_enough() {
        let names = ["etcd-20261217T184500Z.db", "etcd-20261218T004500Z.db", "etcd-20261218T064500Z.db"];
        let directory = Path::new("/srv/backups");
        let new = directory.join("etcd-20261218T124500Z.db");
        let check = |count: usize, keep, missing, expected: &[&str]| {
            let machine = FakeHost::ready();
            let host = Overlay::over(&machine);
            host.create_directories(directory, 0o700).unwrap();
            for name in &names[..count] {
                host.write_file(&FileSpec::new(&directory.join(name), 0o600, &[0; 100])).unwrap();
            }
            let removed = make_room(&host, &all(&host, directory).unwrap(), keep, &new, missing).unwrap();
            let expected: Vec<_> = expected.iter().map(|name| directory.join(name)).collect();
            assert_eq!(removed, expected, "{count} {keep} {missing}");
            assert_eq!(host.list(directory).unwrap().unwrap().len(), count - expected.len());
        };
        check(3, 3, 80, &names[..1]);
        check(3, 3, 101, &[]);
        check(3, 2, 101, &names[..2]);
        check(3, 28, 1, &[]);
        // The only snapshot stays until there is another.
        check(1, 1, 1, &[]);
        check(2, 1, 1, &names[..1]);
    }

    #[test]
    fn names_tell_the_time() {
        let name = name("2026-12-17T18:45:00Z".parse().unwrap());
        assert_eq!(name, "etcd-20261217T184500Z.db");
        assert!(is_ours(&name));
    }
}
