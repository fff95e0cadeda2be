//! Rolls back a step that has failed, or has made a node worse. A node gets the step again, with the former values.

mod rollouts;

use cluster::api::http_proxy::HttpProxySetting;
use lifecycle::addons::manifests::ObjectId;
use lifecycle::settings::features::RegistryFiles;
use lifecycle::settings::features::requests::{
    ObserveHttpProxy, ObserveRegistries, SetHttpProxy, SetRegistries,
};
use lifecycle::settings::labels_and_taints::MarkRequest;
use lifecycle::settings::own_settings::Phase;
use lifecycle::settings::own_settings::requests::{
    ObserveEdits, ObserveKubeletArguments, ObservePatches, RestoreEdits, RestoreKubeletArguments,
};
use lifecycle::settings::requests::{InvertMarks, MarkNode, ObserveObjects, RestoreObjects};
use lifecycle::settings::shared_settings::requests::{ObserveSettings, RememberFields, RestoreSettings};
use lifecycle::settings::shared_settings::{ClusterFields, NETWORK};

use crate::FleetError;
use crate::connection::hosts::Fleet;
use crate::connection::{Connection, Site};
use crate::file::network::Network;
use crate::file::patches::Patches;
use crate::file::{HostSpec, Role};
use crate::observed::drift::{self, Difference};
use crate::plan::{Action, Plan, Step};
use crate::run::changes::follow_labels;

/// What a step is going to replace. It may contain secrets, and stays in the memory of this run.
pub(super) enum FormerSettings {
    HttpProxy(HttpProxySetting),
    Registries(RegistryFiles),
    Cluster(RestoreSettings),
    /// New settings are applied together with the patches of the file.
    Node(Box<FormerNode>),
    /// The node, the phases that the step runs, and the add-ons that these phases render.
    Patches(Box<FormerNode>, Vec<Phase>, RestoreObjects),
    Arguments(RestoreKubeletArguments),
    /// The request that undoes the step, and the step's changes in reverse.
    Marks(MarkRequest, Vec<Difference>),
    Network(Network, Box<ClusterFields>),
    Sizes(RestoreObjects),
}

/// A node before a step that renders its manifests or the configuration of its kubelet.
pub(super) struct FormerNode {
    /// The host, with the patches that it had from the file.
    host: HostSpec,
    edits: RestoreEdits,
}

