//! The configuration that a cluster stores in ConfigMaps.
//!
//! Corresponds to upstream's `getInitConfigurationFromCluster` and `FetchFromCluster`.

use std::time::Duration;

use cluster::api::{StoredComponent, StoredConfiguration, Warning, WarningCode};
use cluster::artifacts::etcd_overrides::READYZ;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::artifacts::upload;
use cluster::kube::{ApiError, Client, Deadline, Listener, ObjectPath, Poll};
use host::{Code, Explain};
use serde_json::Value;
use thiserror::Error;

/// The ConfigMap with the configuration of the cluster.
const KUBEADM_CONFIG: &str = "kubeadm-config";
/// The API version of kube-proxy's configuration.
const KUBE_PROXY: &str = "kubeproxy.config.k8s.io/v1alpha1";

/// Why the stored configuration cannot be read.
#[derive(Debug, Error)]
pub enum StoredError {
    /// The API server refused, or did not respond in time.
    #[error("failed to get config map")]
    Api {
        /// The ConfigMap that was asked for.
        name: &'static str,
        source: ApiError,
    },
    /// A key of the ConfigMap is missing.
    #[error("unexpected error when reading kubeadm-config ConfigMap: {entry} key value pair missing")]
    Entry { entry: &'static str },
    /// An entry that only Kubewright writes has been changed, and cannot be parsed.
    #[error("cannot read {entry} in the ConfigMap {name} of {KUBE_SYSTEM}")]
    Unreadable { name: &'static str, entry: &'static str, source: serde_json::Error },
}

impl StoredError {
    /// Whether the configuration of the cluster itself is missing, and not that of a component.
    pub fn is_of_missing_cluster(&self) -> bool {
        matches!(self, Self::Api { name, .. } if *name == KUBEADM_CONFIG) && self.is_not_found()
    }

    /// Whether there is no such ConfigMap.
    pub fn is_not_found(&self) -> bool {
        matches!(self, Self::Api { source, .. } if source.is_not_found())
    }
}

impl Explain for StoredError {
    fn inner(&self) -> Option<&dyn Explain> {
        if let Self::Api { source, .. } = self { Some(source) } else { None }
    }

    fn code(&self) -> Code {
        match self {
            Self::Entry { .. } => Code("join.no-configuration"),
            Self::Unreadable { .. } => Code("cluster.settings-unreadable"),
            Self::Api { .. } => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::Entry { .. } => {
                Some("upload it again from a control-plane node: kubeadm init phase upload-config kubeadm --config FILE".into())
            }
            Self::Unreadable { name, .. } => Some(format!(
                "take its former text from a backup, or: kubectl -n {KUBE_SYSTEM} delete configmap {name}. Kubewright then no longer knows the settings or patches that it has stored there"
            )),
            _ => self.inner()?.help(),
        }
    }
}

/// The ConfigMaps with the configurations of kubeadm, kube-proxy and the kubelet.
pub struct StoredMaps {
    kubeadm: Value,
    /// A cluster may have no kube-proxy.
    kube_proxy: Option<Value>,
    kubelet: Value,
}

impl StoredMaps {
    /// Reads the ConfigMaps. `limit` is the timeout for each of them.
    pub async fn read(
        client: &Client,
        limit: Duration,
        listener: &dyn Listener,
        warnings: &mut Vec<Warning>,
    ) -> Result<Self, StoredError> {
        let deadline = || Deadline::after(limit).told_to(listener);
        let kubeadm = first_config_map(client, KUBEADM_CONFIG, deadline()).await?;
        let kube_proxy = match config_map(client, "kube-proxy", deadline()).await {
            Ok(found) => Some(found),
            // A bootstrap token may lack the permission to read this ConfigMap.
            Err(StoredError::Api { source, .. }) if source.is_not_found() || source.is_forbidden() => {
                let text = format!("No {KUBE_PROXY} config is loaded. Continuing without it: {source}");
                warnings.push(Warning::new(WarningCode::NoComponentConfig, text));
                None
            }
            Err(e) => return Err(e),
        };
        Ok(Self { kubeadm, kube_proxy, kubelet: config_map(client, "kubelet-config", deadline()).await? })
    }

