//! Detects a cluster that was restored from a snapshot on this host.

use std::path::Path;
use std::path::PathBuf;

use cluster::artifacts::static_pod::Component;
use host::{HostError, Observe};

use crate::Context;

/// Where a restore writes the cluster's configuration.
pub const CONFIGURATION: &str = "/etc/kubernetes/restored-cluster.yaml";

/// The directory, in the state directory, for the manifests that were saved with the snapshot.
pub const MANIFESTS: &str = "restored-manifests";

/// Whether this machine's cluster was restored from a snapshot. If so, `init` finds objects that the former members left.
pub(crate) fn is_restored(host: &dyn Observe) -> Result<bool, HostError> {
    Ok(host.info(Path::new(CONFIGURATION))?.is_some())
}

/// Where a restore puts the manifest that a component had when the snapshot was saved.
pub fn manifest(context: Context<'_>, component: Component) -> PathBuf {
    context.state_directory.join(MANIFESTS).join(format!("{}.yaml", component.name()))
}

/// Where a restore puts the patches of the saved node.
pub fn patches(context: Context<'_>) -> PathBuf {
    context.state_directory.join(MANIFESTS).join("patches")
}

/// Where a restore puts the list of the volumes that were too large for the backup.
pub fn skipped_volumes(context: Context<'_>) -> PathBuf {
    context.state_directory.join(MANIFESTS).join("skipped-volumes")
}

/// Where a restore puts the owners and the timers of the saved host.
pub fn saved_host(context: Context<'_>) -> PathBuf {
    context.state_directory.join(MANIFESTS).join("host.json")
}

/// Where a restore puts the former certificate of the API server, whose names the new one keeps.
pub fn api_server_certificate(context: Context<'_>) -> PathBuf {
    context.state_directory.join(MANIFESTS).join("apiserver.crt")
}

/// Where a restore puts the policy by which the backup was sent.
pub fn saved_backup_policy(context: Context<'_>) -> PathBuf {
    context.state_directory.join(MANIFESTS).join("backups.json")
}

/// Where a restore puts the UID of the cluster, which a snapshot with encrypted namespaces does not show.
pub fn saved_cluster_uid(context: Context<'_>) -> PathBuf {
    context.state_directory.join(MANIFESTS).join("cluster-uid")
}

/// Where a restore puts the ClusterConfiguration that belongs to these manifests. Users may edit [`CONFIGURATION`].
pub fn saved_configuration(context: Context<'_>) -> PathBuf {
    context.state_directory.join(MANIFESTS).join("cluster.yaml")
}

/// Where a restore puts the word of [`Workloads`]. `init` removes the file once it has followed it.
pub fn workloads_order(context: Context<'_>) -> PathBuf {
    context.state_directory.join(MANIFESTS).join("workloads")
}

/// What the first `init` on restored data does about its workloads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Workloads {
    /// They start, even if the data was saved from a practice cluster that held them.
    Start,
    /// They stay stopped, because this is a practice restore.
    Hold,
}

impl Workloads {
    /// The content of the file.
    pub fn word(self) -> &'static str {
        match self {
            Self::Start => "start",
            Self::Hold => "hold",
        }
    }

    /// Returns the order that `init` has yet to follow. A damaged one holds the workloads, because a start cannot be undone.
    pub fn observe(context: Context<'_>) -> Result<Option<Self>, HostError> {
        let word = context.host.read(&workloads_order(context))?;
        Ok(word.map(|word| if word == Self::Start.word().as_bytes() { Self::Start } else { Self::Hold }))
    }
}
