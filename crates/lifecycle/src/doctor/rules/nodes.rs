//! Rules for nodes, as the API server sees them.

use std::collections::BTreeMap;

use cluster::api::version::KubernetesVersion;
use host::{Code, ShellWord};
use jiff::{SignedDuration, Timestamp};
use kubeadm::network::Kubelet;

use super::static_pods::read_log;
use super::{Rule, windows};
use crate::doctor::advice::{Step, StepPlace};
use crate::doctor::fault::Fault;
use crate::doctor::look::Look;
use crate::doctor::own_node::OwnNode;
use crate::doctor::part::Part;
use crate::status::{Component, Node};

pub(super) const RULES: &[Rule] = &[
    states,
    components,
    pressures,
    cordons,
    versions,
    shared_addresses,
    answered_here,
    unreachable,
    uninitialized,
];

/// A kubelet may be this many minor versions older than the API server.
pub(super) const SKEW: u64 = 3;
/// A component may take this long to start.
const BEGINNING: SignedDuration = SignedDuration::from_mins(3);

pub(super) fn nodes<'a>(look: &'a Look<'_>) -> &'a [Node] {
    look.status.cluster.as_ref().map(|view| view.nodes.as_slice()).unwrap_or_default()
}

/// Like [`nodes`]. A worker that cannot list them still knows its own.
fn visible<'a>(look: &'a Look<'_>) -> &'a [Node] {
    match (&look.status.cluster, look.own_node.as_ref().and_then(OwnNode::node)) {
        (Err(_), Some(own)) => std::slice::from_ref(own),
        _ => nodes(look),
    }
}

/// ` for 50 h`
fn lasting(since: Option<Timestamp>, now: Timestamp) -> String {
    let passed = since.map_or(SignedDuration::ZERO, |since| now.duration_since(since));
    if passed.as_hours() > 0 { format!(" for {} h", passed.as_hours()) } else { String::new() }
}

/// Only a node itself shows why it fails.
fn diagnose(node: &str) -> Step {
    Step::inspection("find the cause", "kubewright doctor").on(StepPlace::Node(node.into()))
}

fn describe(look: &Look<'_>, node: &str) -> Step {
    let step =
        Step::inspection("see what it reports", format!("kubectl describe node {}", ShellWord::new(node)));
    if look.status.cluster.is_ok() { step } else { step.on(StepPlace::ControlPlane) }
}

fn states(look: &Look<'_>) -> Vec<Fault> {
    let fault = |node: &Node| {
        let name = &node.name;
        let lasting = lasting(node.since, look.now);
        let is_own = look.own_node.is_some() && look.node.as_ref() == Some(name);
        let fault = match &node.state {
            Kubelet::Ready => return None,
            Kubelet::NotReady(_) if windows::is_starting(look, node) => return None,
            // The rule for this node's registration knows more.
            Kubelet::Lost if is_own => return None,
            Kubelet::Lost => {
                let message = format!("node {name} has not reported{lasting}");
                Fault::effect(Part::Node, Code("doctor.node-lost"), message)
                    .advise(diagnose(name))
                    .decide("if its machine is off, start it")
                    .advise(
                        Step::alternative("or, if it is gone for good, remove it")
                            .running(format!("kubewright node remove {}", ShellWord::new(name)))
                            .on(StepPlace::ControlPlane),
                    )
            }
            Kubelet::NotReady(reason) => {
                let message = format!("node {name} is not ready{lasting}");
                Fault::effect(Part::Node, Code("doctor.node-not-ready"), message)
                    .seen(reason)
                    .advise(if is_own {
                        Step::decision("correct what the kubelet reports")
                    } else {
                        diagnose(name)
                    })
                    .advise(describe(look, name))
            }
        };
        Some(fault.on(name))
    };
    visible(look).iter().filter_map(fault).collect()
}

