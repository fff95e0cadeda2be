//! Tries the connections between hosts that a plan needs.

use crate::FleetError;
use crate::connection::Upload;
use crate::connection::hosts::{Fleet, PARALLEL_QUERIES, all};
use crate::observed::FleetState;
use crate::plan::ports::Way;
use crate::plan::{Plan, ports};
use host::parallel::in_parallel;
use kubeadm::network::Source;
use lifecycle::agent::reach::{Port, Reach, Target};
use lifecycle::agent::requests::{ListenOnPorts, ProbeTargets};
use std::collections::BTreeMap;
use std::path::Path;

impl Fleet<'_> {
    /// Checks that joining hosts and existing nodes can reach each other on the required ports. Changes nothing.
    pub fn try_ways(&self, seen: &FleetState, plan: &Plan) -> Result<(), FleetError> {
        let read = |path: &Path| Some(host::text::lossy(&Upload::new(path).ok()?.whole().ok()?));
        let network = self.file.network_name().and_then(|name| Source::parse(name).usual_network(read));
        let ways = ports::ways(self.file, seen, plan, network);
        if ways.is_empty() || self.file.ignores(ports::CHECK) {
            return Ok(());
        }
        let hosts = self.file.hosts_by_name();
        let address = |name: &str| hosts.get(name)?.address(Some(&seen.hosts.get(name)?.0));
        let on = |name: &str| Some((self.connections.get(name)?, address(name)?));
        let listeners: Vec<(String, Vec<Port>)> = ports::listeners(&ways, plan).into_iter().collect();
        let listen = |(name, ports): &(String, Vec<Port>)| {
            let Some((connection, address)) = on(name) else { return Ok((name.clone(), Vec::new())) };
            let request = ListenOnPorts { address, ports: ports.clone() };
            connection.query(&request).map(|opened| (name.clone(), opened))
        };
        let opened: BTreeMap<String, Vec<Port>> =
            all(in_parallel(&listeners, PARALLEL_QUERIES, listen))?.into_iter().collect();
        let target = |way: Way| {
            let target = ports::target(seen, &way, address(&way.to)?, &opened)?;
            Some((way, target))
        };
        let first = self.try_all(ways.into_iter().filter_map(target).collect())?;
        // Retry the failures once, because a busy machine can answer late.
        let (open, closed): (Vec<_>, _) = first.into_iter().partition(|(_, _, found)| *found == Reach::Open);
        let again = self.try_all(closed.into_iter().map(|(way, target, _)| (way, target)).collect())?;
        let tried = open.into_iter().chain(again).map(|(way, _, found)| (way, found)).collect();
        let close = |(name, _): &(String, Vec<Port>)| {
            let Some((connection, address)) = on(name) else { return Ok(()) };
            connection.query(&ListenOnPorts { address, ports: Vec::new() }).map(drop)
        };
        all(in_parallel(&listeners, PARALLEL_QUERIES, close))?;
        match ports::faults(tried) {
            faults if faults.is_empty() => Ok(()),
            faults => Err(FleetError::Unfit { faults }),
        }
    }

    /// Tests each connection from its source host, and returns the results.
    fn try_all(&self, ways: Vec<(Way, Target)>) -> Result<Vec<(Way, Target, Reach)>, FleetError> {
        let mut by_host: BTreeMap<String, Vec<(Way, Target)>> = BTreeMap::new();
        for (way, target) in ways {
            by_host.entry(way.from.clone()).or_default().push((way, target));
        }
        let by_host: Vec<(String, Vec<(Way, Target)>)> = by_host.into_iter().collect();
        let tried = in_parallel(&by_host, PARALLEL_QUERIES, |(name, ways)| {
            let Some(connection) = self.connections.get(name) else { return Ok(Vec::new()) };
            let targets = ways.iter().map(|(_, target)| *target).collect();
            let found = connection.query(&ProbeTargets { targets })?;
            Ok(ways.iter().zip(found).map(|((way, target), found)| (way.clone(), *target, found)).collect())
        });
        Ok(all::<Vec<_>>(tried)?.into_iter().flatten().collect())
    }
}
