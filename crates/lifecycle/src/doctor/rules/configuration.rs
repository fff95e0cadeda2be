//! Rules that compare the arguments of this node's components with the stored configuration.

use std::collections::BTreeSet;

use cluster::api::ip::Subnet;
use cluster::artifacts::static_pod::Component;
use host::Code;
use kubeadm::control_plane::list_defaults::{self, ListDefault};
use kubeadm::network::Plugin;
use kubeadm::observed::manifest::Manifest;

use super::Rule;
use super::static_pods::{on, part_of};
use crate::doctor::advice::Step;
use crate::doctor::fault::Fault;
use crate::doctor::fix::Fix;
use crate::doctor::look::Look;
use crate::doctor::part::Part;

pub(super) const RULES: &[Rule] = &[arguments];

const ALLOCATES: &str = "allocate-node-cidrs";
const POD_RANGE: &str = "cluster-cidr";
const SERVICE_RANGE: &str = "service-cluster-ip-range";
/// Arguments that depend on how or where a node was set up, and not on the configuration.
const OF_THE_NODE: [&str; 7] = [
    "name",
    "initial-cluster",
    "initial-cluster-state",
    "etcd-servers",
    "shutdown-delay-duration",
    "cluster-signing-cert-file",
    "cluster-signing-key-file",
];

fn arguments(look: &Look<'_>) -> Vec<Fault> {
    if look.status.under_way.is_some() {
        return Vec::new();
    }
    let mut found = Vec::new();
    for configured in &look.configured.manifests {
        let Some(real) = look.component(configured.component()).and_then(|view| view.manifest.as_ref())
        else {
            continue;
        };
        let mut names = differences(look, configured, real);
        let mut ranges = lost_ranges(configured, real, &names);
        if real.component() == Component::KubeControllerManager && !needs_pod_range(look, configured, real) {
            ranges.clear();
        }
        names.retain(|name| ranges.iter().all(|(lost, _)| lost != name));
        let replaced = list_defaults::replaced_in(real);
        names.retain(|name| replaced.iter().all(|default| default.argument != *name));
        found.extend((!replaced.is_empty()).then(|| on(look, without_defaults(real.component(), &replaced))));
        // `status` and `cluster plan` report some differences too, with their consequences.
        let disagreements = &look.status.situation.disagreements;
        names.retain(|name| !disagreements.iter().flat_map(|it| &it.arguments).any(|told| told == name));
        found.extend((!ranges.is_empty()).then(|| on(look, without_ranges(real.component(), ranges))));
        // An unfinished operation has its own arguments, but never touches a range.
        let is_edited = !names.is_empty() && look.status.situation.unfinished.is_empty();
        found.extend(is_edited.then(|| on(look, edited(real.component(), &names))));
    }
    found
}

/// The names of the arguments that differ, unless a known patch sets them or the user chose to keep them.
fn differences<'m>(look: &Look<'_>, configured: &'m Manifest, real: &'m Manifest) -> BTreeSet<&'m str> {
    let note = look.configured.notes.0.get(real.component().name());
    let patched = note.filter(|note| note.is_patched).and_then(|note| note.generated.clone());
    let patched = patched.map(|pod| Manifest::of(pod, real.component()));
    let is_meant = |name: &str| {
        let mut kept = note.into_iter().flat_map(|note| &note.kept).filter_map(|edit| edit.place.last());
        kept.any(|last| last.strip_prefix("--") == Some(name))
            || patched.as_ref().is_some_and(|patched| patched.values(name) == real.values(name))
    };
    let names = configured.arguments().into_iter().chain(real.arguments()).map(|(name, _)| name);
    names
        .filter(|name| {
            !OF_THE_NODE.contains(name) && configured.values(name) != real.values(name) && !is_meant(name)
        })
        .collect()
}

/// The arguments for address ranges that are gone, with their configured values. One that has another value was set on purpose.
fn lost_ranges(
    configured: &Manifest,
    real: &Manifest,
    differing: &BTreeSet<&str>,
) -> Vec<(&'static str, String)> {
    let allocates = real.argument(ALLOCATES).or(configured.argument(ALLOCATES)) == Some("true");
    let needed: &[&'static str] = match real.component() {
        Component::KubeControllerManager if allocates => &[ALLOCATES, POD_RANGE, SERVICE_RANGE],
        Component::KubeApiServer => &[SERVICE_RANGE],
        _ => &[],
    };
    let lost = needed.iter().filter(|name| differing.contains(**name) && real.argument(name).is_none());
    let lost: Vec<_> = lost.filter_map(|name| Some((*name, configured.argument(name)?.to_owned()))).collect();
    // The controller manager needs the Service range only to keep it out of a Pod range that overlaps.
    let is_harmless = real.component() == Component::KubeControllerManager
        && lost.iter().all(|(name, _)| *name == SERVICE_RANGE);
    if is_harmless { Vec::new() } else { lost }
}

/// Whether the controller manager is to hand out the stored Pod range. It ends if a node has a range outside of it, and some Pod
/// networks need none.
fn needs_pod_range(look: &Look<'_>, configured: &Manifest, real: &Manifest) -> bool {
    let Ok(view) = &look.status.cluster else { return true };
    let stored = configured.argument(POD_RANGE).and_then(Subnet::parse_list).unwrap_or_default();
    let mut of_nodes = view.nodes.iter().flat_map(|node| &node.pod_ranges);
    let is_dispensable = real.argument(ALLOCATES).is_none()
        && view.network.plugin.as_ref().is_some_and(Plugin::can_choose_addresses);
    !is_dispensable && of_nodes.all(|range| stored.iter().any(|whole| whole.contains(range.address)))
}

fn without_ranges(component: Component, lost: Vec<(&'static str, String)>) -> Fault {
    let (name, path) = (component.name(), component.manifest());
    let consequence = match component {
        Component::KubeApiServer => "Service range, so new Services may get addresses outside it",
        _ => "Pod range, so new nodes get no addresses for Pods",
    };
    let list = Vec::from_iter(lost.iter().map(|(name, value)| format!("--{name}={value}"))).join(" ");
    Fault::cause(
        part_of(component),
        Code("doctor.range-missing"),
        format!("{name} runs without the cluster's {consequence}"),
    )
    .seen(format!("the stored configuration gives {list}, which {path} lacks"))
    .repair("add the arguments, and keep everything else", "kubewright doctor --fix")
    .repaired_by(Fix::AddArguments(component, lost))
}

fn without_defaults(component: Component, replaced: &[ListDefault]) -> Fault {
    let list =
        Vec::from_iter(replaced.iter().map(|it| format!("{} in --{}", it.entry, it.argument))).join(", ");
    let message = format!("{} runs without {list}, which nobody has turned off", component.name());
    Fault::note(part_of(component), Code("doctor.default-replaced"), message).advise(
        Step::decision("add what is missing, which restarts the component")
            .running("kubewright upgrade node"),
    )
}

/// Only names are shown, because a value may be a secret.
fn edited(component: Component, names: &BTreeSet<&str>) -> Fault {
    let list = Vec::from_iter(names.iter().map(|name| format!("--{name}"))).join(", ");
    let message = format!("{} differs from the stored configuration in {list}", component.manifest());
    let text = "if the other control-plane nodes and kubeadm's upgrades should have these values too, store them as extraArgs";
    Fault::note(Part::Administration, Code("doctor.manifest-edited"), message)
        .advise(Step::decision(text).running("kubectl --namespace kube-system edit configmap kubeadm-config"))
}
