//! `zone`: shows the zones of a cluster and the effect of losing each, and labels nodes and volumes.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use host::Code;
use kubeadm::token::find_kubeconfig;
use serde_json::{Value, json};
use zones::{
    Capacity, Endpoint, LabelRequest, Labelled, Loss, Part, Remaining, Survival, Warning, ZoneTolerance,
    Zones, label, zones,
};

use super::format::format;
use super::{Command, Failure, wait};
use crate::cli::names;
use crate::cli::task::Zone;
use crate::render::document::Document;
use crate::render::{self, size, table};

/// Dispatches the subcommands of `zone`.
pub fn run(command: &Command<'_>, task: Zone) -> Result<(), Failure> {
    match task {
        Zone::Status => run_status(command),
        Zone::Label => run_label(command),
    }
}

fn kubeconfig(command: &Command<'_>) -> PathBuf {
    match command.invocation.flags.string(names::KUBECONFIG) {
        "" => find_kubeconfig(command.context.host, command.context.environment),
        path => path.into(),
    }
}

fn run_label(command: &Command<'_>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    let given = |name| Some(flags.string(name).to_owned()).filter(|text: &String| !text.is_empty());
    let request = LabelRequest {
        nodes: command.invocation.positionals.clone(),
        volumes: flags.list(names::VOLUMES).to_vec(),
        zone: given(names::ZONE),
        region: given(names::REGION),
    };
    if request.nodes.is_empty() && request.volumes.is_empty() {
        let help = "kubewright zone label NODE --zone ZONE";
        return Err(Failure::invalid(Code("zone.label"), "name a node or a volume", Some(help.into())));
    }
    let done = wait(label(command.context, &kubeconfig(command), &request))?.map_err(|e| Failure::of(&e))?;
    let text: String = done.iter().map(line).collect();
    let objects: Vec<Value> = done
        .iter()
        .map(|Labelled { kind, name, changes }| {
            let labels: BTreeMap<_, _> = changes.iter().cloned().collect();
            json!({ "kind": kind, "name": name, "labels": labels })
        })
        .collect();
    let is_changed = done.iter().any(|labelled| !labelled.changes.is_empty());
    command.report(&text, json!({ "result": "done", "changed": is_changed, "objects": objects }));
    Ok(())
}

fn line(Labelled { kind, name, changes }: &Labelled) -> String {
    let changes: Vec<String> = changes.iter().map(|(label, value)| format!("{label}={value}")).collect();
    let text = if changes.is_empty() { "nothing to change".into() } else { changes.join(", ") };
    format!("{kind} {name}: {text}\n")
}

fn run_status(command: &Command<'_>) -> Result<(), Failure> {
    let format = format(command)?;
    let kubeconfig = kubeconfig(command);
    let found = wait(zones(command.context, &kubeconfig))?.map_err(|e| Failure::of(&e))?;
    let rendered = format.render(&[document(&found)]).map_err(|e| Failure::of(&e))?;
    render::print(&rendered.unwrap_or_else(|| text(&found)));
    Ok(())
}

/// The resources in one zone. `zone` is `None` for the nodes without a zone.
struct Row<'a> {
    zone: Option<&'a str>,
    regions: BTreeSet<&'a str>,
    nodes: Vec<&'a str>,
    kinds: BTreeSet<&'a str>,
    capacity: Capacity,
    api_servers: usize,
    etcd: usize,
    dns: usize,
}

fn rows<'a>(found: &'a Zones) -> Vec<Row<'a>> {
    let zones = found.names().into_iter().map(Some).chain([None]);
    let row = |zone: Option<&'a str>| {
        let nodes = || found.nodes.iter().filter(move |node| node.zone.as_deref() == zone);
        let count = |parts: &[Part]| parts.iter().filter(|part| part.zone.as_deref() == zone).count();
        Row {
            zone,
            regions: nodes().filter_map(|node| node.region.as_deref()).collect(),
            nodes: nodes().map(|node| node.name.as_str()).collect(),
            kinds: nodes().map(|node| node.kind.as_str()).collect(),
            capacity: nodes().filter(|node| node.takes_pods).map(|node| node.capacity).sum(),
            api_servers: count(&found.api_servers),
            etcd: count(&found.etcd),
            dns: count(&found.dns),
        }
    };
    let is_something = |row: &Row<'_>| row.zone.is_some() || !row.nodes.is_empty() || row.etcd > 0;
    zones.map(row).filter(is_something).collect()
}

fn list<'a>(words: impl IntoIterator<Item = &'a str>) -> String {
    table::cell(&words.into_iter().collect::<Vec<_>>().join(", "))
}

