//! What a backup holds: a database, and the files that were saved with it.

use std::path::{Path, PathBuf};

use cluster::artifacts::static_pod::Component;
use cluster::etcd::snapshot::{self, Contents, Source};
use host::Secret;
use kubeadm::Context;
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::restored;
use pki::BackupKey;

use super::RestoreError;
use crate::etcd::snapshot::{Kept, sealed};

const DOCUMENT_SEPARATOR: &str = "\n---\n";

/// The contents of a backup, or of a snapshot and its `.pki` file.
pub(crate) struct BackupContents<'a> {
    context: Context<'a>,
    pub database: Contents,
    /// The files of the cluster.
    pub files: Vec<Kept>,
    /// The files of the node that has made the backup.
    pub node_files: Vec<Kept>,
}

impl<'a> BackupContents<'a> {
    /// Fails if the database is not that of a cluster.
    pub fn new(context: Context<'a>, database: Contents, files: Vec<Kept>) -> Result<Self, RestoreError> {
        if database.has_cluster() {
            let (node_files, files) = files.into_iter().partition(Kept::is_node_file);
            Ok(Self { context, database, files, node_files })
        } else {
            Err(RestoreError::NoCluster)
        }
    }

    /// Decrypts and verifies all of a file, and returns its contents and the reader of its snapshot.
    pub async fn verify(
        context: Context<'a>,
        file: &Path,
        key: &BackupKey,
    ) -> Result<(Self, Source<'a>), RestoreError> {
        let source = Source::open::<RestoreError>(context.host, file, || Ok(Some(key.clone())))?;
        let database = snapshot::verify(&source).await?.contents;
        let files = sealed::open_with_node_files(context.host, &sealed::keys_of(context.host, file), key)?;
        Ok((Self::new(context, database, files)?, source))
    }

    /// The content of a saved file, by its path on the node.
    pub fn file(&self, path: &Path) -> Option<Secret<Vec<u8>>> {
        self.files.iter().find(|file| file.path == path).map(Kept::content)
    }

    fn text(&self, path: &Path) -> Option<String> {
        Some(host::text::lossy(self.file(path)?.expose()))
    }

    /// The manifest that a component had. The first format of `.pki` files has none.
    pub fn manifest(&self, component: Component) -> Option<Manifest> {
        Manifest::parse(&self.text(&restored::manifest(self.context, component))?, component)
    }

    /// The UID of the cluster: from the database or, if namespaces are encrypted, from the saved files.
    pub fn cluster_uid(&self) -> Option<String> {
        let saved = || self.text(&restored::saved_cluster_uid(self.context));
        self.database.cluster_uid().map(String::from).or_else(saved)
    }

    /// The volumes that were too large to save; `None` if the backup does not say.
    pub fn skipped_volumes(&self) -> Option<Vec<PathBuf>> {
        Some(self.text(&restored::skipped_volumes(self.context))?.lines().map(PathBuf::from).collect())
    }

    /// The ClusterConfiguration, and all stored kubeadm documents as one file: from the database or, if ConfigMaps are
    /// encrypted, from the saved files.
    pub fn configuration(&self) -> Option<(String, String)> {
        if let Some(cluster) = self.database.cluster_configuration() {
            return Some((cluster.into(), self.database.configuration()?));
        }
        let all = self.text(&restored::saved_configuration(self.context))?;
        Some((all.split(DOCUMENT_SEPARATOR).next()?.into(), all))
    }

    /// The stored kubeadm documents, the ClusterConfiguration first.
    pub fn documents(&self) -> Vec<serde_json::Value> {
        let (_, all) = self.configuration().unwrap_or_default();
        let parse = |text| Some(yaml::parse(text).ok()?.root.to_json()).filter(serde_json::Value::is_object);
        all.split(DOCUMENT_SEPARATOR).filter_map(parse).collect()
    }
}
