//! Nodes whose addresses differ from the cluster file. They move before anything else is compared, because their cluster may be down.

mod detection;
mod run;

use std::collections::BTreeMap;

use host::Explain;
use host::parallel::in_parallel;
use lifecycle::readdress::ReaddressPlan;
use lifecycle::readdress::requests::{ListStoredNodes, PlanMove};
use lifecycle::settings::KnownNode;
use lifecycle::settings::requests::ListNodes;

use crate::FleetError;
use crate::connection::hosts::{Arrival, PARALLEL_QUERIES, all};
use crate::file::{HostSpec, Role, State};
use crate::observed::drift::{Difference, Kind};
use crate::observed::off_workers::START_OR_REMOVE;
use crate::observed::{FleetState, Note};
use crate::plan::{Action, Basis, Plan, Step, Topology};

/// What the nodes have to change for the addresses of the file.
#[derive(Clone, Debug)]
pub struct Moves {
    /// The part of each node, by host.
    nodes: BTreeMap<String, ReaddressPlan>,
    /// The name of the run, if it is a new one.
    run: String,
    /// Whether the machine IDs of the hosts were compared with those of their nodes.
    knows_machines: bool,
    /// The hosts as they were at the time of planning.
    pub seen: FleetState,
}

impl Arrival<'_> {
    /// Finds and checks the moves that the file asks for, or that an earlier run has begun. Changes nothing.
    pub fn moves(&self) -> Result<Option<Moves>, FleetError> {
        let (fleet, file) = (&self.fleet, self.fleet.file);
        let run = jiff::Timestamp::now().to_string();
        let relocations = detection::relocations(file, &self.hosts, &run)?;
        if relocations.is_empty() {
            return Ok(None);
        }
        let unreached = self.errors.iter().filter(|(host, _)| host.state == State::Present);
        let reasons = |(host, error): &(&HostSpec, FleetError)| match error {
            FleetError::Unreachable { .. } | FleetError::NoRoom { .. } => error.faults(),
            other => vec![detection::fault(host, other.to_string())],
        };
        let faults: Vec<_> = unreached.flat_map(reasons).collect();
        if !faults.is_empty() {
            let help = format!(
                "addresses change only while all hosts can be reached; {START_OR_REMOVE}. If `ssh` knows a host by its former \
                 address, give it ssh.options: {{HostKeyAlias: FORMER-ADDRESS}}"
            );
            return Err(FleetError::Unreachable { faults, help: Some(help) });
        }
        let known = self.known_nodes()?;
        detection::require_known_machines(file, &self.hosts, &known)?;
        let asked: Vec<_> = relocations
            .into_iter()
            .filter_map(|(name, relocation)| Some((fleet.connections.get(&name)?, relocation)))
            .collect();
        let plans = in_parallel(&asked, PARALLEL_QUERIES, |(host, relocation)| {
            Ok((host.name.clone(), host.query(&PlanMove(relocation.clone()))?))
        });
        let seen = FleetState { hosts: self.hosts.clone(), ..FleetState::default() };
        Ok(Some(Moves {
            nodes: all(plans)?.into_iter().collect(),
            run,
            knows_machines: !known.is_empty(),
            seen,
        }))
    }

    /// The cluster's nodes: from an API server if a majority runs, and else from etcd's data. Empty if that cannot be read.
    fn known_nodes(&self) -> Result<Vec<KnownNode>, FleetError> {
        let control_planes = self.fleet.file.present(Role::ControlPlane);
        let (working, disturbed): (Vec<_>, Vec<_>) = control_planes
            .filter_map(|host| self.fleet.connections.get(&host.name).zip(self.hosts.get(&host.name)))
            .partition(|(_, (facts, _))| detection::is_undisturbed(facts));
        if let Some((member, _)) = working.first().filter(|_| working.len() > disturbed.len()) {
            return member.query(&ListNodes);
        }
        for (member, _) in working.iter().chain(&disturbed) {
            let stored = member.query(&ListStoredNodes)?;
            if !stored.is_empty() {
                return Ok(stored);
            }
        }
        Ok(Vec::new())
    }
}

impl Moves {
    /// The moves as a plan for the user. The rest of the file is compared afterwards.
    pub fn plan(&self) -> Plan {
        let step = |(host, plan): (&String, &ReaddressPlan)| {
            let relocation = plan.relocation();
            let own = relocation.address.into_iter().flat_map(|new| {
                let change = move |former: std::net::IpAddr| {
                    Difference::new(
                        Kind::Setting,
                        "the address",
                        Some(former.to_string()),
                        Some(new.to_string()),
                    )
                };
                relocation.former_addresses().into_iter().map(change)
            });
            Step {
                changes: own.filter(|_| !plan.has_moved()).collect(),
                ..Step::new(host, Action::Readdress)
            }
        };
        let note = |(host, plan): (&String, &ReaddressPlan)| {
            (!plan.of_others.is_empty()).then(|| Note {
                host: Some(host.clone()),
                field: "internalAddress".into(),
                message: format!("these have a former address: {}", plan.of_others.join(", ")),
                help: "change them yourself, and also DNS, load balancers, firewalls, and the kubeconfigs on other machines".into(),
            is_advice: true,
})
        };
        Plan {
            steps: self.nodes.iter().map(step).collect(),
            notes: self.nodes.iter().filter_map(note).collect(),
            hosts: self.seen.hosts.iter().map(|(name, (facts, _))| Basis::of(name, facts)).collect(),
            topology: Topology::of(&self.seen.hosts, &self.seen.nodes),
            ..Plan::default()
        }
    }

    /// What the control-plane nodes could not check. Worker nodes have no right to see most of it.
    pub fn warnings(&self) -> Vec<String> {
        let of_control_planes = self.nodes.iter().filter(|(host, _)| self.has_control_plane(host));
        of_control_planes
            .flat_map(|(host, plan)| plan.warnings.iter().map(move |warning| format!("{host}: {warning}")))
            .chain(
                (!self.knows_machines).then(|| {
                    "the cluster cannot be read, so the hosts' machine IDs were not compared".into()
                }),
            )
            .collect()
    }

    fn has_control_plane(&self, host: &str) -> bool {
        self.seen.hosts.get(host).is_some_and(|(facts, _)| facts.is_control_plane)
    }
}
