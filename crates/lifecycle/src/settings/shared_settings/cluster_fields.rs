//! The cluster's current values for the cluster file's own fields, such as the endpoint and the Pod network.

use std::collections::BTreeMap;

use cluster::api::internal::Timeouts;
use kubeadm::Context;
use kubeadm::config::remembered::Remembered;
use kubeadm::config::stored_config::StoredMaps;
use kubeadm::network;
use serde::{Deserialize, Serialize};

use super::PodRange;
use crate::node::NodeError;
use crate::node::administrator;

/// The key under which the cluster records its Pod network.
pub const NETWORK: &str = "network";
/// Until a change of the Pod network has succeeded, this key has the plugin's former generation and version.
const NETWORK_BEFORE: &str = "networkBeforeChange";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClusterFields {
    /// The Kubernetes version in the cluster's configuration; `None` if that cannot be read.
    pub version: Option<String>,
    /// The control-plane endpoint. Empty if there is none; `None` if the configuration cannot be read.
    pub endpoint: Option<String>,
    /// `None` if nodes get no parts of a Pod range, or if the configuration cannot be read.
    pub pod_range: Option<PodRange>,
    /// The title of the network plugin. It is looked up only if the file's network has changed since the last run.
    pub plugin: Option<String>,
    /// The version of that plugin.
    pub plugin_version: Option<String>,
    /// The generation of that plugin's DaemonSet.
    pub plugin_generation: u64,
    /// The Helm release or the operator that manages that plugin.
    pub plugin_manager: Option<String>,
    /// The name of that plugin with its variant, such as `calico-vxlan`, if the variant cannot change.
    pub plugin_choice: Option<String>,
    /// Whether Flannel is prepared for Windows nodes, and so uses their VXLAN port.
    pub serves_windows: bool,
    /// The values last applied from the file, by field. Empty for clusters created by earlier releases.
    pub remembered: BTreeMap<String, String>,
}

impl ClusterFields {
    /// The values to record before the Pod network changes.
    pub fn before_network_change(&self) -> BTreeMap<String, String> {
        let mut fields = self.remembered.clone();
        let version = self.plugin_version.as_deref().unwrap_or_default();
        fields
            .entry(NETWORK_BEFORE.into())
            .or_insert_with(|| format!("{} {version}", self.plugin_generation));
        fields
    }

    /// If a run has changed the Pod network and then failed: the plugin's former version, which may be empty.
    pub fn version_before_failed_change(&self) -> Option<&str> {
        let (generation, version) = self.remembered.get(NETWORK_BEFORE)?.split_once(' ')?;
        (generation != self.plugin_generation.to_string()).then_some(version)
    }
}

/// Reads the values from this machine's cluster. `network` is the Pod network that the file names now.
pub async fn cluster_fields(context: Context<'_>, network: &str) -> Result<ClusterFields, NodeError> {
    let client = administrator(context, None).await?;
    let remembered = Remembered::read(&client).await?.fields;
    let limit = Timeouts::default().kubernetes_api_call;
    let stored = StoredMaps::read(&client, limit, &context.reporter, &mut Vec::new()).await;
    // Commands that need the configuration report what is wrong with it.
    let stored = stored.and_then(|maps| maps.configuration()).ok();
    let document = stored.and_then(|stored| yaml::parse(&stored.cluster).ok()).map(|it| it.root.to_json());
    let pod_range =
        document.as_ref().and_then(|it| PodRange::tightest(it["networking"]["podSubnet"].as_str()?, it));
    let version = document.as_ref().and_then(|it| Some(it["kubernetesVersion"].as_str()?.to_owned()));
    let endpoint = document.map(|it| it["controlPlaneEndpoint"].as_str().unwrap_or_default().to_owned());
    let failed = |source| NodeError::Api { context: "cannot look at the Pod network".into(), source };
    let serves_windows = network::serves_windows(&client).await.map_err(failed)?;
    let (mut plugin, mut plugin_choice) = (None, None);
    if remembered.get(NETWORK).map_or("", String::as_str) != network
        || remembered.contains_key(NETWORK_BEFORE)
    {
        plugin = network::observe(&client).await.map_err(failed)?.plugin;
        plugin_choice = network::running_choice(&client).await.map_err(failed)?.map(str::to_owned);
    }
    let (plugin, plugin_version, plugin_generation, plugin_manager) =
        plugin.map(|it| (Some(it.title), it.version, it.generation, it.manager)).unwrap_or_default();
    Ok(ClusterFields {
        version,
        endpoint,
        pod_range,
        plugin,
        plugin_version,
        plugin_generation,
        plugin_manager,
        plugin_choice,
        serves_windows,
        remembered,
    })
}

/// Records these values in the cluster, replacing the earlier ones.
pub async fn remember_fields(
    context: Context<'_>,
    fields: BTreeMap<String, String>,
) -> Result<(), NodeError> {
    let client = administrator(context, None).await?;
    Ok(Remembered { fields, ..Remembered::read(&client).await? }.write(&client).await?)
}
