//! Plans the steps that bring the hosts in line with the cluster file. Has no side effects.

mod action;
mod backup_key;
mod backups;
mod bundles;
mod changes;
mod drains;
mod features;
mod guards;
mod impact;
mod initialization;
mod manifests;
mod obstacles;
mod off_workers;
mod overwritten;
pub(crate) mod ports;
mod remnant;
mod runtime;
mod step;
mod teardown;
mod uncompared;
mod versions;
mod view;

use std::collections::{BTreeMap, BTreeSet};

use host::diagnostic::Fault;
use lifecycle::agent::facts::{HostFacts, INTERFACE};
use lifecycle::drift::Edit;
use lifecycle::settings::KnownNode;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::FleetError;
use crate::connection::hosts::OffWorker;
use crate::file::{ClusterFile, Role};
use crate::observed::drift::{Difference, Kind};
use crate::observed::{Edited, FleetState, Note, member, only_own_nodes};
pub use action::{Action, Restart};
pub(crate) use action::{Gate, Pace, Recovery};
pub use backups::{other_cluster, target, twin_of};
use changes::Consequences;
pub(crate) use changes::{NEXT_ENDPOINT, remembered_of};
pub use drains::{DrainOutlook, MAX_SHOWN_FINDINGS};
pub(crate) use guards::twins;
pub use impact::{ApiOutage, Impact, Topology};
pub use initialization::Initialization;
use kubeadm::situation::Summary;
pub use overwritten::is_lost_with_upgrades;
pub(crate) use overwritten::is_of_dns;
pub use remnant::Remnant;
pub use runtime::runtime_warnings;
pub use step::Step;
pub use teardown::teardown;
pub use uncompared::ADVICE_TO_RECORD;
pub use versions::{minor_versions_before, oldest};
use view::View;

/// The steps to carry out, and the findings to show to the user.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// The steps, in the order of execution.
    pub steps: Vec<Step>,
    /// A host that is a control-plane node of the cluster already.
    #[serde(skip)]
    pub member: Option<String>,
    /// Nodes that are not ready.
    #[serde(skip)]
    pub down: BTreeSet<String>,
    /// The nodes that their package manager upgrades.
    #[serde(skip)]
    pub from_packages: BTreeSet<String>,
    /// The nodes that are removed from the cluster without any change to their machines.
    #[serde(skip)]
    pub forgotten: Vec<KnownNode>,
    /// The nodes whose name another machine takes over when it joins.
    #[serde(skip)]
    pub replaced: BTreeSet<String>,
    /// The addresses of current and future API servers, as `endpoint proxy start` takes them.
    #[serde(skip)]
    pub api_servers: Vec<String>,
    /// The Kubernetes versions that all nodes are upgraded to after these steps, in order.
    #[serde(default)]
    pub then: Vec<String>,
    /// The workers that are off. They have no steps, and were not compared with the file.
    #[serde(default, rename = "leftOut")]
    pub left_out: Vec<OffWorker>,
    /// Nodes of the cluster that the file does not name. They stay.
    #[serde(default)]
    pub unlisted: Vec<String>,
    /// The Windows nodes, which a file cannot manage.
    #[serde(skip)]
    pub windows: BTreeSet<String>,
    /// Labels and taints that others have set. They stay.
    #[serde(default)]
    pub foreign: Vec<Foreign>,
    /// What others have changed on the hosts. The changes stay, except those that [`Plan::overwritten`] returns.
    #[serde(default)]
    pub edits: Vec<Edited>,
    /// Settings that stay, because a running cluster cannot change them.
    #[serde(default)]
    pub fixed: Vec<Edit>,
    /// Other changes in the file that are not applied.
    #[serde(default)]
    pub notes: Vec<Note>,
    /// A sentence for each thing that could not be compared with the hosts.
    #[serde(skip)]
    pub uncompared: Vec<String>,
    /// What is on, unfinished or at odds on each node, by host.
    #[serde(skip)]
    pub situations: BTreeMap<String, Summary>,
    /// The field values that the cluster records as last applied after the steps.
    #[serde(skip)]
    pub remembered: BTreeMap<String, String>,
    /// The nodes that the run waits for, until the file's cloud controller manager has initialized them.
    #[serde(skip)]
    pub initialization: Option<Initialization>,
    /// Whether an entry of `manifests` has a cloud controller manager.
    #[serde(skip)]
    pub has_cloud_controller: bool,
    /// What runs where, for [`Plan::impact`].
    #[serde(skip)]
    pub topology: Topology,
    /// The verdicts on the nodes that the steps interrupt. `cluster plan` has those on all nodes.
    #[serde(skip)]
    pub verdicts: BTreeMap<String, lifecycle::function_check::FunctionReport>,
    /// What the drains would meet.
    #[serde(skip)]
    pub drains: DrainOutlook,
    /// What the steps of `cluster patch` do.
    #[serde(skip)]
    pub patch: Option<lifecycle::maintenance::patch::Order>,
    /// Whose changes must pass the gate.
    #[serde(skip)]
    pub gate_scope: GateScope,
    /// Whether the cluster sends backups even if another instance has done so last.
    #[serde(skip)]
    pub takes_over: bool,
    /// What it would mean to schedule backups with the file's key: see [`Plan::key_change`].
    #[serde(skip)]
    pub other_key: Option<Note>,
    /// The state of the hosts that the plan is based on.
    pub hosts: Vec<Basis>,
}

