//! Completes the upgrade of kube-proxy, which a worker that is off would hold up on all nodes.

use super::{HostEvent, Run};
use crate::connection::Site;
use crate::plan::{Action, Step};

impl Run<'_> {
    /// Waits until all running nodes have the new kube-proxy, if this run upgrades nodes and leaves a worker out.
    pub(super) fn finish_kube_proxy(&self) {
        let is_needed = !self.order.plan.left_out.is_empty();
        let Some(connection) = self.member().filter(|_| is_needed && !self.outcome().is_cut_short) else {
            return;
        };
        let step = Step::new(&connection.name, Action::UpgradeNode);
        let Some(host) = self.host(&step) else { return };
        let on_event = self.order.on_event;
        on_event(&host.name, HostEvent::Batch("waiting for the new kube-proxy on the other nodes"));
        let site = Site { connection, host, event: &|event| on_event(&host.name, HostEvent::Event(event)) };
        if let Err(error) = self.confirm(connection).and_then(|()| self.fleet.require_kube_proxy(site)) {
            self.fail(&step, error);
        }
    }
}
