//! The ConfigMap in which a cluster records its last applied cluster file and its former settings, and the directory
//! for each node's record.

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

/// The directory in which a node records what it received from the cluster file. A reset empties the kubelet's
/// directory, so a later node does not inherit the record.
pub const NODE_MEMORY: &str = "/var/lib/kubelet/kubewright";

/// Marks the Nodes that still need changed settings. Its value is `old`, followed by the changed fields of the kubelet.
pub const OLD_SETTINGS_ANNOTATION: &str = "kubewright.dev/settings";

/// The fields of the kubelet's configuration that a cluster file has changed, and that a Node has not applied yet.
pub fn changed_kubelet_fields(node: &Value) -> Vec<&str> {
    node["metadata"]["annotations"][OLD_SETTINGS_ANNOTATION]
        .as_str()
        .unwrap_or_default()
        .split(' ')
        .skip(1)
        .collect()
}

/// Returns the directory that holds the patches behind this node's current manifests while new patches are applied.
pub fn former_patches_directory() -> PathBuf {
    Path::new(NODE_MEMORY).join("former-patches")
}

/// Returns [`former_patches_directory`] if it exists.
pub fn former_patches(host: &dyn Observe) -> Option<String> {
    let directory = former_patches_directory();
    host.info(&directory).ok().flatten().map(|_| directory.display().to_string())
}

/// The content of the ConfigMap.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Remembered {
    /// The kubeadm documents last applied from the cluster file.
    pub documents: Vec<Value>,
    /// Changes to kube-proxy's settings that its running Pods have not loaded yet.
    pub pending: Vec<Value>,
    /// By node, the `ClusterConfiguration` behind the manifests of each control-plane node that has not applied the
    /// current one yet.
    pub former: BTreeMap<String, String>,
    /// The last applied values of the cluster file's other fields, by name.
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

    /// Parses the ConfigMap. Empty entries may be absent.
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

    /// Removes a control-plane node's former configuration. Retries, because the node's API server may have just
    /// started.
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

    /// Returns the configuration behind a control-plane node's manifests, or `None` if it is the cluster's current one.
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