/// Control-plane components whose Pods are not ready.
fn components(look: &Look<'_>) -> Vec<Fault> {
    let all = look.status.cluster.as_ref().map(|view| view.components.as_slice()).unwrap_or_default();
    let fault = |component: &Component| {
        let Component { name, node, restarts, .. } = component;
        let is_new = component.since.is_some_and(|since| look.now.duration_since(since) < BEGINNING);
        let (code, is_own) = (Code("doctor.component-failing"), look.node.as_ref() == Some(node));
        // This node's components were asked directly. Their Pods matter only if they stay unready for a reason that was not found.
        if is_own
            && (is_new
                || look.components.iter().any(|it| it.component.name() == name && it.complaint.is_some()))
        {
            return None;
        }
        // Allow one restart: a new etcd member may start before the others know it.
        if is_new && *restarts <= 1 {
            return Some(Fault::note(Part::Node, code, format!("{name} on {node} is starting")).on(node));
        }
        let message = format!("{name} on {node} is not ready, after {restarts} restarts");
        let step = if is_own { read_log(name) } else { diagnose(node) };
        Some(Fault::effect(Part::Node, code, message).on(node).advise(step))
    };
    all.iter().filter(|component| !component.is_ready).filter_map(fault).collect()
}

fn pressures(look: &Look<'_>) -> Vec<Fault> {
    let fault = |node: &Node, pressure: &str| {
        let message = format!("node {}: {pressure}, so it gets no new Pods", node.name);
        Fault::cause(Part::Node, Code("doctor.node-pressure"), message)
            .on(&node.name)
            .advise(describe(look, &node.name))
            .decide("free that resource on the node")
    };
    visible(look).iter().flat_map(|node| node.pressures.iter().map(move |it| fault(node, it))).collect()
}

fn cordons(look: &Look<'_>) -> Vec<Fault> {
    let cordoned = nodes(look).iter().filter(|node| node.is_cordoned);
    let fault = |node: &Node| {
        let name = &node.name;
        let message = format!("node {name} is cordoned, so it gets no new Pods");
        let fault = Fault::note(Part::Node, Code("doctor.node-cordoned"), message).on(name);
        if node.is_in_maintenance {
            let finish = "Kubewright has cordoned it, and uncordons it when that command ends. If it has failed, find out why";
            return fault.advise(
                Step::decision(finish).running("kubewright doctor").on(StepPlace::Node(name.clone())),
            );
        }
        fault.advise(
            Step::decision("when its maintenance is over, uncordon it")
                .running(format!("kubectl uncordon {}", ShellWord::new(name))),
        )
    };
    cordoned.map(fault).collect()
}

fn versions(look: &Look<'_>) -> Vec<Fault> {
    let Ok(view) = &look.status.cluster else { return Vec::new() };
    let Ok(server) = view.version.parse::<KubernetesVersion>() else { return Vec::new() };
    let code = Code("doctor.kubelet-version");
    let fault = |node: &Node| {
        let kubelet = node.version.parse::<KubernetesVersion>().ok()?;
        let is =
            format!("the kubelet of node {} is {}, the API server {}", node.name, node.version, view.version);
        let there = || {
            if look.node.as_ref() == Some(&node.name) {
                StepPlace::Here
            } else {
                StepPlace::Node(node.name.clone())
            }
        };
        let upgrade = || {
            let update = Step::repair("then update its configuration", "kubewright upgrade node");
            [Step::decision(format!("install the kubelet {}", view.version)), update]
                .map(|step| step.on(there()))
        };
        let fault = match (kubelet.minor, server.minor) {
            (kubelet, server) if kubelet > server => {
                Fault::cause(Part::Node, code, format!("{is}: kubelets must not be newer"))
                    .advise(Step::decision(format!("install the kubelet {} again", view.version)).on(there()))
                    .advise(Step::repair("then restart it", "systemctl restart kubelet").on(there()))
                    .advise(
                        Step::alternative("or see how to upgrade the control plane")
                            .running("kubewright upgrade plan")
                            .on(StepPlace::ControlPlane),
                    )
            }
            (kubelet, server) if kubelet + SKEW < server => {
                Fault::cause(Part::Node, code, format!("{is}: it is too old to be supported"))
                    .advise_all(upgrade())
            }
            (kubelet, server) if kubelet < server => Fault::note(Part::Node, code, is).advise_all(upgrade()),
            _ => return None,
        };
        Some(fault.on(&node.name))
    };
    view.nodes.iter().filter_map(fault).collect()
}

