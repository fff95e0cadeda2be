//! `status`: a cluster on one screen, as JSON, as metrics, or as a page.

mod backups;
mod document;
mod metrics;
pub(super) mod page;

use std::io::{IsTerminal, stdout};
use std::thread::sleep;
use std::time::Duration;

use host::Code;
use jiff::Timestamp;
use kubeadm::network::Kubelet;
use kubeadm::observed::etcd::status::ClusterStatus;
use kubeadm::situation::Summary;
use kubeadm::token::find_kubeconfig;
use lifecycle::doctor::{Cause, Diagnosis};
use lifecycle::status::history;
use lifecycle::status::{ClusterView, Node, Status, StatusRequest};

use self::document::document;
pub(super) use self::document::situation;
use self::metrics::metrics;
use self::page::{HostStatus, PageFile};
use super::format::format;
use super::{Command, Failure, doctor, wait};
use crate::cli::names;
use crate::render::alike::{self, Detail};
use crate::render::printer::Format;
use crate::render::{self, human_duration, size, table};

/// The timeout for each server's response.
const SERVER_TIMEOUT: Duration = Duration::from_secs(5);
/// The interval between two updates of `--watch`.
const WATCH_INTERVAL: Duration = Duration::from_secs(5);
/// A cluster with up to this many nodes has a row for each.
const ROWS: usize = 30;
/// The escape sequence that clears a terminal.
const CLEAR: &str = "\x1b[H\x1b[2J";

/// Prints the cluster's status. Fails if something is broken, except with `--metrics`.
pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    let format = format(command)?;
    let kubeconfig = match flags.string(names::KUBECONFIG) {
        "" => find_kubeconfig(command.context.host, command.context.environment),
        path => path.into(),
    };
    let request = StatusRequest { kubeconfig, patience: SERVER_TIMEOUT };
    let page = PageFile::wanted(command)?;
    let look = || -> Result<(Diagnosis, String), Failure> {
        let found = doctor::diagnosis(command, &request)?;
        let now = command.context.clock.now();
        let mut rendered = None;
        if format != Format::Text || page.is_some() {
            let document = document(&found, &wait(history::observe(command.context, SERVER_TIMEOUT))?, now);
            if let Some(page) = &page {
                let name = found.node.clone().unwrap_or_else(|| "this machine".into());
                page.write(
                    command,
                    &[HostStatus { name, complaint: None, status: Ok(document.to_value()) }],
                )?;
            }
            rendered = format.render(&[document]).map_err(|e| Failure::of(&e))?;
        }
        if flags.bool(names::METRICS) {
            rendered = Some(metrics(&found, now));
        }
        let text = rendered.unwrap_or_else(|| text(&found, now, detail(command)));
        Ok((found, text))
    };
    while flags.bool(names::WATCH) {
        let (_, text) = look()?;
        let clear = if stdout().is_terminal() { CLEAR } else { "" };
        render::print(&format!("{clear}{text}\n"));
        sleep(WATCH_INTERVAL);
    }
    let (found, text) = look()?;
    render::print(&text);
    if found.is_broken() && !flags.bool(names::METRICS) {
        Err(Failure::shown(Code("status.broken")))
    } else {
        Ok(())
    }
}

/// The value of `--all`.
pub(super) fn detail(command: &Command<'_>) -> Detail {
    if command.invocation.flags.bool(names::ALL) { Detail::All } else { Detail::Folded }
}

/// Spells out the names of features that do not explain themselves. Structured output has the names.
fn feature_in_words(name: &str) -> &str {
    match name {
        "kept-edits" => "manual manifest edits preserved",
        "cluster-file" => "managed by a cluster file",
        "renewal" => "certificate renewal",
        other => other,
    }
}