fn text(found: &Zones) -> String {
    let mut table = String::from("ZONE\tREGION\tNODES\tTYPE\tCPU\tMEMORY\tAPI SERVERS\tETCD\tCOREDNS\n");
    for row in rows(found) {
        let zone = row.zone.map_or_else(|| "unknown".into(), table::cell);
        let Capacity { cpu, memory, .. } = row.capacity;
        let memory = size::text(i64::try_from(memory).unwrap_or(i64::MAX));
        table.push_str(&format!(
            "{zone}\t{}\t{}\t{}\t{}\t{memory}\t{}\t{}\t{}\n",
            list(row.regions),
            row.nodes.len(),
            list(row.kinds),
            cpu / 1000,
            row.api_servers,
            row.etcd,
            row.dns
        ));
    }
    let mut text = table::align(&table);
    let losses = found.losses();
    if !losses.is_empty() {
        let mut table =
            String::from("IF LOST\tCONTROL PLANE\tETCD\tAPI SERVERS\tENDPOINT\tCOREDNS\tNODES FOR PODS\n");
        for loss in &losses {
            table.push_str(&format!(
                "{}\t{}\t{}\t{}\t{}\t{}\t{}\n",
                table::cell(&loss.zone),
                match loss.control_plane() {
                    Survival::Kept => "works",
                    Survival::Lost => "fails",
                    Survival::Unknown => "unknown",
                },
                quorum(loss),
                left(loss.api_servers),
                match loss.endpoint {
                    Survival::Kept => "works",
                    Survival::Lost => "lost",
                    Survival::Unknown => "unknown",
                },
                left(loss.dns),
                left(loss.workers),
            ));
        }
        text.push('\n');
        text.push_str(&table::align(&table));
    }
    text.push_str(&format!("\n{}\n", sentence(found)));
    if !found.near.is_empty() {
        let services = list(found.near.iter().map(String::as_str));
        text.push_str(&format!("Services that prefer Pods near the client: {services}\n"));
    }
    for Warning { message, help, .. } in found.warnings() {
        let help = help.map(|help| format!("  help: {help}\n")).unwrap_or_default();
        text.push_str(&format!("warning: {}\n{help}", table::cell(&message)));
    }
    text
}

fn quorum(loss: &Loss) -> String {
    let word = match loss.quorum {
        Survival::Kept => "majority",
        Survival::Lost => "no majority",
        Survival::Unknown => "unknown",
    };
    format!("{word}, {}", left(loss.etcd))
}

fn left(remaining: Remaining) -> String {
    format!("{} of {}", remaining.left, remaining.all)
}

/// What the control plane survives, in one sentence.
fn sentence(found: &Zones) -> String {
    let endpoint = found.endpoint.address();
    match found.verdict() {
        ZoneTolerance::AnyZone => {
            "The control plane is highly available: it survives the loss of any one zone.".into()
        }
        ZoneTolerance::AnyZoneIfEndpoint => format!(
            "The control plane survives the loss of any one zone if {endpoint} then leads to the API servers that are left."
        ),
        ZoneTolerance::NotEveryZone => {
            let losses = found.losses();
            let lost = losses.iter().filter(|loss| loss.control_plane() == Survival::Lost);
            let zones: Vec<&str> = lost.map(|loss| loss.zone.as_str()).collect();
            let zones = table::cell(&zones.join(" or "));
            let help = match (&found.endpoint, found.control_plane_zones().len()) {
                (_, 0..=2) => "For that, it needs control-plane nodes in three zones.",
                (Endpoint::Nodes(..), _) => {
                    "The endpoint must lead to all API servers: kubewright endpoint set --help"
                }
                _ => "Every zone must have less than half of the working etcd members.",
            };
            format!("The control plane is not highly available: it fails if zone {zones} is lost. {help}")
        }
        ZoneTolerance::Unknown if found.names().is_empty() => {
            "No node has a zone, so nobody can tell what the loss of one means.".into()
        }
        ZoneTolerance::Unknown => {
            "Nobody can tell whether the control plane survives the loss of every zone.".into()
        }
    }
}

fn document(found: &Zones) -> Document {
    let number = |count: usize| Document::Number(i64::try_from(count).unwrap_or(i64::MAX));
    let large = |amount: u64| Document::Number(i64::try_from(amount).unwrap_or(i64::MAX));
    let optional = |text: Option<&str>| text.map_or(Document::Null, Document::text);
    let outcome = |outcome| match outcome {
        Survival::Kept => Document::Bool(true),
        Survival::Lost => Document::Bool(false),
        Survival::Unknown => Document::Null,
    };
    let zone = |row: Row<'_>| {
        Document::Object(vec![
            ("name", optional(row.zone)),
            ("regions", Document::texts(row.regions)),
            ("nodes", Document::texts(row.nodes)),
            ("types", Document::texts(row.kinds)),
            ("cpuMillis", large(row.capacity.cpu)),
            ("memoryBytes", large(row.capacity.memory)),
            ("pods", large(row.capacity.pods)),
            ("apiServers", number(row.api_servers)),
            ("etcdMembers", number(row.etcd)),
            ("coreDNS", number(row.dns)),
        ])
    };
    let loss = |loss: &Loss| {
        Document::Object(vec![
            ("zone", Document::text(loss.zone.as_str())),
            ("controlPlane", outcome(loss.control_plane())),
            ("etcdQuorum", outcome(loss.quorum)),
            ("etcdMembersLeft", number(loss.etcd.left)),
            ("apiServersLeft", number(loss.api_servers.left)),
            ("endpoint", outcome(loss.endpoint)),
            ("coreDNSLeft", number(loss.dns.left)),
            ("nodesForPodsLeft", number(loss.workers.left)),
        ])
    };
    let warning = |Warning { code, message, help }: Warning| {
        Document::Object(vec![
            ("code", Document::text(code)),
            ("message", Document::text(message)),
            ("help", optional(help.as_deref())),
        ])
    };
    let available = match found.verdict() {
        ZoneTolerance::AnyZone => Document::Bool(true),
        ZoneTolerance::NotEveryZone => Document::Bool(false),
        ZoneTolerance::AnyZoneIfEndpoint | ZoneTolerance::Unknown => Document::Null,
    };
    let fields = [
        ("highlyAvailable", available),
        ("summary", Document::text(sentence(found))),
        ("endpoint", Document::text(found.endpoint.address())),
        ("zones", Document::List(rows(found).into_iter().map(zone).collect())),
        ("ifLost", Document::List(found.losses().iter().map(loss).collect())),
        ("servicesNearClient", Document::texts(found.near.iter().map(String::as_str))),
        ("warnings", Document::List(found.warnings().into_iter().map(warning).collect())),
    ];
    Document::own_kind("ZoneStatus", fields)
}