/// Nodes with the same address. This happens with virtual machines whose first network adapter is the same everywhere.
fn shared_addresses(look: &Look<'_>) -> Vec<Fault> {
    let mut holders: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for node in nodes(look) {
        node.addresses.iter().for_each(|address| holders.entry(address).or_default().push(&node.name));
    }
    let shared = holders.into_iter().filter(|(_, names)| names.len() > 1);
    let fault = |(address, names): (&str, Vec<&str>)| {
        let message = format!("nodes {} have the same address {address}", names.join(", "));
        Fault::cause(Part::PodNetwork, Code("doctor.address-shared"), message).decide(format!(
            "on each of them, name an address that the others reach: add --node-ip=ADDRESS to KUBELET_EXTRA_ARGS in \
             /etc/default/kubelet, then: systemctl restart kubelet{}",
            node_ip_on_windows(look, &names)
        ))
    };
    shared.map(fault).collect()
}

/// Another node has published an address that this machine has too, so this node's API server reaches its own kubelet instead.
fn answered_here(look: &Look<'_>) -> Vec<Fault> {
    let own = nodes(look).iter().find(|node| Some(&node.name) == look.node.as_ref());
    let Some(own) = own.filter(|_| look.status.has_control_plane) else { return Vec::new() };
    let Some(network) = look.observed("the addresses of this machine", look.host.network()) else {
        return Vec::new();
    };
    let local = network.interfaces.iter().filter(|it| it.up).flat_map(|it| &it.addresses);
    let local: Vec<String> = local.map(|(address, _)| address.to_string()).collect();
    let fault = |node: &Node| {
        let address =
            node.addresses.first().filter(|it| local.contains(it) && !own.addresses.contains(it))?;
        let message = format!(
            "node {} has the address {address}, at which the kubelet of {} responds, so `kubectl logs` fails there",
            node.name, own.name
        );
        Some(Fault::cause(Part::Node, Code("doctor.address-shared"), message).on(&node.name).decide(format!(
            "on {}, name an address that the others reach: add --node-ip=ADDRESS to KUBELET_EXTRA_ARGS in /etc/default/kubelet, \
             then: systemctl restart kubelet{}",
            node.name,
            node_ip_on_windows(look, &[node.name.as_str()])
        )))
    };
    nodes(look).iter().filter(|node| node.state == Kubelet::Ready).filter_map(fault).collect()
}

/// How to set a node's address on Windows, if one of these nodes runs it.
fn node_ip_on_windows(look: &Look<'_>, names: &[&str]) -> &'static str {
    if nodes(look).iter().any(|node| node.is_windows && names.contains(&node.name.as_str())) {
        r". On Windows, add the flag to C:\var\lib\kubelet\kubeadm-flags.env instead, and run there: kubewright doctor"
    } else {
        ""
    }
}

/// Unreachable kubelets. The API server calls them for `kubectl logs` and `kubectl exec`.
fn unreachable(look: &Look<'_>) -> Vec<Fault> {
    let unreachable = look.objects.iter().flat_map(|objects| &objects.unreachable);
    let fault = |(name, address): &(String, String)| {
        let message =
            format!("the kubelet of node {name} is unreachable at {address}, so `kubectl logs` fails there");
        Fault::effect(Part::Node, Code("doctor.node-unreachable"), message).on(name).decide(format!(
            "if that node was just reset or switched off, wait a minute. Otherwise let the firewall pass port 10250; or, if others do not reach this address, add --node-ip=ADDRESS to KUBELET_EXTRA_ARGS \
             on that node{}",
            node_ip_on_windows(look, &[name.as_str()])
        ))
    };
    unreachable.map(fault).collect()
}

fn uninitialized(look: &Look<'_>) -> Vec<Fault> {
    let fault = |Node { name, .. }: &Node| {
        let message = format!("node {name} waits for a cloud controller manager");
        Fault::cause(Part::Node, Code("doctor.node-uninitialized"), message).on(name).decide(
            "install the cloud controller manager of your provider, or remove --cloud-provider=external from the kubelet",
        )
    };
    visible(look).iter().filter(|node| node.is_uninitialized).map(fault).collect()
}
