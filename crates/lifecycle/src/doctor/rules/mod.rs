//! The rules. Each function finds one kind of fault, and reads nothing but a [`Look`].

mod administration;
mod certificates;
mod cluster;
mod dns;
mod etcd;
mod kubelet;
mod machine;
mod network;
mod nodes;
mod pace;
mod plugins;
mod runtime;
mod services;
mod size;
mod static_pods;
mod volumes;

use super::fault::Fault;
use super::look::Look;

type Rule = fn(&Look<'_>) -> Vec<Fault>;

const RULES: [&[Rule]; 16] = [
    machine::RULES,
    pace::RULES,
    runtime::RULES,
    kubelet::RULES,
    static_pods::RULES,
    certificates::RULES,
    etcd::RULES,
    nodes::RULES,
    network::RULES,
    plugins::RULES,
    dns::RULES,
    cluster::RULES,
    services::RULES,
    volumes::RULES,
    size::RULES,
    administration::RULES,
];

/// Runs all rules. The faults are in no particular order.
pub(super) fn apply(look: &Look<'_>) -> Vec<Fault> {
    RULES.into_iter().flatten().flat_map(|rule| rule(look)).collect()
}
