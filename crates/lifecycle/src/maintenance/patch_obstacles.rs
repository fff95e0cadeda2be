//! What the verdict on a node means for its patch.

use host::Observe;

use super::patch::{Order, PatchError, Prospect};
use crate::function_check::{FunctionReport, NodeInterruption, NodeObstacle};

impl Prospect {
    /// What the patch may do to the node. Any update or command can ask for a reboot, and each patch requires the quorum.
    fn interruption(&self, order: &Order) -> NodeInterruption {
        let has_updates = !self.updates.chosen.is_empty();
        let restarts_kubelet = self.outdated.iter().any(|it| it.is_due() && it.unit == "kubelet.service");
        NodeInterruption {
            reboots: self.reboots || order.reboot.is_due(has_updates || self.has_command),
            restarts_services: !self.reboots && (restarts_kubelet || order.with_runtime && has_updates),
            stops_etcd: self.has_work(),
        }
    }

    /// The part of the patch that the verdict can rule out. A command may be the repair, and a patch that has begun must be able to end.
    pub fn refusable(&self, order: &Order) -> NodeInterruption {
        match self.interruption(order) {
            _ if self.is_unfinished => NodeInterruption::default(),
            whole if self.has_command => {
                NodeInterruption { stops_etcd: whole.stops_etcd, ..NodeInterruption::default() }
            }
            whole => whole,
        }
    }

    /// Adds a remark for each obstacle that does not refuse the patch.
    pub fn remark_on(&mut self, order: &Order, verdict: &FunctionReport) {
        let refusing = verdict.obstacles(self.refusable(order));
        let others =
            verdict.obstacles(self.interruption(order)).into_iter().filter(|it| !refusing.contains(it));
        self.remarks.extend(others.map(|it| format!("unless the patch repairs it, {}", it.message)));
    }

    /// Fails if the verdict on this machine rules the patch out, and adds remarks for the other obstacles.
    pub async fn require_no_obstacle(&mut self, host: &dyn Observe, order: &Order) -> Result<(), PatchError> {
        let verdict = FunctionReport::of_this_host(host).await;
        self.remark_on(order, &verdict);
        let obstacles =
            Vec::from_iter(verdict.obstacles(self.refusable(order)).into_iter().map(|it| ("this node", it)));
        NodeObstacle::refusal(&obstacles)
            .map_or(Ok(()), |(code, reason, help)| Err(PatchError::Obstacle { code, reason, help }))
    }
}

#[cfg(test)]
mod tests {
    use super::super::patch::Reboot;
    use super::*;
    use crate::function_check::{Function, FunctionOutcome};

    #[test]
    fn a_reboot_is_refused_unless_a_command_may_repair_the_node() {
        let verdict = FunctionReport::from_iter([(Function::SwapAtBoot, FunctionOutcome::Fails("x".into()))]);
        // The numbers of obstacles and of remarks.
        let found = |reboot, has_command| {
            let order = Order { reboot, ..Order::default() };
            let mut prospect =
                Prospect { has_command, reboots: reboot == Reboot::Always, ..Prospect::default() };
            prospect.remark_on(&order, &verdict);
            (verdict.obstacles(prospect.refusable(&order)).len(), prospect.remarks.len())
        };
        assert_eq!(found(Reboot::Always, false), (1, 0));
        assert_eq!(found(Reboot::Auto, true), (0, 1));
        assert_eq!(found(Reboot::Never, true), (0, 0));
        assert_eq!(found(Reboot::Auto, false), (0, 0));
    }
}
