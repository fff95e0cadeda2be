//! `network status`: the network of a cluster, node by node.

use host::Code;
use kubeadm::network::{AgentPod, Kubelet, NetworkReport, NodeStatus, Traffic, status};

use super::{Command, Failure, kubeconfig, left_out, wait};
use crate::cli::names;
use crate::commands::format::format;
use crate::render;
use crate::render::document::Document;
use crate::render::table;

/// More nodes are only counted.
const NODES_NAMED: usize = 6;

/// Prints the network's status, and fails if the network does not work.
pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    let format = format(command)?;
    let patience = command.invocation.flags.duration(names::WAIT).or_zero();
    let found = wait(status(command.context, &kubeconfig(command), patience))?;
    let report = found.map_err(|e| Failure::of(&e))?;
    let rendered = format.render(&[document(&report)]).map_err(|e| Failure::of(&e))?;
    render::print(&rendered.unwrap_or_else(|| text(&report)));
    let Some(obstacle) = report.obstacle() else { return Ok(()) };
    let help = match report.status.plugin {
        None if !report.traffic.reached.is_empty() => {
            "a plugin without a DaemonSet is not recognized; test it: kubewright doctor --with-pod"
        }
        None => "install one: kubewright network apply flannel",
        Some(_) if report.status.obstacle().is_none() => {
            "a firewall may block the tunnel; see: kubewright doctor"
        }
        Some(_) if report.status.awaiting_cloud().as_ref() == Some(&obstacle) => {
            "install the cloud controller manager of your provider, or read its log"
        }
        Some(_) => "wait until it works: kubewright network status --wait 5m",
    };
    let message = if report.status.plugin.is_none() && !report.traffic.reached.is_empty() {
        "packets get through the Pod network, but no DaemonSet of a network plugin was found".to_owned()
    } else {
        format!("the Pod network is not ready: {obstacle}")
    };
    Err(Failure::plain(Code("network.not-ready"), message, Some(help.into())))
}

fn text(report: &NetworkReport) -> String {
    let NetworkReport { status: found, range, for_windows, traffic } = report;
    let mut rows = match &found.plugin {
        None => "NETWORK\tnone\n".to_owned(),
        Some(plugin) => {
            let version = plugin.version.as_deref().unwrap_or("of unknown version");
            format!(
                "NETWORK\t{} {version}\nDAEMONSET\t{}, {} of {} Pods available\n",
                plugin.title, plugin.daemon_set, plugin.available, plugin.wanted
            )
        }
    };
    for part in for_windows {
        rows.push_str(&format!(
            "WINDOWS\t{}, {} of {} Pods available, {} up to date\n",
            part.daemon_set, part.available, part.wanted, part.updated
        ));
    }
    rows.push_str(&format!("POD RANGE\t{}\n", if range.is_empty() { "none" } else { range.as_str() }));
    if let Some(dns) = &found.dns {
        rows.push_str(&format!("COREDNS\t{} of {} Pods ready\n", dns.ready, dns.wanted));
    }
    rows.push_str(&format!("TRAFFIC\t{}\n", table::cell(&traffic_in_words(traffic))));
    let mut nodes = String::from("NODE\tARCHITECTURE\tREADY\tNETWORK\n");
    for node in &found.nodes {
        let NodeStatus { name, architecture, .. } = node;
        let agent = table::cell(&agent(node));
        nodes.push_str(&format!("{name}\t{architecture}\t{}\t{agent}\n", kubelet(node)));
    }
    format!("{}\n{}", table::align(&rows), table::align(&nodes))
}

fn traffic_in_words(Traffic { from, reached, blocked, untested }: &Traffic) -> String {
    let Some(from) = from else { return "not tested, because this machine is not a ready node".into() };
    let parts = [("reaches", reached), ("does not reach", blocked), ("has not tested", untested)];
    let in_words = |(verb, nodes): &(&str, &Vec<String>)| match nodes.len() {
        0 => None,
        1..=NODES_NAMED => Some(format!("{verb} {}", nodes.join(", "))),
        count => Some(format!("{verb} {count} nodes")),
    };
    let parts: Vec<String> = parts.iter().filter_map(in_words).collect();
    if parts.is_empty() {
        "not tested, because no other node is ready".into()
    } else {
        format!("{from} {}", parts.join("; "))
    }
}

fn kubelet(node: &NodeStatus) -> &'static str {
    match node.kubelet {
        Kubelet::Ready => "yes",
        Kubelet::NotReady(_) => "no",
        Kubelet::Lost => "unknown",
    }
}

fn agent(node: &NodeStatus) -> String {
    match &node.agent {
        AgentPod::Ready => "ready".to_owned(),
        AgentPod::NotReady(reason) => format!("not ready: {reason}"),
        AgentPod::Missing => "missing".to_owned(),
        AgentPod::OtherArchitecture => format!("no image for {}", node.architecture),
        AgentPod::NotMeant => "not meant for this node".to_owned(),
    }
}

fn document(report: &NetworkReport) -> Document {
    let NetworkReport { status: found, range, for_windows, traffic } = report;
    let number = |number: u64| Document::Number(i64::try_from(number).unwrap_or(i64::MAX));
    let plugin = found.plugin.as_ref().map_or(Document::Null, |plugin| {
        Document::Object(vec![
            ("name", Document::text(plugin.title.as_str())),
            ("version", plugin.version.as_deref().map_or(Document::Null, Document::text)),
            ("daemonSet", Document::text(plugin.daemon_set.as_str())),
            ("wantedPods", number(plugin.wanted)),
            ("updatedPods", number(plugin.updated)),
            ("availablePods", number(plugin.available)),
        ])
    });
    let for_windows = for_windows.iter().map(|part| {
        Document::Object(vec![
            ("daemonSet", Document::text(part.daemon_set.as_str())),
            ("wantedPods", number(part.wanted)),
            ("updatedPods", number(part.updated)),
            ("availablePods", number(part.available)),
        ])
    });
    let nodes = found.nodes.iter().map(|node| {
        Document::Object(vec![
            ("name", Document::text(node.name.as_str())),
            ("architecture", Document::text(node.architecture.as_str())),
            ("ready", Document::Bool(node.kubelet == Kubelet::Ready)),
            ("networkReady", Document::Bool(node.agent == AgentPod::Ready)),
            ("network", Document::text(agent(node))),
        ])
    });
    let dns = found.dns.as_ref().map_or(Document::Null, |dns| {
        Document::Object(vec![("readyPods", number(dns.ready)), ("wantedPods", number(dns.wanted))])
    });
    let fields = [
        ("plugin", plugin),
        ("windows", Document::List(for_windows.collect())),
        ("podRanges", Document::texts(range.split(',').filter(|range| !range.is_empty()))),
        ("nodes", Document::List(nodes.collect())),
        ("nodesWithout", Document::texts(left_out(found).map(|(node, _)| node))),
        ("coreDNS", dns),
        (
            "traffic",
            Document::Object(vec![
                ("from", traffic.from.as_ref().map_or(Document::Null, Document::text)),
                ("reached", Document::texts(&traffic.reached)),
                ("blocked", Document::texts(&traffic.blocked)),
                ("untested", Document::texts(&traffic.untested)),
            ]),
        ),
        ("works", Document::Bool(report.obstacle().is_none())),
    ];
    Document::own_kind("NetworkStatus", fields)
}
