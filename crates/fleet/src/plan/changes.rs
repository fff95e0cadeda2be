//! Plans for fields that changed after the cluster was created or a host joined. Each change becomes a step, or a note
//! that says why it is not applied.

use std::collections::BTreeMap;

use lifecycle::addons::addon_sizes::{ADDON_FIELDS, UnappliedSize};
use lifecycle::settings::own_settings::{Altered, NODE_IP, OwnChanges};
use lifecycle::settings::shared_settings::NETWORK;

use super::overwritten::rewrites;
use super::{Action, FleetState, Note, Step};
use crate::file::endpoint::{INTERFACE, ROUTER_ID, SERVER_ZONES, VIRTUAL_ADDRESS, ZONE, is_same_address};
use crate::file::{Bundle, ClusterFile, HostSpec};
use crate::observed::drift::{Difference, Kind};

/// The key under which the cluster records the endpoint that its nodes are moving to, until all of them use it.
pub(crate) const NEXT_ENDPOINT: &str = "endpoint";
const PROVIDER: &str = "provider.cluster";
const REJOIN: &str = "remove the host with state: absent, then add it again";

/// The steps and notes that result from changed fields.
#[derive(Debug, Default)]
pub(super) struct Consequences {
    pub(super) steps: Vec<Step>,
    pub(super) notes: Vec<Note>,
}

impl Consequences {
    pub(super) fn note(&mut self, host: Option<&HostSpec>, field: &str, message: String, help: &str) {
        self.notes.push(Note::new(host.map(|host| host.name.as_str()), field, message, help));
    }

    /// Adds a note that only informs.
    pub(super) fn advise(&mut self, host: Option<&HostSpec>, field: &str, message: String, help: &str) {
        self.notes.push(Note::new(host.map(|host| host.name.as_str()), field, message, help).advice());
    }

    /// Adds a step, unless it would change nothing.
    pub(super) fn step(&mut self, host: &HostSpec, action: Action, kind: Kind, all: &[Altered]) {
        let difference = |it: &Altered| Difference::new(kind, &it.name, it.from.clone(), it.to.clone());
        let changes: Vec<Difference> = all.iter().map(difference).collect();
        if !changes.is_empty() {
            self.steps.push(Step { changes, ..Step::new(&host.name, action) });
        }
    }

    /// Plans for the changed fields of one node. `planned` are the other actions on that node.
    pub(super) fn of_node(file: &ClusterFile, host: &HostSpec, own: &OwnChanges, planned: &[Action]) -> Self {
        let mut this = Self::default();
        if !planned.contains(&Action::UpgradeNode) {
            this.bundle(host, own);
        }
        this.step(host, Action::Patch, Kind::Patch, &own.patches);
        this.arguments(file, host, own);
        if !planned.contains(&Action::StartProxy) {
            this.proxy(file, host, own);
        }
        this
    }

    fn bundle(&mut self, host: &HostSpec, own: &OwnChanges) {
        let bundle = &own.bundle;
        if !bundle.unexplained.is_empty() {
            let programs = bundle.unexplained.join(", ");
            let message = format!("differs in {programs}; the node keeps its own, which may be newer");
            let help = "apply the file once with the bundle that the node has; or install this one there: \
                        kubewright upgrade node --drain --bundle FILE";
            self.note(Some(host), "bundle", message, help);
        } else if bundle.programs.is_empty() {
            self.step(host, Action::AddImages, Kind::Image, &bundle.images);
        } else {
            self.step(host, Action::ReplacePrograms, Kind::Program, &bundle.programs);
        }
    }

    fn arguments(&mut self, file: &ClusterFile, host: &HostSpec, own: &OwnChanges) {
        const FIELD: &str = "kubeletExtraArgs";
        for Altered { name, from, to } in &own.fixed_arguments {
            let (field, name) = if name == NODE_IP {
                ("internalAddress", String::new())
            } else {
                (FIELD, format!("{name} "))
            };
            self.note(Some(host), field, format!("{name}{}", stays(from.as_deref(), to.as_deref())), REJOIN);
        }
        match file.refused_by([host].into_iter()).first() {
            Some(fault) if !own.arguments.is_empty() => {
                let message = format!("stay as they are: {}", fault.message);
                self.note(Some(host), FIELD, message, "correct them in the file");
            }
            None if own.arguments.is_empty() && own.awaits_restart => {
                self.steps.push(Step::new(&host.name, Action::SetArguments));
            }
            _ => self.step(host, Action::SetArguments, Kind::Argument, &own.arguments),
        }
    }

