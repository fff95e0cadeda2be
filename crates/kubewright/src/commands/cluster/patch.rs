//! `cluster patch`: the distribution's updates, or a command, on one node after the other.

use std::collections::BTreeMap;

use fleet::FleetError;
use fleet::file::State;
use fleet::plan::FleetState;
use fleet::run::{HostEvent, Order};
use serde_json::json;

use super::story::Story;
use super::{Command, Failure, Output, confirm, connect, file, holder, refuse_empty, usage, waits};
use crate::cli::names;
use crate::commands::node::patch::{order, text};
use crate::render;

pub(super) fn run(command: &Command<'_>) -> Result<(), Failure> {
    let (path, mut file) = file(command)?;
    let (flags, failed) = (&command.invocation.flags, |e: FleetError| Failure::of(&e));
    file.hosts.retain(|host| host.state == State::Present);
    // A host that is out of service is reason enough to look before another one follows.
    file.options.failures = None;
    let only = flags.list(names::HOSTS);
    refuse_empty(command, names::HOSTS, only.is_empty())?;
    if let Some(unknown) = only.iter().find(|name| file.hosts.iter().all(|host| host.name != **name)) {
        return Err(usage(
            format!("the file names no host {unknown}"),
            "name hosts as the file does, such as: --hosts w1,w2",
        ));
    }
    let order = order(command, command.invocation.positionals.get(1..).unwrap_or_default());
    let arrival = connect(command, &file)?;
    if let Some(error) = FleetError::join(arrival.errors.into_iter().map(|(_, error)| error).collect()) {
        return Err(failed(error));
    }
    let fleet = arrival.fleet;
    let hosts = fleet.facts(waits).map_err(failed)?;
    let work = fleet.plan_patch(&hosts, &only, &order).map_err(failed)?;
    let story = Story::begin(command, &file);
    match command.output {
        Output::Json => story.planned(&file, &work.plan),
        Output::Text => {
            let width = work.prospects.keys().map(String::len).max().unwrap_or_default();
            work.prospects.iter().for_each(|(host, prospect)| render::print(&text(host, prospect, width)));
        }
    }
    if flags.bool(names::DRY_RUN) {
        command.report("", json!({ "result": "dry-run", "changed": false, "hosts": work.prospects }));
        return Ok(());
    }
    if !work.plan.steps.is_empty() {
        confirm(command)?;
    }
    let (holder, seen) =
        (holder(command, &path), FleetState { hosts, nodes: work.nodes, ..FleetState::default() });
    let _hold = fleet.hold(&seen, &holder).map_err(failed)?;
    let on_event = |host: &str, event: HostEvent<'_>| story.report_event(host, event);
    let run = Order {
        plan: &work.plan,
        bundles: &BTreeMap::new(),
        batches: None,
        holder: &holder,
        on_event: &on_event,
    };
    let outcome = story.follow(|| fleet.apply(run));
    let mut report = story.end(&file, &work.plan, outcome, "The hosts are patched")?;
    fleet.end_patch(work.prospects.keys()).map_err(failed)?;
    report["hosts"] = json!(work.prospects);
    command.report("", report);
    Ok(())
}
