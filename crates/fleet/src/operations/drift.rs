//! `cluster drift`: accepts or reverts what others have changed on the nodes.

use crate::FleetError;
use crate::connection::hosts::Fleet;
use crate::connection::interrupt;
use crate::observed::{FleetState, member};
use lifecycle::drift::DriftDecision;
use lifecycle::drift::requests::ResolveDrift;

impl Fleet<'_> {
    /// Applies on each node the decision that `verdict` returns for its drift.
    pub fn judge(
        &self,
        seen: &FleetState,
        verdict: impl Fn(&str) -> DriftDecision,
    ) -> Result<(), FleetError> {
        let is_node = |name: &str| seen.hosts.get(name).is_some_and(|(facts, _)| facts.node.is_some());
        let mut nodes = self.connections.values().filter(|connection| is_node(&connection.name));
        let member = member(self.file, &seen.hosts).and_then(|host| self.connections.get(&host.name));
        // Kubelets and container runtimes restart, one host at a time. Another run may take over meanwhile, so check
        // the locks before each host.
        nodes.try_for_each(|connection| {
            interrupt::check()?;
            connection.confirm_with(member)?;
            connection.query(&ResolveDrift(verdict(&connection.name)))
        })
    }
}
