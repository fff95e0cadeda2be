//! What a cluster keeps of the file by which it is managed, and of its own former settings, in a ConfigMap, and where a node keeps its part.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::api::StoredConfiguration;
use cluster::api::internal::ClusterConfiguration;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use host::Observe;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::load::{self, LoadError};
use super::stored_config::StoredError;
use crate::Context;

const NAME: &str = "kubewright-settings";
const DOCUMENTS: &str = "documents";
const PENDING: &str = "pending";
const FORMER: &str = "former";
const FIELDS: &str = "fields";
const API_SERVER_START_TIMEOUT: Duration = Duration::from_secs(60);

/// Where a node keeps what it has got from the file. A reset empties the kubelet's directory, so no later node finds it.
pub const NODE_MEMORY: &str = "/var/lib/kubelet/kubewright";

/// Where the patches are that have made the manifests of this node, while it gets other ones.
pub fn former_patches_directory() -> PathBuf {
    Path::new(NODE_MEMORY).join("former-patches")
}

/// That directory, if it exists.
pub fn former_patches(host: &dyn Observe) -> Option<String> {
    let directory = former_patches_directory();
    host.info(&directory).ok().flatten().map(|_| directory.display().to_string())
}

/// What the cluster keeps.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Remembered {
    /// What the file has said last.
    pub documents: Vec<Value>,
    /// Changed settings of kube-proxy, until the running ones have been told.
    pub pending: Vec<Value>,
    /// The `ClusterConfiguration` that made the manifests of control-plane nodes which have yet to follow, by node.
    pub former: BTreeMap<String, String>,
    /// What other fields of the file have said last, by their names.
    pub fields: BTreeMap<String, String>,
}

impl Remembered {
    pub async fn read(client: &Client) -> Result<Self, StoredError> {
        let found = match ObjectPath::collection("v1", "ConfigMap", KUBE_SYSTEM) {
            Ok(path) => client.find(&path.named(NAME)).await,
            Err(e) => Err(e.into()),
        };
        Self::open(&found.map_err(failed)?.unwrap_or_default())
    }

    /// Reads the ConfigMap, which has only the entries that there is something to say in.
    fn open(map: &Value) -> Result<Self, StoredError> {
        fn part<T: DeserializeOwned + Default>(map: &Value, entry: &'static str) -> Result<T, StoredError> {
            let Some(text) = map["data"][entry].as_str() else { return Ok(T::default()) };
            serde_json::from_str(text).map_err(|source| StoredError::Unreadable { name: NAME, entry, source })
        }
        Ok(Self {
            documents: part(map, DOCUMENTS)?,
            pending: part(map, PENDING)?,
            former: part(map, FORMER)?,
            fields: part(map, FIELDS)?,
        })
    }

    pub async fn write(&self, client: &Client) -> Result<(), StoredError> {
        let map = self.map();
        let settled = match client.create(&map).await {
            Err(e) if e.is_already_exists() => client.replace(&map).await,
            settled => settled,
        };
        settled.map(drop).map_err(failed)
    }

    fn map(&self) -> Value {
        let Self { documents, pending, former, fields } = self;
        let mut data = json!({ DOCUMENTS: json!(documents).to_string() });
        if !pending.is_empty() {
            data[PENDING] = json!(pending).to_string().into();
        }
        if !former.is_empty() {
            data[FORMER] = json!(former).to_string().into();
        }
        if !fields.is_empty() {
            data[FIELDS] = json!(fields).to_string().into();
        }
        json!({
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": { "name": NAME, "namespace": KUBE_SYSTEM },
            "data": data,
        })
    }

    /// Forgets what made the former manifests of a control-plane node. Its API server may have just started.
    pub async fn forget_former(client: &Client, node: &str) -> Result<(), StoredError> {
        let forget = async || {
            let mut remembered = Self::read(client).await?;
            match remembered.former.remove(node) {
                Some(_) => remembered.write(client).await,
                None => Ok(()),
            }
        };
        Poll::shared().retry(Deadline::after(API_SERVER_START_TIMEOUT), forget).await
    }

    /// The configuration that made the manifests of a control-plane node; `None`: it is that of the cluster.
    pub fn former_of(
        &self,
        context: Context<'_>,
        node: &str,
    ) -> Result<Option<ClusterConfiguration>, LoadError> {
        let Some(cluster) = self.former.get(node) else { return Ok(None) };
        let stored = StoredConfiguration { cluster: cluster.clone(), kubelet: None, kube_proxy: None };
        Ok(Some(load::stored(context, &stored, &mut Vec::new())?.cluster))
    }
}

fn failed(source: ApiError) -> StoredError {
    StoredError::Api { name: NAME, source }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::stored;

    #[test]
    fn settings_of_version_1_open_whole() {
        let map: Value = serde_json::from_slice(&stored("settings.json")).unwrap();
        let remembered = Remembered::open(&map).unwrap();
        let kinds: Vec<_> = remembered.documents.iter().map(|document| document["kind"].clone()).collect();
        assert_eq!(kinds, ["ClusterConfiguration", "KubeletConfiguration", "KubeProxyConfiguration"]);
        assert_eq!(remembered.pending.len(), 1);
        assert!(remembered.former["cp1"].contains("kind: ClusterConfiguration"));
        assert_eq!(remembered.map()["data"], map["data"]);
    }

    #[test]
    fn what_cannot_be_read_is_an_error() {
        let opened = Remembered::open(&json!({ "data": { FORMER: "cp1: edited by hand" } }));
        assert!(matches!(opened, Err(StoredError::Unreadable { entry: FORMER, .. })), "{opened:?}");
        assert_eq!(Remembered::open(&Value::Null).unwrap(), Remembered::default());
    }
}
