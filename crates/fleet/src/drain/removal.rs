//! Takes a drained node out of the cluster, while its host can be reached.

use lifecycle::agent::requests::ObserveFacts;
use lifecycle::node::requests::{ObserveNodeService, StopLeftoverPods};
use serde_json::json;

use crate::FleetError;
use crate::apply::Site;
use crate::connection::Connection;
use crate::hosts::Fleet;

impl Fleet<'_> {
    /// Resets the host and removes its node from the cluster. The Node goes last, because its Pods get successors then.
    pub(crate) fn remove(&self, site: Site<'_>, member: &Connection) -> Result<(), FleetError> {
        let node = &site.host.name;
        let service = member.query(&ObserveNodeService { node: node.clone() })?;
        let mut has_runtime = true;
        if service.is_down {
            site.begin("stopping the Pods that the kubelet cannot end");
            has_runtime = site.connection.query(&StopLeftoverPods { pods: service.leftovers })?;
        }
        if let Err(error) = site.operate(&["reset", "--yes"], &[]) {
            // Without a container runtime, no reset is ever complete. The Pods have been seen to stop.
            if has_runtime || site.connection.query(&ObserveFacts)?.node.is_some() {
                return Err(error);
            }
            let message = format!(
                "the host is not completely cleaned, because its container runtime does not start: {error}"
            );
            (site.event)(&json!({ "event": "warning", "message": message }));
        }
        self.stop_proxy(site)?;
        member.ask(&["node", "remove", node, "--stopped"], &[]).map(drop)
    }
}
