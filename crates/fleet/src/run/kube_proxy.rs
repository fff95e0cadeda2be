//! Completes the upgrade of kube-proxy, which one lost node would hold up on all others.

use super::{HostEvent, Run};
use crate::connection::Site;
use crate::plan::{Action, Step};

impl Run<'_> {
    /// Waits until all running nodes have the new kube-proxy, after their upgrades. The file need not list the lost node.
    pub(super) fn finish_kube_proxy(&self) {
        let Some(connection) = self.member().filter(|_| !self.outcome().is_cut_short) else {
            return;
        };
        let step = Step::new(&connection.name, Action::UpgradeNode);
        let Some(host) = self.host(&step) else { return };
        let on_event = self.order.on_event;
        on_event(&host.name, HostEvent::Batch("waiting for the new kube-proxy"));
        let site = Site { connection, host, event: &|event| on_event(&host.name, HostEvent::Event(event)) };
        if let Err(error) = self.confirm(connection).and_then(|()| self.fleet.require_kube_proxy(site)) {
            self.fail(&step, error);
        }
    }
}