    /// Reads the ConfigMaps once, as far as they exist and may be read.
    pub async fn find(client: &Client) -> Result<Self, ApiError> {
        let maps = ObjectPath::collection("v1", "ConfigMap", KUBE_SYSTEM)?;
        let kube_proxy = match client.find(&maps.clone().named("kube-proxy")).await {
            Err(e) if e.is_forbidden() => None,
            found => found?,
        };
        let kubeadm = client.find(&maps.clone().named(KUBEADM_CONFIG)).await?.unwrap_or_default();
        Ok(Self {
            kubeadm,
            kube_proxy,
            kubelet: client.find(&maps.named("kubelet-config")).await?.unwrap_or_default(),
        })
    }

    /// The ConfigMaps that exist, in the order in which they were read.
    pub fn all(&self) -> impl Iterator<Item = &Value> {
        [Some(&self.kubeadm), self.kube_proxy.as_ref(), Some(&self.kubelet)].into_iter().flatten()
    }

    /// The configurations in the ConfigMaps.
    pub fn configuration(&self) -> Result<StoredConfiguration, StoredError> {
        const CLUSTER: &str = "ClusterConfiguration";
        Ok(StoredConfiguration {
            cluster: entry(&self.kubeadm, CLUSTER).ok_or(StoredError::Entry { entry: CLUSTER })?,
            kubelet: stored(&self.kubelet, "kubelet"),
            kube_proxy: self.kube_proxy.as_ref().and_then(|found| stored(found, "config.conf")),
        })
    }
}

fn stored(config_map: &Value, key: &str) -> Option<StoredComponent> {
    entry(config_map, key).map(|text| StoredComponent { text, generated: upload::is_signed(config_map) })
}

fn entry(config_map: &Value, key: &str) -> Option<String> {
    config_map.get("data")?.get(key)?.as_str().map(str::to_owned)
}

/// Reads the first ConfigMap. A starting API server forbids every request, including `/readyz`, until it has loaded the
/// RBAC roles and the Pods of nodes, so "forbidden" is final only if the server was ready before it was asked.
async fn first_config_map(
    client: &Client,
    name: &'static str,
    deadline: Deadline<'_>,
) -> Result<Value, StoredError> {
    let mut poll = Poll::shared();
    loop {
        match config_map(client, name, deadline).await {
            Err(StoredError::Api { source, .. }) if source.is_forbidden() && is_ready(client).await => {
                return config_map(client, name, deadline).await;
            }
            Err(StoredError::Api { source, .. }) if source.is_forbidden() && poll.pause(deadline).await => {}
            settled => return settled,
        }
    }
}

async fn is_ready(client: &Client) -> bool {
    matches!(client.health(READYZ).await, Ok((status, _)) if status.is_success())
}

async fn config_map(
    client: &Client,
    name: &'static str,
    deadline: Deadline<'_>,
) -> Result<Value, StoredError> {
    let failed = |source| StoredError::Api { name, source };
    let path =
        ObjectPath::collection("v1", "ConfigMap", KUBE_SYSTEM).map_err(|e| failed(e.into()))?.named(name);
    let settles = |e: &ApiError| e.is_not_found() || e.is_forbidden();
    let get = async |client: &Client| client.get(&path).await;
    client.persist(deadline, Poll::shared(), settles, get).await.map_err(failed)
}

#[cfg(test)]
mod tests {
    use cluster::kube::Connection;
    use serde_json::json;

    use super::*;
    use crate::testbed::Testbed;
    use crate::testbed::api::{Api, status};
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn only_a_server_that_was_ready_forbids_for_good() {
        let is_read = |answers: &'static [u16]| {
            let mut answers = answers.iter();
            let api = Api::reading(move |_, _| match answers.next() {
                Some(403) => status(403, "Forbidden"),
                _ => (200, json!({})),
            });
            let (read, _) = Testbed::new(FakeHost::ready()).run(async |_| {
                let client =
                    Client::from_kubeconfig(&api.kubeconfig(""), &Connection::default()).await.unwrap();
                first_config_map(&client, KUBEADM_CONFIG, Deadline::after(Duration::from_secs(60))).await
            });
            read.is_ok()
        };
        // The requests alternate between the ConfigMap and `/readyz`.
        assert!(is_read(&[403, 403, 200]));
        assert!(is_read(&[403, 200, 200]));
        assert!(!is_read(&[403, 200, 403]));
    }
}
