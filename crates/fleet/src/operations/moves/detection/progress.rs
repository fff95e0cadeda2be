//! Names how far the moves of a cluster are, from the notes and the addresses of its nodes.

use std::collections::{BTreeMap, BTreeSet};

use cluster::api::address_moves::AddressMoves;
use lifecycle::readdress::{Relocation, Stage};

use super::{Node, WantedMoves, is_undisturbed};

/// How far the moves of a cluster are.
pub(super) enum Progress<'a> {
    /// Nothing moves now. These nodes, if any, have to end an earlier move first.
    AtRest(BTreeMap<String, Relocation>),
    /// A new run is needed: the file gives a node another address, or a node has lost its own.
    Beginning,
    /// The run of this name was interrupted. Nodes without a note join it.
    Interrupted(&'a str),
    /// A swap of addresses, in the run of this name, was interrupted after its first node had switched. Every node gets its note before
    /// that. So a node without a note has ended its part, and must not swap back.
    HalfSwapped(&'a str),
}

/// Whether the network changes after the nodes or before them.
pub(super) enum Timing {
    /// All nodes still have their addresses. A new endpoint is a later step of the plan.
    Planned,
    /// A node has lost its address, or nodes have begun to move in separate runs. The endpoint has to move with the nodes.
    AfterTheFact,
}

/// The runs in which a node has yet to move.
pub(super) struct OpenRuns<'a> {
    names: BTreeSet<&'a str>,
    /// The moves in all notes of these runs.
    pub(super) moves: AddressMoves,
}

impl<'a> OpenRuns<'a> {
    pub(super) fn of(nodes: &[Node<'a>]) -> Self {
        let unfinished = notes(nodes).filter(|(_, stage)| *stage != Stage::Moved);
        let names: BTreeSet<&str> = unfinished.map(|(own, _)| own.run.as_str()).collect();
        let of_runs = notes(nodes).filter(|(own, _)| names.contains(own.run.as_str()));
        let moves = of_runs.flat_map(|(own, _)| own.moves.pairs()).collect();
        Self { names, moves }
    }

    pub(super) fn include(&self, relocation: &Relocation) -> bool {
        self.names.contains(relocation.run.as_str())
    }
}

impl<'a> Progress<'a> {
    pub(super) fn of(nodes: &[Node<'_>], open: &OpenRuns<'a>, wanted: &WantedMoves<'_>) -> Self {
        let has_switched = |(own, stage): &(Relocation, Stage)| open.include(own) && *stage != Stage::Begun;
        match open.names.first() {
            Some(run) if open.moves.reuses_address() && notes(nodes).any(has_switched) => {
                Self::HalfSwapped(run)
            }
            Some(run) => Self::Interrupted(run),
            None => Self::without_open_run(nodes, wanted),
        }
    }

    fn without_open_run(nodes: &[Node<'_>], wanted: &WantedMoves<'_>) -> Self {
        let mut disturbed = nodes.iter().filter(|(_, facts)| !is_undisturbed(facts));
        let ending = ending_relocations(nodes);
        let begins = if wanted.is_empty() {
            // The cluster works without a worker that has lost its address.
            disturbed.any(|(_, facts)| facts.is_control_plane)
        } else {
            // An earlier move ends first, unless a node is down and cannot wait.
            ending.is_empty() || disturbed.next().is_some()
        };
        if begins { Self::Beginning } else { Self::AtRest(ending) }
    }
}

impl Timing {
    pub(super) fn of(nodes: &[Node<'_>], open: &OpenRuns<'_>) -> Self {
        let has_lost_address = |(_, facts): &Node<'_>| facts.addresses.lost().next().is_some();
        if open.names.len() > 1 || nodes.iter().any(has_lost_address) {
            Self::AfterTheFact
        } else {
            Self::Planned
        }
    }
}

fn notes<'a>(nodes: &[Node<'a>]) -> impl Iterator<Item = &'a (Relocation, Stage)> {
    nodes.iter().filter_map(|(_, facts)| facts.moving.as_ref())
}

/// The moves that only have to end, if no run is open. They do so by themselves, because their former addresses may be those of other
/// nodes by now.
fn ending_relocations(nodes: &[Node<'_>]) -> BTreeMap<String, Relocation> {
    let moved = nodes.iter().filter_map(|(host, facts)| {
        let (own, _) = facts.moving.as_ref()?;
        facts.addresses.lost().next().is_none().then_some((host, facts, own))
    });
    let (mut ending, keeping): (Vec<_>, Vec<_>) =
        moved.partition(|(_, facts, own)| !own.keeps_former_address(&facts.addresses.of_host));
    // A worker need not wait until its former address is gone, and only a control-plane node can trust its new one.
    let runs: BTreeSet<&String> =
        ending.iter().filter(|(_, facts, _)| facts.is_control_plane).map(|(_, _, own)| &own.run).collect();
    ending.extend(
        keeping.into_iter().filter(|(_, facts, own)| !facts.is_control_plane && runs.contains(&own.run)),
    );
    ending.into_iter().map(|(host, _, own)| (host.name.clone(), own.clone())).collect()
}
