//! `cluster status`: shows the state of all hosts of a cluster file.

mod upkeep;
pub(super) mod verdicts;

use std::collections::BTreeMap;

use fleet::connection::hosts::Arrival;
use fleet::file::{ClusterFile, HostSpec, Role, State};
use fleet::observed::{FleetState, lacks_member, member};
use fleet::plan::Remnant;
use host::{Code, Explain};
use lifecycle::function_check::{Function, FunctionReport};
use lifecycle::settings::KnownNode;

use super::{Command, Failure, connect, file};
use crate::commands::format::format;
use crate::commands::status::page::{HostStatus, PageFile};
use crate::render::document::Document;
use crate::render::{self, table};

const FOREIGN: &str = "a node of another cluster";
const UNREACHABLE: &str = "cannot be reached";
const NO_API_SERVER: &str = "the cluster cannot be asked: no reachable host runs an API server";
const UNCONFIRMED: &str = "a node; the cluster does not respond";

/// The state of one host.
struct Row<'a> {
    host: &'a HostSpec,
    /// Whether the host matches the file: a node that works if it is present, and no Node or etcd member if it is absent.
    is_well: bool,
    state: String,
    /// The version of the kubelet.
    version: String,
    /// Whether this is a worker that other commands leave out.
    is_off: bool,
    /// `None` unless the host is a `Ready` node.
    verdict: Option<&'a FunctionReport>,
}

impl<'a> Row<'a> {
    fn add_verdict(&mut self, verdict: Option<&'a FunctionReport>) {
        self.verdict = verdict;
        if let Some(fault) = verdict.and_then(FunctionReport::first_fault) {
            self.is_well = false;
            self.state = if *fault == Function::Checked { "unchecked" } else { "not working" }.into();
        }
    }
}

pub(super) fn run(command: &Command<'_>) -> Result<(), Failure> {
    let format = format(command)?;
    let page = PageFile::wanted(command)?;
    let (_, file) = file(command)?;
    let mut arrival = connect(command, &file)?;
    // The hosts are shown even if the cluster does not respond.
    let (nodes, silence) = match arrival.fleet.nodes(&arrival.hosts) {
        Ok(nodes) => (nodes, lacks_member(&file, &arrival.hosts).then(|| NO_API_SERVER.to_owned())),
        Err(e) => (Vec::new(), Some(Failure::of(&e).reference_text)),
    };
    let mut seen = FleetState { hosts: arrival.hosts.clone(), nodes, ..FleetState::default() };
    if silence.is_none() {
        seen.etcd_members = arrival.fleet.etcd_members(&seen.hosts);
        arrival.leave_out_off_workers(Some(&seen.nodes));
        seen.off = arrival.off.clone();
    }
    let nodes: BTreeMap<&str, &KnownNode> =
        seen.nodes.iter().map(|node| (node.name.as_str(), node)).collect();
    let mut rows: Vec<Row<'_>> =
        file.hosts.iter().map(|host| row(host, &file, &seen, &nodes, silence.is_some())).collect();
    let ready = rows.iter().filter(|row| row.is_well && row.host.state == State::Present);
    let member = member(&file, &seen.hosts).map(|host| host.name.as_str());
    let found = arrival.fleet.verdicts(member, ready.map(|row| row.host.name.as_str()));
    rows.iter_mut().for_each(|row| row.add_verdict(found.get(&row.host.name)));
    // Only the page needs the status of workers.
    let is_asked = |row: &&Row<'_>| {
        row.host.state == State::Present && (page.is_some() || row.host.role == Role::ControlPlane)
    };
    let mut statuses = statuses(&arrival, &Vec::from_iter(rows.iter().filter(is_asked)));
    if let Some(page) = page {
        page.write(command, &statuses)?;
    }
    statuses.retain(|status| file.present(Role::ControlPlane).any(|host| host.name == status.name));
    let fields = [
        ("hosts", Document::List(rows.iter().map(object).collect())),
        ("controlPlanes", Document::List(statuses.iter().map(upkeep::document).collect())),
    ];
    let document = Document::own_kind("ClusterHosts", fields);
    let rendered = format.render(&[document]).map_err(|e| Failure::of(&e))?;
    render::print(
        &rendered.unwrap_or_else(|| text(&file, &rows) + &upkeep::text(&statuses) + &verdicts::note(&found)),
    );
    if let Some(silence) = silence {
        let help = "find the cause: kubewright cluster doctor FILE";
        return Err(Failure::plain(Code("status.broken"), silence, Some(help.into())));
    }
    let ill: Vec<&str> = rows.iter().filter(|row| !row.is_well).map(|row| row.host.name.as_str()).collect();
    if ill.is_empty() {
        return Ok(());
    }
    let message = format!(
        "{} of {} hosts are not healthy or do not match the file: {}",
        ill.len(),
        rows.len(),
        ill.join(", ")
    );
    Err(Failure::plain(Code("status.broken"), message, Some(advice(&arrival))))
}

