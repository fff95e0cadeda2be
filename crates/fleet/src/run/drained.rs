//! The steps for which a node is drained.

use kubeadm::situation::Condition;
use lifecycle::agent::requests::{ObserveSituation, UnlockCluster};
use lifecycle::node::requests::UncordonNode;
use lifecycle::settings::own_settings::Phase;

use super::{Run, lock};
use crate::FleetError;
use crate::connection::{Connection, Site};
use crate::file::{HostSpec, Role};
use crate::plan::{Action, Step};

impl<'a> Run<'a> {
    pub(super) fn drain(&self, site: Site<'_>, member: &Connection) -> Result<(), FleetError> {
        let is_unmended = |name: &String| {
            let mends = |action: Action| action.drains_for_a_while() || action == Action::Uncordon;
            !self.outcome().done.iter().any(|step| step.host == *name && mends(step.action))
        };
        let workers = self.fleet.file.present(Role::Worker).map(|host| &host.name);
        let down = workers.filter(|name| self.order.plan.is_out_of_service(name) && is_unmended(name));
        self.fleet.drain(site, member, down.cloned().collect())
    }

    /// Does the work of a step whose node is drained, and returns to service.
    pub(super) fn upgrade(&self, step: &Step, site: Site<'_>) -> Result<(), FleetError> {
        if let Some(order) = &self.order.plan.patch {
            return self.without_member(site, || self.fleet.maintain(site, order));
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
        self.fleet.upgrade_node(site, &["node"], bundle.transpose()?, phases)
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
        *lock(&self.stand_in) = Some(other.name.clone());
        work()
    }
}