fn text(diagnosis: &Diagnosis, now: Timestamp, detail: Detail) -> String {
    let found = &diagnosis.status;
    let mut lines = Vec::new();
    let mut nodes = String::new();
    match (&found.cluster, &found.server) {
        (Ok(view), server) => {
            let server = server.as_deref().unwrap_or_default();
            lines.push(("Cluster", format!("Kubernetes {}, API server {server}", view.version)));
            lines.push(("Control plane", control_plane(view)));
            lines.push(("Pod network", network(view)));
            nodes = node_table(&view.nodes, now, detail);
        }
        (Err(reason), Some(server)) => {
            lines.push(("Cluster", format!("cannot be read from {server}: {}", table::cell(reason))))
        }
        (Err(_), None) => lines.push(("Cluster", "unknown".into())),
    }
    match &found.etcd {
        Some(Ok(etcd)) => lines.push(("etcd", etcd_line(etcd))),
        Some(Err(_)) => lines.push(("etcd", "no response".into())),
        None => {}
    }
    if let Some(events) = &diagnosis.events_etcd {
        lines.push((
            "etcd for events",
            format!("{} of {} members respond", events.serving, events.serving + events.failures.len()),
        ));
    }
    lines.extend(upkeep(found, now));
    let Summary { features, under_way, .. } = (&found.situation).into();
    let features = Vec::from_iter(features.iter().map(|name| feature_in_words(name).to_owned()));
    for (name, list) in [("Features", features), ("In progress", under_way)] {
        lines.extend((!list.is_empty()).then(|| (name, table::cell(&list.join(", ")))));
    }
    let rows: String = lines.iter().map(|(name, text)| format!("{name}\t{text}\n")).collect();
    let gap = if nodes.is_empty() { "" } else { "\n" };
    let unseen: String =
        diagnosis.unseen.iter().map(|what| format!("not checked: {}\n", table::cell(what))).collect();
    format!("{}{gap}{nodes}\n{}{unseen}", table::align(&rows), attention(&diagnosis.causes, detail))
}

/// The lines about this node's certificates and backups, each with its subject.
fn upkeep(found: &Status, now: Timestamp) -> Vec<(&'static str, String)> {
    let certificates = match found.certificates.first {
        Some((name, end)) if end <= now => Some(format!("{name} has expired")),
        Some((name, end)) => Some(format!(
            "the first to expire is {name}, in {}",
            human_duration::short(end.duration_since(now))
        )),
        None => found.has_control_plane.then(|| "unknown".into()),
    };
    certificates.map(|text| ("Certificates", text)).into_iter().chain(backups::lines(found, now)).collect()
}

fn control_plane(view: &ClusterView) -> String {
    let ready = view.components.iter().filter(|component| component.is_ready).count();
    let nodes = view.nodes.iter().filter(|node| node.is_control_plane).count();
    format!("{ready} of {} components ready, on {}", view.components.len(), count(nodes, "node"))
}

fn network(view: &ClusterView) -> String {
    let plugin = match &view.network.plugin {
        Some(plugin) => format!("{} on {} of {} nodes", plugin.title, plugin.available, plugin.wanted),
        None => "no known add-on".into(),
    };
    match &view.network.dns {
        Some(dns) => format!("{plugin}; CoreDNS: {} of {} ready", dns.ready, dns.wanted),
        None => plugin,
    }
}

/// A row for each node. In a large cluster, workers that are alike share a row. Only a cluster with Windows nodes has the column
/// for the system.
fn node_table(nodes: &[Node], now: Timestamp, detail: Detail) -> String {
    let is_mixed = nodes.iter().any(|node| node.is_windows);
    let last_cell = |text: &str| if is_mixed { format!("\t{text}") } else { String::new() };
    let state = |node: &Node| match node.state {
        Kubelet::Ready if node.is_cordoned => "ready, cordoned",
        Kubelet::Ready => "ready",
        Kubelet::NotReady(_) => "not ready",
        Kubelet::Lost => "lost",
    };
    let row = |group: Vec<&Node>| {
        let node = group.first()?;
        let name = if group.len() == 1 { node.name.clone() } else { format!("({} nodes)", group.len()) };
        let latest = group.iter().filter_map(|node| node.since).max();
        let since = latest.map_or_else(String::new, |since| human_duration::short(now.duration_since(since)));
        let role = if node.is_control_plane { "control-plane" } else { "worker" };
        let cells = [&name, role, state(node), &since, &node.version, &node.runtime].map(table::cell);
        Some(format!("{}{}\n", cells.join("\t"), last_cell(node.system())))
    };
    let groups = alike::groups(nodes, detail, |node| {
        (nodes.len() > ROWS && !node.is_control_plane).then_some((
            state(node),
            &node.version,
            &node.runtime,
            node.is_windows,
        ))
    });
    let rows: String = groups.into_iter().filter_map(row).collect();
    table::align(&format!("NODE\tROLE\tSTATE\tSINCE\tKUBELET\tRUNTIME{}\n{rows}", last_cell("SYSTEM")))
}