/// `cluster plan` refuses while a present host is neither reached nor off.
fn advice(arrival: &Arrival<'_>) -> String {
    let Some((host, error)) = arrival.errors.iter().find(|(host, _)| host.state == State::Present) else {
        return "find the cause: kubewright cluster doctor FILE\nsee the pending changes: kubewright cluster plan FILE".into();
    };
    let help = error.help().map(|help| format!("\n{help}")).unwrap_or_default();
    format!("{}: {}{help}", host.name, table::cell(&error.reason()))
}

/// What each of these hosts says about itself. A node of another cluster would tell of that one.
fn statuses(arrival: &Arrival<'_>, rows: &[&Row<'_>]) -> Vec<HostStatus> {
    let mut answers = arrival.fleet.statuses(rows.iter().map(|row| &row.host.name));
    let status = |row: &&Row<'_>| {
        let name = row.host.name.clone();
        let status = match (answers.remove(&name), arrival.errors.iter().find(|(host, _)| host.name == name))
        {
            (Some(answer), _) if row.state != FOREIGN => answer.map_err(|e| Failure::of(&e).reference_text),
            (_, Some((_, error))) => Err(error.reason()),
            _ => {
                Err(arrival.off.iter().find(|it| it.host == name).map_or(&row.state, |it| &it.reason).clone())
            }
        };
        let complaint = (!row.is_well && row.state != UNCONFIRMED).then(|| row.state.clone());
        HostStatus { name, complaint, status }
    };
    rows.iter().map(status).collect()
}

fn row<'a>(
    host: &'a HostSpec,
    file: &ClusterFile,
    seen: &FleetState,
    nodes: &BTreeMap<&str, &KnownNode>,
    is_silent: bool,
) -> Row<'a> {
    let node = nodes.get(host.name.as_str());
    let facts = seen.hosts.get(&host.name).map(|(facts, _)| facts);
    let is_foreign =
        facts.is_some_and(|facts| fleet::observed::of_other_cluster(file, &seen.hosts, facts).is_some());
    let without_remnant = match (facts.map(|facts| facts.node.is_some()), node) {
        _ if is_foreign => (false, FOREIGN),
        // Without any node in the list, the cluster has not been asked.
        (None, None) if host.state == State::Absent && !nodes.is_empty() => (true, "removed"),
        (None, _) => (false, UNREACHABLE),
        (Some(false), _) => (host.state == State::Absent && !is_silent, "no node"),
        (Some(true), None) if is_silent => (false, UNCONFIRMED),
        (Some(true), None) => (false, FOREIGN),
        (Some(true), Some(node)) => match (node.is_ready, node.is_cordoned) {
            (true, false) => (host.state == State::Present, "ready"),
            (true, true) => (host.state == State::Present, "ready, cordoned"),
            (false, _) => (false, "not ready"),
        },
    };
    let (is_well, state) = match Remnant::of(file, seen, host) {
        None => without_remnant,
        Some(Remnant::Node(_)) if facts.is_none() => (false, UNREACHABLE),
        Some(Remnant::Node(_)) => (false, "its Node remains"),
        Some(Remnant::LostMember | Remnant::DoubtfulMember(_)) => (false, "its etcd member remains"),
        Some(Remnant::Unknown(_)) => (false, "its etcd member may remain"),
    };
    let version = node.map(|node| node.version.clone()).or_else(|| facts?.kubelet.clone());
    let is_off = seen.off.iter().any(|worker| worker.host == host.name);
    Row { host, is_well, state: state.into(), version: version.unwrap_or_default(), is_off, verdict: None }
}

fn role(host: &HostSpec) -> &'static str {
    if host.role == Role::ControlPlane { "control-plane" } else { "worker" }
}

fn object(row: &Row<'_>) -> Document {
    Document::Object(vec![
        ("name", Document::text(&row.host.name)),
        ("role", Document::text(role(row.host))),
        ("state", Document::text(&row.state)),
        ("isWell", Document::Bool(row.is_well)),
        ("isOff", Document::Bool(row.is_off)),
        ("kubeletVersion", Document::text(&row.version)),
        ("findings", verdicts::sentences(row.verdict)),
    ])
}

fn text(file: &ClusterFile, rows: &[Row<'_>]) -> String {
    let row = |row: &Row<'_>| {
        let Row { host, state, version, is_off, .. } = row;
        let off = if *is_off { ", and is off" } else { "" };
        format!("{}\t{}\t{}\t{state}{off}\n", host.name, role(host), table::cell(version))
    };
    let rows: String = rows.iter().map(row).collect();
    format!("Kubernetes {} on {} hosts\n\n{}", file.kubernetes_version, file.hosts.len(), table::align(&rows))
}