impl Fleet<'_> {
    /// Reads what a step is going to replace. Returns `None` if there is nothing to return to.
    pub(super) fn observe_former(
        &self,
        step: &Step,
        site: Site<'_>,
        member: &Connection,
    ) -> Result<Option<FormerSettings>, FleetError> {
        let node = site.connection;
        let stubs = || Vec::from_iter(self.objects_of(step).iter().map(ObjectId::stub));
        let objects = || member.query(&ObserveObjects(stubs())).map(RestoreObjects);
        let former_node = || {
            let files = node.query(&ObservePatches)?;
            let patches = (!files.is_empty()).then(|| Patches { files, ..Patches::default() });
            let (host, edits) = (HostSpec { patches, ..site.host.clone() }, node.query(&ObserveEdits)?);
            Ok::<_, FleetError>(Box::new(FormerNode { host, edits: RestoreEdits(edits) }))
        };
        Ok(match step.action {
            Action::SetHttpProxy => Some(FormerSettings::HttpProxy(node.query(&ObserveHttpProxy)?)),
            Action::SetRegistries => {
                let paths =
                    self.file.features(site.host).registries.unwrap_or_default().into_keys().collect();
                node.query(&ObserveRegistries(paths))?.map(FormerSettings::Registries)
            }
            Action::ConfigureCluster => {
                member.query(&ObserveSettings(stubs()))?.map(RestoreSettings).map(FormerSettings::Cluster)
            }
            Action::ConfigureNode => Some(FormerSettings::Node(former_node()?)),
            Action::Patch => Some(FormerSettings::Patches(former_node()?, phases_of(step), objects()?)),
            Action::SetArguments => {
                let former =
                    node.query(&ObserveKubeletArguments(self.file.own_settings(site.host).arguments))?;
                Some(FormerSettings::Arguments(RestoreKubeletArguments(former)))
            }
            Action::Mark => {
                let undo =
                    |it: &Difference| Difference::new(it.kind, &it.name, it.to.clone(), it.from.clone());
                let request = member.query(&InvertMarks(drift::request(site.host, &step.changes)))?;
                request.map(|request| FormerSettings::Marks(request, step.changes.iter().map(undo).collect()))
            }
            Action::ApplyNetwork => {
                let fields = self.ask_fields(member)?;
                former_network(&fields).map(|network| FormerSettings::Network(network, Box::new(fields)))
            }
            Action::SizeAddons => Some(FormerSettings::Sizes(objects()?)),
            _ => None,
        })
    }

    /// Restores what [`Self::observe_former`] has read on this site.
    pub(super) fn roll_back(
        &self,
        former: &FormerSettings,
        site: Site<'_>,
        member: &Connection,
        _plan: &Plan,
    ) -> Result<(), FleetError> {
        let node = site.connection;
        match former {
            FormerSettings::HttpProxy(setting) => node.query(&SetHttpProxy(setting.clone())).map(drop),
            FormerSettings::Registries(files) => node.query(&SetRegistries(files.clone())),
            FormerSettings::Cluster(request) => self.wait_for_restored(site, member, &member.query(request)?),
            FormerSettings::Node(former) => {
                let former_site = Site { host: &former.host, ..site };
                // A kubelet with harmful settings may start no static Pod.
                if site.host.role == Role::ControlPlane {
                    self.repeat(former_site, Phase::Kubelet)?;
                }
                self.configure_node(former_site, member, true)?;
                self.patch(former_site)?;
                self.restore_edits(former, site)
            }
            FormerSettings::Patches(former, phases, request) => {
                phases
                    .iter()
                    .try_for_each(|phase| self.repeat(Site { host: &former.host, ..site }, *phase))?;
                self.restore_edits(former, site)?;
                self.wait_for_restored(site, member, &member.query(request)?)
            }
            FormerSettings::Arguments(request) => node.query(request),
            FormerSettings::Marks(request, changes) => {
                member.query(&MarkNode(request.clone()))?;
                follow_labels(node, changes)
            }
            FormerSettings::Network(network, fields) => {
                if self.ask_fields(member)?.version_before_failed_change().is_some() {
                    self.apply_network(site, Some(network))?;
                }
                member.query(&RememberFields { fields: fields.remembered.clone() })
            }
            FormerSettings::Sizes(request) => self.wait_for_restored(site, member, &member.query(request)?),
        }
    }

    fn restore_edits(&self, former: &FormerNode, site: Site<'_>) -> Result<(), FleetError> {
        if site.connection.query(&former.edits)? && site.host.role == Role::ControlPlane {
            self.repeat(Site { host: &former.host, ..site }, Phase::ControlPlane)?;
        }
        Ok(())
    }
}

/// The phases that apply the patches of a step. That of the kubelet comes first, because static Pods need a working kubelet.
fn phases_of(step: &Step) -> Vec<Phase> {
    let is_due = |phase: &Phase| step.changes.iter().any(|patch| Phase::of(&patch.name) == Some(*phase));
    let mut phases = Vec::from_iter(Phase::ALL.into_iter().filter(is_due));
    phases.sort_by_key(|phase| *phase != Phase::Kubelet);
    phases
}

/// The Pod network that runs, if it can be applied again and no earlier change of it has failed.
fn former_network(fields: &ClusterFields) -> Option<Network> {
    let runs = fields.plugin.is_some() && fields.version_before_failed_change().is_none();
    Network::from_identity(fields.remembered.get(NETWORK).filter(|_| runs)?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observed::drift::Kind;

    #[test]
    fn the_kubelet_gets_its_former_patches_before_the_static_pods() {
        let names = ["kube-scheduler.yaml", "etcd.yaml", "kubeletconfiguration.yaml"];
        let changes = names.map(|name| Difference::new(Kind::Patch, name, None, None)).into();
        let step = Step { changes, ..Step::new("cp1", Action::Patch) };
        assert_eq!(phases_of(&step), [Phase::Kubelet, Phase::ControlPlane]);
    }

    #[test]
    fn only_a_network_that_runs_and_has_a_name_is_applied_again() {
        let fields = |identity: &str| ClusterFields {
            plugin: Some("Flannel".into()),
            remembered: [(NETWORK.into(), identity.into())].into(),
            ..ClusterFields::default()
        };
        let name = |fields: &ClusterFields| former_network(fields).map(|network| network.name);
        assert_eq!(name(&fields("flannel")).as_deref(), Some("flannel"));
        assert_eq!(name(&fields("")), None);
        assert_eq!(name(&fields("manifest 0123456789ab")), None);
        assert_eq!(name(&ClusterFields { plugin: None, ..fields("flannel") }), None);
        let remembered = fields("flannel").before_network_change();
        assert_eq!(name(&ClusterFields { remembered, plugin_generation: 1, ..fields("flannel") }), None);
    }
}
