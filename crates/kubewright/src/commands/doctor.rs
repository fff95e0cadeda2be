//! `doctor`: causes with their evidence and consequences, as text or JSON.

use std::collections::BTreeSet;
use std::io::{IsTerminal, stdin};
use std::path::Path;

use cluster::kube::{Client, Connection};
use host::{Code, HostError};
use kubeadm::{Context, Environment};
use lifecycle::doctor::fix::{self, Fix, FixPlan};
use lifecycle::doctor::{
    Cause, Diagnosis, Fault, Findings, Step, Weight, diagnose, diagnose_with_kubeconfig, diagnose_with_pod,
    render_steps, repair_advice, report, watch,
};
use lifecycle::repair::{Gap, Obstacle, RepairRequest};
use lifecycle::status::StatusRequest;
use serde_json::json;

use super::format::format;
use super::status::detail;
use super::{Command, Failure, wait};
use crate::cli::names;
use crate::cli::task::Doctor;
use crate::render::alike::{self, Detail};
use crate::render::document::Document;
use crate::render::own_voice::indent;
use crate::render::printer::Format;
use crate::render::{self, TextReporter};

/// Dispatches the subcommands of `doctor`.
pub fn run(command: &Command<'_>, task: Doctor) -> Result<(), Failure> {
    match task {
        Doctor::Show => show(command),
        Doctor::Undo => run_undo(command),
        Doctor::Report => run_report(command),
        Doctor::Schedule => run_schedule(command),
        Doctor::Unschedule => run_unschedule(command),
        Doctor::Notify => run_notify(command),
    }
}

/// The value of `--kubeconfig`, if it was given.
fn kubeconfig<'c>(command: &'c Command<'_>) -> Option<&'c Path> {
    Some(command.invocation.flags.string(names::KUBECONFIG)).filter(|path| !path.is_empty()).map(Path::new)
}

fn look(command: &Command<'_>) -> Result<Diagnosis, Failure> {
    with_usable_kubeconfig(command, wait(diagnose_with_kubeconfig(command.context, kubeconfig(command)))?)
}

/// A machine that is no node has only the kubeconfig to look at, so the one that the user has named must open.
fn with_usable_kubeconfig(command: &Command<'_>, found: Diagnosis) -> Result<Diagnosis, Failure> {
    if let Some(path) = kubeconfig(command).filter(|_| found.node.is_none() && found.status.server.is_none())
    {
        wait(Client::open(command.context.host, path, &Connection::default()))?
            .map_err(|e| Failure::of(&e))?;
    }
    Ok(found)
}

/// The diagnosis with a Pod, if the user has asked for one.
fn if_with_pod(command: &Command<'_>) -> Option<Result<Diagnosis, Failure>> {
    let is_wanted = command.invocation.flags.bool(names::WITH_POD);
    is_wanted.then(|| {
        with_usable_kubeconfig(command, wait(diagnose_with_pod(command.context, kubeconfig(command)))?)
    })
}

pub(super) fn diagnosis(command: &Command<'_>, request: &StatusRequest) -> Result<Diagnosis, Failure> {
    with_usable_kubeconfig(command, wait(diagnose(command.context, request))?)
}

/// Prints the diagnosis. Fails if something is broken.
fn show(command: &Command<'_>) -> Result<(), Failure> {
    let format = format(command)?;
    let request = repair_request(command)?;
    let found = if_with_pod(command).unwrap_or_else(|| look(command))?;
    print(command, &format, &found.findings())?;
    let found =
        if command.invocation.flags.bool(names::FIX) { mend(command, found, &request)? } else { found };
    if found.is_broken() { Err(Failure::shown(Code("doctor.broken"))) } else { Ok(()) }
}

/// Prints a report in the format that the user has chosen.
pub(super) fn print(command: &Command<'_>, format: &Format, found: &Findings) -> Result<(), Failure> {
    let rendered = format.render(&[document(found)]).map_err(|e| Failure::of(&e))?;
    render::print(&rendered.unwrap_or_else(|| text(found, detail(command))));
    Ok(())
}

