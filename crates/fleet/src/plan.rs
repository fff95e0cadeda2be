//! What is to be done so that hosts become what the file says. Pure.

mod changes;
mod overwritten;
mod teardown;
mod versions;
mod view;

use std::collections::{BTreeMap, BTreeSet};

use host::diagnostic::Fault;
use lifecycle::node::KnownNode;
use lifecycle::node::drift::Edit;
use lifecycle::node::facts::{HostFacts, INTERFACE};
use lifecycle::node::own_settings::OwnChanges;
use lifecycle::node::shared_settings::{ClusterFields, SettingChanges};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::FleetError;
use crate::file::{ClusterFile, HostSpec, Role};
pub use crate::step::{Action, Step};
use changes::Consequences;
pub use changes::Note;
pub(crate) use changes::{NEXT_ENDPOINT, remembered_of};
pub use overwritten::is_lost_with_upgrades;
pub use teardown::teardown;
pub(crate) use teardown::{authority, is_of_cluster, only_own_nodes};
pub use versions::oldest;
use view::View;

/// Clocks may differ by so many seconds: certificates and tokens are valid from a moment on.
const CLOCK_DIFFERENCE: u64 = 60;

/// What hosts and their cluster are like.
#[derive(Clone, Debug, Default)]
pub struct FleetState {
    /// By host. The time is that of the clock here at the moment when the host was asked.
    pub hosts: BTreeMap<String, (HostFacts, i64)>,
    /// Their processors, as Kubernetes calls them.
    pub processors: BTreeMap<String, &'static str>,
    /// Hosts that leave the cluster, and cannot be reached.
    pub silent: BTreeSet<String>,
    /// The nodes that the cluster has; none before there is one.
    pub nodes: Vec<KnownNode>,
    /// What others have changed on hosts since they were settled.
    pub edits: Vec<Edited>,
    /// How the settings that all nodes share differ from the file.
    pub settings: SettingChanges,
    /// What the cluster has of the other fields.
    pub cluster: ClusterFields,
    /// How nodes differ from what the file says of each alone, by host.
    pub own: BTreeMap<String, OwnChanges>,
}

/// What is to be done, and what somebody should know.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// In the order in which it is done.
    pub steps: Vec<Step>,
    /// A host that is a control-plane node of the cluster already.
    #[serde(skip)]
    pub member: Option<String>,
    /// Nodes that are not ready.
    #[serde(skip)]
    pub down: BTreeSet<String>,
    /// Nodes that are removed, and whose machines stay as they are.
    #[serde(skip)]
    pub forgotten: Vec<KnownNode>,
    /// Where API servers are and will be, as `endpoint proxy start` takes them.
    #[serde(skip)]
    pub api_servers: Vec<String>,
    /// Versions that all nodes get afterwards, one after the other.
    #[serde(default)]
    pub then: Vec<String>,
    /// Nodes of the cluster that the file does not name. They stay.
    #[serde(default)]
    pub unlisted: Vec<String>,
    /// Labels and taints that others have set. They stay.
    #[serde(default)]
    pub foreign: Vec<Foreign>,
    /// What others have changed on hosts. It stays, but for what is [`Plan::overwritten`].
    #[serde(default)]
    pub edits: Vec<Edited>,
    /// Settings that stay, because a running cluster cannot change them.
    #[serde(default)]
    pub fixed: Vec<Edit>,
    /// Other changes of the file that are not made.
    #[serde(default)]
    pub notes: Vec<Note>,
    /// What the cluster remembers of the file after the steps.
    #[serde(skip)]
    pub remembered: BTreeMap<String, String>,
    /// For which hosts it was made.
    pub hosts: Vec<Basis>,
}

/// A host on which others have changed something.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Edited {
    /// Its name in the file.
    pub host: String,
    /// What they have changed.
    pub edits: Vec<Edit>,
}

/// Labels and taints of a node that the file does not name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Foreign {
    /// Its name in the file.
    pub host: String,
    /// Theirs.
    pub names: Vec<String>,
}

/// A host as a plan was made for it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Basis {
    /// Its name in the file.
    pub name: String,
    /// The digest of everything that was known of it.
    pub state: String,
}

impl Basis {
    fn of(name: &str, facts: &HostFacts) -> Self {
        let mut lasting =
            HostFacts { clock: 0, under_way: None, reaches: None, proxy: None, ..facts.clone() };
        // Each Pod brings a network interface, and takes it along.
        lasting.identity.retain(|one| !one.starts_with(INTERFACE));
        let digest = Sha256::digest(serde_json::to_vec(&lasting).unwrap_or_default());
        let state = digest.iter().take(8).map(|byte| format!("{byte:02x}")).collect();
        Self { name: name.into(), state }
    }
}

impl Plan {
    /// Whether the cluster or a node has yet to remember what the file says.
    pub fn has_news(&self, seen: &FleetState) -> bool {
        seen.settings.is_news
            || self.remembered != seen.cluster.remembered
            || seen.own.values().any(|own| own.is_news)
    }

    /// Whether nodes move to another endpoint.
    pub(crate) fn switches_endpoint(&self) -> bool {
        self.steps.iter().any(|step| step.action == Action::SwitchEndpoint)
    }

