//! Applies fields of the cluster file that changed while the cluster runs, and records on the hosts and in the cluster
//! what was applied.

use std::collections::BTreeMap;

use host::parallel::in_parallel;
use kubeadm::network::Source;
use lifecycle::settings::own_settings::requests::{
    CompareOwnSettings, PlacePatches, RecordReceived, SaveFormerPatches, SetKubeletArguments,
    SetKubeletLabels,
};
use lifecycle::settings::own_settings::{OwnSettings, Phase, Received};
use lifecycle::settings::shared_settings::NETWORK;
use lifecycle::settings::shared_settings::requests::{RememberFields, RememberSettings};

use crate::FleetError;
use crate::connection::hosts::{Fleet, PARALLEL_QUERIES, all};
use crate::connection::{Connection, Site, Upload};
use crate::file::network::Network;
use crate::file::patches::Patches;
use crate::observed::FleetState;
use crate::observed::drift::Difference;
use crate::plan::{NEXT_ENDPOINT, Plan};
use crate::run::supplied_bundle::Supply;

/// The file name of the uploaded Pod network manifest on a host.
const MANIFEST: &str = "network.yaml";

impl Fleet<'_> {
    /// Records the applied values of the cluster file in the cluster and on its nodes, so that a later run can
    /// distinguish changes of the file from changes by others.
    pub fn remember(&self, seen: &FleetState, plan: &Plan) -> Result<(), FleetError> {
        let Some(member) = plan.member.as_ref().and_then(|name| self.connections.get(name)) else {
            return Ok(());
        };
        if seen.settings.is_news {
            member.query(&RememberSettings { wanted: self.file.kubeadm.to_vec() })?;
        }
        if plan.remembered != seen.cluster.remembered || plan.switches_endpoint() {
            member.query(&RememberFields { fields: plan.remembered.clone() })?;
        }
        let hosts =
            self.file.hosts.iter().filter(|host| seen.own.get(&host.name).is_some_and(|own| own.is_news));
        let nodes: Vec<_> =
            hosts.filter_map(|host| Some((host, self.connections.get(&host.name)?))).collect();
        let done = in_parallel(&nodes, PARALLEL_QUERIES, |(host, node)| {
            let bundle = self.file.bundle_contents(host, node.processor);
            receive(node, Received::Unchanged(OwnSettings { bundle, ..self.file.own_settings(host) }))
        });
        all(done).map(drop)
    }

    /// Records on a new node the settings that it was created with. `is_supplied` means that this run brought the
    /// bundle to the host.
    pub(crate) fn remember_new_node(&self, site: Site<'_>, is_supplied: bool) -> Result<(), FleetError> {
        let bundle = self.file.bundle_contents(site.host, site.connection.processor);
        let settings = OwnSettings { bundle, ..self.file.own_settings(site.host) };
        if is_supplied || settings.bundle.is_none() {
            return receive(site.connection, Received::All(settings));
        }
        // The node records the bundle only if it finds the bundle's programs and images.
        receive(site.connection, Received::All(OwnSettings { bundle: None, ..settings.clone() }))?;
        receive(site.connection, Received::Unchanged(settings))
    }

    /// Records in the cluster that its nodes are moving to a new endpoint, so that a later run moves the remaining
    /// ones.
    pub(crate) fn announce_endpoint(&self, member: &Connection) -> Result<(), FleetError> {
        let mut fields = self.ask_fields(member)?.remembered;
        fields.insert(NEXT_ENDPOINT.into(), self.file.endpoint_address().unwrap_or_default());
        member.query(&RememberFields { fields })
    }

    /// Loads the images of a different bundle of the same Kubernetes version on the host. A host that is not a node yet
    /// records the bundle later, because a reset would keep a record that is older than the node.
    pub(crate) fn add_images(
        &self,
        site: Site<'_>,
        bundle: &Supply,
        is_node: bool,
    ) -> Result<(), FleetError> {
        bundle.load_images(site)?;
        if is_node { receive(site.connection, Received::Bundle(bundle.contents(site.host))) } else { Ok(()) }
    }

    /// Applies the patches of the cluster file to the node, except those that an earlier step has applied.
    pub(crate) fn patch(&self, site: Site<'_>) -> Result<(), FleetError> {
        let settings = self.file.own_settings(site.host);
        let left = site.connection.query(&CompareOwnSettings(settings))?;
        let is_due = |phase: &Phase| left.patches.iter().any(|patch| Phase::of(&patch.name) == Some(*phase));
        // Run the phases separately: if the kubelet rejects its patch, the node has still recorded the patches of its
        // manifests.
        Phase::ALL.into_iter().filter(is_due).try_for_each(|phase| self.repeat(site, phase))
    }

    /// Runs one upgrade phase again. Manual edits of manifests are kept, and unchanged components are not restarted.
    pub(crate) fn repeat(&self, site: Site<'_>, phase: Phase) -> Result<(), FleetError> {
        self.upgrade(site, &["node", "--manifest-edits=keep"], &[phase])
    }

    /// Runs `upgrade`. Of the phases that apply patches, only those in `phases` run.
    pub(crate) fn upgrade(&self, site: Site<'_>, words: &[&str], phases: &[Phase]) -> Result<(), FleetError> {
        let list =
            |flag: &str, all: &[&str]| (!all.is_empty()).then(|| format!("--{flag}={}", all.join(",")));
        let ignored: Vec<&str> = self.file.ignore_preflight_errors.iter().map(String::as_str).collect();
        let skipped: Vec<&str> =
            Phase::ALL.into_iter().filter(|it| !phases.contains(it)).map(Phase::name).collect();
        let lists = [list("ignore-preflight-errors", &ignored), list("skip-phases", &skipped)];
        site.connection.query(&SaveFormerPatches)?;
        let upgrade = || {
            let patches =
                site.host.patches.as_ref().map(|patches| patches.send(site.connection)).transpose()?;
            let patches = patches.iter().flat_map(|directory| ["--patches", directory]);
            let words = ["upgrade"]
                .into_iter()
                .chain(words.iter().copied())
                .chain(lists.iter().flatten().map(String::as_str));
            site.operate(&words.chain(patches).collect::<Vec<_>>(), &[])
        };
        let upgraded = upgrade();
        let phases = if upgraded.is_ok() { phases.to_vec() } else { Vec::new() };
        let files = self.file.own_settings(site.host).patches;
        upgraded.and(receive(site.connection, Received::Patches { files, phases }))
    }

    /// Restarts the kubelet with the arguments from the cluster file.
    pub(crate) fn set_arguments(&self, site: Site<'_>) -> Result<(), FleetError> {
        site.connection.query(&SetKubeletArguments(self.file.own_settings(site.host).arguments))
    }

    /// Installs a Pod network, or applies a new manifest of the existing one.
    pub(crate) fn apply_network(&self, site: Site<'_>, wanted: Option<&Network>) -> Result<(), FleetError> {
        let present = self.ask_fields(site.connection)?;
        site.connection.query(&RememberFields { fields: present.before_network_change() })?;
        let before_failure = present.version_before_failed_change();
        let running = before_failure.or(present.plugin_version.as_deref());
        // The way back drops the settings of the manifest that has failed.
        let goes_back = before_failure.is_some()
            && wanted.is_some_and(|it| present.remembered.get(NETWORK) == Some(&it.identity));
        let applied = with_network(site.connection, wanted, |network| {
            let Some(network) = network else { return Ok(()) };
            // Unless the file names a version, a running network keeps its own.
            let kept = running
                .map(|version| format!("{network}@{version}"))
                .filter(|it| matches!(Source::parse(it), Source::Known(..)));
            let words = ["network", "apply", kept.as_deref().unwrap_or(network)];
            site.operate(&Vec::from_iter(words.into_iter().chain(goes_back.then_some("--force"))), &[])
        });
        // After a refusal there is no way back to go, and later changes are somebody else's.
        if applied.is_err()
            && self
                .ask_fields(site.connection)
                .is_ok_and(|now| now.plugin_generation == present.plugin_generation)
        {
            site.connection.query(&RememberFields { fields: present.remembered })?;
        }
        applied
    }
}

