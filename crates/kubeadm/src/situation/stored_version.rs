//! Whether any API server runs the version that the stored configuration names.

use cluster::api::endpoint::local_url;
use cluster::api::version::KubernetesVersion;
use cluster::kube::{ApiError, Client};
use futures_util::future::join_all;
use host::Observe;

use super::administrator;
use crate::observed::control_plane_nodes::{self, ControlPlaneNode};
use crate::observed::this_node;

/// How the stored version relates to the running API servers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoredVersion {
    /// This node runs it, or another one whose upgrade this node has to follow.
    Running,
    /// A restore or an old file has left it behind.
    Stale,
    /// No API server that answers runs it, but an upgrade may have begun on these nodes, which do not answer.
    Unconfirmed(Vec<String>),
}

impl StoredVersion {
    /// Completes "the version, which ...". `None` if it is running.
    pub fn doubt(&self) -> Option<String> {
        match self {
            Self::Running => None,
            Self::Stale => Some("no API server runs".into()),
            Self::Unconfirmed(silent) => {
                Some(format!("no API server is known to run: there is no answer from {}", silent.join(", ")))
            }
        }
    }

    /// What to do about a doubt, as an imperative phrase that `kubewright etcd reconcile` follows.
    pub fn advice(&self) -> &'static str {
        match self {
            Self::Running | Self::Stale => "store the running version",
            Self::Unconfirmed(_) => {
                "start those API servers, or remove their nodes. If none runs that version, store the running one"
            }
        }
    }

    /// Compares `stored` with this node's version `own`, and then with those of the other API servers.
    /// The servers themselves are asked: after a restore, their Pods in etcd are as old as the configuration.
    pub async fn observe(
        host: &dyn Observe,
        client: &Client,
        own: &KubernetesVersion,
        stored: &KubernetesVersion,
    ) -> Result<Self, ApiError> {
        let reported = async |node: &ControlPlaneNode| {
            let server = administrator(host, Some(&local_url(&node.server))).await?;
            control_plane_nodes::reported_version(&server).await?.parse().ok()
        };
        Self::observe_with(client, (&this_node::name_without_server(host), own), stored, reported).await
    }

    async fn observe_with(
        client: &Client,
        (this_node, own): (&str, &KubernetesVersion),
        stored: &KubernetesVersion,
        reported: impl AsyncFn(&ControlPlaneNode) -> Option<KubernetesVersion>,
    ) -> Result<Self, ApiError> {
        let is_stored =
            |version: &KubernetesVersion| !version.is_older_than(stored) && !stored.is_older_than(version);
        if is_stored(own) {
            return Ok(Self::Running);
        }
        let nodes = control_plane_nodes::list(client).await?;
        let versions = join_all(nodes.iter().map(|node| reported(node))).await;
        if versions.iter().flatten().any(is_stored) {
            return Ok(Self::Running);
        }
        let answered = nodes.iter().zip(&versions).filter(|(_, version)| version.is_some());
        let known: Vec<&str> = answered.map(|(node, _)| node.name.as_str()).chain([this_node]).collect();
        // A mirror Pod can be missing, and it outlives its Node by a minute.
        let labelled = control_plane_nodes::labelled(client).await?;
        let silent: Vec<String> =
            labelled.into_keys().filter(|name| !known.contains(&name.as_str())).collect();
        Ok(if silent.is_empty() { Self::Stale } else { Self::Unconfirmed(silent) })
    }
}

#[cfg(test)]
mod tests {
    use cluster::artifacts::static_pod::API_SERVER_ENDPOINT;
    use cluster::kube::Connection;
    use serde_json::json;

    use super::*;
    use crate::testbed::api::Api;

    const OWN: &str = "v1.36.8";
    const NEWER: &str = "v1.37.3";
    const BOTH: &[&str] = &["own", "other"];

    /// What the node `own` finds among these mirror Pods and Nodes, if only `other` may answer. Without Pods, no list is allowed.
    async fn observed(
        stored: &str,
        (pods, nodes): (&'static [&str], &'static [&str]),
        other: Option<&str>,
    ) -> Result<StoredVersion, ApiError> {
        let item = |name: &&str| {
            let annotations = json!({ API_SERVER_ENDPOINT: "192.0.2.1:6443" });
            json!({ "metadata": { "name": name, "annotations": annotations }, "spec": { "nodeName": name } })
        };
        let mut lists = [pods, nodes].into_iter();
        let api = Api::reading(move |_, _| {
            let items: Vec<_> = lists.next().unwrap().iter().map(item).collect();
            (if pods.is_empty() { 403 } else { 200 }, json!({ "items": items }))
        });
        let client = Client::from_kubeconfig(&api.kubeconfig(""), &Connection::default()).await.unwrap();
        let reported = async |node: &ControlPlaneNode| other.filter(|_| node.name == "other")?.parse().ok();
        let (own, stored) = (OWN.parse().unwrap(), stored.parse().unwrap());
        StoredVersion::observe_with(&client, ("own", &own), &stored, reported).await
    }

    #[tokio::test]
    async fn a_version_is_stale_only_if_all_other_servers_report_another_one() {
        let unconfirmed = StoredVersion::Unconfirmed(vec!["other".into()]);
        for stored in [NEWER, "v1.36.7"] {
            assert_eq!(observed(stored, (BOTH, BOTH), Some(stored)).await.unwrap(), StoredVersion::Running);
            assert_eq!(observed(stored, (BOTH, BOTH), Some(OWN)).await.unwrap(), StoredVersion::Stale);
            assert_eq!(observed(stored, (BOTH, BOTH), None).await.unwrap(), unconfirmed);
            assert_eq!(observed(stored, (&["own"], BOTH), Some(stored)).await.unwrap(), unconfirmed);
        }
    }

    #[tokio::test]
    async fn the_pod_of_a_removed_node_does_not_count() {
        assert_eq!(observed(NEWER, (BOTH, &["own"]), None).await.unwrap(), StoredVersion::Stale);
    }

    #[tokio::test]
    async fn a_failed_list_decides_nothing() {
        assert!(observed(NEWER, (&[], &[]), None).await.is_err());
        assert_eq!(observed(OWN, (&[], &[]), None).await.unwrap(), StoredVersion::Running);
    }
}
