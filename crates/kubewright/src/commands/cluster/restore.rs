//! `cluster restore`: reads the flags, and prints the result. `fleet::operations::restore` has the order of work.

mod fetch;
pub(super) mod practice;
mod prompts;
mod texts;

use std::collections::BTreeMap;
use std::path::Path;

use fleet::FleetError;
use fleet::connection::Upload;
use fleet::file::{ClusterFile, Role, State};
use fleet::operations::restore::{
    BackupWish, Choice, ClusterRestore, RestoreOutcome, RestoreWish, RestoredData,
};
use fleet::run::function_check::ClusterFunction;
use host::{Diagnostic, ShellWord};
use serde_json::json;

use self::texts::Ending;
use super::operator::{Terminal, convergence};
use super::{Command, Failure, Output, file, operands, refuse_empty, usage};
use crate::cli::names;

pub(super) fn run(command: &Command<'_>) -> Result<(), Failure> {
    let gives_up = gives_up(command)?;
    let (path, mut file) = file(command)?;
    let gone = leave_out_gone(command, &mut file)?;
    let wish = wish(command, path.clone(), &gone, gives_up)?;
    let mut restore = ClusterRestore { convergence: convergence(command, &path, None), gone: &gone };
    restore.convergence.operator.schedules_backups_later = file.backup.is_some();
    if !gives_up {
        let own_file = wish.copy.clone().filter(|_| wish.copy_digest.is_some());
        return report(command, (&file, &path), (&gone, own_file), restore.run(&file, wish)?);
    }
    let steps = restore.abort(&file, &wish)?;
    let (text, result) = match steps.as_slice() {
        [] => ("No etcd member is halted.\n", "already-done"),
        _ => ("The restore was aborted. The etcd members are starting with their former data.\n", "done"),
    };
    command.report(text, json!({ "result": result, "changed": !steps.is_empty(), "done": steps }));
    Ok(())
}

/// `own_file` is the backup that the user has named, if it is a file on this machine.
fn report(
    command: &Command<'_>,
    (file, path): (&ClusterFile, &Path),
    (gone, own_file): (&[String], Option<String>),
    outcome: RestoreOutcome<Terminal<'_>>,
) -> Result<(), Failure> {
    let RestoreOutcome { data, applied: mut report, unscheduled, hold, function } = outcome;
    let RestoredData { course, record, left, .. } = data;
    let explain = |(host, error): (String, FleetError)| {
        let diagnostic = Diagnostic::of(&error);
        let help = diagnostic.help.as_ref().map(|help| format!("; {help}"));
        (host, diagnostic.one_line() + &help.unwrap_or_default())
    };
    let unscheduled: &BTreeMap<String, String> = &unscheduled.into_iter().map(explain).collect();
    let ending = Ending { file, path, course: &course, left: &left, gone, unscheduled, hold: &hold };
    report["result"] = "done".into();
    report["changed"] = true.into();
    report["resumed"] = course.resumed.is_some().into();
    report["copy"] = json!(record.backup.filter(|name| Some(name) != own_file.as_ref()));
    report["oldData"] = json!(left.former_data);
    report["tasks"] = json!(left.tasks);
    report["backups"] = ending.backups();
    command.remaining.add_tasks(&left.tasks);
    unscheduled.keys().for_each(|host| command.remaining.add(format!("{host}: backups are not scheduled")));
    // The text ends with the same words.
    let held = ending.held_workloads().filter(|_| command.output != Output::Text);
    let missing_hold = practice::missing_hold(&hold, record.is_practice);
    super::warn(command, [ending.warning(), held, missing_hold].into_iter().flatten().collect());
    match function {
        Ok(function) => command.report(&ending.text(function == ClusterFunction::Works), report),
        Err(failure) => return Err(command.report_failed(&ending.text(false), report, failure)),
    }
    Ok(())
}