    /// Hosts that are no longer what an earlier plan was made for, or on which something else is to be done.
    pub fn changed_since(&self, earlier: &Self) -> Vec<String> {
        let view = |plan: &Self, name: &str| {
            let steps: Vec<Step> = plan.steps.iter().filter(|step| step.host == name).cloned().collect();
            (plan.hosts.iter().find(|host| host.name == name).cloned(), steps)
        };
        let names: BTreeSet<&String> =
            self.hosts.iter().chain(&earlier.hosts).map(|host| &host.name).collect();
        names.into_iter().filter(|name| view(self, name) != view(earlier, name)).cloned().collect()
    }
}

/// A host that is a control-plane node of the cluster already, so that the cluster can be asked there. What a host says of itself
/// counts only if the file says the same.
pub fn member<'f>(file: &'f ClusterFile, hosts: &BTreeMap<String, (HostFacts, i64)>) -> Option<&'f HostSpec> {
    let has_authority =
        |found: &HostFacts| file.ca_cert_hash.as_ref().is_none_or(|hash| found.has_authority(hash));
    // One that has begun to join knows no administrator yet.
    let is_member = |found: &HostFacts| {
        found.node.is_some() && found.is_control_plane && found.unfinished.is_none() && has_authority(found)
    };
    let facts = |host: &HostSpec| hosts.get(&host.name).map(|(found, _)| found);
    let members = || file.present(Role::ControlPlane).filter(|host| facts(host).is_some_and(is_member));
    // One that has another name in its cluster may be there by mistake.
    let is_named =
        |host: &&HostSpec| facts(host).is_some_and(|found| found.node.as_ref() == Some(&host.name));
    members().find(is_named).or_else(|| members().next())
}

/// Compares hosts with the file.
pub fn plan(file: &ClusterFile, seen: &FleetState) -> Result<Plan, FleetError> {
    let view = View::of(file, seen);
    let of_cluster = view.member.map(|member| Consequences::of_cluster(file, seen, member));
    let (Consequences { mut steps, mut notes }, remembered) = of_cluster.unwrap_or_default();
    let mut faults = twins(&seen.hosts);
    for host in &file.hosts {
        let mut say = |message| {
            faults.push(Fault { place: Some(host.name.clone()), message, suggestion: None });
        };
        let Some((found, now)) = seen.hosts.get(&host.name) else {
            match view.gone(host) {
                Ok(action) => steps.extend(action.map(|action| Step::new(&host.name, action))),
                Err(message) => say(message),
            }
            continue;
        };
        if found.clock.abs_diff(*now) > CLOCK_DIFFERENCE {
            say(format!("its clock differs from the one here by {} s", found.clock.abs_diff(*now)));
        }
        let actions = view.actions(host, found).and_then(|mut actions| {
            if let Some(processor) = seen.processors.get(&host.name)
                && actions.iter().any(|action| action.needs_bundle())
                && file.bundle.for_processor(processor).is_none()
            {
                return Err(format!("its processor is {processor}, and the file names no bundle for that; add one to the list under bundle"));
            }
            let becomes_node = actions.iter().any(|action| action.creates_node());
            actions.extend(view.endpoint(host, found, becomes_node)?);
            Ok(actions)
        });
        match actions {
            Ok(actions) => {
                if let Some(own) = seen.own.get(&host.name) {
                    let found = Consequences::of_node(file, host, own, &actions);
                    steps.extend(found.steps);
                    notes.extend(found.notes);
                }
                steps.extend(actions.into_iter().map(|action| Step::new(&host.name, action)));
                steps.extend(view.marks(host));
                steps.extend(view.settings(host));
                steps.extend(view.certificates(host, found));
            }
            Err(message) => say(message),
        }
    }
    let becomes_node =
        |host: &&HostSpec| steps.iter().any(|step| step.host == host.name && step.action.creates_node());
    faults.extend(file.refused_by(file.hosts.iter().filter(becomes_node)));
    if !faults.is_empty() {
        return Err(FleetError::Unfit { faults });
    }
    // Workers follow when no API server is older than they will be.
    let is_worker = |name: &str| file.hosts.iter().any(|host| host.name == name && host.role == Role::Worker);
    steps.sort_by_key(|step| (step.action, step.action.is_rolling() && is_worker(&step.host)));
    let is_forgotten =
        |node: &&KnownNode| steps.iter().any(|step| step.action == Action::Forget && step.host == node.name);
    Ok(Plan {
        forgotten: seen.nodes.iter().filter(is_forgotten).cloned().collect(),
        steps,
        member: view.member.map(|host| host.name.clone()),
        down: seen.nodes.iter().filter(|node| !node.is_ready).map(|node| node.name.clone()).collect(),
        api_servers: view.api_servers(),
        then: Vec::new(),
        unlisted: view.unlisted(),
        foreign: view.foreign(),
        edits: seen.edits.clone(),
        fixed: seen.settings.fixed.clone(),
        notes,
        remembered,
        hosts: seen.hosts.iter().map(|(name, (found, _))| Basis::of(name, found)).collect(),
    })
}

/// Machines that were copied have the same identity, and a cluster takes them for one.
fn twins(facts: &BTreeMap<String, (HostFacts, i64)>) -> Vec<Fault> {
    let mut holders: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (name, (found, _)) in facts {
        found.identity.iter().for_each(|value| holders.entry(value).or_default().push(name));
    }
    let shared = holders.into_iter().filter(|(_, names)| names.len() > 1);
    let fault = |(value, names): (&str, Vec<&str>)| Fault {
        place: Some(names.join(", ")),
        message: format!("they have the same {value}"),
        suggestion: None,
    };
    shared.map(fault).collect()
}

#[cfg(test)]
mod tests;
