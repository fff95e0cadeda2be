//! The upgrade of the cluster, together with that of its first node.
//!
//! A kubelet of another release restarts all static Pods. So `upgrade apply` drains its node after its checks, installs the kubelet with the
//! manifests, and restarts the control plane only once. A drain that needs the run's own care comes later, in the node's step.

use cluster::api::schema::GoDuration;
use kubeadm::actions::node::drain::forecast::{Concern, DrainEffect, DrainFinding};
use lifecycle::settings::own_settings::Phase;

use super::{HostEvent, Run};
use crate::FleetError;
use crate::connection::Site;
use crate::plan::{Action, Step};

impl<'a> Run<'a> {
    /// Upgrades the host's control plane and the cluster-wide configuration, and if possible the rest of the node.
    pub(super) fn upgrade_cluster(&self, step: &Step, site: Site<'_>) -> Result<(), FleetError> {
        let (fleet, file) = (self.fleet, self.fleet.file);
        let mut words = vec!["apply", &file.kubernetes_version, "--yes"];
        if self.included_in(step).is_none() {
            words.extend(file.options.manifest_edits.flag());
            return fleet.upgrade(site, &words, &Phase::ALL);
        }
        let timeout = format!("--drain-timeout={}", GoDuration::from(file.drain.timeout_or_default()));
        words.push(&timeout);
        fleet.upgrade_node(site, &words, Some(self.order.supplies.of(step.action, site)?), &Phase::ALL)
    }

    /// Reports the steps as done whose work these have included.
    pub(super) fn finish_included(&self, steps: &[&Step]) {
        let done = steps.iter().filter(|step| self.is_done(step));
        for included in done.filter_map(|step| self.included_in(step)) {
            (self.order.on_event)(&included.host, HostEvent::Begun(included.action));
            (self.order.on_event)(&included.host, HostEvent::Done(included.action));
            self.outcome().done.push(included.clone());
        }
    }

    /// The upgrade of a node, if this step includes it. Its Pods need another node, and nothing that the drain would have to wait for.
    pub(super) fn included_in(&self, step: &Step) -> Option<&'a Step> {
        if step.action != Action::UpgradeCluster {
            return None;
        }
        let (plan, drains) = (self.order.plan, &self.order.plan.drains);
        let has_other_node =
            self.fleet.present_nodes().iter().any(|it| *it != step.host && !plan.creates_node(it));
        let may_wait = |finding: &DrainFinding| {
            finding.node.as_ref().is_none_or(|node| *node == step.host)
                && (finding.effect == DrainEffect::MayBlock || finding.concern == Concern::NoOtherNode)
        };
        let is_plain = has_other_node
            && plan.down.is_empty()
            && drains.unknown.is_none()
            && drains.wait_for.is_empty()
            && drains.forecast.begun.is_empty()
            && !drains.forecast.findings.iter().any(may_wait);
        let of_node = plan.steps.iter().find(|it| it.action == Action::UpgradeNode && it.host == step.host);
        of_node.filter(|it| is_plain && plan.needs_bundle(it))
    }
}