/// Reads the flags about lost files.
fn repair_request(command: &Command<'_>) -> Result<RepairRequest, Failure> {
    let flags = &command.invocation.flags;
    let text = |name| Some(flags.string(name)).filter(|value| !value.is_empty());
    let usage =
        |message: &str, help: &str| Failure::invalid(Code("doctor.usage"), message, Some(help.into()));
    let backup = match (text(names::FROM_BACKUP), text(names::KEY_FILE)) {
        (Some(file), Some(key_file)) => Some((file.into(), key_file.into())),
        (None, None) => None,
        _ => {
            return Err(usage(
                "--from-backup and --key-file need each other",
                "name the backup and the file with its key",
            ));
        }
    };
    // The path goes into a manifest, where it must be absolute and without `..`.
    let etcd_data = text(names::ETCD_DATA_DIR).map(|given| {
        let real = command.context.host.canonical(given.as_ref()).map_err(|e| Failure::of(&e))?;
        Ok::<_, Failure>(real.unwrap_or_else(|| given.into()))
    });
    let request = RepairRequest {
        files: flags.list(names::FILES).into_iter().map(Into::into).collect(),
        backup,
        other_node: text(names::FROM_NODE).map(Into::into),
        etcd_data: etcd_data.transpose()?,
    };
    if request != RepairRequest::default() && !flags.bool(names::FIX) {
        return Err(usage(
            "files are restored only with --fix",
            "add --fix, which shows the changes and asks first",
        ));
    }
    Ok(request)
}

/// Applies the automatic fixes if the user confirms, and diagnoses again.
fn mend(command: &Command<'_>, found: Diagnosis, request: &RepairRequest) -> Result<Diagnosis, Failure> {
    let verbosity = command.invocation.flags.int32(names::VERBOSITY);
    // Progress goes to standard error because a program may be reading the diagnosis from standard output.
    let progress = TextReporter::new(command.context.called_as, verbosity).beside_result();
    let context = Context { reporter: &progress, ..command.context };
    let plan = wait(fix::plan_fixes(context, &found, request))?.map_err(|e| Failure::of(&e))?;
    show_plan(&plan);
    let found = if plan.fixes.is_empty() {
        found
    } else {
        confirm(command)?;
        let fixed = fix::carry_out(command.context, &plan, kubeconfig(command), &progress);
        let afterwards = wait(fixed)?.map_err(|e| Failure::of(&e))?;
        let afterwards = if_with_pod(command).unwrap_or(Ok(afterwards))?;
        render::print_error(&format!("\nAfterwards:\n\n{}", text(&afterwards.findings(), detail(command))));
        afterwards
    };
    if plan.lacks_named_file() { Err(Failure::shown(Code("doctor.broken"))) } else { Ok(found) }
}

fn show_plan(FixPlan { fixes, files }: &FixPlan) {
    let lines = |fix: &Fix| match fix {
        Fix::RestoreFiles if !files.files.is_empty() => files.files.iter().map(ToString::to_string).collect(),
        other => vec![other.sentence()],
    };
    let list =
        |lines: Vec<String>| lines.iter().map(|line| format!("  - {}\n", indent(line))).collect::<String>();
    let mut text = match list(fixes.iter().flat_map(lines).collect()) {
        plan if plan.is_empty() => "Nothing here can be fixed automatically.\n".to_owned(),
        plan => format!("This can be fixed:\n{plan}"),
    };
    if !files.gaps.is_empty() || !files.remarks.is_empty() {
        text += &format!(
            "Note:\n{}",
            list(files.gaps.iter().map(ToString::to_string).chain(files.remarks.clone()).collect())
        );
    }
    // A source that only this run has opened may be the reason for a refusal, so the diagnosis may not have had its help.
    let help = |gap: &Gap| match &gap.obstacle {
        Obstacle::Refused { help, .. } => help.clone(),
        Obstacle::NoSource { .. } | Obstacle::NotNamed => render_steps(&repair_advice(files)),
    };
    let helps: BTreeSet<String> = files.gaps.iter().map(help).collect();
    if !helps.is_empty() {
        text += "For the files that stay lost:\n";
        text.extend(helps.iter().map(|help| format!("  help:  {}\n", indent(help))));
    }
    render::print_error(&text);
}

