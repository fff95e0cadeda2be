//! The disk space that a restore needs. The restore itself, its preparation and drills all ask here.

use std::path::Path;

use host::{Diagnostic, Observe};
use kubeadm::actions::etcd::member_host::EtcdMemberHost;
use kubeadm::actions::etcd::space::{self, SpaceError};

use super::uploaded;
use crate::etcd::disk_thresholds;
use crate::protocol::uploads;

/// Checks the room for new data beside the data directory. An encrypted snapshot is decrypted there first.
pub(super) fn require_for_rebuild(
    host: &dyn Observe,
    data: &Path,
    database_size: u64,
    is_encrypted: bool,
) -> Result<(), SpaceError> {
    require_for_replacement(host, data, for_rebuild(database_size, is_encrypted))
}

/// The member's former data stays, and a log from another directory is copied to it.
fn require_for_replacement(host: &dyn Observe, data: &Path, bytes: u64) -> Result<(), SpaceError> {
    let log = EtcdMemberHost::observe_any(host)?.and_then(|member| member.log);
    let log_size = log.map_or(Ok(0), |log| log.size(host))?;
    space::require(host, data, bytes.saturating_add(log_size), Some(data))
}

/// Checks the room of a host to which `cluster restore` uploads a backup. `member` has the data directory and the size of the
/// database, if the host also restores the data.
pub(crate) fn require_for_backup(
    host: &dyn Observe,
    backup_size: u64,
    member: Option<(&Path, u64)>,
) -> Result<(), SpaceError> {
    let upload = if uploaded::has_backup_of_size(host, backup_size)? { 0 } else { backup_size };
    if let Some((data, database_size)) = member {
        let beside =
            if space::share_file_system(host, Path::new(uploads::DIRECTORY), data)? { upload } else { 0 };
        space::require(host, data, for_rebuild(database_size, true).saturating_add(beside), Some(data))?;
    }
    uploads::require_room(host, upload)
}

/// Checks the room of a member that gets a database from the other members. Its former data stays beside the new.
pub(crate) fn require_for_joining(
    host: &dyn Observe,
    data: &Path,
    database_size: u64,
) -> Result<(), SpaceError> {
    require_for_replacement(host, data, database_size)
}

/// The warning if `bytes` more beside the data directory cross a threshold of the kubelet. A restore matters more, and is not refused.
pub(crate) fn threshold_warning(host: &dyn Observe, data: &Path, bytes: u64) -> Option<String> {
    match disk_thresholds::crossed_by(host, data, bytes) {
        Ok(crossed) => {
            crossed.map(|crossed| format!("the restore may leave only {crossed}; free space there"))
        }
        Err(e) => Some(format!(
            "it is unknown whether the restore crosses a threshold of the kubelet: {}",
            Diagnostic::of(&e).one_line()
        )),
    }
}

/// The most that an encrypted or a plain snapshot takes up while it is restored.
pub(crate) fn for_rebuild(database_size: u64, is_encrypted: bool) -> u64 {
    database_size.saturating_mul(if is_encrypted { 2 } else { 1 })
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    const DATA: &str = "/var/lib/etcd";
    const SIZE: u64 = 1 << 20;

    fn full_host() -> FakeHost {
        let mut host = FakeHost::ready();
        host.directory(DATA).directory(uploads::DIRECTORY);
        (host.mounts, host.free_space) = (vec![("/", "ext4")], 0);
        host
    }

    fn needed_mebibytes(host: &FakeHost, has_member: bool) -> Option<u64> {
        match require_for_backup(host, SIZE, has_member.then_some((Path::new(DATA), SIZE))) {
            Err(SpaceError::Full { needed, .. }) => Some(needed >> 20),
            _ => None,
        }
    }

    #[test]
    fn the_upload_counts_on_the_file_system_that_gets_it() {
        let mut host = full_host();
        assert_eq!([needed_mebibytes(&host, true), needed_mebibytes(&host, false)], [Some(259), Some(257)]);
        host.free_space = 259 << 20;
        assert_eq!(needed_mebibytes(&host, true), None);
        host.free_space = 0;
        host.mounts.push((DATA, "ext4"));
        assert_eq!(needed_mebibytes(&host, true), Some(258));
    }

    #[test]
    fn a_threshold_of_the_kubelet_is_only_a_warning() {
        let mut host = full_host();
        host.file(cluster::artifacts::layout::KUBELET_CONFIG, "kind: KubeletConfiguration");
        (host.total_space, host.free_space) = (100 << 30, 16 << 30);
        let warning = |bytes| threshold_warning(&host, Path::new(DATA), bytes);
        assert_eq!(warning(SIZE), None);
        assert!(warning(2 << 30).is_some_and(|text| text.contains("evicts Pods")));
        assert!(require_for_joining(&host, Path::new(DATA), 2 << 30).is_ok());
    }

    #[test]
    fn the_upload_of_a_killed_run_does_not_count_twice() {
        let mut host = full_host();
        host.file(&uploaded::path(uploaded::BACKUP), vec![0; 1 << 20]);
        assert_eq!([needed_mebibytes(&host, true), needed_mebibytes(&host, false)], [Some(258), Some(256)]);
    }
}