    /// Plans for changed proxy settings. A running proxy accepts new values, but cannot unset a setting.
    fn proxy(&mut self, file: &ClusterFile, host: &HostSpec, own: &OwnChanges) {
        let wanted = file.proxy_fields(host);
        if wanted.is_empty() && own.fields.contains_key(ZONE) {
            let message = "needs no proxy on this node any more; the proxy keeps running".into();
            return self.note(Some(host), "endpoint", message, "run there: kubewright endpoint proxy stop");
        }
        let mut altered = Vec::new();
        for (name, to) in &wanted {
            // Only a chosen router ID is recorded.
            let unset = (name == ROUTER_ID).then(String::new);
            let Some(from) = own.fields.get(name).or(unset.as_ref()).filter(|from| *from != to) else {
                continue;
            };
            let given = |value: &String| Some(value.clone()).filter(|value| !value.is_empty());
            match (name.as_str(), given(to)) {
                (ZONE, None) => {
                    self.note(
                        Some(host),
                        "zone",
                        format!("stays {from} for the proxy, which prefers API servers there"),
                        REJOIN,
                    );
                }
                (VIRTUAL_ADDRESS, None) => {
                    self.note(
                        Some(host),
                        "endpoint",
                        format!("keeps the virtual address {from}, which nodes no longer use"),
                        REJOIN,
                    );
                }
                (INTERFACE, None) if wanted.get(VIRTUAL_ADDRESS).is_some_and(String::is_empty) => {}
                // A proxy notices by itself that an API server has left.
                (SERVER_ZONES, _) if to.split(',').all(|server| from.split(',').any(|it| it == server)) => {}
                (_, to) => altered.push(Altered { name: name.clone(), from: given(from), to }),
            }
        }
        self.step(host, Action::StartProxy, Kind::Setting, &altered);
    }

    /// Plans for the changed cluster-wide fields, with the steps running on `member`. Also returns the values that the
    /// cluster records after the steps.
    pub(super) fn of_cluster(
        file: &ClusterFile,
        seen: &FleetState,
        member: &HostSpec,
    ) -> (Self, BTreeMap<String, String>) {
        let (mut this, mut fields) = (Self::default(), remembered_of(file));
        let remembered = &seen.cluster.remembered;
        file.bundle.0.iter().for_each(|bundle| this.bundle_file(bundle, &file.kubernetes_version));
        this.endpoint(file, seen);
        if !this.network(file, seen, member) {
            fields.remove(NETWORK);
            fields
                .extend(remembered.get_key_value(NETWORK).map(|(name, value)| (name.clone(), value.clone())));
        }
        if let (Some(former), Some(wanted)) = (remembered.get(PROVIDER), fields.get_mut(PROVIDER))
            && former != wanted
        {
            let message = format!(
                "{}: the provider finds the machines by this name",
                stays(Some(former), Some(wanted))
            );
            let help = "write the former name again; if you have renamed the cluster at the provider, apply the file once without provider";
            this.note(None, PROVIDER, message, help);
            wanted.clone_from(former);
        }
        // A worker that is off may be the last node that an interrupted run has not moved.
        if let Some(next) = remembered.get(NEXT_ENDPOINT).filter(|_| !seen.off.is_empty()) {
            fields.insert(NEXT_ENDPOINT.into(), next.clone());
        }
        for unapplied in &seen.addons.unapplied {
            fields.remove(&unapplied.size.name);
        }
        (this, fields)
    }

    /// Plans for the sizes of add-ons, with the step running on `host`. `planned` are all other steps.
    pub(super) fn of_addons(
        file: &ClusterFile,
        seen: &FleetState,
        host: &HostSpec,
        planned: &[Step],
    ) -> Self {
        let mut this = Self::default();
        this.step(host, Action::SizeAddons, Kind::Setting, &seen.addons.altered);
        // These steps install add-ons from their manifests and patches, so sizes that are right now may change.
        let installs = |step: &Step| {
            matches!(
                step.action,
                Action::Init | Action::UpgradeNode | Action::ApplyNetwork | Action::ApplyManifests
            ) || ["Deployment coredns", "DaemonSet kube-proxy"].iter().any(|place| rewrites(step, place))
        };
        if this.steps.is_empty() && !file.addons.is_empty() && planned.iter().any(installs) {
            this.steps.push(Step::new(&host.name, Action::SizeAddons));
        }
        for UnappliedSize { size, reason, help } in &seen.addons.unapplied {
            let message = format!("{}: {reason}", stays(size.from.as_deref(), size.to.as_deref()));
            this.note(None, &size.name, message, help);
        }
        let wanted = remembered_of(file);
        let former = seen.cluster.remembered.keys().filter(|field| field.starts_with(ADDON_FIELDS));
        for field in former.filter(|field| !wanted.contains_key(*field)) {
            let help = "none is needed: from now on, the file leaves this size to you";
            this.advise(None, field, "stays as it is (the file no longer has it)".into(), help);
        }
        this
    }