fn confirm(command: &Command<'_>) -> Result<(), Failure> {
    command.confirm(Code("doctor.not-confirmed"), "Do this?")
}

fn run_undo(command: &Command<'_>) -> Result<(), Failure> {
    let found = look(command)?;
    let Some(plan) = wait(fix::plan_undo(command.context, &found))?.map_err(|e| Failure::of(&e))? else {
        let report = json!({ "result": "already-done", "changed": false });
        command.report("There is nothing to undo.\n", report);
        return Ok(());
    };
    let began = plan.began.map_or("a time that it has not noted".into(), |began| format!("{began:.0}"));
    if plan.steps.is_empty() {
        fix::undo(command.context, &plan).map_err(|e| Failure::of(&e))?;
        let text = format!(
            "The last run of `doctor --fix`, at {began}, has changed nothing that can be undone. Renewed certificates stay.\n"
        );
        command.report(&text, json!({ "result": "already-done", "changed": false }));
        return Ok(());
    }
    let steps: String = plan.steps.iter().map(|line| format!("  - {line}\n")).collect();
    render::print_error(&format!("The last run of `doctor --fix`, at {began}, can be undone:\n{steps}"));
    // Scripts that are older than this prompt do not answer it.
    if plan.needs_consent || stdin().is_terminal() {
        confirm(command)?;
    }
    let told = fix::undo(command.context, &plan).map_err(|e| Failure::of(&e))?;
    let text: String = told.iter().map(|line| format!("{line}\n")).collect();
    command.report(&text, json!({ "result": "done", "changed": true, "undone": told }));
    Ok(())
}

fn file<'c>(command: &'c Command<'_>, what: &str) -> Result<&'c Path, Failure> {
    let given = command.invocation.positionals.first().map(Path::new);
    let help = || Some("see: kubewright doctor --help".into());
    given.ok_or_else(|| Failure::invalid(Code("doctor.usage"), format!("give the path of {what}"), help()))
}

fn run_report(command: &Command<'_>) -> Result<(), Failure> {
    let given = file(command, "the archive")?;
    let path =
        std::path::absolute(given).map_err(|source| Failure::of(&HostError::file("write", given, source)))?;
    let diagnosis = document(&look(command)?.findings()).to_json(2);
    let files = report::write(command.context, &path, &diagnosis).map_err(|e| Failure::of(&e))?;
    let (name, count) = (path.display().to_string(), files.len());
    let text = format!(
        "{name} has {count} files, without secrets as far as they could be recognized. Look through them before you show them to others.\n\
         Search for the fault first: https://github.com/kubernetes/kubeadm/issues. To ask people: #kubeadm on https://slack.k8s.io\n"
    );
    command.report(&text, json!({ "result": "done", "file": name }));
    Ok(())
}

fn run_schedule(command: &Command<'_>) -> Result<(), Failure> {
    let program = file(command, "a program")?;
    let every = command.invocation.flags.duration(names::EVERY).or_zero();
    watch::begin(command.context, program, every).map_err(|e| Failure::of(&e))?;
    let text = format!(
        "{} runs when a fault appears, and when it is gone. It has run once now, as a test.\n",
        program.display()
    );
    command.report(&text, json!({ "result": "done" }));
    Ok(())
}

fn run_unschedule(command: &Command<'_>) -> Result<(), Failure> {
    let was_there = watch::end(command.context).map_err(|e| Failure::of(&e))?;
    let text =
        if was_there { "`doctor` no longer runs on a schedule.\n" } else { "There was no schedule.\n" };
    command.report(text, json!({ "result": "done", "changed": was_there }));
    Ok(())
}

