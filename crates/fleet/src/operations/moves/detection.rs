//! Finds the nodes that move, from the cluster file and the facts of its hosts. Has no side effects.

mod progress;

use std::collections::BTreeMap;
use std::net::IpAddr;

use cluster::api::address_moves::AddressMoves;
use cluster::api::endpoint::parse_host_port;
use lifecycle::agent::facts::HostFacts;
use lifecycle::readdress::{Relocation, Stage};
use lifecycle::settings::KnownNode;

use self::progress::{OpenRuns, Progress, Timing};
use crate::FleetError;
use crate::connection::hosts::Dated;
use crate::file::{ClusterFile, HostSpec, State};
use crate::observed::is_of_cluster;
use crate::plan::twins;
use host::diagnostic::Fault;

type Node<'a> = (&'a HostSpec, &'a HostFacts);
/// The address of each node that moves and its new one, by host.
type WantedMoves<'a> = BTreeMap<&'a str, (IpAddr, IpAddr)>;

pub(super) fn fault(host: &HostSpec, message: String) -> Fault {
    Fault { place: Some(host.name.clone()), message, suggestion: None }
}

/// Whether a node has its addresses, and is not in the middle of a move.
pub(super) fn is_undisturbed(facts: &HostFacts) -> bool {
    facts.node.is_some()
        && facts.addresses.lost().next().is_none()
        && facts.moving.as_ref().is_none_or(|(_, stage)| *stage == Stage::Moved)
}

/// The address that a node has, and the other one that the file gives it. A node follows `ssh.address` only if it has lost its own,
/// and has no other network. An API server that is merely unreachable may be behind NAT, and down.
fn wanted_move((host, facts): Node<'_>) -> Option<(IpAddr, IpAddr)> {
    let found = &facts.addresses;
    let by_ssh = host
        .ssh
        .address
        .as_deref()
        .and_then(|address| address.parse().ok())
        .filter(|it| found.of_host.contains(it));
    let new = host.internal_address.or_else(|| {
        let lost = found.lost().next().filter(|_| !found.has_several_adapters && !found.is_unreachable)?;
        by_ssh.into_iter().chain(found.default).find(|new: &IpAddr| new.is_ipv6() == lost.is_ipv6())
    })?;
    // The note knows better than files that are half changed.
    if let Some(noted) = facts.moving.as_ref().and_then(|(relocation, _)| relocation.address) {
        return (noted != new).then_some((noted, new));
    }
    let former = found.replaced_by(new).or(found.configured().next()).or(found.default)?;
    let chosen = found.default.filter(|_| found.of_kubelet.is_empty());
    let has_it =
        found.lost().next().is_none() && found.configured().chain(chosen).any(|address| address == new);
    (former != new && !has_it).then_some((former, new))
}

fn address_in(endpoint: &str) -> Option<IpAddr> {
    parse_host_port(endpoint).ok()?.0.parse().ok().filter(|address: &IpAddr| !address.is_loopback())
}

/// What each node is told, by host. Empty if nothing moves. `new_run` names the run, unless one is open.
pub(super) fn relocations(
    file: &ClusterFile,
    hosts: &BTreeMap<String, Dated>,
    new_run: &str,
) -> Result<BTreeMap<String, Relocation>, FleetError> {
    let present = || {
        file.hosts
            .iter()
            .filter(|host| host.state == State::Present)
            .filter_map(|host| Some((host, &hosts.get(&host.name)?.0)))
    };
    let nodes: Vec<Node<'_>> =
        present().filter(|(_, facts)| facts.node.is_some() && facts.unfinished.is_none()).collect();
    let wanted: WantedMoves<'_> =
        nodes.iter().filter_map(|node| Some((node.0.name.as_str(), wanted_move(*node)?))).collect();
    let open = OpenRuns::of(&nodes);
    let (run, taking_part) = match Progress::of(&nodes, &open, &wanted) {
        Progress::AtRest(ending) => return Ok(ending),
        Progress::Beginning => (new_run, nodes.clone()),
        Progress::Interrupted(run) => (run, nodes.clone()),
        Progress::HalfSwapped(run) => {
            (run, nodes.iter().copied().filter(|(_, facts)| facts.moving.is_some()).collect())
        }
    };
    let endpoint = file.endpoint_address().as_deref().and_then(address_in);
    let of_endpoint = match Timing::of(&nodes, &open) {
        Timing::Planned => None,
        Timing::AfterTheFact => former_endpoint(&nodes).zip(endpoint),
    };
    let is_new = |pair: &(IpAddr, IpAddr)| !open.moves.pairs().any(|noted| noted == *pair);
    let added: AddressMoves = wanted.values().copied().chain(of_endpoint).filter(is_new).collect();

    let mut faults = twins(file, hosts);
    faults.extend(
        nodes.iter().filter_map(|node| Some(fault(node.0, objection(file, hosts, *node, &nodes, &wanted)?))),
    );
    faults.extend(conflicts(&open.moves, &added, endpoint));
    if !faults.is_empty() {
        return Err(FleetError::Unfit { faults });
    }

    let moves = open.moves.followed_by(&added);
    let relocation = |(host, facts): Node<'_>| {
        let own = facts.moving.as_ref().map(|(own, _)| own);
        let address = wanted.get(host.name.as_str()).map(|(_, new)| *new).or(own.and_then(|own| own.address));
        let relocation = match own {
            Some(own) if open.include(own) && own.moves == moves => own.clone(),
            // The node's certificates may still have its address from before an earlier move.
            Some(own) if !open.include(own) && own.keeps_former_address(&facts.addresses.of_host) => {
                let earlier: AddressMoves =
                    own.former_addresses().into_iter().zip(own.address.into_iter().cycle()).collect();
                Relocation { run: run.into(), moves: earlier.followed_by(&moves), address }
            }
            _ => Relocation { run: run.into(), moves: moves.clone(), address },
        };
        (host.name.clone(), relocation)
    };
    Ok(taking_part.into_iter().map(relocation).collect())
}

