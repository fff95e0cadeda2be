//! What a copy holds, for a decision on the operator's machine.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use cluster::artifacts::static_pod::Component;
use kubeadm::Context;
use kubeadm::observed::api_servers;
use pki::Certificate;
use serde_json::Value;

use crate::etcd::restore::{BackupContents, RestoreError};
use crate::etcd::snapshot::{SealError, sealed};

/// A copy that is intact.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Inventory {
    /// The UID of its cluster; `None` if namespaces are encrypted, and the backup is of version 1.
    pub cluster: Option<String>,
    pub revision: u64,
    /// The version of Kubernetes.
    pub version: String,
    pub nodes: Vec<String>,
    /// The digests of its CAs.
    pub authorities: Vec<String>,
    /// Where its etcd members served their clients.
    pub members: Vec<SocketAddr>,
    /// Where the API server of the node that has made it was reached.
    pub api_server: Option<SocketAddr>,
    pub has_external_etcd: bool,
    /// The data directory of its etcd member, unless etcd is external.
    pub data_directory: Option<PathBuf>,
    /// The size of its database, in bytes.
    pub database_size: u64,
    /// The stored kubeadm documents, the ClusterConfiguration first.
    pub documents: Vec<Value>,
}

impl Inventory {
    /// Decrypts and verifies all of a copy.
    pub async fn read(context: Context<'_>, file: &Path, key: &Path) -> Result<Self, RestoreError> {
        let key = sealed::read_key(context.host, key)?;
        let (backup, source) = BackupContents::verify(context, file, &key).await.map_err(|e| match e {
            RestoreError::Keys(SealError::Missing { .. }) => RestoreError::NoArchive { path: file.into() },
            other => other,
        })?;
        let api_server =
            backup.manifest(Component::KubeApiServer).filter(|_| sealed::keys_of(context.host, file) == file);
        let api_server = api_server.ok_or(RestoreError::NoArchive { path: file.into() })?;
        let authorities = api_server
            .file("client-ca-file")
            .and_then(|path| Certificate::parse_all_pem(backup.file(&path)?.expose()).ok());
        let (contents, documents) = (&backup.database, backup.documents());
        let stored = documents.first().and_then(|it| it["kubernetesVersion"].as_str().map(String::from));
        Ok(Self {
            cluster: backup.cluster_uid(),
            revision: contents.revision,
            version: stored.or_else(|| Some(format!("v{}", api_server.version()?))).unwrap_or_default(),
            nodes: contents.nodes().into_iter().map(String::from).collect(),
            authorities: authorities.iter().flatten().map(|it| it.public_key().pin().to_string()).collect(),
            members: contents
                .client_urls
                .iter()
                .filter_map(|url| url.split_once("://")?.1.parse().ok())
                .collect(),
            api_server: api_servers::server(api_server.pod()).and_then(|it| {
                Some(SocketAddr::new(it.advertise_address.parse().ok()?, it.bind_port.try_into().ok()?))
            }),
            has_external_etcd: backup.manifest(Component::Etcd).is_none(),
            data_directory: backup.manifest(Component::Etcd).and_then(|etcd| etcd.file("data-dir")),
            database_size: source.size(),
            documents,
        })
    }
}
