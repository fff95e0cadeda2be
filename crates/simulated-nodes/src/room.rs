//! Whether a cluster, and this process, have room for simulated nodes.

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, ObjectPath};
use lifecycle::capacity::{Configuration, Facts, Row, assess};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use super::leftovers::is_simulated;
use super::{LABEL, SimulationError};

/// This share of the Pod ranges stays free for real nodes, in percent.
const RESERVE: u64 = 10;
/// A node has a connection for its requests and one for its watch, and a third for a moment while it joins.
const FILES_PER_NODE: u64 = 3;
const OTHER_FILES: u64 = 100;

/// Refuses nodes that would pass the supported number, or take the Pod ranges that real nodes need.
pub(super) async fn check_cluster(client: &Client, wanted: u32) -> Result<(), SimulationError> {
    check(&observe(client).await?, wanted)
}

/// The cluster without the nodes that an earlier simulation has left.
async fn observe(client: &Client) -> Result<Facts, ApiError> {
    let nodes = ObjectPath::collection("v1", "Node", "")?;
    let mut left = 0;
    client
        .scan(&nodes, Some(&format!("labelSelector={LABEL}")), |node| left += u64::from(is_simulated(&node)))
        .await?;
    let stored =
        client.get(&ObjectPath::collection("v1", "ConfigMap", KUBE_SYSTEM)?.named("kubeadm-config")).await?;
    let nodes = client.count(&nodes).await?.saturating_sub(left);
    Ok(Facts { nodes, configuration: Configuration::stored(&stored), ..Facts::default() })
}

fn check(facts: &Facts, wanted: u32) -> Result<(), SimulationError> {
    let room = |row: &Row| {
        let limit = row.usage?.limit;
        let (usable, reason) = match row.rule {
            "nodes" => (limit, format!("Kubernetes supports {limit} nodes")),
            "pod-range" => (
                limit - limit.div_ceil(100 / RESERVE),
                format!(
                    "podSubnet has ranges for {limit} nodes, of which {RESERVE} % stay free for real ones"
                ),
            ),
            _ => return None,
        };
        Some((usable.saturating_sub(facts.nodes), reason))
    };
    match assess(facts, facts.nodes).rows.iter().filter_map(room).min() {
        Some((room, reason)) if room < wanted.into() => Err(SimulationError::NoRoom { wanted, room, reason }),
        _ => Ok(()),
    }
}

/// Raises this process's limit of open files as far as the nodes need.
pub(super) fn raise_open_files(wanted: u32) -> Result<(), SimulationError> {
    let (needed, limit) = (u64::from(wanted) * FILES_PER_NODE + OTHER_FILES, getrlimit(Resource::Nofile));
    let Some(current) = limit.current.filter(|current| *current < needed) else { return Ok(()) };
    let raised = Rlimit { current: Some(needed), maximum: limit.maximum.map(|maximum| maximum.max(needed)) };
    let allowed = limit.maximum.unwrap_or(current);
    setrlimit(Resource::Nofile, raised).map_err(|_| SimulationError::OpenFiles { wanted, needed, allowed })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn real_nodes_keep_a_tenth_of_the_pod_ranges() {
        let room = |pods: &str, wanted: u32| {
            let configuration = Some(Configuration::from(&json!({ "networking": { "podSubnet": pods } })));
            match check(&Facts { nodes: 30, configuration, ..Facts::default() }, wanted) {
                Err(SimulationError::NoRoom { room, .. }) => Some(room),
                _ => None,
            }
        };
        assert_eq!([room("10.244.0.0/16", 200), room("10.244.0.0/16", 201)], [None, Some(200)]);
        assert_eq!(
            [room("10.0.0.0/8", 4970), room("10.0.0.0/8", 4971), room("", 4971)],
            [None, Some(4970), Some(4970)]
        );
    }
}