fn etcd_line(etcd: &ClusterStatus) -> String {
    let all = etcd.members.len();
    let answering = all - etcd.unanswering().len();
    let largest = etcd.answers().map(|(_, answer)| answer.status.db_size).max().unwrap_or_default();
    format!("{answering} of {all} members respond, {}", size::text(largest))
}

fn attention(all: &[Cause], detail: Detail) -> String {
    if all.is_empty() {
        return "Nothing needs attention.\n".into();
    }
    let line = |(Cause { fault, .. }, others): (&Cause, Option<String>)| {
        let others = others.map(|others| format!("  also: {}\n", table::cell(&others))).unwrap_or_default();
        let word = if fault.is_error() { "error" } else { "note" };
        let help = fault
            .help()
            .map(|help| format!("  help: {}\n", help.replace('\n', "\n        ")))
            .unwrap_or_default();
        format!("{word}: {}\n{help}{others}", table::cell(&fault.message))
    };
    let mut text: String = alike::faults(all, detail, |cause| &cause.fault).into_iter().map(line).collect();
    if all.iter().any(|cause| !cause.consequences.is_empty() || !cause.fault.seen.is_empty()) {
        text.push_str("For details: kubewright doctor\n");
    }
    text
}

fn count(number: usize, what: &str) -> String {
    format!("{number} {what}{}", if number == 1 { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_cluster_with_windows_nodes_has_a_column_for_the_system() {
        let last_words = |systems: &[&str]| -> Vec<String> {
            let node = |system: &&str| {
                let metadata = json!({ "name": "n", "labels": { "kubernetes.io/os": system } });
                Node { runtime: "containerd".into(), ..Node::from(&json!({ "metadata": metadata })) }
            };
            let nodes: Vec<Node> = systems.iter().map(node).collect();
            let table = node_table(&nodes, Timestamp::UNIX_EPOCH, Detail::Folded);
            table.lines().filter_map(|row| row.split_whitespace().next_back().map(str::to_owned)).collect()
        };
        assert_eq!(last_words(&["linux"]), ["RUNTIME", "containerd"]);
        assert_eq!(last_words(&["linux", "windows"]), ["SYSTEM", "linux", "windows"]);
        assert_eq!(last_words(&["linux", "windows"].repeat(ROWS)), ["SYSTEM", "linux", "windows"]);
    }

    #[test]
    fn workers_of_a_large_cluster_share_rows() {
        let node = |number: usize| Node {
            name: format!("n{number}"),
            is_control_plane: number == 0,
            state: if number == 7 { Kubelet::Lost } else { Kubelet::Ready },
            ..Node::from(&json!({}))
        };
        let names = |count: usize, detail: Detail| -> Vec<String> {
            let table = node_table(&(0..count).map(node).collect::<Vec<_>>(), Timestamp::UNIX_EPOCH, detail);
            table.lines().skip(1).filter_map(|row| row.split("  ").next().map(str::to_owned)).collect()
        };
        assert_eq!(names(3000, Detail::Folded), ["n0", "(2998 nodes)", "n7"]);
        assert_eq!((names(ROWS, Detail::Folded).len(), names(100, Detail::All).len()), (ROWS, 100));
    }
}
