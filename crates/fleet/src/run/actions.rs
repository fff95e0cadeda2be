//! What each action of a plan does on its host, except for those in `drained.rs`.

use lifecycle::addons::requests::SizeAddons;
use lifecycle::agent::requests::StartUnits;
use lifecycle::backup::Ownership;
use lifecycle::node::requests::{RemoveNode, UncordonNode};
use lifecycle::settings::labels_and_taints::Marks;
use lifecycle::settings::requests::MarkNode;

use super::Run;
use crate::FleetError;
use crate::connection::{Connection, Site};
use crate::file::HostSpec;
use crate::observed::drift;
use crate::observed::drift::Difference;
use crate::plan::{Action, Step};
use crate::run::changes::follow_labels;

impl Run<'_> {
    pub(super) fn perform(&self, step: &Step, site: Site<'_>) -> Result<(), FleetError> {
        let fleet = self.fleet;
        let bundle = || self.order.supplies.of(step.action, site);
        match (step.action, self.member()) {
            (Action::Prepare | Action::InstallPackages | Action::InstallRuntime, _) => {
                fleet.install(site, step.action, self.order.supplies)
            }
            (Action::LoadImages, _) => {
                bundle()?.load_images(site)?;
                // A full disk or a slow link must not be met while the node is drained.
                bundle()?.upload_for_upgrade(site).map(drop)
            }
            (Action::DownloadUpgrade, _) => fleet.download_upgrade(site, &self.order.plan.then),
            (Action::CheckRuntime, _) => fleet.check_runtime(site, bundle()?),
            (Action::AddImages, _) => {
                fleet.add_images(site, bundle()?, !self.order.plan.creates_node(&step.host))
            }
            (Action::UpgradeCluster, _) => self.upgrade_cluster(step, site),
            (Action::ConfigureCluster, _) => {
                fleet.with_rollouts(step, site, || fleet.configure_cluster(site, self.order.plan))
            }
            (Action::ConfigureNode, Some(member)) => {
                fleet.configure_node(site, member, self.order.plan.configures_kubelet(step))
            }
            (Action::Patch, _) => fleet.with_rollouts(step, site, || fleet.patch(site)),
            (Action::SetArguments, _) => fleet.set_arguments(site),
            (Action::ApplyNetwork, _) => fleet.apply_network(site, fleet.file.network.as_ref()),
            (Action::ApplyManifests, _) => {
                fleet.start_cloud_controller(site, self.order.plan, step)?;
                fleet.apply_manifests(site, step.entry.as_deref().unwrap_or_default())
            }
            (Action::RemoveManifests, _) => {
                fleet.remove_manifests(site, step.entry.as_deref().unwrap_or_default())
            }
            (Action::SizeAddons, _) => fleet
                .with_rollouts(step, site, || site.connection.query(&SizeAddons(fleet.file.addon_sizes()))),
            (Action::StartProxy, _) => fleet.start_proxy(site, &self.order.plan.api_servers),
            (Action::SwitchEndpoint, _) => fleet.switch_endpoint(site),
            (Action::Init, _) => {
                fleet.init(site)?;
                fleet.reserve(&site.host.name, self.order.holder)?;
                self.welcome(site, site.connection)
            }
            (Action::JoinControlPlane | Action::Join, Some(member)) => {
                fleet.join(site, member, self.facts(member)?)?;
                self.welcome(site, member)
            }
            (Action::Remove | Action::FinishRemoval, Some(member)) => fleet.remove(site, member),
            (Action::Uncordon, _) if self.is_suspect(&step.host) => Ok(()),
            (Action::Uncordon, Some(member)) => member.query(&UncordonNode { node: site.host.name.clone() }),
            (Action::Forget, Some(member)) => {
                member.query(&RemoveNode { node: site.host.name.clone(), is_stopped: false })
            }
            (Action::Reset, _) => fleet.reset(site),
            (Action::Mark, Some(member)) => {
                follow_labels(site.connection, &step.changes)?;
                mark(member, site.host, &step.changes)
            }
            (Action::RenewCertificates, _) => site.operate(&["certs", "renew", "schedule"], &[]),
            (Action::LeaveCertificates, _) => site.operate(&["certs", "renew", "unschedule"], &[]),
            (Action::StartUnits, _) => site.connection.query(&StartUnits),
            (Action::ScheduleBackups, _) => fleet.schedule_backups(
                site,
                if self.order.plan.takes_over { Ownership::TakeOver } else { Ownership::Respect },
                true,
            ),
            (action, _) => fleet.set_feature(site, action),
        }
    }

    /// Records on a new node the settings that it was created with, and on its Node object which labels and taints come
    /// from the file.
    fn welcome(&self, site: Site<'_>, member: &Connection) -> Result<(), FleetError> {
        let supplies = |step: &Step| step.action.needs_bundle() && step.host == site.host.name;
        self.fleet.remember_new_node(site, self.order.plan.steps.iter().any(supplies))?;
        mark(member, site.host, &drift::of_new_node(site.host))
    }
}

/// Changes the labels and taints of a node, and records those of the file as last applied.
fn mark(member: &Connection, host: &HostSpec, changes: &[Difference]) -> Result<(), FleetError> {
    let request = drift::request(host, changes);
    if request.applied == Marks::default() && changes.is_empty() {
        Ok(())
    } else {
        member.query(&MarkNode(request))
    }
}
