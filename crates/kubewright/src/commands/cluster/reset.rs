//! `cluster reset`: deletes a whole cluster.

use fleet::FleetError;
use fleet::observed::FleetState;
use fleet::operations::machines::still_needed::refuse_half;
use fleet::plan::teardown;
use fleet::run::supply::Supplies;
use fleet::run::{HostEvent, Order};

use super::operator::identity;
use super::story::Story;
use super::{Command, Failure, Output, confirm, connect, file, holder, waits};
use crate::cli::names;
use crate::render;

pub(super) fn run(command: &Command<'_>) -> Result<(), Failure> {
    let (path, file) = file(command)?;
    let failed = |e: FleetError| Failure::of(&e);
    let arrival = connect(command, &file)?;
    if let Some(error) = FleetError::join(arrival.errors.into_iter().map(|(_, error)| error).collect()) {
        return Err(failed(error));
    }
    let (fleet, hosts) = (arrival.fleet, arrival.hosts);
    let shown = teardown(&file, &hosts).map_err(failed)?;
    let story = Story::begin(command, &file);
    if shown.steps.is_empty() {
        if command.output == Output::Text {
            render::print("No host is a node.\n");
        }
        command.report("", story.end(&[], ""));
        return Ok(());
    }
    // A broken cluster cannot list its nodes, and can still be deleted.
    let nodes = fleet.nodes(&hosts).unwrap_or_default();
    if !command.invocation.flags.bool(names::ALLOW_QUORUM_LOSS) {
        refuse_half(&path, &nodes, |name| file.hosts.iter().any(|host| host.name == name))?;
    }
    if command.output == Output::Text {
        let names: Vec<&str> = shown.steps.iter().map(|step| step.host.as_str()).collect();
        render::print(&format!(
            "This deletes the cluster, with its etcd data and everything that Pods keep on these hosts, for good:\n  {}\n",
            names.join(", ")
        ));
    }
    confirm(command)?;
    let holder = holder(command, &path);
    let seen = FleetState { hosts, ..FleetState::default() };
    let _hold = fleet.hold(&seen, &holder).map_err(failed)?;
    let current = teardown(&file, &fleet.facts(waits).map_err(failed)?).map_err(failed)?;
    let hosts = current.changed_since(&shown);
    if !hosts.is_empty() {
        return Err(failed(FleetError::Stale { hosts }));
    }
    let on_event = |host: &str, event: HostEvent<'_>| story.report_event(host, event);
    let order = Order {
        plan: &current,
        supplies: &Supplies::default(),
        batches: None,
        holder: &holder,
        on_event: &on_event,
    };
    let outcome = story.follow(|| fleet.apply(order));
    let done = outcome.conclude(&file, &current)?;
    if file.ca_cert_hash.is_some() {
        // If this fails, the hash is removed when a new cluster is created on the hosts.
        let _ = identity(command, &path).forget();
    }
    command.report("", story.end(&done, "The cluster is deleted"));
    Ok(())
}
