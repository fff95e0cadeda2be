//! Copies of a cluster away from its nodes: sending, keeping, fetching, and proving them in drills.
//!
//! Every control-plane node has the timers, and asks the target what is due. So no node is special, and a dead one stops nothing.

mod drill;
mod error;
mod folder;
mod inventory;
mod notes;
mod observe;
mod schedule;
mod send;
mod settings;
#[cfg(test)]
mod tests;

use std::path::Path;

use kubeadm::Context;
use kubeadm::actions::etcd::member_host::EtcdMemberHost;
use kubeadm::actions::etcd::space;
use kubeadm::observed::etcd::access::EtcdPurpose;
use storage::Target;

use crate::etcd::snapshot::own_cluster;

pub use drill::{Drill, Subject, drill};
pub use error::BackupError;
pub use folder::{Copy, Folder};
pub use inventory::Inventory;
pub use observe::{Copies, observe};
pub use schedule::{Ownership, Scheduled, begin, end, hasten, is_running};
pub(crate) use send::SENDING;
pub use send::{Occasion, Sent, send};
pub use settings::{Place, Settings};

/// The copies of the cluster of this node, or with `of_all` those of every cluster at the place.
pub async fn list(context: Context<'_>, place: &Place, of_all: bool) -> Result<Vec<Folder>, BackupError> {
    let target = place.open(context)?;
    let cluster = if of_all { None } else { notes::cluster(context).await };
    Ok(Folder::all(target.list(cluster.as_deref()).await?))
}

/// The UID of this node's cluster.
pub async fn cluster_uid(context: Context<'_>) -> Option<String> {
    own_cluster(context, EtcdPurpose::Main).await
}

/// Fetches a copy into a file, as it is.
pub async fn fetch(
    context: Context<'_>,
    target: &Target<'_>,
    copy: &Copy,
    file: &Path,
) -> Result<(), BackupError> {
    let member = EtcdMemberHost::observe_any(context.host).ok().flatten();
    space::require(
        context.host,
        file.parent().unwrap_or(file),
        copy.object.size,
        member.as_ref().map(|it| it.directory.as_path()),
    )?;
    Ok(target.get(&copy.object, file).await?)
}