/// Whose changes must pass the gate in a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum GateScope {
    /// Those of this run, and those that an earlier run has left unchecked.
    #[default]
    AllChanges,
    /// Only those of this run.
    OwnChanges,
    /// Nobody's, because the command checks all nodes at its end.
    Nothing,
}

/// Labels and taints of a node that the file does not name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Foreign {
    /// The name of the host in the cluster file.
    pub host: String,
    /// The names of the labels and taints.
    pub names: Vec<String>,
}

/// A fingerprint of a host's state at the time of planning.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Basis {
    /// The name of the host in the cluster file.
    pub name: String,
    /// A digest of the host's facts, without the volatile ones.
    pub state: String,
}

impl Basis {
    pub(crate) fn of(name: &str, facts: &HostFacts) -> Self {
        let mut lasting =
            HostFacts { clock: 0, under_way: None, reaches: None, proxy: None, ..facts.clone() };
        // Saved plans of 0.3.0 lack these facts. If they matter, the steps change with them.
        (lasting.containerd, lasting.has_packages, lasting.addresses) = Default::default();
        (lasting.lacks_ipv6_forwarding, lasting.etcd) = (false, None);
        // Network interfaces come and go with Pods.
        lasting.adapters.clear();
        lasting.identity.retain(|one| !one.starts_with(INTERFACE));
        let digest = Sha256::digest(serde_json::to_vec(&lasting).unwrap_or_default());
        let state = hex::encode(&digest[..8]);
        Self { name: name.into(), state }
    }
}

impl Plan {
    /// Whether the cluster or a node still has to record values of the file as applied.
    pub fn has_news(&self, seen: &FleetState) -> bool {
        seen.settings.is_news
            || self.remembered != seen.cluster.remembered
            || seen.own.values().any(|own| own.is_news)
    }

    /// Whether nodes move to another endpoint.
    pub(crate) fn switches_endpoint(&self) -> bool {
        self.steps.iter().any(|step| step.action == Action::SwitchEndpoint)
    }

    /// Notes the versions that follow this plan. Every node with packages downloads them before the first drain.
    pub fn precede(&mut self, later: Vec<String>) {
        let is_download = |step: &&Step| step.action == Action::DownloadUpgrade;
        let planned: BTreeSet<String> =
            self.steps.iter().filter(is_download).map(|step| step.host.clone()).collect();
        let others = self.from_packages.difference(&planned).filter(|_| !later.is_empty());
        let place = self.steps.partition_point(|step| step.action <= Action::DownloadUpgrade);
        self.steps.splice(place..place, others.map(|host| Step::new(host, Action::DownloadUpgrade)));
        self.then = later;
    }

    /// Whether a step gives its host something from a bundle.
    pub fn needs_bundle(&self, step: &Step) -> bool {
        step.action.needs_bundle() && !self.from_packages.contains(&step.host)
    }

    /// Whether a node is down, or an earlier run has begun to drain it. Other drains may wait for such a node.
    pub(crate) fn is_out_of_service(&self, node: &String) -> bool {
        self.down.contains(node) || self.drains.forecast.begun.contains(node)
    }

    /// The steps in groups that have one [place](Step::place) in a run, in the order of execution.
    pub(crate) fn steps_by_place(&self) -> BTreeMap<Action, Vec<&Step>> {
        let mut places: BTreeMap<Action, Vec<&Step>> = BTreeMap::new();
        for step in &self.steps {
            places.entry(step.place(&self.down)).or_default().push(step);
        }
        // Nodes that are out of service leave first.
        for place in [Action::FinishRemoval, Action::Remove] {
            places.entry(place).and_modify(|removals| {
                removals.sort_by_key(|step| {
                    (!self.down.contains(&step.host), !self.is_out_of_service(&step.host))
                });
            });
        }
        places
    }

