//! What a copy holds, for a decision on the operator's machine.

use std::net::SocketAddr;
use std::path::Path;

use cluster::artifacts::static_pod::Component;
use cluster::etcd::snapshot;
use kubeadm::Context;
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::restored;
use pki::Certificate;
use serde_json::Value;

use crate::etcd::restore::RestoreError;
use crate::etcd::snapshot::encrypted;

/// A copy that is intact.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Inventory {
    /// The UID of its cluster; `None` if namespaces are encrypted.
    pub cluster: Option<String>,
    pub revision: u64,
    /// The version of Kubernetes.
    pub version: String,
    pub nodes: Vec<String>,
    /// The digests of its CAs.
    pub authorities: Vec<String>,
    /// Where its etcd members served their clients.
    pub members: Vec<SocketAddr>,
    pub has_external_etcd: bool,
    /// The stored kubeadm documents, the ClusterConfiguration first. Empty if ConfigMaps are encrypted.
    pub documents: Vec<Value>,
}

impl Inventory {
    /// Decrypts and verifies all of a copy.
    pub async fn read(context: Context<'_>, file: &Path, key: &Path) -> Result<Self, RestoreError> {
        let source = encrypted::source::<RestoreError>(context.host, file, Some(key))?;
        let contents = snapshot::verify(&source).await?.contents;
        if !contents.has_cluster() {
            return Err(RestoreError::NoCluster);
        }
        let content =
            |path: &Path| Some(source.files().iter().find(|file| file.path == path)?.content.expose());
        let manifest = |component| {
            Manifest::parse(
                &String::from_utf8_lossy(content(&restored::manifest(context, component))?),
                component,
            )
        };
        let api_server =
            manifest(Component::KubeApiServer).ok_or(RestoreError::NoArchive { path: file.into() })?;
        let authorities = api_server
            .file("client-ca-file")
            .and_then(|path| Certificate::parse_all_pem(content(&path)?).ok());
        let configuration = contents.configuration().unwrap_or_default();
        let documents: Vec<Value> = configuration
            .split("\n---\n")
            .filter_map(|text| Some(yaml::parse(text).ok()?.root.to_json()))
            .filter(Value::is_object)
            .collect();
        let stored = documents.first().and_then(|it| it["kubernetesVersion"].as_str().map(String::from));
        Ok(Self {
            cluster: contents.cluster_uid().map(String::from),
            revision: contents.revision,
            version: stored.or_else(|| Some(format!("v{}", api_server.version()?))).unwrap_or_default(),
            nodes: contents.nodes().into_iter().map(String::from).collect(),
            authorities: authorities.iter().flatten().map(|it| it.public_key().pin().to_string()).collect(),
            members: contents
                .client_urls
                .iter()
                .filter_map(|url| url.split_once("://")?.1.parse().ok())
                .collect(),
            has_external_etcd: manifest(Component::Etcd).is_none(),
            documents,
        })
    }
}