/// Calls `work` with a name of the Pod network that is valid on the host. A manifest on this machine is uploaded
/// first.
pub(crate) fn with_network(
    connection: &Connection,
    network: Option<&Network>,
    work: impl FnOnce(Option<&str>) -> Result<(), FleetError>,
) -> Result<(), FleetError> {
    let named = network.map(|network| network.name.as_str());
    let manifest = named.and_then(|name| match Source::parse(name) {
        Source::File(path) => Upload::new(&path).ok(),
        _ => None,
    });
    let brought = manifest.map(|file| connection.bring_file(MANIFEST, &file)).transpose()?;
    work(brought.as_deref().or(named))?;
    brought.map_or(Ok(()), |path| connection.forget_file(&path))
}

/// Updates the labels in the kubelet's arguments that the kubelet would otherwise restore at its next start.
pub(crate) fn follow_labels(node: &Connection, changes: &[Difference]) -> Result<(), FleetError> {
    let changed = changes.iter().filter(|change| change.concerns_kubelet());
    let changed: BTreeMap<_, _> = changed.map(|change| (change.name.clone(), change.to.clone())).collect();
    if changed.is_empty() { Ok(()) } else { node.query(&SetKubeletLabels(changed)) }
}

/// Records on a node which settings it has received.
pub(crate) fn receive(node: &Connection, received: Received) -> Result<(), FleetError> {
    node.query(&RecordReceived(received))
}

impl Patches {
    /// Uploads the patches and returns their directory on the host.
    pub(crate) fn send(&self, connection: &Connection) -> Result<String, FleetError> {
        Ok(connection.query(&PlacePatches(self.files.clone()))?.display().to_string())
    }
}
