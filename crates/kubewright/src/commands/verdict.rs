//! Reports what the sandbox has found. Only a trial that has passed ends with status 0.

use host::Code;
use host::diagnostic::ExitStatus;
use lifecycle::sandbox::{Census, Verdict};
use serde_json::{Value, json};

use super::{Command, Failure};
use crate::render::table;

/// `trial` names what was tried, and `help` is for a failure. `report` has the command's own fields.
pub fn report(
    command: &Command<'_>,
    (trial, help): (&str, &str),
    verdict: &Verdict,
    mut report: Value,
) -> Result<(), Failure> {
    report["verdict"] = verdict.word().into();
    let census =
        passed(trial, help, verdict).map_err(|failure| command.report_failed("", report.clone(), failure))?;
    let Census { nodes, namespaces, objects, secrets, unjudged } = census;
    let text = format!(
        "Passed: {trial}, in {} s.\nNodes: {nodes}, namespaces: {namespaces}, objects: {objects}. {secrets} of {secrets} Secrets are readable.\n{}",
        report["seconds"],
        text_of_unjudged(unjudged)
    );
    report["result"] = "done".into();
    report["found"] = json!(census);
    command.report(&text, report);
    Ok(())
}

/// The census of a trial that has passed, or else its failure.
fn passed<'a>(trial: &str, help: &str, verdict: &'a Verdict) -> Result<&'a Census, Failure> {
    match verdict {
        Verdict::Passed(census) => Ok(census),
        Verdict::Failed(reason) => Err(failed(trial, help, reason)),
        Verdict::NotRun(reason) => Err(not_run(trial, reason)),
    }
}

/// The failure of a trial that has found a fault.
pub fn failed(trial: &str, help: &str, reason: &str) -> Failure {
    Failure::plain(
        Code("sandbox.failed"),
        format!("{trial} has failed: {}", table::cell(reason)),
        Some(help.into()),
    )
}

/// The failure of a trial that has found nothing out.
pub fn not_run(trial: &str, reason: &str) -> Failure {
    let help = "nothing is known yet; remove the cause, or run the command on another control-plane node";
    let message = format!("{trial} could not run: {}", table::cell(reason));
    Failure::plain(Code("sandbox.not-run"), message, Some(help.into())).with_status(ExitStatus::Preflight)
}

/// The lines on what a trial has left open.
pub fn text_of_unjudged(unjudged: &[String]) -> String {
    let lines: String = unjudged.iter().map(|what| format!("  {}\n", table::cell(what))).collect();
    if lines.is_empty() { lines } else { format!("Not judged, because the sandbox has no network:\n{lines}") }
}
