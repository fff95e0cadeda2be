//! Which cluster each snapshot in a directory is from. A cluster is known by the UID of its namespace `kube-system`.
//!
//! The node notes each answer, so that a snapshot is read only once, and is still known after the backup key has changed. The
//! notes outlive a reset, as the snapshots do.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::artifacts::static_pod::Component;
use cluster::etcd::snapshot::{self, HASH_LENGTH, SnapshotError, Source};
use cluster::kube::ObjectPath;
use host::files::FileSpec;
use host::{HostError, Observe};
use kubeadm::Context;
use kubeadm::observed::encryption::hex;
use kubeadm::observed::etcd::access::{self, EtcdPurpose};
use kubeadm::observed::manifest::Manifest;
use kubeadm::situation::responding_server;
use pki::{BackupKey, CertificateKey};
use serde::{Deserialize, Serialize};

use super::retention;

const FILE: &str = "snapshots.json";

/// The notes on each directory.
type Notes = BTreeMap<String, Owners>;

/// The clusters of the snapshots in one directory.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Owners {
    /// The cluster that has last saved a snapshot here.
    own: String,
    /// The cluster of each snapshot, by the last bytes of its file.
    clusters: BTreeMap<String, String>,
}

impl Owners {
    /// Finds the cluster of every snapshot that can be read. `None` if this node's own cluster does not say who it is.
    pub async fn observe(
        context: Context<'_>,
        purpose: EtcdPurpose,
        directory: &Path,
        key: Option<&CertificateKey>,
        new: &Path,
    ) -> Option<Self> {
        let (host, noted) = (context.host, Self::noted(context, directory).unwrap_or_default());
        let mut owners = Self { own: own_cluster(context, purpose).await?, clusters: BTreeMap::new() };
        for path in retention::all(host, directory).ok()? {
            let Some(end) = end_of(host, &path) else { continue };
            let cluster = match noted.clusters.get(&end) {
                _ if path == new => Some(owners.own.clone()),
                Some(cluster) => Some(cluster.clone()),
                None => read(host, &path, key).await,
            };
            owners.clusters.extend(cluster.map(|cluster| (end, cluster)));
        }
        Some(owners)
    }

    /// What the last run has noted of a directory.
    pub fn noted(context: Context<'_>, directory: &Path) -> Option<Self> {
        load(context).remove(&*directory.to_string_lossy())
    }

    /// Stores the notes.
    pub fn note(&self, context: Context<'_>, directory: &Path) -> Result<(), HostError> {
        let mut notes = load(context);
        notes.insert(directory.to_string_lossy().into(), self.clone());
        context.host.create_directories(context.state_directory, 0o700)?;
        let text = serde_json::to_vec(&notes).unwrap_or_default();
        context.host.write_file(&FileSpec::new(&context.state_directory.join(FILE), 0o600, &text))
    }

    /// The snapshots of this cluster in a directory, and all others.
    pub fn sort(
        &self,
        host: &dyn Observe,
        directory: &Path,
    ) -> Result<(Vec<PathBuf>, Vec<PathBuf>), HostError> {
        let is_own =
            |path: &PathBuf| end_of(host, path).and_then(|end| self.clusters.get(&end)) == Some(&self.own);
        Ok(retention::all(host, directory)?.into_iter().partition(is_own))
    }
}

/// Damaged notes count as none, and the snapshots are read again.
fn load(context: Context<'_>) -> Notes {
    let text = context.host.read(&context.state_directory.join(FILE)).ok().flatten().unwrap_or_default();
    serde_json::from_slice(&text).unwrap_or_default()
}

/// A snapshot ends with its hash, and an encrypted one with a tag.
fn end_of(host: &dyn Observe, path: &Path) -> Option<String> {
    let offset = host.info(path).ok()??.size.checked_sub(HASH_LENGTH)?;
    Some(hex(&host.read_part(path, offset, HASH_LENGTH as usize).ok()?))
}

async fn read(host: &dyn Observe, path: &Path, key: Option<&CertificateKey>) -> Option<String> {
    let source = Source::open(host, path, || {
        Ok::<_, SnapshotError>(key.cloned().and_then(|key| BackupKey::of(key).ok()))
    })
    .ok()?;
    snapshot::open(&source).await.ok()?.contents.cluster_uid().map(str::to_owned)
}

/// The UID of this node's cluster.
pub(crate) async fn own_cluster(context: Context<'_>, purpose: EtcdPurpose) -> Option<String> {
    let (etcd, api_server) =
        (access::connect(context).await.ok()?, Manifest::read(context.host, Component::KubeApiServer).ok()?);
    let prefix = api_server.as_ref().map_or_else(|| "/registry".into(), Manifest::etcd_prefix);
    let uid = match (etcd.cluster_uid(&prefix).await.ok()?, api_server) {
        (Some(uid), _) => uid,
        // Namespaces can be encrypted.
        (None, Some(_)) => {
            let path = ObjectPath::collection("v1", "Namespace", "").ok()?.named(KUBE_SYSTEM);
            responding_server(context.host).await?.get(&path).await.ok()?["metadata"]["uid"]
                .as_str()?
                .to_owned()
        }
        // The host of an etcd for events has no namespaces.
        (None, None) => format!("etcd {:x}", etcd.status().await.ok()?.header?.cluster_id),
    };
    Some(if purpose == EtcdPurpose::Events { format!("events of {uid}") } else { uid })
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::fake_host::FakeHost;
    use kubeadm::testbed::stored;

    use super::*;

    #[test]
    fn what_cannot_be_attributed_is_not_ours() {
        let mut machine = FakeHost::ready();
        let paths = [1, 2, 3].map(|day| format!("/srv/etcd-2026010{day}T000000Z.db"));
        paths.iter().zip(1..).for_each(|(path, byte)| _ = machine.file(path, [byte; 40]));
        let clusters = [(hex(&[1; 32]), "former".into()), (hex(&[2; 32]), "own".into())].into();
        let (own, others) = Owners { own: "own".into(), clusters }.sort(&machine, Path::new("/srv")).unwrap();
        assert_eq!((own, others.len()), (vec![PathBuf::from(&paths[1])], 2));
    }

    #[test]
    fn notes_of_version_1_open_whole() {
        let notes: Notes = serde_json::from_slice(&stored(FILE)).unwrap();
        assert_eq!(serde_json::to_vec(&notes).unwrap(), stored(FILE));
        assert!(notes.values().any(|it| it.clusters.values().any(|cluster| *cluster == it.own)));
    }
}
