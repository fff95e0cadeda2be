//! The upgrade of the cluster, together with that of its first node.
//!
//! A kubelet of another release restarts all static Pods. So the node is drained first, gets both at once, and restarts its control plane
//! only once. If it cannot be drained, the cluster is upgraded alone.

use super::{HostEvent, Run};
use crate::FleetError;
use crate::connection::Site;
use crate::plan::{Action, Step};

impl<'a> Run<'a> {
    /// Runs the step that upgrades the cluster.
    pub(super) fn upgrade_cluster(&self, step: &'a Step) {
        if let Some(of_node) = self.combined_with(step).filter(|_| !self.is_cut_short()) {
            if let Err(error) = self.on_site(step, |site| self.check_upgrade(site)) {
                return self.fail(step, error);
            }
            self.guard(of_node.action, &[of_node]);
            self.attempt(of_node);
            if self.is_done(of_node) {
                (self.order.on_event)(&step.host, HostEvent::Begun(step.action));
                (self.order.on_event)(&step.host, HostEvent::Done(step.action));
                return self.outcome().done.push(step.clone());
            }
        }
        self.all(&[step], 1);
    }

    /// Whether the upgrade of this node includes that of the cluster.
    pub(super) fn upgrades_cluster(&self, host: &str) -> bool {
        let step = Step::new(host, Action::UpgradeCluster);
        self.order.plan.steps.contains(&step) && !self.is_done(&step)
    }

    /// The upgrade of the step's node, if its drain can come first. The Pods need another node, and none that has to be repaired first.
    fn combined_with(&self, step: &Step) -> Option<&'a Step> {
        let plan = self.order.plan;
        let nodes = self.fleet.present_nodes();
        let has_room = nodes.iter().any(|node| *node != step.host && !plan.creates_node(node));
        let is_whole = plan.down.is_empty() && plan.drains.forecast.begun.is_empty();
        let of_node = plan.steps.iter().find(|it| it.action == Action::UpgradeNode && it.host == step.host);
        of_node.filter(|it| has_room && is_whole && plan.needs_bundle(it))
    }

    /// Makes the checks of the upgrade before the drain. The upgrade itself repeats their warnings.
    fn check_upgrade(&self, site: Site<'_>) -> Result<(), FleetError> {
        self.confirm(site.connection)?;
        (self.order.on_event)(&site.host.name, HostEvent::Batch("checking the upgrade of the cluster"));
        self.fleet.check_upgrade(Site { event: &|_| {}, ..site })
    }
}
