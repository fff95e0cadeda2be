//! The steps for which a node is drained: their order, how many nodes are out of service at once, and the second attempt.

use std::sync::PoisonError;

use cluster::artifacts::node_labels::ZONE;
use host::parallel::in_parallel;
use kubeadm::situation::Condition;
use lifecycle::agent::requests::{ObserveSituation, UnlockCluster};
use lifecycle::node::requests::UncordonNode;
use lifecycle::settings::own_settings::Phase;

use super::{HostEvent, Run};
use crate::FleetError;
use crate::connection::{Connection, Site};
use crate::file::{ClusterFile, HostSpec, Role};
use crate::plan::{Action, Step};
use crate::run::rolling::spread;

impl<'a> Run<'a> {
    /// Drains nodes, and replaces their programs.
    pub(super) fn drained(&self, action: Action) {
        // Control-plane nodes go first, so that no kubelet gets newer than an API server, unless the plan has a trial before them.
        let (control_planes, mut workers) = self.by_role(action);
        workers.sort_by_key(|step| !self.former_function.unchecked().contains(&step.host));
        if action.is_trial() && !workers.is_empty() {
            self.roll(vec![workers.remove(0)], 1);
        }
        // Nodes that are already down count against `maxUnavailable`, except the workers that these steps repair.
        let is_mended = |name: &&String| workers.iter().any(|step| step.host == **name);
        let down = self.order.plan.down.iter().filter(|name| !is_mended(name)).count();
        // A patch changes no version, and `drain.waitFor` may not succeed for a control-plane node without these workers.
        let mends_first = action == Action::Maintain && !self.fleet.file.drain.wait_for.words.is_empty();
        let (urgent, workers): (Vec<&Step>, Vec<&Step>) = workers
            .into_iter()
            .partition(|step| mends_first && self.order.plan.is_out_of_service(&step.host));
        self.roll(urgent, 1);
        self.roll(control_planes, 1);
        self.roll(workers, workers_at_once(self.fleet.file, down));
    }

    /// Upgrades the nodes, and at the end retries those that could not be drained.
    fn roll(&self, steps: Vec<&'a Step>, at_once: usize) {
        let zone =
            |step: &&Step| self.host(step).and_then(|host| host.labels.get(ZONE)).map_or("", String::as_str);
        let mut ordered: Vec<&Step> = spread(steps.iter().collect(), zone).into_iter().copied().collect();
        let is_suspect =
            |host| self.order.plan.down.contains(host) || self.former_function.unchecked().contains(host);
        // `drain.waitFor` may not succeed for another node while a killed run's node is out of service.
        let begun = &self.order.plan.drains.forecast.begun;
        ordered.sort_by_key(|step| (!is_suspect(&step.host), !begun.contains(&step.host)));
        let pass_over = |step: &Step, error| (self.order.on_event)(&step.host, HostEvent::PassedOver(&error));
        let again = self.round(&ordered, at_once, pass_over);
        self.round(&again, at_once, |step, error| self.fail(step, error));
    }

    /// Upgrades each node once, and returns the steps of those that could not be drained.
    fn round(
        &self,
        steps: &[&'a Step],
        at_once: usize,
        undrained: impl Fn(&Step, FleetError) + Sync,
    ) -> Vec<&'a Step> {
        let upgrade = |step: &&'a Step| match self
            .step(step, &|site| self.upgrade(step, site).and_then(|()| self.check_node(step, site)))
        {
            Err(error @ FleetError::Undrained { .. }) => {
                undrained(step, error);
                Some(*step)
            }
            Err(error) => {
                self.fail(step, error);
                None
            }
            Ok(()) => None,
        };
        let is_done = |step: &&Step| self.outcome().done.contains(step);
        let (mut passed_over, mut left) = (Vec::new(), steps);
        // Go one node at a time until one has succeeded, then upgrade the rest in parallel.
        while let [first, others @ ..] = left
            && !steps.iter().any(is_done)
        {
            passed_over.extend(upgrade(first));
            left = others;
        }
        passed_over.extend(in_parallel(left, at_once, upgrade).into_iter().flatten());
        passed_over
    }

