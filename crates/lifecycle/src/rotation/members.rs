//! The nodes that take part in a rotation.

use std::collections::BTreeSet;

use cluster::artifacts::node::CONTROL_PLANE_LABEL;
use cluster::kube::{ApiError, Client, ObjectPath};
use kubeadm::observed::control_plane_nodes;

use super::record::{Record, patiently};
use super::{Phase, Root};

/// The nodes of a cluster, by name.
#[derive(Debug, Default)]
pub(super) struct Members {
    pub control_planes: BTreeSet<String>,
    /// How many worker nodes there are.
    pub workers: usize,
    /// The worker nodes that still have to follow.
    pub workers_behind: Vec<String>,
}

impl Members {
    /// Asks the cluster.
    pub async fn observe(client: &Client, record: &Record) -> Result<Self, ApiError> {
        patiently(async || Self::list(client, record).await).await
    }

    async fn list(client: &Client, record: &Record) -> Result<Self, ApiError> {
        let serving: BTreeSet<String> =
            control_plane_nodes::list(client).await?.into_iter().map(|it| it.name).collect();
        let visits_workers = record.cas.contains_key(&Root::Cluster) && !record.is_aborted_early();
        let mut members = Self::default();
        let visit = |node: serde_json::Value| {
            let name = node["metadata"]["name"].as_str().unwrap_or_default().to_owned();
            let has_begun = record.nodes.contains_key(&name);
            // A control-plane node that is overlooked would be cut off. Its label may be missing, and its Pod is while it restarts.
            if has_begun
                || serving.contains(&name)
                || node["metadata"]["labels"].get(CONTROL_PLANE_LABEL).is_some()
            {
                members.control_planes.extend((has_begun || !record.is_aborted_early()).then_some(name));
            } else {
                members.workers += 1;
                members.workers_behind.extend((visits_workers && !record.has_marked(&node)).then_some(name));
            }
        };
        client.for_each(&ObjectPath::collection("v1", "Node", "")?, visit).await?;
        Ok(members)
    }

    /// The control-plane nodes that have not completed a phase.
    pub fn before(&self, phase: Phase, record: &Record) -> Vec<String> {
        let is_behind = |name: &&String| record.nodes.get(*name).is_none_or(|reached| *reached < phase);
        self.control_planes.iter().filter(is_behind).cloned().collect()
    }

    /// The control-plane nodes that have not passed the trial.
    pub fn untried(&self, record: &Record) -> Vec<String> {
        self.before(Phase::Done, record).into_iter().filter(|name| !record.passed.contains(name)).collect()
    }
}
