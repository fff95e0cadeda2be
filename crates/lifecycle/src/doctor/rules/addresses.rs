//! Rules for the addresses of this machine.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use cluster::artifacts::static_pod::Component;
use host::Code;
use host::facts::NetworkFacts;
use kubeadm::config::load::own_addresses;
use kubeadm::observed::kubelet_settings::KubeletSettings;
use kubeadm::observed::node_address::{chosen_address, kubelet_addresses};

use super::Rule;
use super::static_pods::{cause, on, places};
use crate::doctor::advice::{Step, StepPlace};
use crate::doctor::fault::Fault;
use crate::doctor::look::Look;
use crate::doctor::part::Part;
use crate::readdress::HOSTS_FILE;

pub(super) const RULES: &[Rule] = &[twin, lost_address];

const ADDRESS_LOST: Code = Code("doctor.address-lost");

/// Another machine runs as this node. Only a person knows which of the two is the copy.
fn twin(look: &Look<'_>) -> Vec<Fault> {
    let Some(name) = &look.node else { return Vec::new() };
    let Some(address) = look.whereabouts.twin else {
        // An API server that does not respond has a fault of its own.
        if let Some(reason) = look.whereabouts.failure.as_ref().filter(|_| look.endpoint_complaint.is_none())
        {
            look.failed.add("whether the cluster has this node at its address", reason);
        }
        return Vec::new();
    };
    let message =
        format!("another machine runs as node {name}, at {address}: one of the two is a clone of the other");
    let stop = Step::decision("stop the kubelet, so that the two do not run the same Pods")
        .running("systemctl disable --now kubelet");
    let reset =
        Step::decision("then disconnect it from the network, and reset it").running("kubewright reset");
    let join =
        Step::decision("to make it a node, give it a host name and a machine ID of its own, and join it");
    let check = Step::inspection(
        "then see whether the clone has left its address in the cluster",
        "kubewright doctor",
    );
    vec![
        on(look, Fault::cause(Part::Kubelet, Code("doctor.node-copied"), message))
            .seen("the kubelet there has the key or the name of this node in its certificate")
            .advise_all([stop, reset, join].map(|step| step.on(StepPlace::Other("the copy"))))
            .advise(check.on(StepPlace::Other("the original"))),
    ]
}

/// The control plane and the kubelet keep using their old address when the machine gets a new one.
fn lost_address(look: &Look<'_>) -> Vec<Fault> {
    if look.whereabouts.twin.is_some() {
        return Vec::new();
    }
    let Some(network) = look.observed("the addresses of this machine", look.host.network()) else {
        return Vec::new();
    };
    let own = own_addresses(&network);
    let is_lost =
        |it: &IpAddr| !own.is_empty() && !it.is_loopback() && !it.is_unspecified() && !own.contains(it);
    let told = [(Component::Etcd, "listen-client-urls"), (Component::KubeApiServer, "advertise-address")];
    // Report one fault for each address, however many components use it.
    let mut users: BTreeMap<IpAddr, Vec<Component>> = BTreeMap::new();
    for (component, argument) in told {
        // Check only failing components: behind NAT, a component works with an address that no interface has.
        let is_failing = look.component(component).is_some_and(|view| view.complaint.is_some());
        let Some(value) = look.argument(component, argument).filter(|_| is_failing) else {
            continue;
        };
        let hosts: Vec<&str> =
            if value.contains("://") { places(value).map(|(host, _)| host).collect() } else { vec![value] };
        let addresses = hosts.iter().filter_map(|host| host.parse::<IpAddr>().ok());
        for lost in addresses.filter(is_lost) {
            users.entry(lost).or_default().push(component);
        }
    }
    let advise = |fault: Fault, lost: IpAddr| {
        let restore = format!("give it the address {lost} again, and reserve it for this machine");
        let hosts = look.text(HOSTS_FILE).unwrap_or_default();
        let first = if hosts.split_whitespace().any(|word| word.parse::<IpAddr>() == Ok(lost)) {
            format!("replace {lost} in {HOSTS_FILE} of each node, and then ")
        } else {
            String::new()
        };
        let step = Step::alternative(format!("or {first}move the node to an address that it has"));
        fault.seen(present(&own)).decide(restore).advise(readdress(step, &network, lost))
    };
    let fault = |(lost, components): (IpAddr, Vec<Component>)| {
        let names = components.iter().map(|component| component.name()).collect::<Vec<_>>().join(" and ");
        let message =
            format!("this machine has lost the address {lost}, which its control plane uses: {names}");
        let first = components.first().copied()?;
        Some(advise(cause(look, first, ADDRESS_LOST, message), lost))
    };
    let of_kubelet = KubeletSettings::observe(look.host).node_ip.unwrap_or_default();
    let mut of_kubelet = of_kubelet.split(',').filter_map(|address| address.parse::<IpAddr>().ok());
    let of_kubelet = of_kubelet
        .find(|address| look.node.is_some() && is_lost(address) && !users.contains_key(address))
        .map(|lost| {
            let message =
                format!("this machine has lost the address {lost}, which its kubelet has as --node-ip");
            advise(on(look, Fault::cause(Part::Kubelet, ADDRESS_LOST, message)), lost)
        });
    let found: Vec<Fault> = users.into_iter().filter_map(fault).chain(of_kubelet).collect();
    if found.is_empty() { Vec::from_iter(lost_by_flannel(look, &network)) } else { found }
}

/// A kubelet without `--node-ip` follows its host to a new address, but Flannel keeps the one with which it has started.
fn lost_by_flannel(look: &Look<'_>, network: &NetworkFacts) -> Option<Fault> {
    let lost = look.whereabouts.lost_by_flannel?;
    let message = format!(
        "this machine does not have the address {lost}, to which Flannel sends the packets for its Pods"
    );
    let fault = on(look, Fault::cause(Part::PodNetwork, ADDRESS_LOST, message))
        .seen(present(&own_addresses(network)));
    // The files of such a node have an address that is still right, so there is nothing to move.
    if look.status.has_control_plane || !kubelet_addresses(look.host).is_empty() {
        return Some(
            fault
                .decide("delete Flannel's Pod on this node, so that its successor finds the present address"),
        );
    }
    let step = readdress(
        Step::decision("unless this machine is a clone of the node, move the node to its address"),
        network,
        lost,
    );
    Some(fault.advise(step))
}

fn present(own: &[IpAddr]) -> String {
    let distinct: BTreeSet<String> = own.iter().map(ToString::to_string).collect();
    format!("it has {}", Vec::from_iter(distinct).join(", "))
}

/// Gives a step the command that moves this node away from a lost address.
fn readdress(step: Step, network: &NetworkFacts, lost: IpAddr) -> Step {
    let new = chosen_address(network).filter(|new| new.is_ipv6() == lost.is_ipv6());
    let new = new.map_or("ADDRESS".to_owned(), |new| new.to_string());
    step.running(format!("kubewright node readdress {new}")).with_placeholders(&["ADDRESS"])
}
