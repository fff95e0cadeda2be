//! Network checks: firewalls, ports, adapters and routes.

use std::net::IpAddr;
use std::path::Path;

use cluster::api::defaults::SERVICE_SUBNET;
use cluster::api::ip::Subnet;
use host::facts::{Interface, NetworkFacts, Route};
use host::{HostError, Observe, service};
use kubeadm::network::choose_range;
use kubeadm::observed::this_node::has_control_plane;
use kubeadm::preflight::prepare_command::prepare_command;
use kubeadm::preflight::{Check, OTHER_NETWORKS, checks, opened_ufw};

use super::{CheckResult, Fact, HostReadiness, Look, Remark};
use kubeadm::observed::node_address::chosen_address;

/// This file says whether ufw is enabled. Its service is active either way.
const UFW: &str = "/etc/ufw/ufw.conf";

/// The name of the fact that covers the node's address.
pub(crate) const ADAPTERS: &str = "network-adapters";

/// The interfaces that Calico and Flannel create. NetworkManager may delete their routes.
pub(crate) const OF_PODS: [&str; 7] =
    ["cali*", "tunl*", "vxlan.calico", "vxlan-v6.calico", "wireguard.cali", "wg-v6.cali", "flannel*"];
/// The other interfaces that have an address of Pods or Services.
const OF_OTHER_ADD_ONS: [&str; 3] = ["cilium_*", "kube-ipvs0", "nodelocaldns"];

pub(super) fn facts(look: &Look<'_>) -> Result<Vec<Fact>, HostError> {
    Ok(vec![iptables(look)?, firewalls(look)?, taken_ports(look), adapters(look)?])
}

/// Reports the iptables backend. `iptables` is a symlink to the legacy or the nft program.
fn iptables(look: &Look<'_>) -> Result<Fact, HostError> {
    let program = look.host.find_program("iptables");
    let program = program.map(|path| look.host.canonical(&path)).transpose()?.flatten();
    let name = program.as_ref().and_then(|path| path.file_name()).map(|name| name.to_string_lossy());
    let (found, remark) = match name {
        None => {
            let message = "CNI plugins that map ports or masquerade Pods need iptables";
            let help = "install the package iptables";
            (CheckResult::Text("none".into()), Some(Remark::new(HostReadiness::Note, message).fixed_by(help)))
        }
        Some(name) if name.contains("legacy") => (CheckResult::Text("legacy".into()), None),
        Some(name) if name.contains("nft") => (CheckResult::Text("nft".into()), None),
        // Before iptables 1.8, only the legacy backend existed.
        Some(_) => (CheckResult::Text("legacy".into()), None),
    };
    Ok(Fact::new("iptables", found).with(remark))
}

fn firewalls(look: &Look<'_>) -> Result<Fact, HostError> {
    let mut active = Vec::new();
    let ports = checks::reached_ports(look.is_worker);
    let pods = pod_ranges(look)?;
    let ranges: Vec<String> =
        pods.split(',').chain([SERVICE_SUBNET]).filter(|it| !it.is_empty()).map(str::to_owned).collect();
    let mut remarks = Vec::new();
    if service::is_active(look.host, "firewalld").unwrap_or(false) {
        active.push("firewalld");
        remarks = look.find(&[Check::Firewalld { ports: ports.clone(), ranges: ranges.clone() }]);
    }
    if is_ufw_on(look.host)? {
        active.push("ufw");
        let list = ports.iter().map(i32::to_string).collect::<Vec<_>>().join(", ");
        let message = format!(
            "ufw is active; other nodes must reach the ports {list}, and Pods each other; {OTHER_NETWORKS}"
        );
        remarks.push(Remark::new(HostReadiness::Note, message).fixed_by(opened_ufw(&ports, &ranges)));
    }
    Ok(Fact::new("firewalls", CheckResult::texts(active)).with(remarks))
}

/// Returns the Pod address ranges: the cluster's, or those that `init` would choose.
fn pod_ranges(look: &Look<'_>) -> Result<String, HostError> {
    if look.is_node && !has_control_plane(look.host) {
        // Only control-plane nodes know the ranges, so a worker node prints a placeholder.
        Ok("POD_RANGE".into())
    } else {
        choose_range(look.host, SERVICE_SUBNET)
    }
}

fn is_ufw_on(host: &dyn Observe) -> Result<bool, HostError> {
    let settings = host.read(Path::new(UFW))?.unwrap_or_default();
    let settings = String::from_utf8_lossy(&settings).to_lowercase();
    Ok(settings.lines().any(|line| line.trim() == "enabled=yes"))
}

