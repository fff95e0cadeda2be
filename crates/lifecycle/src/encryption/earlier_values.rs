//! Removes the values that were stored before a change: unencrypted, or under a key that may have been stolen.
//!
//! A rewrite only adds a revision. The earlier one stays in the database, and so in every new snapshot, until etcd is compacted and
//! defragmented. No request to etcd clears its write-ahead log.

use std::path::Path;

use cluster::artifacts::layout::TEMP_DIR;
use host::{Diagnostic, HostError, KeepTop};
use kubeadm::actions::components::disruption::Disruption;
use kubeadm::actions::etcd::defrag::{History, defragment_members};
use kubeadm::actions::etcd::member_host::EtcdMemberHost;
use kubeadm::change::ETCD_SNAPSHOT;
use kubeadm::observed::etcd::access;
use kubeadm::{Context, Event};

use super::EncryptionError;
use super::keyring::Keyring;

/// The prefix of the directories into which kubeadm copies etcd's data before an upgrade.
const DATA_COPY: &str = "kubeadm-backup-etcd-";

/// Removes the earlier revisions from the databases of all etcd members.
pub(super) async fn clear_databases(
    context: Context<'_>,
    disruption: &Disruption,
) -> Result<(), EncryptionError> {
    let client = access::connect(context).await?;
    defragment_members(context, disruption, &client, History::Compacted)
        .await
        .map_err(EncryptionError::NotCleared)
}

/// Like [`clear_databases`], for a caller that has finished, and so cannot be resumed.
pub(super) async fn clear_databases_or_warn(context: Context<'_>, disruption: &Disruption) {
    if let Err(e) = clear_databases(context, disruption).await {
        let reason = Diagnostic::of(&e).one_line();
        context.tell(Event::warning(format!("{reason}; run later: kubewright etcd defrag --compact")));
    }
}

/// Warns if etcd's hosts do not have the key. Beside the key file, the log exposes nothing more.
pub(super) fn warn_of_logs(context: Context<'_>, keyring: &Keyring) -> Result<(), HostError> {
    if keyring.writer.is_kms() || EtcdMemberHost::observe(context.host)?.is_none() {
        context.tell(Event::warning(
            "etcd's hosts do not have the key, but their write-ahead logs (member/wal) keep earlier values until etcd drops these \
             files; if others can read those disks, change the values of your Secrets",
        ));
    }
    Ok(())
}

/// Deletes the copies of etcd that upgrades have kept on this node. The backups of manifests stay.
pub(super) fn delete_upgrade_copies(context: Context<'_>) -> Result<(), HostError> {
    let (host, directory) = (context.host, Path::new(TEMP_DIR));
    for name in host.list(directory)?.unwrap_or_default() {
        let (backup, name) = (directory.join(&name), name.to_string_lossy());
        let snapshot = backup.join(ETCD_SNAPSHOT);
        let deleted = if name.starts_with(DATA_COPY) {
            host.remove_tree(&backup, KeepTop::Remove)?;
            backup
        } else if name.starts_with("kubeadm-backup-manifests-") && host.remove_file(&snapshot)? {
            snapshot
        } else {
            continue;
        };
        context.say(format!("Deleted {}, a copy of etcd with earlier values.", deleted.display()));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    #[test]
    fn only_the_copies_of_etcd_are_deleted() {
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
        Testbed::new(machine).run(async |context| {
            delete_upgrade_copies(context).unwrap();
            assert_eq!(
                files.each_ref().map(|path| context.host.exists(Path::new(path))),
                [false, false, true, true]
            );
        });
    }
}
