//! What a cluster has of the fields of a file that are no documents of kubeadm, such as its endpoint and its Pod network.

use std::collections::BTreeMap;

use cluster::api::internal::Timeouts;
use kubeadm::Context;
use kubeadm::config::remembered::Remembered;
use kubeadm::config::stored_config::StoredMaps;
use kubeadm::network;
use serde::{Deserialize, Serialize};

use crate::node::error::NodeError;
use crate::node::remove::administrator;

/// The name under which the cluster remembers its Pod network.
pub const NETWORK: &str = "network";

/// What a cluster has.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClusterFields {
    /// Its control-plane endpoint; empty: it has none. `None`: its configuration cannot be read.
    pub endpoint: Option<String>,
    /// The title of its network plugin. It is looked up only if the file names another network than it did last.
    pub plugin: Option<String>,
    /// What the file has said last, by field. Clusters of earlier releases remember nothing.
    pub remembered: BTreeMap<String, String>,
}

/// Asks the cluster of this machine. `network` is what the file says of the Pod network now.
pub async fn cluster_fields(context: Context<'_>, network: &str) -> Result<ClusterFields, NodeError> {
    let client = administrator(context, None).await?;
    let remembered = Remembered::read(&client).await?.fields;
    let limit = Timeouts::default().kubernetes_api_call;
    let stored = StoredMaps::read(&client, limit, &context.reporter, &mut Vec::new()).await;
    // Commands that need the configuration report what is wrong with it.
    let stored = stored.and_then(|maps| maps.configuration()).ok();
    let document = stored.and_then(|stored| yaml::parse(&stored.cluster).ok()).map(|it| it.root.to_json());
    let endpoint = document.map(|it| it["controlPlaneEndpoint"].as_str().unwrap_or_default().to_owned());
    let mut plugin = None;
    if remembered.get(NETWORK).map_or("", String::as_str) != network {
        let failed = |source| NodeError::Api { context: "cannot look at the Pod network".into(), source };
        plugin = network::observe(&client).await.map_err(failed)?.plugin.map(|plugin| plugin.title);
    }
    Ok(ClusterFields { endpoint, plugin, remembered })
}

/// Lets the cluster remember these values in place of the earlier ones.
pub async fn remember_fields(
    context: Context<'_>,
    fields: BTreeMap<String, String>,
) -> Result<(), NodeError> {
    let client = administrator(context, None).await?;
    Ok(Remembered { fields, ..Remembered::read(&client).await? }.write(&client).await?)
}