/// Whether the word `abort` follows the file.
fn gives_up(command: &Command<'_>) -> Result<bool, Failure> {
    let help =
        "to resume a restore, run its command again. To abort it: kubewright cluster restore FILE abort";
    match operands(command) {
        [word] if word == "abort" => Ok(true),
        [_, ..] => Err(usage("only the word abort may follow the file", help)),
        [] => Ok(command.invocation.flags.bool(names::ABORT)),
    }
}

fn again(mut failure: Failure, advice: &str) -> Failure {
    let help = failure.diagnostic.help.take().unwrap_or_else(|| "fix the cause".into());
    failure.diagnostic.help = Some(format!("{help}\n{advice}"));
    failure
}

/// Reads the flags.
fn wish(
    command: &Command<'_>,
    path: std::path::PathBuf,
    gone: &[String],
    gives_up: bool,
) -> Result<RestoreWish, Failure> {
    use names::{COPY, FORCE, PRACTICE, RECOVER, TAKE_OVER};
    let flags = &command.invocation.flags;
    let conflicts = [
        (RECOVER, FORCE, "--recover keeps newer data, and --force discards it"),
        (PRACTICE, TAKE_OVER, "--practice leaves the backups to the original, and --take-over takes them"),
        (PRACTICE, RECOVER, "--practice needs empty hosts, and --recover the data of surviving ones"),
    ];
    if gives_up && flags.bool(RECOVER) {
        return Err(usage("abort only cancels a restore, and --recover begins one", "leave out one of them"));
    }
    if let Some((.., reason)) =
        conflicts.iter().find(|(one, other, _)| flags.bool(*one) && flags.bool(*other))
    {
        return Err(usage(*reason, "leave out one of them"));
    }
    refuse_empty(command, COPY, flags.string(COPY).is_empty())?;
    let mut words = format!("kubewright cluster restore {}", ShellWord::of(&path));
    words.extend((!gone.is_empty()).then(|| format!(" --gone {}", gone.join(","))));
    let repeated =
        [RECOVER, FORCE, PRACTICE, TAKE_OVER].into_iter().filter(|name| flags.bool(*name) && !gives_up);
    words.extend(repeated.map(|name| format!(" --{name}")));
    let copy: Option<String> = flags.changed(COPY).then(|| flags.string(COPY).into());
    let own_file = copy.as_deref().filter(|name| fetch::is_file(command, Some(name)));
    let own_file =
        own_file.map(|name| Upload::new(name.as_ref())).transpose().map_err(|e| Failure::of(&e))?;
    Ok(RestoreWish {
        choice: match (flags.bool(RECOVER), flags.bool(FORCE)) {
            (true, _) => Choice::Recover,
            (_, true) => Choice::Force,
            _ => Choice::Open,
        },
        backups: match (flags.bool(PRACTICE), flags.bool(TAKE_OVER)) {
            (true, _) => BackupWish::Practice,
            (_, true) => BackupWish::TakeOver,
            _ => BackupWish::Open,
        },
        copy,
        copy_digest: own_file.map(|file| file.digest),
        path,
        command: words,
        has_gone_hosts: !gone.is_empty(),
        now: command.context.clock.now(),
    })
}

/// Takes the hosts that are declared gone, or are to leave anyway, out of the file. Returns the former.
fn leave_out_gone(command: &Command<'_>, file: &mut ClusterFile) -> Result<Vec<String>, Failure> {
    let gone = command.invocation.flags.list(names::GONE);
    let names: Vec<&String> = file
        .hosts
        .iter()
        .map(|host| &host.name)
        .chain(file.etcd_hosts.iter().map(|host| &host.name))
        .collect();
    if let Some(name) = gone.iter().find(|name| !names.contains(name)) {
        return Err(usage(
            format!("the file has no host {name:?}"),
            "name hosts as the file does, such as: --gone cp2,cp3",
        ));
    }
    file.hosts.retain(|host| !gone.contains(&host.name) && host.state == State::Present);
    file.etcd_hosts.retain(|host| !gone.contains(&host.name));
    if file.present(Role::ControlPlane).next().is_none() {
        return Err(usage("no control-plane host is left", "give the file the addresses of new hosts"));
    }
    Ok(gone)
}
