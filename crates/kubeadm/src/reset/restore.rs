//! Restores the host's state from before `init` or `join`, according to their record.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use host::service::ServiceAction;
use host::{FileKind, Host, HostError, KeepTop, is_temporary};

use super::unmount;
use crate::actions::etcd::member_host::DATA;
use crate::observed::before::{CNI_STATE, is_noted_inside};
use crate::observed::restored;
use crate::plan::Before;

/// Removes the entries of a directory that match `names` and did not exist before, except `spared`. A name may begin with `*`.
/// Other new entries are kept and added to `foreign`. A failure does not stop the removal of the remaining entries.
pub(super) fn clear(
    host: &dyn Host,
    directory: &Path,
    names: &[&str],
    before: &Before,
    spared: &[PathBuf],
    foreign: &mut Vec<PathBuf>,
) -> Result<(), HostError> {
    let mut outcome = Ok(());
    for name in host.list(directory)?.unwrap_or_default() {
        let path = directory.join(&name);
        let is_directory = host.info(&path)?.is_some_and(|info| info.kind == FileKind::Directory);
        let is_ours = is_temporary(&name) || names.iter().any(|pattern| fits(&name, pattern));
        let done = match (is_ours, existed(&path, before)) {
            _ if spared.contains(&path) => Ok(()),
            (true, false) if is_directory && spared.iter().any(|it| it.starts_with(&path)) => {
                clear(host, &path, &["*"], before, spared, foreign)
            }
            (true, false) if is_directory => host.remove_tree(&path, KeepTop::Remove),
            (true, false) => host.remove_file(&path).map(drop),
            (true, true) if is_directory && is_noted_inside(before, &path) => {
                clear(host, &path, &["*"], before, spared, foreign)
            }
            (_, true) => Ok(()),
            (false, false) => {
                foreign.push(path);
                Ok(())
            }
        };
        outcome = outcome.and(done);
    }
    outcome
}

/// Lets the keys and the data that a restore has brought count as made by `init`. They are the cluster's, and would stop the next `init`.
pub(super) fn forget_restored(before: &mut Before, certificates: &Path) {
    if existed(Path::new(restored::CONFIGURATION), before) {
        let is_restored = |path: &Path| {
            (path.starts_with(certificates) && path != certificates) || path.iter().any(|name| name == DATA)
        };
        before.existing.retain(|path, _| !is_restored(Path::new(path)));
    }
}

pub(super) fn existed(path: &Path, before: &Before) -> bool {
    before.existing.contains_key(&host::portable::path_text(path))
}

fn fits(name: &OsStr, pattern: &str) -> bool {
    match pattern.strip_prefix('*') {
        Some(end) => name.to_string_lossy().ends_with(end),
        None => name == pattern,
    }
}

/// Removes the temporary files of a killed run, which may contain keys.
pub(super) fn sweep(host: &dyn Host, directory: &Path) -> Result<(), HostError> {
    for name in host.list(directory)?.unwrap_or_default() {
        if is_temporary(&name) {
            host.remove_tree(&directory.join(name), KeepTop::Remove)?;
        }
    }
    Ok(())
}

/// Restores CNI state, mounts, directories, owners and services. Returns the paths that are kept, and the errors.
pub(super) fn bring_back(host: &dyn Host, before: &Before) -> (BTreeSet<PathBuf>, Vec<HostError>) {
    let mut kept = BTreeSet::new();
    let networks = Path::new(CNI_STATE);
    let outcomes = [
        if existed(networks, before) { Ok(()) } else { host.remove_tree(networks, KeepTop::Remove) },
        unmount::kubelet_directory(host, |path| before.mounts_at(path)),
        prune(host, before, &mut kept),
        give_back(host, before),
        before.services.iter().try_for_each(|service| host.service(ServiceAction::Start, service)),
    ];
    (kept, outcomes.into_iter().filter_map(Result::err).collect())
}

/// Removes new directories that are empty now, and adds everything else in the recorded places to `kept`.
fn prune(host: &dyn Host, before: &Before, kept: &mut BTreeSet<PathBuf>) -> Result<(), HostError> {
    let mounts: Vec<_> = host.mounts()?.into_iter().map(|mount| mount.target).collect();
    let places = before.places.iter().map(Path::new);
    let mut outcome = Ok(());
    for place in places.filter(|place| !existed(place, before) || is_noted_inside(before, place)) {
        outcome = outcome.and(prune_below(host, place, before, &mounts, kept));
    }
    outcome
}

fn prune_below(
    host: &dyn Host,
    path: &Path,
    before: &Before,
    mounts: &[PathBuf],
    kept: &mut BTreeSet<PathBuf>,
) -> Result<(), HostError> {
    let Some(info) = host.info(path)? else { return Ok(()) };
    let existed = existed(path, before);
    // The record does not list this directory's content, so anything in it may have existed before.
    if info.kind != FileKind::Directory || (existed && !is_noted_inside(before, path)) {
        kept.insert(path.to_owned());
        return Ok(());
    }
    for name in host.list(path)?.unwrap_or_default() {
        let below = path.join(name);
        if mounts.contains(&below) {
            kept.insert(below);
        } else {
            prune_below(host, &below, before, mounts, kept)?;
        }
    }
    let is_empty = host.list(path)?.is_some_and(|names| names.is_empty());
    if is_empty && !existed && !mounts.iter().any(|mount| mount == path) {
        host.remove_tree(path, KeepTop::Remove)?;
    }
    Ok(())
}

