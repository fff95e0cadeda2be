//! What is done on hosts for fields that have changed while the cluster runs, and how hosts and cluster remember what they have got.

use std::collections::BTreeMap;

use kubeadm::network::Source;
use lifecycle::node::own_settings::{OwnChanges, OwnSettings, Phase, Received};

use crate::FleetError;
use crate::agent::Question;
use crate::apply::{Site, Supply};
use crate::connection::{Connection, Upload};
use crate::drift::Difference;
use crate::hosts::{CROWD, Fleet, all};
use crate::parallel::in_parallel;
use crate::plan::{FleetState, NEXT_ENDPOINT, Plan};

/// What the copy of the manifest of a Pod network is called on a host.
const MANIFEST: &str = "network.yaml";

impl Fleet<'_> {
    /// Lets the cluster and its nodes remember what the file says, once they have it: a later change of the file has to be told from what
    /// others have done.
    pub fn remember(&self, seen: &FleetState, plan: &Plan) -> Result<(), FleetError> {
        let Some(member) = plan.member.as_ref().and_then(|name| self.connections.get(name)) else {
            return Ok(());
        };
        if seen.settings.is_news {
            member.query::<()>(&Question::Remember { wanted: self.file.kubeadm.to_vec() })?;
        }
        if plan.remembered != seen.cluster.remembered || plan.switches_endpoint() {
            member.query::<()>(&Question::RememberFields { fields: plan.remembered.clone() })?;
        }
        let hosts =
            self.file.hosts.iter().filter(|host| seen.own.get(&host.name).is_some_and(|own| own.is_news));
        let nodes: Vec<_> =
            hosts.filter_map(|host| Some((host, self.connections.get(&host.name)?))).collect();
        let done = in_parallel(&nodes, CROWD, |(host, node)| {
            let bundle = self.file.bundle_contents(node.processor);
            receive(node, Received::Unchanged(OwnSettings { bundle, ..self.file.own_settings(host) }))
        });
        all(done).map(drop)
    }

    /// A new node remembers what it was made with. `is_prepared`: it has just got the bundle.
    pub(crate) fn remember_new_node(&self, site: Site<'_>, is_prepared: bool) -> Result<(), FleetError> {
        let bundle = self.file.bundle_contents(site.connection.processor).filter(|_| is_prepared);
        receive(site.connection, Received::All(OwnSettings { bundle, ..self.file.own_settings(site.host) }))
    }

    /// The cluster remembers that its nodes begin to move to the endpoint of the file, so that a later run moves the rest.
    pub(crate) fn announce_endpoint(&self, member: &Connection) -> Result<(), FleetError> {
        let mut fields = self.ask_fields(member)?.remembered;
        fields.insert(NEXT_ENDPOINT.into(), self.file.endpoint_address().unwrap_or_default());
        member.query(&Question::RememberFields { fields })
    }

    /// The node gets the images of another bundle of its version.
    pub(crate) fn add_images(&self, site: Site<'_>, bundle: &Supply) -> Result<(), FleetError> {
        site.connection.forget_file(&self.load_images(site, bundle)?)?;
        receive(site.connection, Received::Bundle(bundle.contents.clone()))
    }

    /// The node gets the patches of the file, but for those that an earlier step has applied.
    pub(crate) fn patch(&self, site: Site<'_>) -> Result<(), FleetError> {
        let settings = self.file.own_settings(site.host);
        let left: OwnChanges = site.connection.query(&Question::OwnSettings(settings))?;
        let is_due = |phase: &Phase| left.patches.iter().any(|patch| Phase::of(&patch.name) == Some(*phase));
        // One at a time: if the kubelet refuses its patch, the node still knows what has made its manifests.
        Phase::ALL.into_iter().filter(is_due).try_for_each(|phase| self.repeat(site, phase))
    }

    /// Runs one phase of an upgrade again. What somebody has changed in manifests stays, and what does not change is not restarted.
    pub(crate) fn repeat(&self, site: Site<'_>, phase: Phase) -> Result<(), FleetError> {
        self.upgrade(site, &["node", "--manifest-edits=keep"], &[phase])
    }

    /// Runs `upgrade` with these phases, of those that apply patches.
    pub(crate) fn upgrade(&self, site: Site<'_>, words: &[&str], phases: &[Phase]) -> Result<(), FleetError> {
        let list =
            |flag: &str, all: &[&str]| (!all.is_empty()).then(|| format!("--{flag}={}", all.join(",")));
        let ignored: Vec<&str> = self.file.ignore_preflight_errors.iter().map(String::as_str).collect();
        let skipped: Vec<&str> =
            Phase::ALL.into_iter().filter(|it| !phases.contains(it)).map(Phase::name).collect();
        let lists = [list("ignore-preflight-errors", &ignored), list("skip-phases", &skipped)];
        site.connection.query::<()>(&Question::FormerPatches)?;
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

    /// The kubelet restarts with the arguments of the file.
    pub(crate) fn set_arguments(&self, site: Site<'_>) -> Result<(), FleetError> {
        site.connection.query(&Question::Arguments(self.file.own_settings(site.host).arguments))
    }

    /// The cluster gets the Pod network of the file, or another manifest of the one that it has.
    pub(crate) fn apply_network(&self, site: Site<'_>) -> Result<(), FleetError> {
        self.with_network(site.connection, |network| {
            network.map_or(Ok(()), |network| site.operate(&["network", "apply", network], &[]))
        })
    }

    /// Does something with the Pod network as a host can name it: a manifest that is a file of this machine is copied there.
    pub(crate) fn with_network(
        &self,
        connection: &Connection,
        work: impl FnOnce(Option<&str>) -> Result<(), FleetError>,
    ) -> Result<(), FleetError> {
        let named = self.file.network_name();
        let manifest = named.and_then(|name| match Source::parse(name) {
            Source::File(path) => Upload::new(&path).ok(),
            _ => None,
        });
        let brought = manifest.map(|file| connection.bring_file(MANIFEST, &file)).transpose()?;
        work(brought.as_deref().or(named))?;
        brought.map_or(Ok(()), |path| connection.forget_file(&path))
    }
}

/// Changes the labels among the arguments of a kubelet that it would set again at its next start.
pub(crate) fn follow_labels(node: &Connection, changes: &[Difference]) -> Result<(), FleetError> {
    let changed = changes.iter().filter(|change| change.concerns_kubelet());
    let changed: BTreeMap<_, _> = changed.map(|change| (change.name.clone(), change.to.clone())).collect();
    if changed.is_empty() { Ok(()) } else { node.query(&Question::Labels(changed)) }
}

/// Lets a node remember what it has got.
pub(crate) fn receive(node: &Connection, received: Received) -> Result<(), FleetError> {
    node.query(&Question::Received(received))
}
