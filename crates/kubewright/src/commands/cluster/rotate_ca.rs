//! `cluster rotate-ca`: replacing the CAs of a cluster, on all hosts of its file.

use fleet::FleetError;
use fleet::file::{Role, State};
use fleet::observed::{FleetState, member};
use fleet::operations::rotation::{Rotation, RotationEnd, RotationOrder};
use fleet::run::HostEvent;
use fleet::run::function_check::FormerFunction;
use host::diagnostic::ExitStatus;
use host::{Code, Diagnostic, ShellWord};
use kubeadm::Event;
use lifecycle::rotation::{Replacement, Root};
use serde_json::{Value, json};

use super::operator::identity;
use super::story::{show, show_host_event};
use super::{Command, Failure, connect, file, holder, operands, usage};
use crate::cli::names;
use crate::commands::certs::rotate_ca::render_status;
use crate::commands::certs::rotation_summary::RotationSummary;
use crate::render::table;

const USAGE: &str =
    "kubewright cluster rotate-ca [FILE] [start [ROOT...] | continue | status | finish | abort]";

pub(super) fn run(command: &Command<'_>) -> Result<(), Failure> {
    let (path, file) = file(command)?;
    let finish_flags = finish_flags(command);
    let order = order(command, &finish_flags)?;
    let failed = |e: FleetError| Failure::of(&e);
    let arrival = connect(command, &file)?;
    // A worker that is switched off can be updated later.
    let (needed, others): (Vec<_>, Vec<_>) = arrival
        .errors
        .into_iter()
        .partition(|(host, _)| host.role == Role::ControlPlane && host.state == State::Present);
    if let Some(error) = FleetError::join(needed.into_iter().map(|(_, error)| error).collect()) {
        return Err(failed(error));
    }
    for (host, error) in others.iter().filter(|(host, _)| host.state == State::Present) {
        let reason = Diagnostic::of(error).one_line();
        command.context.tell(Event::warning(format!("{} is left out: {reason}", host.name)));
    }
    let (fleet, seen) = (&arrival.fleet, FleetState { hosts: arrival.hosts, ..FleetState::default() });
    let rotation = Rotation::of(fleet, &seen.hosts).map_err(failed)?;
    let Some((order, question)) = order else {
        let (text, status) = render_status(rotation.status().map_err(failed)?.as_ref());
        command.report(&text, json!({ "result": "done", "status": status.to_value() }));
        return Ok(());
    };
    command.confirm(Code("cluster.not-confirmed"), question)?;
    let holder = holder(command, &path);
    let _hold = fleet.hold(&seen, &holder).map_err(failed)?;
    // A step that was killed may have left no API server to grant the Lease, and the next one repairs that.
    if let Some(Err(busy @ FleetError::Busy { .. })) =
        member(&file, &seen.hosts).map(|host| fleet.reserve(&host.name, &holder))
    {
        return Err(failed(busy));
    }
    let output = command.output;
    let end = rotation
        .carry_out(order, &|host, event| show(output, "cluster rotate-ca", host, event))
        .map_err(failed)?;
    let file_word = ShellWord::of(&path).to_string();
    if matches!(end, RotationEnd::Ended(_))
        && let Some(hash) = member(&file, &seen.hosts).and_then(|host| fleet.authority(&host.name))
    {
        identity(command, &path).keep_authority(&hash);
    }
    if let RotationEnd::Ended(replacement) = &end
        && matches!(order, RotationOrder::Finish(_))
    {
        let on_event =
            |host: &str, event: HostEvent<'_>| show_host_event(output, "cluster rotate-ca", host, event);
        let first = member(&file, &seen.hosts).map_or("", |host| &host.name);
        // What worked before the rotation's start is not known.
        let checked = fleet.require_function(first, &FormerFunction::default(), &on_event);
        let (text, fields) = ending(replacement.clone(), &file_word);
        checked.map_err(|e| command.report_failed(&text, fields, failed(e)))?;
    }
    report(command, &file_word, end)
}