/// Restores the owner and mode of everything that existed before.
fn give_back(host: &dyn Host, before: &Before) -> Result<(), HostError> {
    for (path, mode) in &before.existing {
        let owner = before.owners.get(path);
        let path = Path::new(path);
        let Some(info) = host.info(path)?.filter(|info| info.kind != FileKind::Link) else { continue };
        let new_owner = owner.filter(|owner| **owner != (info.uid, info.gid));
        if let Some((user, group)) = new_owner {
            host.set_owner(path, *user, *group)?;
        }
        // Changing the owner clears the setuid and setgid bits.
        if new_owner.is_some() || info.mode != *mode {
            host.set_mode(path, *mode)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observed::before;
    use crate::plan::overlay::Overlay;
    use crate::testbed::fake_host::FakeHost;
    use host::Observe;

    #[test]
    fn what_was_there_stays_and_what_is_foreign_is_named() {
        let mut earlier = FakeHost::ready();
        earlier.file("/etc/kubernetes/pki/ca.crt", "mine");
        let before = before::observe(&earlier, &[]).unwrap();
        let mut machine = earlier.clone();
        for path in ["pki/ca.key", "pki/etcd/ca.crt", "pki/notes.txt"] {
            machine.file(&format!("/etc/kubernetes/{path}"), "");
        }
        let host = Overlay::over(&machine);
        let names = ["ca.crt", "ca.key", "etcd"];
        let mut foreign = Vec::new();
        clear(&host, Path::new("/etc/kubernetes/pki"), &names, &before, &[], &mut foreign).unwrap();
        assert_eq!(foreign, [Path::new("/etc/kubernetes/pki/notes.txt")]);
        let is_there = |path: &str| host.info(Path::new(path)).unwrap().is_some();
        assert!(is_there("/etc/kubernetes/pki/ca.crt") && !is_there("/etc/kubernetes/pki/ca.key"));
        assert!(!is_there("/etc/kubernetes/pki/etcd/ca.crt"));
    }

    #[test]
    fn empty_directories_that_nobody_looked_at_stay() {
        let mut earlier = FakeHost::ready();
        earlier.directory("/usr/lib/modules/6.1/updates").directory("/var/lib/kubelet/plugins/mine");
        let before = before::observe(&earlier, &[]).unwrap();
        let mut machine = earlier.clone();
        machine.directory("/usr/libexec/kubernetes/plugins").directory("/var/lib/kubelet/new");
        let host = Overlay::over(&machine);
        let mut kept = BTreeSet::new();
        prune(&host, &before, &mut kept).unwrap();
        let is_there = |path: &str| host.info(Path::new(path)).unwrap().is_some();
        assert!(is_there("/usr/lib/modules/6.1/updates") && is_there("/var/lib/kubelet/plugins/mine"));
        assert!(!is_there("/usr/libexec/kubernetes") && !is_there("/var/lib/kubelet/new"));
    }

    #[test]
    fn nothing_is_removed_below_a_mount_that_stays() {
        let before = before::observe(&FakeHost::ready(), &[]).unwrap();
        let mut machine = FakeHost::ready();
        machine.directory("/var/lib/kubelet/pods/mine/disk/empty").directory("/var/lib/kubelet/pods/other");
        machine.mounts.push(("/var/lib/kubelet/pods/mine/disk", "tmpfs"));
        let host = Overlay::over(&machine);
        let mut kept = BTreeSet::new();
        prune(&host, &before, &mut kept).unwrap();
        let is_there = |path: &str| host.info(Path::new(path)).unwrap().is_some();
        assert!(
            is_there("/var/lib/kubelet/pods/mine/disk/empty") && !is_there("/var/lib/kubelet/pods/other")
        );
        assert_eq!(kept, [PathBuf::from("/var/lib/kubelet/pods/mine/disk")].into());
    }

    #[test]
    fn what_a_link_leads_to_is_known_as_well() {
        let mut earlier = FakeHost::ready();
        earlier.file("/srv/kubelet/mine", "").link("/var/lib/kubelet", "/srv/kubelet");
        let before = before::observe(&earlier, &[]).unwrap();
        let mut machine = earlier.clone();
        machine.file("/srv/kubelet/config.yaml", "").file("/srv/kubelet/late", "");
        let host = Overlay::over(&machine);
        let mut foreign = Vec::new();
        clear(&host, Path::new("/srv/kubelet"), &["config.yaml"], &before, &[], &mut foreign).unwrap();
        assert_eq!(foreign, [Path::new("/srv/kubelet/late")]);
        let mut kept = BTreeSet::new();
        prune(&host, &before, &mut kept).unwrap();
        let expected = ["/srv/kubelet/late", "/srv/kubelet/mine", "/var/lib/kubelet"];
        assert_eq!(kept, expected.map(PathBuf::from).into());
    }

    #[test]
    fn names_may_begin_with_anything() {
        let check = |name: &str, pattern: &str, expected: bool| {
            assert_eq!(fits(OsStr::new(name), pattern), expected, "{name} {pattern}");
        };
        check("cpu_manager_state", "*_state", true);
        check("state", "*_state", false);
        check("pods", "pods", true);
        check("pods-api", "pods", false);
    }

    #[test]
    fn only_what_a_restore_has_brought_is_not_the_users() {
        let left = |first: &str| {
            let existing =
                [first, "/etc/kubernetes/pki/ca.key", "/var/lib/etcd/member", "/var/lib/etcd/mine"]
                    .map(|path| (path.into(), 0o600));
            let mut before = Before { existing: existing.into(), ..Before::default() };
            forget_restored(&mut before, Path::new("/etc/kubernetes/pki"));
            before.existing.len()
        };
        assert_eq!([left(restored::CONFIGURATION), left("/etc/kubernetes/mine")], [2, 4]);
    }
}
