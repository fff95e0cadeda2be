//! The nodes that take part in a rotation.

use std::collections::{BTreeMap, BTreeSet};

use cluster::kube::{ApiError, Client, ObjectPath};
use host::Observe;
use jiff::Timestamp;
use kubeadm::observed::api_servers;
use kubeadm::observed::node_object::{is_ready, is_windows};

use super::record::{Record, patiently};
use super::{Phase, Root};

/// The nodes of a cluster, by name.
#[derive(Debug, Default)]
pub(super) struct Members {
    pub control_planes: BTreeSet<String>,
    /// How many worker nodes there are.
    pub workers: usize,
    /// The worker nodes that have not yet switched to the new CA.
    pub workers_behind: Vec<String>,
    /// The worker nodes that are ready, and whose old keys an earlier release has certified with the new CA.
    pub workers_with_old_keys: Vec<String>,
    /// The Windows nodes among `workers_behind`. They cannot run `continue`.
    pub windows_behind: Vec<String>,
    /// A node has joined since the rotation began.
    pub has_newcomer: bool,
}

impl Members {
    pub async fn observe(host: &dyn Observe, client: &Client, record: &Record) -> Result<Self, ApiError> {
        patiently(async || Self::list(host, client, record).await).await
    }

    async fn list(host: &dyn Observe, client: &Client, record: &Record) -> Result<Self, ApiError> {
        let (mut control_planes, mut workers, mut has_newcomer) = (BTreeSet::new(), BTreeMap::new(), false);
        let (mut windows_behind, mut workers_with_old_keys) = (Vec::new(), Vec::new());
        let visit = |node: serde_json::Value| {
            let metadata = &node["metadata"];
            let name = metadata["name"].as_str().unwrap_or_default().to_owned();
            let created =
                metadata["creationTimestamp"].as_str().and_then(|text| text.parse::<Timestamp>().ok());
            has_newcomer |= created > Some(record.began);
            if record.nodes.contains_key(&name) {
                control_planes.insert(name);
            } else {
                windows_behind.extend(is_windows(&node).then(|| name.clone()));
                let (has_new_ca, has_followed) = (record.has_marked(&node), record.has_followed(&node));
                workers_with_old_keys
                    .extend((has_new_ca && !has_followed && is_ready(&node)).then(|| name.clone()));
                workers.insert(name, has_new_ca || has_followed);
            }
        };
        client.for_each(&ObjectPath::collection("v1", "Node", "")?, visit).await?;
        let servers = api_servers::observe(host, client).await?;
        control_planes.extend(servers.iter().filter(|it| it.is_labelled()).map(|it| it.name.clone()));
        // A control-plane node without its label must not be cut off. But any kubelet can publish a Pod that looks like an API server, so
        // Pods count only if the cluster has more API servers than are known.
        let in_service: BTreeSet<_> = servers.iter().flat_map(|server| &server.in_service).collect();
        if in_service.len() > control_planes.len() {
            let claimed = servers.iter().filter(|server| server.node.is_some() && server.address.is_some());
            control_planes.extend(claimed.map(|server| server.name.clone()));
        }
        workers.retain(|name, _| !control_planes.contains(name));
        control_planes.retain(|name| !record.is_aborted_early() || record.nodes.contains_key(name));
        let visits_workers = record.cas.contains_key(&Root::Cluster) && !record.is_aborted_early();
        let behind = workers.iter().filter(|(_, has_followed)| visits_workers && !**has_followed);
        let workers_behind = behind.map(|(name, _)| name.clone()).collect();
        windows_behind.retain(|name| visits_workers && workers.get(name) == Some(&false));
        workers_with_old_keys.retain(|name| workers.contains_key(name));
        Ok(Self {
            control_planes,
            workers: workers.len(),
            workers_behind,
            workers_with_old_keys,
            windows_behind,
            has_newcomer,
        })
    }

    /// The control-plane nodes that have not completed a phase.
    pub fn before(&self, phase: Phase, record: &Record) -> Vec<String> {
        let is_behind = |name: &&String| {
            record.nodes.get(*name).is_none_or(|reached| *reached < phase)
                || (phase == Phase::Done && record.may_end_with_old_keys(name))
        };
        self.control_planes.iter().filter(is_behind).cloned().collect()
    }

    /// The control-plane nodes that have not passed the trial.
    pub fn untried(&self, record: &Record) -> Vec<String> {
        self.before(Phase::Done, record).into_iter().filter(|name| !record.passed.contains(name)).collect()
    }
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::api::{ClusterObjects, api_server_pod, control_plane_node, node};
    use kubeadm::testbed::fake_host::FakeHost;
    use serde_json::json;

    use super::*;

    #[tokio::test]
    async fn a_pod_makes_a_control_plane_node_only_if_the_service_has_a_further_server() {
        let record = json!({
            "version": 1, "began": "2026-01-01T00:00:00Z", "roots": [], "cas": {}, "isAborted": false, "furthest": Phase::Received,
            "nodes": {}, "trying": [], "passed": [], "withdrawn": [], "isFinal": false,
        });
        let record: Record = serde_json::from_value(record).unwrap();
        let found = async |claimed: &str, service: &[&'static str]| {
            let objects = ClusterObjects {
                nodes: vec![control_plane_node("cp1", "10.0.0.1"), node("other", "10.0.0.2")],
                pods: vec![
                    api_server_pod("cp1", "10.0.0.1:6443", &[]),
                    api_server_pod("other", claimed, &[]),
                ],
                service: service.into(),
                ..ClusterObjects::default()
            };
            let members =
                Members::observe(&FakeHost::ready(), &objects.serve().client().await, &record).await.unwrap();
            (members.control_planes.len(), members.workers)
        };
        assert_eq!(found("10.0.0.2:6443", &["10.0.0.1", "10.0.0.2"]).await, (2, 0));
        assert_eq!(found("10.0.0.2:6443", &["10.0.0.1"]).await, (1, 1));
        assert_eq!(found("10.0.0.1:6443", &["10.0.0.1"]).await, (1, 1));
    }
}
