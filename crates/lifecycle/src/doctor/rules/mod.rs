//! The rules. Each function finds one kind of fault, and reads nothing but a [`Look`].

mod addresses;
mod administration;
mod age;
mod backups;
mod certificates;
mod cluster;
mod configuration;
mod controllers;
mod dns;
mod etcd;
pub(super) mod files;
mod function;
mod http_proxy;
mod kubeconfigs;
mod kubelet;
mod machine;
mod network;
mod nodes;
mod pace;
mod planned_stops;
mod plugins;
mod proxy_versions;
mod registration;
mod runtime;
mod services;
mod size;
mod static_pods;
mod units;
mod volumes;
mod windows;
mod windows_host;

pub(super) use self::pace::overloaded;
use super::fault::Fault;
use super::look::Look;

pub(super) type Rule = fn(&Look<'_>) -> Vec<Fault>;

/// The rules for one kind of machine, by family.
pub(super) type Rules = [&'static [Rule]];

/// The rules on a machine with Linux.
pub(super) const LINUX: &Rules = &[
    machine::RULES,
    pace::RULES,
    runtime::RULES,
    http_proxy::RULES,
    files::RULES,
    kubelet::RULES,
    addresses::RULES,
    registration::RULES,
    static_pods::RULES,
    controllers::RULES,
    configuration::RULES,
    certificates::RULES,
    kubeconfigs::RULES,
    etcd::RULES,
    nodes::RULES,
    windows::RULES,
    network::RULES,
    proxy_versions::RULES,
    plugins::RULES,
    dns::RULES,
    cluster::RULES,
    services::RULES,
    volumes::RULES,
    size::RULES,
    administration::RULES,
    units::RULES,
    planned_stops::RULES,
    backups::RULES,
    age::RULES,
    function::RULES,
];

/// The rules on a machine with Windows: its own, and those that read no file or service of Linux.
pub(super) const WINDOWS: &Rules = &[
    windows_host::RULES,
    registration::RULES,
    nodes::RULES,
    windows::RULES,
    cluster::RULES,
    administration::RULES,
    age::RULES,
];

/// Runs rules. The faults are in no particular order.
pub(super) fn apply(rules: &Rules, look: &Look<'_>) -> Vec<Fault> {
    rules.iter().copied().flatten().flat_map(|rule| rule(look)).collect()
}