    pub(super) fn bundle_file(&mut self, bundle: &Bundle, version: &str) {
        if let Some(contents) = bundle.contents.as_ref().ok().filter(|it| it.version != version) {
            let message = format!(
                "is not installed: {} has Kubernetes {}, not {version}",
                bundle.name, contents.version
            );
            self.note(None, "bundle", message, "to upgrade the cluster, change kubernetesVersion as well");
        }
    }

    /// Adds a note if the file drops the cluster's endpoint. An endpoint can be replaced, but not removed.
    fn endpoint(&mut self, file: &ClusterFile, seen: &FleetState) {
        let Some(present) = seen.cluster.endpoint.as_deref().filter(|_| file.endpoint.is_none()) else {
            return;
        };
        let named = file.kubeadm.iter().find_map(|document| document["controlPlaneEndpoint"].as_str());
        if !is_same_address(present, named.unwrap_or_default()) {
            let message = stays(Some(present).filter(|it| !it.is_empty()), named);
            self.note(
                None,
                "endpoint",
                message,
                "name the endpoint that nodes are to use in the field endpoint",
            );
        }
    }

    /// Plans for a changed Pod network. Returns whether the cluster may record the file's value as applied.
    fn network(&mut self, file: &ClusterFile, seen: &FleetState, member: &HostSpec) -> bool {
        const APPLY: &str = "see: kubewright network apply --help";
        let (former, plugin) = (seen.cluster.remembered.get(NETWORK), seen.cluster.plugin.as_deref());
        let Some(found) = &file.network else {
            if let Some(plugin) = plugin.filter(|_| former.is_some_and(|former| !former.is_empty())) {
                self.advise(
                    None,
                    NETWORK,
                    stays(Some(plugin), None),
                    "none is needed: from now on, the file leaves the Pod network to you",
                );
            }
            return true;
        };
        let name = &found.name;
        let has_failed = seen.cluster.version_before_failed_change().is_some();
        if former == Some(&found.identity) && !has_failed {
            return true;
        }
        let is_other =
            |plugin: &&str| found.plugin.as_ref().is_some_and(|wanted| !wanted.eq_ignore_ascii_case(plugin));
        if let Some(plugin) = plugin.filter(is_other) {
            let message = format!(
                "{}: a running cluster cannot change its network plugin",
                stays(Some(plugin), Some(name))
            );
            self.note(
                None,
                NETWORK,
                message,
                &format!("remove {plugin} from the cluster and from all nodes first; {APPLY}"),
            );
            return false;
        }
        let running = &seen.cluster.plugin_version;
        let names_other_version = found.version().is_some_and(|version| Some(&version) != running.as_ref());
        if let Some(manager) =
            seen.cluster.plugin_manager.as_ref().filter(|_| former.is_some() || names_other_version)
        {
            let message = format!("{}: it belongs to {manager}", stays(plugin, Some(name)));
            self.note(None, NETWORK, message, "change it there, and delete the field network");
            return false;
        }
        if let Some(choice) = seen
            .cluster
            .plugin_choice
            .as_deref()
            .filter(|it| found.choice().is_some_and(|named| named != *it))
        {
            let message =
                format!("{}: a running network cannot change its variant", stays(Some(choice), Some(name)));
            self.note(None, NETWORK, message, &format!("name {choice} in the file"));
            return false;
        }
        match (former, plugin) {
            // An earlier release installed the plugin without recording it.
            (None, Some(_)) if !names_other_version && !has_failed => {}
            // The Pods may have a network that needs no plugin in the cluster.
            (None, None) => {
                self.note(None, NETWORK, format!("is {name}, but the cluster has no network plugin"), APPLY);
                return false;
            }
            (former, _) => {
                let from = former.or(running.as_ref()).cloned().filter(|former| !former.is_empty());
                let from = if has_failed { Some("what a failed run has left".into()) } else { from };
                let altered = Altered { name: NETWORK.into(), from, to: Some(found.identity.clone()) };
                self.step(member, Action::ApplyNetwork, Kind::Setting, &[altered]);
            }
        }
        true
    }
}

/// Returns the values that a cluster records when it matches the file.
pub(crate) fn remembered_of(file: &ClusterFile) -> BTreeMap<String, String> {
    let provider = file.provider.iter().map(|provider| (PROVIDER.into(), provider.cluster.clone()));
    let mut fields: BTreeMap<String, String> =
        provider.chain([(NETWORK.into(), file.network_identity().into())]).collect();
    for addon in file.addon_sizes() {
        fields.extend(addon.sizes.iter().map(|(size, value)| (addon.field(*size), value.clone())));
    }
    fields
}

fn stays(present: Option<&str>, wanted: Option<&str>) -> String {
    format!("stays {} (the file has {})", present.unwrap_or("unset"), wanted.unwrap_or("none"))
}

#[cfg(test)]
mod tests;
