//! `node patch`, and what `cluster patch` has in common with it.

use host::Code;
use lifecycle::maintenance::patch::{
    self, Order, OutdatedUnit, PatchError, PatchOutcome, Prospect, Reboot, Stage, Update,
};
use serde_json::{Value, json};

use super::losses;
use crate::cli::names;
use crate::commands::{Command, Failure, Output, wait};
use crate::render::{self, table};

pub(super) fn run(command: &Command<'_>) -> Result<(), Failure> {
    let (context, flags) = (command.context, &command.invocation.flags);
    let failed = |e: PatchError| Failure::of(&e);
    if flags.bool(names::ABORT) {
        return abort(command);
    }
    if flags.bool(names::CONTINUE) {
        return resume(command);
    }
    let order = order(command, &command.invocation.positionals);
    let mut prospect = wait(patch::look(context, &order))?.map_err(failed)?;
    wait(prospect.require_no_obstacle(context.host, &order))?.map_err(failed)?;
    if command.output == Output::Text {
        render::print(&text("this node", &Prospect { is_done: false, ..prospect.clone() }, 0));
    }
    if flags.bool(names::DRY_RUN) || !prospect.has_work() {
        let result = if prospect.has_work() { "dry-run" } else { "already-done" };
        command.report("", json!({ "result": result, "changed": false, "prospect": prospect }));
        return Ok(());
    }
    command.confirm(Code("patch.not-confirmed"), "\nThe node is drained first. Do this?")?;
    let drain = (losses(flags), flags.duration(names::TIMEOUT).or_zero());
    let ended = wait(async {
        patch::begin(context, &order, Some(drain)).await?;
        let stage = patch::follow(context).await?;
        Ok((stage, patch::conclude(context)?))
    })?;
    let (stage, outcome) = ended.map_err(failed)?;
    report(command, Some(&stage), outcome.as_ref());
    Ok(())
}

pub(super) fn resume(command: &Command<'_>) -> Result<(), Failure> {
    let stage = wait(patch::go_on(command.context))?.map_err(|e| Failure::of(&e))?;
    report(command, stage.as_ref(), None);
    Ok(())
}

pub(super) fn abort(command: &Command<'_>) -> Result<(), Failure> {
    let was_there = wait(patch::abort(command.context))?.map_err(|e| Failure::of(&e))?;
    let text = if was_there { "The patch is aborted.\n" } else { "No patch is in progress.\n" };
    command.report(
        text,
        json!({ "result": if was_there { "done" } else { "already-done" }, "changed": was_there }),
    );
    Ok(())
}

fn report(command: &Command<'_>, stage: Option<&Stage>, outcome: Option<&PatchOutcome>) {
    let (text, result) = match stage {
        None => ("No patch is in progress.\n", "already-done"),
        Some(Stage::Rebooting) => ("This node reboots now, and uncordons itself once it works.\n", "done"),
        Some(_) => ("This node is patched.\n", "done"),
    };
    let mut report =
        json!({ "result": result, "changed": stage.is_some(), "reboots": stage == Some(&Stage::Rebooting) });
    let left = outcome.map(|outcome| add_outcome(&mut report, "this node", outcome, 0)).unwrap_or_default();
    command.report(&(left + text), report);
}

/// Adds what a patch has left on one host to its report, and returns the same as lines. There are none if no code was replaced.
pub fn add_outcome(report: &mut Value, host: &str, outcome: &PatchOutcome, width: usize) -> String {
    report["restarted"] = json!(outcome.restarted);
    report["outdated"] = json!(outcome.outdated);
    let restarted = match Vec::from_iter(outcome.restarted.iter().map(String::as_str)).join(", ") {
        none if none.is_empty() && outcome.outdated.is_empty() => return none,
        none if none.is_empty() => "nothing".into(),
        units => units,
    };
    lines(host, &format!("restarted: {restarted}"), &OutdatedUnit::notes(&outcome.outdated), width)
}

/// The order of the flags, with the user's command.
pub fn order(command: &Command<'_>, words: &[String]) -> Order {
    let flags = &command.invocation.flags;
    let reboot = match flags.string(names::REBOOT) {
        "always" => Reboot::Always,
        "never" => Reboot::Never,
        _ => Reboot::Auto,
    };
    Order { command: words.into(), reboot, with_runtime: flags.bool(names::RUNTIME) }
}

/// The lines of a plan for one host.
pub fn text(host: &str, prospect: &Prospect, width: usize) -> String {
    let work = match prospect {
        Prospect { is_done: true, .. } => "done by the interrupted run".into(),
        prospect if prospect.has_work() => prospect.summary(),
        _ => "nothing to do".into(),
    };
    let held: Vec<String> =
        prospect.updates.held.iter().map(|Update { name, to, .. }| format!("{name} {to}")).collect();
    let held = if held.is_empty() { String::new() } else { format!("; held back: {}", held.join(", ")) };
    let outdated = OutdatedUnit::notes(prospect.outdated.iter().filter(|it| !it.is_due()));
    lines(host, &(work + &held), &[prospect.remarks.clone(), outdated].concat(), width)
}

fn lines(host: &str, headline: &str, notes: &[String], width: usize) -> String {
    let indent = width.max(host.len());
    let notes = notes.iter().map(|note| format!("{:indent$}  note: {}\n", "", table::cell(note)));
    format!("{host:width$}  {}\n", table::cell(headline)) + &notes.collect::<String>()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_outcome_names_what_still_runs_replaced_code() {
        let unit = |unit: &str, reason: &str| {
            let processes = json!([{"id": 7, "name": "bash"}]);
            json!({"unit": unit, "reason": reason, "processes": processes, "files": ["/usr/lib/libssl.so.3"]})
        };
        let outdated = [unit("session-3.scope", "not-restartable"), unit("containerd.service", "essential")];
        let expected = json!({"restarted": ["cron.service", "ssh.service"], "outdated": outdated});
        let (outcome, mut report) = (serde_json::from_value(expected.clone()).unwrap(), json!({}));
        assert_eq!(
            Vec::from_iter(add_outcome(&mut report, "w1", &outcome, 3).lines()),
            [
                "w1   restarted: cron.service, ssh.service",
                "     note: old libraries or binaries are still used by containerd.service (the node depends on that)",
                "     note: old libraries or binaries are still used by session-3.scope [bash] (only a reboot replaces them)",
                "     note: to restart everything that uses old libraries, patch with --reboot always",
            ]
        );
        assert_eq!(report, expected);
        assert_eq!(add_outcome(&mut report, "w1", &PatchOutcome::default(), 3), "");
    }
}
