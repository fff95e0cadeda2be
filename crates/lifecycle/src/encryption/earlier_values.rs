//! Removes the values that were stored before a change: unencrypted, or under a key that may have been stolen.
//!
//! A rewrite only adds a revision. The earlier one stays in the database, and so in every new snapshot, until etcd is compacted and
//! defragmented. No request to etcd clears its write-ahead log.

use host::{Diagnostic, HostError};
use kubeadm::actions::components::disruption::Disruption;
use kubeadm::actions::etcd::defrag::{History, defragment_members};
use kubeadm::actions::etcd::member_host::EtcdMemberHost;
use kubeadm::observed::etcd::access;
use kubeadm::upgrade::kept_copies;
use kubeadm::{Context, Event};

use super::EncryptionError;
use super::keyring::Keyring;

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
        context.tell(Event::unfinished(format!("{reason}; run later: kubewright etcd defrag --compact")));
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

/// Deletes the copies of etcd that upgrades have kept on this node.
pub(super) fn delete_upgrade_copies(context: Context<'_>) -> Result<(), HostError> {
    for path in kept_copies::remove_etcd_data(context.host)? {
        context.say(format!("Deleted {}, a copy of etcd with earlier values.", path.display()));
    }
    Ok(())
}