    pub(super) fn drain(&self, site: Site<'_>, member: &Connection) -> Result<(), FleetError> {
        let is_unmended = |name: &String| {
            let mends = |action: Action| action.drains_for_a_while() || action == Action::Uncordon;
            !self.outcome().done.iter().any(|step| step.host == *name && mends(step.action))
        };
        let workers = self.fleet.file.present(Role::Worker).map(|host| &host.name);
        let down = workers.filter(|name| self.order.plan.is_out_of_service(name) && is_unmended(name));
        self.fleet.drain(site, member, down.cloned().collect())
    }

    fn upgrade(&self, step: &Step, site: Site<'_>) -> Result<(), FleetError> {
        if let Some(member) = self.member() {
            self.drain(site, member)?;
            self.confirm(site.connection)?;
            self.former_function.announce_change(member, &step.host)?;
        }
        if let Some(order) = &self.order.plan.patch {
            return self.without_member(site, || self.fleet.maintain(site, order, self.order.holder));
        }
        if step.action == Action::UpgradeRuntime {
            let upgraded = self.fleet.upgrade_runtime(site, self.order.supplies.of(step.action, site)?);
            // The node is still cordoned if it has refused, or had the version already.
            let uncordon = || match (
                site.connection.query(&ObserveSituation)?.find(Condition::Runtime),
                self.member(),
            ) {
                (None, Some(member)) => member.query(&UncordonNode { node: step.host.clone() }),
                _ => Ok(()),
            };
            return upgraded.and(uncordon());
        }
        // Within one version, the control plane and the addons stay as they are.
        let phases: &[Phase] =
            if step.action == Action::UpgradeNode { &Phase::ALL } else { &[Phase::Kubelet] };
        let bundle = self.order.plan.needs_bundle(step).then(|| self.order.supplies.of(step.action, site));
        self.fleet.upgrade_node(site, bundle.transpose()?, phases)
    }

    /// Does something that may reboot a host. If that is the member, another one holds the cluster's lock from now on.
    fn without_member(
        &self,
        site: Site<'_>,
        work: impl FnOnce() -> Result<(), FleetError>,
    ) -> Result<(), FleetError> {
        let (fleet, name) = (self.fleet, &site.host.name);
        if self.member().is_none_or(|member| member.name != *name) {
            return work();
        }
        site.connection.query(&UnlockCluster)?;
        let is_fit = |other: &&HostSpec| other.name != *name && !self.order.plan.down.contains(&other.name);
        let Some(other) = fleet.file.present(Role::ControlPlane).find(is_fit) else {
            return work().and_then(|()| fleet.reserve(name, self.order.holder));
        };
        fleet.reserve(&other.name, self.order.holder)?;
        *self.stand_in.lock().unwrap_or_else(PoisonError::into_inner) = Some(other.name.clone());
        work()
    }
}

/// How many workers are taken out of service together, beside those that are `down`.
fn workers_at_once(file: &ClusterFile, down: usize) -> usize {
    // Storage may look healthy after a drain, until the node reboots. So its command is only asked when the previous node is back.
    let allowed = file.options.max_unavailable.filter(|_| file.drain.wait_for.words.is_empty());
    allowed.map_or(1, usize::from).saturating_sub(down).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_that_wait_for_storage_go_one_at_a_time() {
        let head = "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nkubernetesVersion: v1.37.0\nhosts: [{name: cp1, role: control-plane}]";
        let text = format!("{head}\noptions: {{maxUnavailable: 3}}\n");
        let mut file = ClusterFile::parse(std::path::Path::new("c"), &text).unwrap();
        assert_eq!([0, 1, 5].map(|down| workers_at_once(&file, down)), [3, 2, 1]);
        file.drain.wait_for.words.push("true".into());
        assert_eq!(workers_at_once(&file, 0), 1);
    }
}