    /// Whether a host becomes a node.
    pub fn creates_node(&self, host: &str) -> bool {
        self.steps.iter().any(|step| step.action.creates_node() && step.host == host)
    }

    /// Returns the hosts whose state or steps differ from those in an earlier plan.
    pub fn changed_since(&self, earlier: &Self) -> Vec<String> {
        let (now, before) = (self.by_host(), earlier.by_host());
        let names: BTreeSet<&str> =
            self.hosts.iter().chain(&earlier.hosts).map(|host| host.name.as_str()).collect();
        names.into_iter().filter(|name| now.get(*name) != before.get(*name)).map(str::to_owned).collect()
    }

    /// Returns the state and the steps of each host.
    fn by_host(&self) -> BTreeMap<&str, (Option<&Basis>, Vec<&Step>)> {
        let mut all: BTreeMap<&str, (Option<&Basis>, Vec<&Step>)> =
            self.hosts.iter().map(|host| (host.name.as_str(), (Some(host), Vec::new()))).collect();
        for step in &self.steps {
            all.entry(step.host.as_str()).or_default().1.push(step);
        }
        // A saved plan of another release may order the actions differently.
        all.values_mut().for_each(|(_, steps)| steps.sort_by_key(|step| step.action));
        all
    }
}

/// Compares the hosts with the cluster file and returns the plan, or all conflicts.
pub fn plan(file: &ClusterFile, seen: &FleetState) -> Result<Plan, FleetError> {
    let view = View::of(file, seen);
    let of_cluster = view.member.map(|member| Consequences::of_cluster(file, seen, member));
    let (Consequences { mut steps, mut notes }, remembered) = of_cluster.unwrap_or_default();
    let mut faults = twins(file, &seen.hosts);
    faults.extend(guards::clocks(file, &seen.hosts, view.founder.is_some()));
    for host in &file.hosts {
        let mut say = |message| {
            faults.push(Fault { place: Some(host.name.clone()), message, suggestion: None });
        };
        notes.extend(Remnant::of(file, seen, host).and_then(|remnant| remnant.note(host)));
        let Some((found, _)) = seen.hosts.get(&host.name) else {
            match view.gone(host) {
                Ok(action) => steps.extend(action.map(|action| Step::new(&host.name, action))),
                Err(message) => say(message),
            }
            continue;
        };
        let actions = view.actions(host, found).and_then(|mut actions| {
            if let Some(processor) = seen.processors.get(&host.name)
                && !file.bundle.0.is_empty()
                && actions.iter().any(|action| action.needs_bundle())
                && file.bundle.for_processor(processor).is_none()
            {
                return Err(format!("its architecture is {processor}, and the file names no bundle for that; add one to the list under bundle"));
            }
            let becomes_node = actions.iter().any(|action| action.creates_node());
            actions.extend(view.endpoint(host, found, becomes_node)?);
            Ok((Consequences::of_runtime(file, seen, host, becomes_node)?, actions))
        });
        match actions {
            Ok((runtime, actions)) => {
                let earlier = steps.len();
                steps.extend(runtime.steps);
                notes.extend(runtime.notes);
                if let Some(own) = seen.own.get(&host.name) {
                    let found = Consequences::of_node(file, host, own, &actions);
                    steps.extend(found.steps);
                    notes.extend(found.notes);
                }
                let features = match seen.features.get(&host.name) {
                    Some(changes) => Consequences::of_features(host, changes),
                    None if actions.iter().any(|action| action.creates_node()) => {
                        Consequences::of_newcomer(file, host)
                    }
                    None => Consequences::default(),
                };
                steps.extend(features.steps);
                notes.extend(features.notes);
                notes.extend(view.forwarding(host, found, &actions));
                let replaced = seen.prepared.get(&host.name).map_or(&[][..], |it| &it.unexplained);
                steps.extend(actions.into_iter().map(|action| {
                    let programs = replaced.iter().filter(|_| action == Action::Prepare);
                    let change = |name: &String| {
                        Difference::new(
                            Kind::Program,
                            name,
                            Some("the host's".into()),
                            Some("the bundle's".into()),
                        )
                    };
                    Step { changes: programs.map(change).collect(), ..Step::new(&host.name, action) }
                }));
                steps.extend(view.marks(host));
                steps.extend(view.settings(host));
                steps.extend(view.certificates(host, found));
                steps.extend(view.idle_units(host));
                view.obstacle(host, steps.get(earlier..).unwrap_or_default()).into_iter().for_each(say);
            }
            Err(message) => say(message),
        }
    }
    let hosts = file.hosts_by_name();
    let host_of = |step: &Step| hosts.get(step.host.as_str()).copied();
    let newcomers = steps.iter().filter(|step| step.action.creates_node()).filter_map(host_of);
    faults.extend(file.refused_by(newcomers));
    if !faults.is_empty() {
        return Err(FleetError::Unfit { faults });
    }
    if let Some(host) = view.member.or(view.founder) {
        let manifests = Consequences::of_manifests(&seen.manifests, host, &steps)?;
        steps.extend(manifests.steps);
        notes.extend(manifests.notes);
        let sizes = Consequences::of_addons(file, seen, host, &steps);
        steps.extend(sizes.steps);
        notes.extend(sizes.notes);
        steps.extend(Consequences::of_encryption(file, seen, host, view.member.is_none()).steps);
    }
    // Workers come after control-plane nodes, so that no kubelet gets newer than an API server.
    let is_of_worker = |step: &Step| host_of(step).is_some_and(|host| host.role == Role::Worker);
    let down = seen.nodes.iter().filter(|node| !node.is_ready).map(|node| node.name.clone()).collect();
    steps.sort_by_key(|step| {
        (
            step.place(&down),
            matches!(step.action.pace(), Pace::WorkerFirst | Pace::ControlPlaneFirst) && is_of_worker(step),
        )
    });
    begin_with_worker(&mut steps, is_of_worker);
    let gone: BTreeSet<String> =
        steps.iter().filter(|step| step.action == Action::Forget).map(|step| step.host.clone()).collect();
    let is_forgotten = |node: &&KnownNode| gone.contains(&node.name);
    let is_replaced = |node: &&KnownNode| {
        seen.hosts.get(&node.name).is_some_and(|(found, _)| found.is_other_machine_than(node))
            && steps.iter().any(|step| step.action.creates_node() && step.host == node.name)
    };
    let plan = Plan {
        replaced: seen.nodes.iter().filter(is_replaced).map(|node| node.name.clone()).collect(),
        patch: None,
        has_cloud_controller: seen.manifests.cloud_controller.is_some(),
        initialization: Initialization::of(file, seen, &steps),
        topology: Topology::of(&seen.hosts, &seen.nodes),
        verdicts: BTreeMap::new(),
        drains: DrainOutlook::default(),
        gate_scope: GateScope::default(),
        takes_over: false,
        other_key: None,
        forgotten: seen.nodes.iter().filter(is_forgotten).cloned().collect(),
        steps,
        member: view.member.map(|host| host.name.clone()),
        down,
        from_packages: file
            .hosts
            .iter()
            .filter(|host| view.is_from_packages(host))
            .map(|host| host.name.clone())
            .collect(),
        api_servers: view.api_servers(),
        then: Vec::new(),
        left_out: seen.off.clone(),
        unlisted: view.unlisted(),
        windows: seen.nodes.iter().filter(|node| node.is_windows).map(|node| node.name.clone()).collect(),
        foreign: view.foreign(),
        edits: seen.edits.clone(),
        fixed: seen.settings.fixed.clone(),
        notes,
        uncompared: Vec::new(),
        situations: seen.situations.clone(),
        remembered,
        hosts: seen.hosts.iter().map(|(name, (found, _))| Basis::of(name, found)).collect(),
    };
    Ok(plan
        .mind_bundles(file, seen)
        .mind_backups(file, seen)
        .mind_uncompared(file, seen)
        .mind_backup_key(file, seen))
}

/// Lets a worker node be the first to get a change, because its failure costs no etcd member. The steps are sorted.
fn begin_with_worker(steps: &mut [Step], is_of_worker: impl Fn(&Step) -> bool) {
    for group in steps.chunk_by_mut(|one, other| one.action == other.action) {
        let worker =
            group.iter().position(|step| step.action.pace() == Pace::WorkerFirst && is_of_worker(step));
        worker
            .and_then(|worker| group.get_mut(..=worker))
            .into_iter()
            .for_each(|before| before.rotate_right(1));
    }
}

#[cfg(test)]
mod tests;
