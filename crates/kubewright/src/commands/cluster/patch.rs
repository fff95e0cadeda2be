//! `cluster patch`: the distribution's updates, or a command, on one node after the other.

use std::collections::BTreeSet;
use std::thread::sleep;
use std::time::{Duration, Instant};

use fleet::FleetError;
use fleet::connection::hosts::{Arrival, Fleet, OffWorker};
use fleet::file::{ClusterFile, HostSpec, Role, State};
use fleet::observed::FleetState;
use fleet::observed::off_workers::LeftOut;
use fleet::run::supply::Supplies;
use fleet::run::{HostEvent, Order};
use lifecycle::maintenance::patch::RETURN_TIMEOUT;
use serde_json::{Value, json};

use super::story::Story;
use super::{
    Command, Failure, Output, confirm, connect_except, file, holder, left_out, refuse_empty, usage, waits,
};
use crate::cli::names;
use crate::commands::node::patch::{add_outcome, order, text};
use crate::render;

const RECONNECT_INTERVAL: Duration = Duration::from_secs(2);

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
    let order = order(command, super::operands(command));
    let (fleet, off, (mut work, hosts)) = arrive(command, &file, &only, |fleet| {
        let hosts = fleet.facts(waits)?;
        Ok((fleet.plan_patch(&hosts, &only, &order)?, hosts))
    })?;
    work.plan.left_out = off.into_iter().filter(|it| only.is_empty() || only.contains(&it.host)).collect();
    fleet.foresee_drains(command.context.host, &mut work.plan).map_err(failed)?;
    let story = Story::begin(command, &file);
    let width = work.prospects.keys().map(String::len).max().unwrap_or_default();
    match command.output {
        Output::Json => story.planned(&file, &work.plan),
        Output::Text => {
            work.prospects.iter().for_each(|(host, prospect)| render::print(&text(host, prospect, width)));
            render::print(&super::impact::patch(&work.plan, width));
            render::print(&super::drains::text(&work.plan.drains));
            render::print(&left_out::note(&work.plan.left_out));
        }
    }
    let refused = |error| Failure { came_to: json!({ "hosts": work.prospects }), ..failed(error) };
    work.plan.drains.require_unblocked(&file.drain).map_err(refused)?;
    if flags.bool(names::DRY_RUN) {
        let report = json!({ "result": "dry-run", "changed": false, "hosts": work.prospects });
        return end(command, report, &work.plan.left_out);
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
        supplies: &Supplies::default(),
        batches: None,
        holder: &holder,
        on_event: &on_event,
    };
    let outcome = story.follow(|| fleet.apply(run));
    let sentence = if work.plan.left_out.is_empty() {
        "The hosts are patched"
    } else {
        "The reachable hosts are patched"
    };
    let mut report = story.end(&outcome.conclude(&file, &work.plan)?, sentence);
    report["hosts"] = json!(work.prospects);
    for (host, left) in fleet.end_patch(work.prospects.keys()).map_err(failed)? {
        let lines = add_outcome(&mut report["hosts"][&host], &host, &left, width);
        if command.output == Output::Text {
            render::print(&lines);
        }
    }
    end(command, report, &work.plan.left_out)
}

fn end(command: &Command<'_>, report: Value, off: &[OffWorker]) -> Result<(), Failure> {
    let Some(error) = LeftOut::of(off) else {
        command.report("", report);
        return Ok(());
    };
    let mut failure = left_out::failure(&error, report);
    // The other hosts forget this run, so they would run a command of the user again.
    failure.diagnostic.help =
        Some(format!("when they are back, patch them with --hosts {}", error.hosts.join(",")));
    Err(failure)
}

/// Connects to the hosts that a patch of `only` needs. If those are workers, it leaves out the other workers that are not in
/// maintenance. The downtime of a control-plane node depends on how each worker reaches the cluster.
fn connect_for<'f>(
    command: &Command<'_>,
    file: &'f ClusterFile,
    only: &[String],
) -> Result<Arrival<'f>, Failure> {
    let workers = BTreeSet::from_iter(file.present(Role::Worker).map(|host| &host.name));
    let has_only_workers = !only.is_empty() && only.iter().all(|name| workers.contains(name));
    let others = workers.into_iter().filter(|name| has_only_workers && !only.contains(name));
    let mut skipped: BTreeSet<String> = others.cloned().collect();
    let arrival = connect_except(command, file, &skipped)?;
    if skipped.is_empty() {
        return Ok(arrival);
    }
    match arrival.fleet.nodes_in_maintenance(&arrival.hosts) {
        Ok(needed) if needed.is_disjoint(&skipped) => return Ok(arrival),
        Ok(needed) => skipped.retain(|name| !needed.contains(name)),
        Err(_) => skipped.clear(),
    }
    connect_except(command, file, &skipped)
}

/// Connects to the hosts, and asks them. It waits for those that an interrupted run has left rebooting. Also returns the workers that are off.
fn arrive<'f, T>(
    command: &Command<'_>,
    file: &'f ClusterFile,
    only: &[String],
    ask: impl Fn(&Fleet<'f>) -> Result<T, FleetError>,
) -> Result<(Fleet<'f>, Vec<OffWorker>, T), Failure> {
    let (begin, mut awaited) = (Instant::now(), BTreeSet::new());
    loop {
        let mut arrival = connect_for(command, file, only)?;
        let drained = leave_out_undrained(&mut arrival);
        let Arrival { fleet, hosts, errors, off, .. } = arrival;
        let (away, errors): (Vec<_>, Vec<_>) =
            errors.into_iter().map(|(host, error)| (&host.name, error)).unzip();
        let error = match FleetError::join(errors).map_or_else(|| ask(&fleet), Err) {
            Ok(answer) => return Ok((fleet, off, answer)),
            Err(error) => error,
        };
        let busy: Vec<_> = hosts
            .iter()
            .filter(|(_, (facts, _))| facts.under_way.is_some())
            .map(|(name, _)| name.clone())
            .collect();
        let has_reason = !away.is_empty() || !busy.is_empty();
        for name in drained.iter().chain(&busy) {
            if awaited.insert(name.clone()) {
                let is_worker = |host: &HostSpec| host.name == *name && drained.contains(name);
                let way_out = file.present(Role::Worker).any(is_worker).then(|| {
                    format!("; if it stays off, let this run continue without it: kubectl uncordon {name}")
                });
                waits(name, &format!("an earlier run may be rebooting it{}", way_out.unwrap_or_default()));
            }
        }
        if !has_reason || !away.iter().all(|it| awaited.contains(*it)) || begin.elapsed() > RETURN_TIMEOUT {
            return Err(Failure::of(&error));
        }
        sleep(RECONNECT_INTERVAL);
    }
}

/// Leaves out the workers that are off, and returns the unreachable hosts that an earlier run has drained. Those never count as off:
/// they may be rebooting, or the patch may have broken them.
fn leave_out_undrained(arrival: &mut Arrival<'_>) -> Vec<String> {
    if arrival.errors.is_empty() {
        return Vec::new();
    }
    let nodes = arrival.fleet.nodes(&arrival.hosts).ok();
    let is_away = |name: &String| arrival.errors.iter().any(|(host, _)| host.name == *name);
    let drained = nodes.iter().flatten().filter(|node| node.is_cordoned_by_us && is_away(&node.name));
    let drained: Vec<String> = drained.map(|node| node.name.clone()).collect();
    arrival.unresponsive.retain(|name| !drained.contains(name));
    arrival.leave_out_off_workers(nodes.as_deref());
    drained
}
