//! `certs rotate-ca`: replacing the CAs of a running cluster, on one node.

use std::io::{self, BufRead};

use host::{Code, Secret};
use lifecycle::closing_check::{ClosingCheck, Completion};
use lifecycle::rotation::{
    self, Dependents, FinishRequest, Next, NodeProgress, Phase, Progress, RotationError, RotationOutcome,
    StartRequest, Step,
};
use pki::CertificateKey;
use serde_json::{Value, json};

use super::rotation_summary::{CERTIFIED_OLD_KEYS, RotationSummary};
use crate::cli::names;
use crate::cli::task::{Certs, Task};
use crate::commands::format::format;
use crate::commands::{Command, Failure, wait};
use crate::render::{self, document::Document, table};

const COMMAND: &str = "kubewright certs rotate-ca";
const NOT_UNDER_WAY: &str = "No rotation is in progress.\n";
/// A line names at most this many nodes.
const MOST_NAMED: usize = 20;

/// Starts a rotation.
pub fn start(command: &Command<'_>) -> Result<(), Failure> {
    let roots = command.invocation.positionals.iter().map(|name| name.parse());
    let request = StartRequest {
        roots: roots.collect::<Result<_, RotationError>>().map_err(|e| Failure::of(&e))?,
        key: CertificateKey::generate()
            .map_err(|e| Failure::plain(Code("host.randomness"), e.to_string(), None))?,
        is_agreed: command.invocation.flags.bool(names::YES),
    };
    let outcome = wait(rotation::start(command.context, &request, &mut command.answers()))?;
    report(command, outcome, Some(&request.key))
}

/// `rotate-ca continue`: takes the next steps on this node.
pub fn resume(command: &Command<'_>) -> Result<(), Failure> {
    let key = certificate_key(command)?;
    report(command, wait(rotation::resume(command.context, key.as_ref()))?, None)
}

/// Makes this node reject the old keys for a trial period, and then deletes them.
pub fn finish(command: &Command<'_>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    let request = FinishRequest {
        trial: flags.duration(names::TRIAL).or_zero(),
        restarts_workloads: flags.bool(names::RESTART_WORKLOADS),
        accepts_loss: flags.bool(names::ACCEPT_LOSS),
        is_agreed: flags.bool(names::YES),
    };
    report(command, wait(rotation::finish(command.context, &request, &mut command.answers()))?, None)
}

/// Goes back to the old keys.
pub fn abort(command: &Command<'_>) -> Result<(), Failure> {
    let is_agreed = command.invocation.flags.bool(names::YES);
    report(command, wait(rotation::abort(command.context, is_agreed, &mut command.answers()))?, None)
}

/// Shows the progress of the rotation.
pub fn status(command: &Command<'_>) -> Result<(), Failure> {
    let format = format(command)?;
    let found = wait(rotation::status(command.context))?.map_err(|e| Failure::of(&e))?;
    let (text, document) = render_status(found.as_ref());
    render::print(&format.render(&[document]).map_err(|e| Failure::of(&e))?.unwrap_or(text));
    Ok(())
}

/// The status of a rotation, as text and as a document.
pub fn render_status(found: Option<&(Progress, Dependents)>) -> (String, Document) {
    let (text, fields) = match found {
        Some((progress, dependents)) => {
            (status_text(progress, dependents), status_fields(progress, dependents))
        }
        None => (NOT_UNDER_WAY.into(), Vec::new()),
    };
    let fields = [("underWay", Document::Bool(found.is_some()))].into_iter().chain(fields);
    (text, Document::own_kind("CaRotationStatus", fields))
}

fn certificate_key(command: &Command<'_>) -> Result<Option<CertificateKey>, Failure> {
    let digits = Secret::new(match command.invocation.flags.string(names::CERTIFICATE_KEY) {
        "" => return Ok(None),
        "-" => io::stdin().lock().lines().next().and_then(Result::ok).unwrap_or_default(),
        digits => digits.to_owned(),
    });
    let help = format!("use the key that `{COMMAND} start` has printed");
    let key = CertificateKey::from_hex(digits.expose().trim());
    key.map(Some).map_err(|e| Failure::invalid(Code("rotation.needs-key"), e.to_string(), Some(help)))
}

fn report(
    command: &Command<'_>,
    outcome: Result<RotationOutcome, RotationError>,
    key: Option<&CertificateKey>,
) -> Result<(), Failure> {
    let mut report = json!({ "result": "done" });
    let (state, text) = match outcome.map_err(|e| Failure::of(&e))? {
        RotationOutcome::NotUnderWay => ("none", NOT_UNDER_WAY.into()),
        RotationOutcome::UnderWay(progress) => {
            let lacks_keys = |node: &NodeProgress| node.phase < Some(Phase::Trust);
            let key = key
                .filter(|_| progress.control_planes.iter().any(lacks_keys))
                .map(CertificateKey::expose_hex);
            let key = key.as_ref().map(|key| key.as_str());
            if key.is_some() {
                render::prepare_for_secret(command.context.called_as);
            }
            report["next"] = json!({ "step": progress.next.step.name(), "nodes": progress.next.nodes });
            report["certificateKey"] = key.map_or(Value::Null, Value::from);
            // The other commands are single steps, but `finish` stands for the end of the rotation.
            if matches!(command.invocation.task, Task::Certs(Certs::RotationFinish)) {
                command.remaining.add(format!("the rotation is still in progress; see: {COMMAND} status"));
            }
            ("under-way", next_step(&progress, key))
        }
        RotationOutcome::Undone => {
            ("aborted", "The rotation is undone. The cluster trusts its old keys alone.\n".into())
        }
        RotationOutcome::Finished(replacement) => {
            lifecycle::backup::hasten(command.context);
            let summary = RotationSummary::new(replacement, None);
            summary.add_to(&mut report);
            ("finished", command.close(ClosingCheck::without_comparison(Completion::Now), summary.text())?)
        }
        RotationOutcome::WorkerFollows => {
            ("followed", "This node is ready for the end of the rotation.\n".into())
        }
        RotationOutcome::WorkerWaits => (
            "waiting",
            format!(
                "The control-plane nodes are not ready yet, so nothing was changed. See there: {COMMAND} status\n"
            ),
        ),
    };
    if state == "waiting" {
        command.remaining.add("this node has not followed the rotation; run the same command again later");
    }
    report["state"] = state.into();
    command.report(&text, report);
    Ok(())
}

