//! Restores a cluster from a snapshot, on an existing node or on a fresh machine.
//!
//! All checks run before anything is stopped, and the previous data is moved aside, never deleted. etcd's own `etcdutl`
//! does the work: see [`super::utility`].

mod backup_contents;
mod belongs;
mod empty_host;
pub(crate) mod error;
mod fresh;
mod fresh_keys;
pub mod guard;
mod installation;
mod keys;
mod member;
mod mounts;
mod node_files;
mod rebuild;
pub(crate) mod room;
pub mod uploaded;

use std::io::BufRead;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::artifacts::static_pod::Component;
use cluster::etcd::snapshot;
use kubeadm::actions::etcd::member_host::EtcdMemberHost;
use kubeadm::context::backup_first::BackupFirst;
use kubeadm::observed::etcd::events;
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::self_hosted;
use kubeadm::{Context, Event};

use crate::etcd::snapshot::encrypted;

pub(crate) use backup_contents::BackupContents;
pub(crate) use belongs::readable as require_readable;
pub(crate) use empty_host::EmptyHostPlan;
pub use error::RestoreError;
pub use fresh::{KeptKeys, Next};
pub(crate) use keys::open_saved;
use mounts::MountSource;
pub(crate) use rebuild::{ControlPlane, Making, rebuild};

/// How long to look for a quorum before it counts as lost.
pub(super) const QUORUM_LIMIT: Duration = Duration::from_secs(15);

/// The options of `etcd restore`.
pub struct RestoreRequest<'a> {
    pub snapshot: PathBuf,
    /// The certificates and keys saved with the snapshot, for a machine without a control plane. Their key also
    /// decrypts the snapshot.
    pub keys: Option<KeptKeys>,
    /// The name and the address that a machine without a control plane is going to have, if they are not its defaults.
    pub node: (Option<String>, Option<IpAddr>),
    /// Restore even if the cluster has quorum or a different CA.
    pub force: bool,
    pub is_confirmed: bool,
    pub answers: &'a mut dyn BufRead,
    /// Saves the data that the restore discards.
    pub backup: BackupFirst<'a>,
}

/// The member that `etcd restore` or `etcd recover` has built.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Restored {
    /// The newest revision of the snapshot.
    pub revision: u64,
    /// The directory to which the previous data was moved.
    pub former: Option<PathBuf>,
    /// The client URL of the restored member.
    pub client_url: String,
    /// Whether the cluster had other members, which have to rejoin; `None` if that is not known.
    pub has_other_members: Option<bool>,
    /// How to create the control plane, if the machine has none yet.
    pub next: Option<Next>,
}

/// Restores the data of a snapshot on this machine. [`crate::restore`] has the whole of `etcd restore`.
pub(crate) async fn restore_data(
    context: Context<'_>,
    request: RestoreRequest<'_>,
) -> Result<Restored, RestoreError> {
    self_hosted::refuse_without_static::<RestoreError>(context, "etcd restore")?;
    let key_file = request.keys.as_ref().map(|keys| keys.key.as_path());
    let source = encrypted::source::<RestoreError>(context.host, &request.snapshot, key_file)?;
    let snapshot = snapshot::open(&source).await?;
    let api_server = Manifest::read(context.host, Component::KubeApiServer)?;
    let Some(site) = EtcdMemberHost::observe_any(context.host)? else {
        return match api_server {
            Some(_) => Err(RestoreError::NoMember),
            None => fresh::restore(context, &request, &source, snapshot).await,
        };
    };
    member::restore(context, request, (&source, snapshot), site, api_server).await
}

/// Makes those checks of a restore on this host's member that do not need the other members to be stopped. Stops nothing.
pub(crate) async fn dry_run(
    context: Context<'_>,
    snapshot_file: &Path,
    keys: &KeptKeys,
    force: bool,
) -> Result<(), RestoreError> {
    self_hosted::refuse_without_static::<RestoreError>(context, "etcd restore")?;
    let source = encrypted::source::<RestoreError>(context.host, snapshot_file, Some(&keys.key))?;
    let snapshot = snapshot::open(&source).await?;
    let api_server = Manifest::read(context.host, Component::KubeApiServer)?;
    let site = EtcdMemberHost::observe_any(context.host)?.ok_or(RestoreError::NoMember)?;
    member::dry_run(context, (keys, force), (&source, snapshot), &site, api_server.as_ref()).await
}

/// Warns that the API server will not start with the restored data, if the etcd for events is lost too.
pub(super) async fn warn_of_events(context: Context<'_>) {
    if let Err(lost) = events::require(context.host).await {
        let help = "The data will be restored all the same; afterwards, start its members or run \
             `kubewright doctor --fix`, and then: kubewright etcd reconcile";
        context.tell(Event::warning(format!("{lost}. {help}")));
    }
}
