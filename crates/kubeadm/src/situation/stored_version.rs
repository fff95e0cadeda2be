//! Whether any API server runs the version that the stored configuration names.

use cluster::api::endpoint::local_url;
use cluster::api::version::KubernetesVersion;
use cluster::kube::{ApiError, Client};
use futures_util::future::join_all;
use host::Observe;

use super::administrator;
use crate::observed::api_servers::{self, ApiServer, Incomplete};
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
            Self::Unconfirmed(silent) => Some(format!(
                "no API server is known to run: there is no response from {}",
                silent.join(", ")
            )),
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
        let reported = async |server: &ApiServer| {
            let direct = administrator(host, Some(&local_url(server.address.as_ref()?))).await?;
            api_servers::reported_version(&direct).await?.parse().ok()
        };
        Self::observe_with(host, client, (&this_node::name_without_server(host), own), stored, reported).await
    }

    async fn observe_with(
        host: &dyn Observe,
        client: &Client,
        (this_node, own): (&str, &KubernetesVersion),
        stored: &KubernetesVersion,
        reported: impl AsyncFn(&ApiServer) -> Option<KubernetesVersion>,
    ) -> Result<Self, ApiError> {
        let is_stored =
            |version: &KubernetesVersion| !version.is_older_than(stored) && !stored.is_older_than(version);
        if is_stored(own) {
            return Ok(Self::Running);
        }
        let (servers, failure) = match api_servers::observe(host, client).await {
            Ok(servers) => (servers, None),
            Err(Incomplete { seen, cause, .. }) => (seen, Some(cause)),
        };
        let versions = join_all(servers.iter().map(|server| reported(server))).await;
        if versions.iter().flatten().any(is_stored) {
            return Ok(Self::Running);
        }
        if let Some(cause) = failure {
            return Err(cause);
        }
        let silent: Vec<String> = servers
            .into_iter()
            .zip(versions)
            .filter(|(server, version)| {
                version.is_none() && server.is_labelled() && server.is_expected() && server.name != this_node
            })
            .map(|(server, _)| server.name)
            .collect();
        Ok(if silent.is_empty() { Self::Stale } else { Self::Unconfirmed(silent) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::api::{ClusterObjects, api_server_pod, control_plane_node, status};
    use crate::testbed::fake_host::FakeHost;

    const OWN: &str = "v1.36.8";
    const NEWER: &str = "v1.37.3";
    const BOTH: &[&str] = &["own", "other"];

    /// What the node `own` finds among these mirror Pods and Nodes, if only `other` may answer. Without Nodes, their list is forbidden.
    async fn observed(
        stored: &str,
        (pods, nodes): (&'static [&str], &'static [&str]),
        other: Option<&str>,
    ) -> Result<StoredVersion, ApiError> {
        let forbidden = nodes.is_empty().then(|| ("nodes?", status(403, "Forbidden")));
        let objects = ClusterObjects {
            nodes: nodes.iter().map(|name| control_plane_node(name, "192.0.2.1")).collect(),
            pods: pods.iter().map(|name| api_server_pod(name, "192.0.2.1:6443", &[])).collect(),
            responses: forbidden.into_iter().collect(),
            ..ClusterObjects::default()
        };
        let client = objects.serve().client().await;
        let reported = async |server: &ApiServer| {
            other.filter(|_| server.name == "other" && server.address.is_some())?.parse().ok()
        };
        let (own, stored) = (OWN.parse().unwrap(), stored.parse().unwrap());
        StoredVersion::observe_with(&FakeHost::ready(), &client, ("own", &own), &stored, reported).await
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
        assert_eq!(observed(NEWER, (BOTH, &[]), Some(NEWER)).await.unwrap(), StoredVersion::Running);
        assert_eq!(observed(OWN, (&[], &[]), None).await.unwrap(), StoredVersion::Running);
    }
}
