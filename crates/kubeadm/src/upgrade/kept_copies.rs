//! The copies that upgrades keep in `/etc/kubernetes/tmp`, also those of kubeadm.

use std::path::{Path, PathBuf};

use cluster::artifacts::layout::TEMP_DIR;
use host::{Host, HostError, KeepTop, Observe};

use crate::change::static_pods::SNAPSHOT;

/// The beginnings of the directories' names. The time follows or, from older releases of kubeadm, a random number.
const KINDS: [&str; 4] = [ETCD, "kubeadm-backup-manifests", "kubeadm-kubelet-config", "kubeadm-kubelet-env"];
/// kubeadm copies the whole data directory of etcd.
const ETCD: &str = "kubeadm-backup-etcd";

/// The directories, each with its kind, the newest first.
fn observe(host: &dyn Observe) -> Result<Vec<(&'static str, PathBuf)>, HostError> {
    let mut found = Vec::new();
    for name in host.list(Path::new(TEMP_DIR))?.unwrap_or_default() {
        let name = name.to_string_lossy();
        let Some((kind, rest)) = KINDS.into_iter().find_map(|kind| Some((kind, name.strip_prefix(kind)?)))
        else {
            continue;
        };
        // Any other name is that of a copy that somebody wants to keep.
        if !rest.is_empty() && rest.chars().all(|c| c.is_ascii_digit() || c == '-') {
            found.push((rest.strip_prefix('-').map(str::to_owned), kind, Path::new(TEMP_DIR).join(&*name)));
        }
    }
    found.sort();
    Ok(found.into_iter().rev().map(|(_, kind, path)| (kind, path)).collect())
}

/// All directories.
pub(crate) fn all(host: &dyn Observe) -> Result<Vec<PathBuf>, HostError> {
    Ok(observe(host)?.into_iter().map(|(_, path)| path).collect())
}

/// Removes all copies but the newest of each kind. One that has the data of etcd counts as that kind.
pub(super) fn prune(host: &dyn Host) -> Result<(), HostError> {
    let mut kept = Vec::new();
    for (kind, path) in observe(host)? {
        let has_snapshot = host.info(&path.join(SNAPSHOT))?.is_some();
        let kinds = [kind, if has_snapshot { ETCD } else { kind }];
        if kinds.iter().all(|kind| kept.contains(kind)) {
            host.remove_tree(&path, KeepTop::Remove)?;
        }
        kept.extend(kinds);
    }
    Ok(())
}

/// Removes all copies of etcd's data, and returns their paths. The backups of manifests stay.
pub fn remove_etcd_data(host: &dyn Host) -> Result<Vec<PathBuf>, HostError> {
    let mut removed = Vec::new();
    for (kind, path) in observe(host)? {
        let snapshot = path.join(SNAPSHOT);
        if kind == ETCD {
            host.remove_tree(&path, KeepTop::Remove)?;
            removed.push(path);
        } else if host.remove_file(&snapshot)? {
            removed.push(snapshot);
        }
    }
    Ok(removed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::overlay::Overlay;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn the_data_of_etcd_is_removed_without_the_manifests_beside_it() {
        let files = [
            "kubeadm-backup-etcd-1/etcd/member/snap/db",
            "kubeadm-backup-manifests-1/etcd-snapshot.db",
            "kubeadm-backup-manifests-1/etcd.yaml",
            "own/etcd-snapshot.db",
        ]
        .map(|name| format!("{TEMP_DIR}/{name}"));
        let mut machine = FakeHost::ready();
        for path in &files {
            machine.file(path, "");
        }
        let host = Overlay::over(&machine);
        assert_eq!(remove_etcd_data(&host).unwrap().len(), 2);
        assert_eq!(files.map(|path| host.exists(Path::new(&path))), [false, false, true, true]);
    }

    #[test]
    fn the_newest_copy_of_each_kind_stays_and_so_does_the_newest_of_etcd() {
        let files = [
            ("kubeadm-backup-etcd-2026-01-01-00-00-00/etcd/member/snap/db", false),
            ("kubeadm-backup-manifests-2026-02-01-00-00-00/etcd-snapshot.db", false),
            ("kubeadm-backup-manifests-2026-03-01-00-00-00/etcd-snapshot.db", true),
            ("kubeadm-backup-manifests-2026-04-01-00-00-00/kube-scheduler.yaml", false),
            ("kubeadm-backup-manifests-2026-05-01-00-00-00/kube-scheduler.yaml", true),
            ("kubeadm-backup-manifests-2026-01-01-00-00-00.mine/etcd-snapshot.db", true),
            ("kubeadm-kubelet-config987654/config.yaml", false),
            ("kubeadm-kubelet-config-2026-01-01-00-00-00/config.yaml", true),
            ("notes.txt", true),
        ];
        let mut machine = FakeHost::ready();
        for (name, _) in files {
            machine.file(&format!("{TEMP_DIR}/{name}"), "");
        }
        let host = Overlay::over(&machine);
        prune(&host).unwrap();
        for (name, stays) in files {
            assert_eq!(host.exists(&Path::new(TEMP_DIR).join(name)), stays, "{name}");
        }
    }
}