pub(super) fn taken_ports(look: &Look<'_>) -> Fact {
    let mut fact = Fact::new("ports-in-use", CheckResult::List(Vec::new()));
    let mut taken = Vec::new();
    for port in checks::ports(look.is_worker) {
        let remarks = look.find(&[Check::PortFree { port, address: String::new() }]);
        taken.extend((!remarks.is_empty()).then_some(port));
        fact = fact.with(remarks);
    }
    Fact { found: CheckResult::texts(taken), ..fact }
}

/// Lists the adapters that can reach other nodes. Unless it is given an address, Kubernetes uses the adapter with the
/// default route.
fn adapters(look: &Look<'_>) -> Result<Fact, HostError> {
    let network = look.host.network()?;
    let mut adapters = Vec::new();
    for interface in &network.interfaces {
        // Bridges are skipped as internal to this machine.
        let bridge = Path::new("/sys/class/net").join(&interface.name).join("bridge");
        let is_outward = interface.up && !interface.loopback && !is_of_cluster(&interface.name);
        if is_outward && look.host.info(&bridge)?.is_none() {
            adapters.extend(address(interface).map(|address| (interface.name.as_str(), address)));
        }
    }
    let found = CheckResult::texts(adapters.iter().map(|(name, address)| format!("{name} {address}")));
    Ok(Fact::new(ADAPTERS, found).with(judge_adapters(&network, &adapters, &prepare_command(look.host))))
}

/// Whether the Pod network or another add-on has created this interface.
pub(super) fn is_of_cluster(name: &str) -> bool {
    let mut patterns = OF_PODS.iter().chain(&OF_OTHER_ADD_ONS);
    patterns
        .any(|pattern| pattern.strip_suffix('*').map_or(name == *pattern, |start| name.starts_with(start)))
}

pub(super) fn judge_adapters(
    network: &NetworkFacts,
    adapters: &[(&str, IpAddr)],
    prepare_command: &str,
) -> Option<Remark> {
    let has =
        |interface: &Interface, wanted| interface.addresses.iter().any(|(address, _)| *address == wanted);
    let chosen = chosen_address(network);
    let chosen =
        chosen.and_then(|address| Some((address, network.interfaces.iter().find(|it| has(it, address))?)));
    let Some((used, Interface { name: adapter, .. })) = chosen else {
        let Some((name, address)) = adapters.first() else {
            let remark = Remark::new(HostReadiness::Fix, "no network adapter has an address");
            return Some(remark.fixed_by("configure the network first"));
        };
        let message =
            "no adapter with an address has the default route, so the address of the node is not known";
        return Some(Remark::new(HostReadiness::Note, message).fixed_by(format!(
            "add a route for Services, {prepare_command} --route {name}, and name the address on control-plane \
             nodes: --apiserver-advertise-address {address}"
        )));
    };
    if used.is_ipv6() {
        return Some(judge_ipv6(network, used));
    }
    // A route for Services through another adapter already exists.
    if network.routes.iter().flatten().any(|route| route.interface != *adapter && has_services(route)) {
        return None;
    }
    let (name, address) = adapters.iter().find(|(name, _)| *name != adapter)?;
    Some(
        Remark::new(
            HostReadiness::Note,
            format!("of several network adapters, Kubernetes uses {adapter}, which has the default route"),
        )
        .fixed_by(format!(
            "if other nodes are reached by {name}: {prepare_command} --route {name}, then init or join with \
                 --apiserver-advertise-address {address} on control-plane nodes"
        )),
    )
}

/// Explains the options when the node's address is IPv6. The API server rejects an IPv6 address together with an IPv4
/// Service range, which is the default.
fn judge_ipv6(network: &NetworkFacts, used: IpAddr) -> Remark {
    let addresses = network.interfaces.iter().filter(|it| it.up && !it.loopback).flat_map(|it| &it.addresses);
    let mut others =
        addresses.map(|(address, _)| *address).filter(|address| address.is_ipv4() && is_global(address));
    let message = format!("Kubernetes uses the IPv6 address {used}, because IPv4 has no default route");
    let (remedy, flags) = match others.next() {
        Some(other) => (
            "for a cluster with IPv4, add a default route, or name the address",
            format!("--apiserver-advertise-address {other}"),
        ),
        None => (
            "give the cluster ranges of IPv6",
            "--service-cidr fd00:10:96::/112 --pod-network-cidr fd00:10:244::/56".to_owned(),
        ),
    };
    Remark::new(HostReadiness::Note, message)
        .fixed_by(format!("{remedy}: kubewright init {flags}"))
        .settled_by(flags)
}

fn has_services(route: &Route) -> bool {
    Subnet::parse(SERVICE_SUBNET)
        .is_some_and(|services| route.destination == (services.address, services.prefix))
}

fn address(interface: &Interface) -> Option<IpAddr> {
    interface.addresses.iter().map(|(address, _)| *address).find(is_global)
}

fn is_global(address: &IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => !address.is_link_local(),
        IpAddr::V6(address) => !address.is_unicast_link_local(),
    }
}