/// Returns the requested step and its confirmation prompt, or `None` for `status`.
fn order<'a>(
    command: &'a Command<'_>,
    finish_flags: &'a [String],
) -> Result<Option<(RotationOrder<'a>, &'static str)>, Failure> {
    let (verb, rest) = match operands(command) {
        [] => ("start", &[][..]),
        [verb, rest @ ..] => (verb.as_str(), rest),
    };
    if verb != "finish" && !finish_flags.is_empty() {
        return Err(usage(format!("{} is a flag of finish", finish_flags.join(", ")), USAGE));
    }
    Ok(Some(match (verb, rest) {
        ("start", roots) => {
            roots.iter().try_for_each(|name| name.parse::<Root>().map(drop)).map_err(|e| Failure::of(&e))?;
            let question = "All nodes get new keys. API servers restart, one at a time, and the old keys keep working. Continue?";
            (RotationOrder::Start(roots), question)
        }
        ("continue", []) => (RotationOrder::Continue, "API servers may restart, one at a time. Continue?"),
        ("status", []) => return Ok(None),
        ("finish", []) => (
            RotationOrder::Finish(finish_flags),
            "If the trial rejects no client, the replaced keys are deleted, which cannot be undone. Continue?",
        ),
        ("abort", []) => (RotationOrder::Abort, "The cluster goes back to its old keys. Continue?"),
        _ => {
            return Err(usage(
                format!("{:?} is no step of a rotation", [&[verb.to_owned()], rest].concat().join(" ")),
                USAGE,
            ));
        }
    }))
}

/// Returns the flags to pass on to `certs rotate-ca finish`.
fn finish_flags(command: &Command<'_>) -> Vec<String> {
    let flags = &command.invocation.flags;
    let trial = flags
        .changed(names::TRIAL)
        .then(|| format!("--trial={}s", flags.duration(names::TRIAL).or_zero().as_secs_f64()));
    let switches =
        [names::RESTART_WORKLOADS, names::ACCEPT_LOSS].into_iter().filter(|name| flags.bool(*name));
    switches.map(|name| format!("--{name}")).chain(trial).collect()
}

/// The text and the JSON fields that say that no rotation is under way, and what a finished one has replaced.
fn ending(replacement: Option<Replacement>, file: &str) -> (String, Value) {
    let (mut text, mut fields) = (String::new(), json!({ "state": "none" }));
    if let Some(summary) = replacement.map(|it| RotationSummary::new(it, Some(file))) {
        summary.add_to(&mut fields);
        text = summary.text();
    }
    (text + "No rotation is in progress any more.\n", fields)
}

fn report(command: &Command<'_>, file: &str, end: RotationEnd) -> Result<(), Failure> {
    let again = format!("kubewright cluster rotate-ca {file}");
    let (text, mut fields) = match end {
        RotationEnd::Ended(replacement) => ending(replacement, file),
        RotationEnd::Ready => (
            format!(
                "All nodes are ready. See who still needs the replaced keys, and then finish:\n    {again} status\n    {again} finish\n"
            ),
            json!({ "state": "under-way" }),
        ),
        RotationEnd::WorkersLeft(nodes) => {
            let message = format!(
                "worker nodes have failed, were not reached, or are not in the file: {}",
                table::cell(&nodes.join(", "))
            );
            let help = "run the same command when they are back, or run there: kubewright certs rotate-ca continue. \
                 Windows nodes cannot follow: reset and remove them, and join them again after `finish`";
            let mut failure = Failure::plain(Code("rotation.still-needed"), message, Some(help.into()));
            failure.diagnostic.exit_status = ExitStatus::Partly as u8;
            return Err(command.report_failed(
                "",
                json!({ "state": "under-way", "workers": nodes }),
                failure,
            ));
        }
    };
    fields["result"] = "done".into();
    command.report(&text, fields);
    Ok(())
}