/// Describes which command to run next, and on which nodes.
fn next_step(progress: &Progress, key: Option<&str>) -> String {
    let Next { step, nodes } = &progress.next;
    let mut named = nodes.iter().take(MOST_NAMED).cloned().collect::<Vec<_>>().join(", ");
    if nodes.len() > MOST_NAMED {
        named += &format!(" and {} more", nodes.len() - MOST_NAMED);
    }
    let (when, words) = match (step, key) {
        (Step::Receive | Step::Continue, Some(key)) => ("", format!("continue --certificate-key {key}")),
        (Step::Receive, None) => {
            (", with the key that `start` has printed", "continue --certificate-key KEY".into())
        }
        (Step::Continue, None) => ("", "continue".into()),
        (Step::Workers, _) => (", in any order", "continue".into()),
        (Step::Finish, _) if progress.control_planes.iter().any(|node| node.phase >= Some(Phase::Refuse)) => {
            ("", "finish".into())
        }
        (Step::Finish, _) => (", when `status` lists nobody that you need", "finish".into()),
    };
    let windows = progress.windows_advice.as_ref().filter(|_| progress.next.step == Step::Workers);
    let windows = windows.map(|advice| format!("Except {}\n", table::cell(advice))).unwrap_or_default();
    format!("Next, on {named}{when}:\n    {COMMAND} {words}\n{windows}")
}

fn status_text(progress: &Progress, dependents: &Dependents) -> String {
    let Progress { began, is_aborted, workers, workers_behind, .. } = progress;
    let roots: Vec<&str> = progress.replacement.roots.iter().map(|root| root.title()).collect();
    let row = |NodeProgress { name, phase }: &NodeProgress| match phase {
        Some(phase) => format!("{}\t{phase}\t{}\n", table::cell(name), phase.describe(*is_aborted)),
        None => format!("{}\t-\tdoes not have the keys\n", table::cell(name)),
    };
    let rows: String = progress.control_planes.iter().map(row).collect();
    let list = |title: &str, lines: Vec<String>| match lines.as_slice() {
        [] => String::new(),
        _ => format!("\n{title}:\n{}", lines.iter().map(|line| format!("  {line}\n")).collect::<String>()),
    };
    let caveat = progress.replacement.certified_old_keys.then(|| {
        format!(
            "{CERTIFIED_OLD_KEYS}. If a key may have been stolen, finish this rotation, and start another.\n"
        )
    });
    format!(
        "Rotation of {}, started {began}{}.\n{}\n{}\nWorker nodes that are ready: {} of {workers}\n{}{}\n{}",
        roots.join(", "),
        if *is_aborted { ", aborted" } else { "" },
        caveat.unwrap_or_default(),
        table::align(&format!("NODE\tPHASE\tSTATE\n{rows}")),
        workers - workers_behind,
        list("`finish` waits for", dependents.blocking()),
        list("Check yourself", dependents.possible()),
        next_step(progress, None),
    )
}

fn status_fields(progress: &Progress, dependents: &Dependents) -> Vec<(&'static str, Document)> {
    let node = |node: &NodeProgress| {
        let phase = node.phase.map_or(Document::Null, |phase| Document::text(phase.name()));
        Document::Object(vec![("name", Document::text(&node.name)), ("phase", phase)])
    };
    let Next { step, nodes } = &progress.next;
    vec![
        ("started", Document::text(progress.began.to_string())),
        ("roots", Document::texts(progress.replacement.roots.iter().map(|root| root.name()))),
        ("certifiedOldKeys", Document::Bool(progress.replacement.certified_old_keys)),
        ("aborted", Document::Bool(progress.is_aborted)),
        ("controlPlanes", Document::List(progress.control_planes.iter().map(node).collect())),
        (
            "next",
            Document::Object(vec![("step", Document::text(step.name())), ("nodes", Document::texts(nodes))]),
        ),
        ("workers", Document::texts(&dependents.workers)),
        ("pods", Document::texts(dependents.pods.iter().map(|pod| &pod.name))),
        ("tokenSecrets", Document::texts(dependents.tokens.iter().map(|(name, _)| name))),
        ("bootstrapTokens", Document::texts(&dependents.bootstrap_tokens)),
        ("copies", Document::texts(&dependents.copies)),
        ("users", Document::texts(&dependents.users)),
    ]
}
