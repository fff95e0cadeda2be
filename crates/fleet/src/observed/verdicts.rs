//! The verdicts on nodes, without a Pod: one request to a control-plane node, and then all nodes side by side. Changes nothing.

use std::collections::{BTreeMap, BTreeSet};

use host::Diagnostic;
use host::parallel::in_parallel;
use lifecycle::function_check::requests::{ObserveAllTargets, ProbeFunction};
use lifecycle::function_check::{FunctionDepth, FunctionReport};

use crate::FleetError;
use crate::connection::Connection;
use crate::connection::hosts::{Fleet, PARALLEL_QUERIES};

/// A probe that a network policy denies takes its whole timeout, so more nodes are asked at once than usual.
const PARALLEL_PROBES: usize = 4 * PARALLEL_QUERIES;

impl Fleet<'_> {
    /// The verdict on each of these hosts that is connected, and is a node. `member` is a control-plane node.
    pub fn verdicts<'n>(
        &self,
        member: Option<&str>,
        names: impl IntoIterator<Item = &'n str>,
    ) -> BTreeMap<String, FunctionReport> {
        let nodes: Vec<&Connection> =
            BTreeSet::from_iter(names).into_iter().filter_map(|name| self.connections.get(name)).collect();
        let Some(member) = member.and_then(|name| self.connections.get(name)).filter(|_| !nodes.is_empty())
        else {
            return BTreeMap::new();
        };
        let unknown = |e: &FleetError| {
            FunctionReport::unknown(FunctionDepth::WithoutPod, &Diagnostic::of(e).one_line())
        };
        let targets = match member.query(&ObserveAllTargets) {
            Ok(targets) => targets,
            Err(error) => return nodes.iter().map(|node| (node.name.clone(), unknown(&error))).collect(),
        };
        let observe = |node: &&Connection| {
            let request = ProbeFunction(targets.get(&node.name)?.clone());
            let attempt = || node.query(&request).unwrap_or_else(|error| unknown(&error));
            // One lost datagram is no fault.
            let verdict = Some(attempt()).filter(|it| it.first_fault().is_none()).unwrap_or_else(attempt);
            Some((node.name.clone(), verdict))
        };
        in_parallel(&nodes, PARALLEL_PROBES, observe).into_iter().flatten().collect()
    }
}
