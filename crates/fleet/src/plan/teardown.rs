//! Plans the deletion of a whole cluster. Only hosts that are known to belong to it are reset.

use std::collections::BTreeMap;

use lifecycle::agent::facts::HostFacts;

use super::{Action, Basis, Plan, Step, only_own_nodes};
use crate::FleetError;
use crate::file::ClusterFile;

/// Plans a reset of every host that is a node. Fails if one of them is not known to belong to this cluster.
pub fn teardown(file: &ClusterFile, hosts: &BTreeMap<String, (HostFacts, i64)>) -> Result<Plan, FleetError> {
    only_own_nodes(file, hosts, "it is not reset")?;
    let nodes = hosts.iter().filter(|(_, (found, _))| found.node.is_some());
    Ok(Plan {
        steps: nodes.map(|(name, _)| Step::new(name, Action::Reset)).collect(),
        hosts: hosts.iter().map(|(name, (found, _))| Basis::of(name, found)).collect(),
        ..Plan::default()
    })
}