/// Why the `added` moves cannot follow those that have `begun`, or not with this endpoint.
fn conflicts(begun: &AddressMoves, added: &AddressMoves, endpoint: Option<IpAddr>) -> Vec<Fault> {
    let (moves, mut messages) = (begun.followed_by(added), Vec::new());
    if !begun.is_empty() && !added.is_empty() && (begun.reuses_address() || moves.reuses_address()) {
        messages.push(format!(
            "an earlier move has not ended: {begun}; apply the file with those addresses first"
        ));
    }
    if let Some(former) = endpoint.filter(|endpoint| moves.given_up().successor(*endpoint) != *endpoint) {
        messages.push(format!(
            "endpoint has the former address {former}; change it to {}",
            moves.successor(former)
        ));
    }
    messages.into_iter().map(|message| Fault { place: None, message, suggestion: None }).collect()
}

/// The virtual address or the load balancer through which the nodes reach their API servers.
fn former_endpoint(nodes: &[Node<'_>]) -> Option<IpAddr> {
    let is_of_node = |address: &IpAddr| {
        nodes.iter().any(|(_, facts)| facts.addresses.configured().any(|own| own == *address))
    };
    let control_planes = nodes.iter().filter(|(_, facts)| facts.is_control_plane);
    control_planes
        .filter_map(|(_, facts)| address_in(facts.reaches.as_deref()?))
        .find(|address| !is_of_node(address))
}

/// Why a node must not take part.
fn objection(
    file: &ClusterFile,
    hosts: &BTreeMap<String, Dated>,
    (host, facts): Node<'_>,
    nodes: &[Node<'_>],
    wanted: &WantedMoves<'_>,
) -> Option<String> {
    if let Some(name) = facts.node.as_ref().filter(|name| **name != host.name) {
        return Some(format!("its address leads to node {name}; correct the address in the file"));
    }
    if let Some(error) = &facts.addresses_error {
        return Some(format!("its addresses are unknown: {error}; run `kubewright doctor` there"));
    }
    // Hosts that the file mixes up do not tell which cluster it means.
    let is_named = |(host, facts): &Node<'_>| facts.node.as_ref() == Some(&host.name);
    if nodes.iter().all(is_named) && !is_of_cluster(file, hosts, facts) {
        return Some("it is a node of another cluster; correct its address in the file".into());
    }
    let Some((_, new)) = wanted.get(host.name.as_str()) else {
        let lost = facts.addresses.lost().next().filter(|_| facts.moving.is_none())?;
        return Some(format!(
            "it has lost the address {lost}; give it back to the host, or name the new one as internalAddress"
        ));
    };
    if facts.moving.is_none()
        && facts.addresses.lost().next().is_some()
        && facts.addresses.replaceable_by(*new).len() > 1
    {
        return Some("it has lost several addresses; move each of them there: kubewright node readdress NEW --from OLD".into());
    }
    let has_it = |(other, facts): &&Node<'_>| match wanted.get(other.name.as_str()) {
        Some((_, of_other)) => of_other == new,
        None => facts
            .addresses
            .configured()
            .chain(facts.addresses.default)
            .any(|address| address == *new && facts.moving.is_none()),
    };
    let (other, _) = nodes.iter().filter(|(other, _)| other.name != host.name).find(has_it)?;
    Some(format!("{new} is the address of {}", other.name))
}

/// Fails if the cluster knows a node as another machine.
pub(super) fn require_known_machines(
    file: &ClusterFile,
    hosts: &BTreeMap<String, Dated>,
    nodes: &[KnownNode],
) -> Result<(), FleetError> {
    let stranger = |host: &HostSpec| {
        let facts = &hosts.get(&host.name).filter(|(facts, _)| facts.node.is_some())?.0;
        let node = nodes.iter().find(|node| node.name == host.name && facts.is_other_machine_than(node))?;
        Some(fault(
            host,
            format!(
                "the cluster knows it as another machine, with the machine id {}; correct the address in the file",
                node.machine
            ),
        ))
    };
    let faults: Vec<Fault> = file.hosts.iter().filter_map(stranger).collect();
    if faults.is_empty() { Ok(()) } else { Err(FleetError::Unfit { faults }) }
}

#[cfg(test)]
mod tests;