fn run_notify(command: &Command<'_>) -> Result<(), Failure> {
    let program = file(command, "a program")?;
    // `HOME` is for the program. A person's own kubeconfig is no reason to notify anybody.
    let environment = &Environment { home: None, ..command.context.environment.clone() };
    let found = look(&Command { context: Context { environment, ..command.context }, ..*command })?;
    let report = document(&found.findings()).to_json(2);
    if command.invocation.flags.bool(names::CHECK) {
        return watch::check(command.context, program, report.as_bytes()).map_err(|e| Failure::of(&e));
    }
    let told = watch::notify(command.context, &found, program, report.as_bytes());
    if told.map_err(|e| Failure::of(&e))? {
        render::print(&format!("{} was notified.\n", program.display()));
    }
    Ok(())
}

fn text(found: &Findings, detail: Detail) -> String {
    let causes = alike::faults(&found.causes, detail, |cause| &cause.fault);
    let mut text: String = causes.into_iter().map(|(first, others)| cause(first, others, detail)).collect();
    for what in &found.unseen {
        text.push_str(&format!("not checked: {}\n", indent(what)));
    }
    text.extend(found.verdict().map(|verdict| format!("{verdict}\n")));
    text
}

fn cause(Cause { fault, consequences, hosts }: &Cause, others: Option<String>, detail: Detail) -> String {
    let word = if fault.is_error() { "error" } else { "note" };
    let mut text = format!("{word}[{}]: {}\n", fault.code.0, indent(&fault.message));
    let mut line = |label: &str, content: &str| text.push_str(&format!("  {label:<6} {}\n", indent(content)));
    if !hosts.is_empty() {
        line("host:", &alike::names(hosts, detail));
    }
    fault.seen.iter().for_each(|seen| line("seen:", seen));
    fault.help().iter().for_each(|help| line("help:", help));
    for (consequence, others) in alike::faults(consequences, detail, |fault| fault) {
        line("so:", &consequence.message);
        consequence.seen.iter().for_each(|seen| line("", &format!("seen: {seen}")));
        others.iter().for_each(|others| line("so:", others));
    }
    others.iter().for_each(|others| line("also:", others));
    text.push('\n');
    text
}

fn document(found: &Findings) -> Document {
    let optional = |text: Option<&str>| text.map_or(Document::Null, Document::text);
    let step = |step: &Step| {
        Document::Object(vec![
            ("kind", Document::text(step.kind.name())),
            ("text", Document::text(step.text.as_str())),
            ("command", optional(step.command.as_deref())),
            ("placeholders", Document::texts(step.placeholders.iter().copied())),
            ("on", optional(step.place.elsewhere().as_deref())),
        ])
    };
    let fields = |fault: &Fault| {
        vec![
            ("code", Document::text(fault.code.0)),
            ("severity", Document::text(if fault.weight == Weight::Note { "note" } else { "error" })),
            ("part", Document::text(fault.part.name())),
            ("node", optional(fault.node.as_deref())),
            ("message", Document::text(fault.message.as_str())),
            ("seen", Document::texts(fault.seen.iter().map(String::as_str))),
            ("help", optional(fault.help().as_deref())),
            ("steps", Document::List(fault.steps.iter().map(step).collect())),
            ("fix", optional(fault.fix.as_ref().map(Fix::sentence).as_deref())),
        ]
    };
    let cause = |Cause { fault, consequences, hosts }: &Cause| {
        let consequences = consequences.iter().map(|one| Document::Object(fields(one))).collect();
        let mut cause = fields(fault);
        cause.push(("consequences", Document::List(consequences)));
        cause.extend((!hosts.is_empty()).then(|| ("hosts", Document::texts(hosts))));
        Document::Object(cause)
    };
    Document::own_kind(
        "Diagnosis",
        [
            ("broken", Document::Bool(found.is_broken())),
            ("causes", Document::List(found.causes.iter().map(cause).collect())),
            ("unseen", Document::texts(found.unseen.iter().map(String::as_str))),
        ],
    )
}
