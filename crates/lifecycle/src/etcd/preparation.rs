//! What `cluster restore` checks on a host before it uploads the backup, while all etcd members still run.

use std::path::{Path, PathBuf};

use host::KeepTop;
use kubeadm::Context;
use kubeadm::actions::etcd::member_host::{EtcdMemberHost, STAGE, beside};
use kubeadm::situation::{Operation, Permit};
use serde::{Deserialize, Serialize};

use super::rejoin;
use super::restore::{RestoreError, room, uploaded};
use super::standstill::Standstill;

/// A restored database grows until the last member has joined, so those members must have this fraction more room.
const GROWTH_DIVISOR: u64 = 10;

/// What a host is going to do in a restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum RestoreDuty {
    /// It receives the backup, and its member gets the data.
    Restore,
    /// It receives the backup, and its new member gets the data, in this directory.
    Found(PathBuf),
    /// It receives the backup only for the certificates and keys, because etcd is external.
    TakeFiles,
    /// Its member is halted, and rejoins.
    Rejoin,
    /// It joins with a new member, whose data is in this directory.
    Join(PathBuf),
}

/// Checks that this host can do its duty. First removes what killed restores have left, because that takes up room. Returns a
/// warning if the duty may cross a threshold of the kubelet.
pub(super) async fn check_host(
    context: Context<'_>,
    duty: &RestoreDuty,
    backup_size: u64,
    database_size: u64,
) -> Result<Option<String>, RestoreError> {
    let host = context.host;
    let _permit = Permit::on_host(context, Operation::ClusterRestore)?;
    let receives_backup = !matches!(duty, RestoreDuty::Rejoin | RestoreDuty::Join(_));
    uploaded::remove(host, receives_backup.then_some(backup_size))?;
    let data = match duty {
        RestoreDuty::TakeFiles => {
            return Ok(room::require_for_backup(host, backup_size, None).map(|()| None)?);
        }
        RestoreDuty::Found(data) | RestoreDuty::Join(data) => data.clone(),
        RestoreDuty::Restore => EtcdMemberHost::observe_any(host)?.ok_or(RestoreError::NoMember)?.directory,
        RestoreDuty::Rejoin => {
            let (site, _) = rejoin::observe_member(context)?;
            Standstill::prepare(context, &site).await?;
            site.directory
        }
    };
    remove_stage(context, &data)?;
    let written = if receives_backup {
        room::require_for_backup(host, backup_size, Some((&data, database_size)))?;
        room::for_rebuild(database_size, true).saturating_add(backup_size)
    } else {
        let grown_size = database_size.saturating_add(database_size / GROWTH_DIVISOR);
        room::require_for_joining(host, &data, grown_size)?;
        grown_size
    };
    Ok(room::threshold_warning(host, &data, written))
}

/// Removes the half-built data of a killed `etcd restore`, as the next one would. The caller holds the host lock.
fn remove_stage(context: Context<'_>, data: &Path) -> Result<(), RestoreError> {
    Ok(context.host.remove_tree(&beside(context.host, data, STAGE)?, KeepTop::Remove)?)
}
