//! The requests about the cluster-wide settings of a cluster file.

use std::collections::BTreeMap;

use cluster::kube::Client;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::cluster_fields::{ClusterFields, cluster_fields, remember_fields};
use super::kube_proxy::{TrialState, configure, end_trial, observe_trial, require_kernels, start_trial};
use super::names::follow_names;
use super::rollback::{self, FormerSharedSettings};
use super::{
    SettingChanges, announce_settings, compare_settings, failed, has_older_manifests, remember_settings,
    settings_followed,
};
use crate::drift::Edit;
use crate::node::{NodeError, administrator};
use crate::protocol::{Agent, Refusal, Request};

const COMPARING: &str = "comparing the settings of its cluster with the file";
const CHANGING: &str = "changing the settings of its cluster";

/// Compares the cluster's settings with kubeadm documents.
#[derive(Serialize, Deserialize)]
pub struct CompareSettings {
    /// The kubeadm documents of the cluster file.
    pub wanted: Vec<Value>,
}

impl Request for CompareSettings {
    type Answer = SettingChanges;
    const NAME: &str = "settings";
    const DOING: &str = COMPARING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(compare_settings(agent.context, &self.wanted).await?)
    }
}

/// Marks the nodes that still have to apply changed settings.
#[derive(Serialize, Deserialize)]
pub struct AnnounceSettings {
    /// The kubeadm documents of the cluster file.
    pub wanted: Vec<Value>,
    /// The settings that change.
    pub edits: Vec<Edit>,
}

impl Request for AnnounceSettings {
    type Answer = ();
    const NAME: &str = "announce";
    const DOING: &str = CHANGING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(announce_settings(agent.context, &self.wanted, &self.edits).await?)
    }
}

/// Reads the cluster's settings, and the objects that these stubs name. The answer is `None` if they could not be restored.
#[derive(Serialize, Deserialize)]
pub struct ObserveSettings(pub Vec<Value>);

impl Request for ObserveSettings {
    type Answer = Option<FormerSharedSettings>;
    const NAME: &str = "former/settings";
    const DOING: &str = COMPARING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(rollback::observe(agent.context, &self.0).await?)
    }
}

/// Restores these settings, and marks the nodes that have applied others since. The answer has the objects that had changed.
#[derive(Serialize, Deserialize)]
pub struct RestoreSettings(pub FormerSharedSettings);

impl Request for RestoreSettings {
    type Answer = Vec<Value>;
    const NAME: &str = "restore/settings";
    const DOING: &str = "rolling back the settings of its cluster";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(rollback::roll_back(agent.context, self.0).await?)
    }
}

/// Asks whether the control-plane manifests of a node still have the old settings.
#[derive(Serialize, Deserialize)]
pub struct HasOlderManifests {
    pub node: String,
}

impl Request for HasOlderManifests {
    type Answer = bool;
    const NAME: &str = "olderManifests";
    const DOING: &str = COMPARING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(has_older_manifests(agent.context, &self.node).await?)
    }
}

/// Stores the kubeadm documents in the cluster as last applied, once the cluster has their settings.
#[derive(Serialize, Deserialize)]
pub struct RememberSettings {
    /// The kubeadm documents of the cluster file.
    pub wanted: Vec<Value>,
}

impl Request for RememberSettings {
    type Answer = ();
    const NAME: &str = "remember";
    const DOING: &str = CHANGING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(remember_settings(agent.context, &self.wanted).await?)
    }
}

/// Gives the host's API server a certificate with all names that the cluster's configuration requires.
#[derive(Serialize, Deserialize)]
pub struct AddCertificateNames;

impl Request for AddCertificateNames {
    type Answer = ();
    const NAME: &str = "names";
    const DOING: &str = "adding names to the certificate of the API server";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(follow_names(agent.context).await?)
    }
}

/// Removes the mark of [`AnnounceSettings`] from a node that has applied the settings.
#[derive(Serialize, Deserialize)]
pub struct RecordSettingsApplied {
    pub node: String,
}

impl Request for RecordSettingsApplied {
    type Answer = ();
    const NAME: &str = "followed";
    const DOING: &str = CHANGING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(settings_followed(agent.context, &self.node).await?)
    }
}

/// Reports the cluster's values for the fields of the cluster file outside the kubeadm documents.
#[derive(Serialize, Deserialize)]
pub struct ObserveClusterFields {
    /// The identity of the Pod network in the cluster file.
    pub network: String,
}

impl Request for ObserveClusterFields {
    type Answer = ClusterFields;
    const NAME: &str = "fields";
    const DOING: &str = COMPARING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(cluster_fields(agent.context, &self.network).await?)
    }
}

/// Stores the last applied values of the fields that [`ObserveClusterFields`] reports.
#[derive(Serialize, Deserialize)]
pub struct RememberFields {
    /// All values, by field name.
    pub fields: BTreeMap<String, String>,
}

impl Request for RememberFields {
    type Answer = ();
    const NAME: &str = "rememberFields";
    const DOING: &str = CHANGING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(remember_fields(agent.context, self.fields).await?)
    }
}

/// Starts a trial on the first of these nodes that runs kube-proxy, and returns its name; `None` if the cluster has no
/// kube-proxy. A trial ends with the session at the latest.
#[derive(Serialize, Deserialize)]
pub struct StartKubeProxyTrial {
    /// A whole `KubeProxyConfiguration`.
    pub settings: String,
    pub nodes: Vec<String>,
}

impl Request for StartKubeProxyTrial {
    type Answer = Option<String>;
    const NAME: &str = "kubeProxy/Try";
    const DOING: &str = CHANGING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let client = connect_for_kube_proxy(agent).await?;
        require_kernels(&client, &self.settings).await?;
        Ok(start_trial(&client, &self.settings, &self.nodes).await.map_err(failed)?)
    }
}

/// Reports how far the trial on a node is.
#[derive(Serialize, Deserialize)]
pub struct ObserveKubeProxyTrial {
    pub node: String,
}

impl Request for ObserveKubeProxyTrial {
    type Answer = TrialState;
    const NAME: &str = "kubeProxy/Observe";
    const DOING: &str = CHANGING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let client = connect_for_kube_proxy(agent).await?;
        Ok(observe_trial(&client, &self.node).await.map_err(failed)?)
    }
}

/// Ends a trial, if there is one, and gives its node the stored settings again.
#[derive(Serialize, Deserialize)]
pub struct EndKubeProxyTrial;

impl Request for EndKubeProxyTrial {
    type Answer = ();
    const NAME: &str = "kubeProxy/End";
    const DOING: &str = CHANGING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let client = connect_for_kube_proxy(agent).await?;
        Ok(end_trial(&client, Value::Null).await.map_err(failed)?)
    }
}

/// Stores the settings of kube-proxy, and restarts all its Pods.
#[derive(Serialize, Deserialize)]
pub struct ConfigureKubeProxy {
    /// A whole `KubeProxyConfiguration`.
    pub settings: String,
}

impl Request for ConfigureKubeProxy {
    type Answer = ();
    const NAME: &str = "kubeProxy/Configure";
    const DOING: &str = CHANGING;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let client = connect_for_kube_proxy(agent).await?;
        Ok(configure(&client, &self.settings, &agent.context.clock.now().to_string())
            .await
            .map_err(failed)?)
    }
}

/// Connects to the cluster, and lets the end of the session look for a trial.
async fn connect_for_kube_proxy(agent: &mut Agent<'_>) -> Result<Client, NodeError> {
    agent.has_tried_kube_proxy = true;
    administrator(agent.context, None).await
}
