//! `cluster restore`: brings a cluster back from a backup, on all hosts of its file.

mod fetch;
pub(super) mod practice;
mod texts;

use std::collections::BTreeMap;

use fleet::FleetError;
use fleet::bundles::{download_missing, verify_named};
use fleet::connection::Upload;
use fleet::converge::Scope;
use fleet::file::{ClusterFile, Role, State};
use fleet::function_check::{ClusterFunction, FormerFunction};
use fleet::hosts::{Arrival, Hold};
use fleet::plan::{Action, FleetState, Plan};
use fleet::restore::{
    BackupWish, Choice, Course, Leftovers, Observation, Remains, Restore, RestoreOrder, RestoreWish,
    check_practice, decide, decide_abort, needs_backup,
};
use fleet::run::HostEvent;
use host::{Code, ShellWord};
use kubeadm::Event;
use kubeadm::context::question::{self, Question};
use serde_json::json;

use self::fetch::fetch;
use self::practice::ObservedHold;
use self::texts::Ending;
use super::operator::{convergence, download, identity};
use super::story::Story;
use super::{Command, Failure, Output, connect, file, holder, refuse_empty, usage, waits};
use crate::cli::names;
use crate::render::{self, table};

const AGAIN: &str = "then run the same command again";

pub(super) fn run(command: &Command<'_>) -> Result<(), Failure> {
    let gives_up = gives_up(command)?;
    let (path, mut file) = file(command)?;
    let failed = |e: FleetError| Failure::of(&e);
    let gone = leave_out_gone(command, &mut file)?;
    let mut wish = wish(command, path, &gone, gives_up)?;
    let etcd_file = file.of_etcd_hosts();
    let everyone = ClusterFile {
        hosts: [file.hosts.clone(), etcd_file.hosts.clone()].concat(),
        ..ClusterFile::default()
    };
    let (nodes, etcd) = (reach(command, &file)?, reach(command, &etcd_file)?);
    let restore = Restore { nodes: &nodes.fleet, etcd: &etcd.fleet };
    if gives_up {
        return abort(command, &restore, &everyone, &wish);
    }
    let remains = restore.observe(waits).map_err(failed)?;
    for (host, member) in &remains.members {
        let warnings = member.unreadable.iter().map(|warning| table::cell(&format!("{host}: {warning}")));
        warnings.for_each(|warning| command.context.tell(Event::warning(warning)));
    }
    check_practice(&remains, &wish).map_err(failed)?;
    let fetched =
        needs_backup(&file, &remains, &wish).then(|| fetch(command, &file, &remains, &wish)).transpose()?;
    let source = fetched.as_ref().map(|fetched| &fetched.source);
    let backup = source.map(|source| &source.inventory);
    let elsewhere =
        backup.map_or(Ok(Vec::new()), |backup| restore.living_elsewhere(&remains, backup)).map_err(failed)?;
    let seen = Observation { remains: &remains, backup, elsewhere: &elsewhere };

    let mut course = decide(&file, seen, &wish).map_err(failed)?;
    if let (Some((host, revision)), Some(backup)) = (&course.offer, backup)
        && prefers_survivor(command, host, (*revision, backup.revision))?
    {
        wish.choice = Choice::Recover;
        course = decide(&file, seen, &wish).map_err(failed)?;
    }
    let (plan, state) = restore.plan(&remains, &course).map_err(failed)?;
    // Verify the bundles now, so that a missing one does not stop the run halfway.
    let named = verify_named(command.context.host, &file, &state, &plan)?;
    let story = Story::begin(command, &everyone);
    if !plan.steps.is_empty() {
        story.planned(&everyone, &plan);
    }
    confirm(command, &texts::consequences(&file, fetched.as_ref(), (&remains, &course), (&gone, &wish)))?;
    let supplies = download_missing(command.context.host, &file, &state, &plan, named, |wanted| {
        download(command, wanted)
    })?;

    let holds = hold(command, &restore, &remains, &wish)?;
    let confirm_course = || {
        let now = restore.observe(waits)?;
        let current = decide(&file, Observation { remains: &now, ..seen }, &wish)?;
        let has_new_offer = current.offer.is_some() && course.offer.is_none();
        if has_new_offer || (Course { offer: course.offer.clone(), ..current }) != course {
            return Err(FleetError::Stale { hosts: now.members.into_iter().map(|(host, _)| host).collect() });
        }
        Ok(())
    };
    // The question may have been open for long.
    if !command.invocation.flags.bool(names::YES) {
        confirm_course().map_err(failed)?;
    }
    let on_event = |host: &str, event: HostEvent<'_>| story.report_event(host, event);
    let order = RestoreOrder {
        plan: &plan,
        remains: &remains,
        course: &course,
        wish: &wish,
        source,
        gone: &gone,
        supplies: &supplies,
        on_event: &on_event,
    };
    let mut left = story.follow(|| {
        let unprepared = |e| again(failed(e), &texts::after_failed_preparation(&remains, &wish.path));
        restore.prepare(order, confirm_course).map_err(unprepared)?;
        restore.carry_out(order).map_err(|e| again(failed(e), AGAIN))
    })?;
    let record = order.record();
    let founder = plan.steps.iter().find(|step| step.action == Action::Refound).map(|step| &step.host);
    // The file of a practice run may be the original's, whose CA can be newer than the backup's.
    if let Some(member) = founder.or(course.control_plane.as_ref()).filter(|_| !record.is_practice) {
        identity(command, &wish.path).follow(&nodes.fleet, member);
    }
    // The rest has connections and locks of its own.
    drop((holds, nodes, etcd));

    if record.is_founding {
        file.ca_cert_hash = None;
    }
    let advice = format!("The data is back, and is not replaced a second time; {AGAIN}");
    let (mut report, unscheduled, workload_hold) =
        finish(command, &file, &remains.without(&course.displaced), &course, &wish, &mut left)
            .map_err(|failure| again(failure, &advice))?;
    let ending = Ending {
        file: &file,
        path: &wish.path,
        course: &course,
        left: &left,
        gone: &gone,
        unscheduled: &unscheduled,
        hold: &workload_hold,
    };
    report["result"] = "done".into();
    report["changed"] = true.into();
    report["resumed"] = course.resumed.is_some().into();
    let is_of_file = wish.copy_digest.is_some() && wish.copy == record.backup;
    report["copy"] = json!(record.backup.filter(|_| !is_of_file));
    report["oldData"] = json!(left.former_data);
    report["tasks"] = json!(left.tasks);
    report["backups"] = ending.backups();
    command.remaining.add_tasks(&left.tasks);
    unscheduled.keys().for_each(|host| command.remaining.add(format!("{host}: backups are not scheduled")));
    // The text ends with the same words.
    let held = ending.held_workloads().filter(|_| command.output != Output::Text);
    let missing_hold = practice::missing_hold(&workload_hold, record.is_practice);
    super::warn(command, [ending.warning(), held, missing_hold].into_iter().flatten().collect());
    match check_function(command, &file, &course) {
        Ok(function) => command.report(&ending.text(function == ClusterFunction::Works), report),
        Err(failure) => return Err(command.report_failed(&ending.text(false), report, failure)),
    }
    Ok(())
}

/// Fails unless Pods, Services and DNS work on all nodes of the restored cluster.
fn check_function(
    command: &Command<'_>,
    file: &ClusterFile,
    course: &Course,
) -> Result<ClusterFunction, Failure> {
    let fleet = reach(command, file)?.fleet;
    let first = file
        .present(Role::ControlPlane)
        .map(|host| &host.name)
        .find(|name| fleet.present_nodes().contains(&name.as_str()));
    let member = course.control_plane.as_ref().or(first).map_or("", String::as_str);
    let story = Story::begin(command, file);
    let on_event = |host: &str, event: HostEvent<'_>| story.report_event(host, event);
    story
        .follow(|| fleet.require_function(member, &FormerFunction::default(), &on_event))
        .map_err(|e| Failure::of(&e))
}

/// Lets the empty hosts join, and cleans up. Adds the tasks of workers to `left`. Returns the report, why hosts send no backups,
/// and whether the workloads are held.
fn finish(
    command: &Command<'_>,
    file: &ClusterFile,
    remains: &Remains,
    course: &Course,
    wish: &RestoreWish,
    left: &mut Leftovers,
) -> Result<(serde_json::Value, BTreeMap<String, String>, ObservedHold), Failure> {
    let failed = |e: FleetError| Failure::of(&e);
    if command.output == Output::Text {
        render::print("\n");
    }
    // No host's return may depend on the target.
    let without_backups = ClusterFile { backup: None, ..file.clone() };
    let report = convergence(command, &wish.path, None).apply_confirmed(&without_backups, &Scope::Restore)?;
    let etcd_file = file.of_etcd_hosts();
    let (nodes, etcd) = (reach(command, file)?, reach(command, &etcd_file)?);
    let restore = Restore { nodes: &nodes.fleet, etcd: &etcd.fleet };
    let story = Story::begin(command, file);
    let on_event = |host: &str, event: HostEvent<'_>| story.report_event(host, event);
    left.tasks.extend(story.follow(|| restore.recall_workers(remains, &on_event)).map_err(failed)?);
    let mut unscheduled = Vec::new();
    if file.backup.is_some() && course.twin_of.is_none() {
        unscheduled = story.follow(|| restore.take_over_backups(&on_event));
    }
    restore.end(course.twin_of.as_deref()).map_err(failed)?;
    Ok((
        report,
        unscheduled
            .into_iter()
            .map(|(host, error)| {
                let diagnostic = host::Diagnostic::of(&error);
                let help = diagnostic.help.as_ref().map(|help| format!("; {help}"));
                (host, diagnostic.one_line() + &help.unwrap_or_default())
            })
            .collect(),
        nodes.fleet.observe_workload_hold(),
    ))
}

/// Whether the word `abort` follows the file.
fn gives_up(command: &Command<'_>) -> Result<bool, Failure> {
    let help =
        "to resume a restore, run its command again. To give it up: kubewright cluster restore FILE abort";
    match command.invocation.positionals.as_slice() {
        [_, word] if word == "abort" => Ok(true),
        [_, _] => Err(usage("only the word abort may follow the file", help)),
        _ => Ok(command.invocation.flags.bool(names::ABORT)),
    }
}

/// `abort`: lets the former cluster go on.
fn abort(
    command: &Command<'_>,
    restore: &Restore<'_>,
    everyone: &ClusterFile,
    wish: &RestoreWish,
) -> Result<(), Failure> {
    let failed = |e: FleetError| Failure::of(&e);
    let remains = restore.observe(waits).map_err(failed)?;
    let plan = Plan { steps: decide_abort(&remains, wish).map_err(failed)?, ..Plan::default() };
    let story = Story::begin(command, everyone);
    if !plan.steps.is_empty() {
        story.planned(everyone, &plan);
        super::confirm(command)?;
    }
    let _holds = hold(command, restore, &remains, wish)?;
    // Another run may have replaced the data before the hosts were locked.
    let remains = restore.observe(waits).map_err(failed)?;
    let steps = decide_abort(&remains, wish).map_err(failed)?;
    let on_event = |host: &str, event: HostEvent<'_>| story.report_event(host, event);
    story.follow(|| restore.give_up(&remains, &steps, &on_event)).map_err(|e| again(failed(e), AGAIN))?;
    let (text, result) = match steps.as_slice() {
        [] => ("No etcd member is halted.\n", "already-done"),
        _ => ("The restore was given up. The etcd members are starting with their former data.\n", "done"),
    };
    command.report(text, json!({ "result": result, "changed": !steps.is_empty(), "done": steps }));
    Ok(())
}

/// Locks all hosts. The cluster's Lease is left out, because no API server may be running.
fn hold(
    command: &Command<'_>,
    restore: &Restore<'_>,
    remains: &Remains,
    wish: &RestoreWish,
) -> Result<Vec<Hold>, Failure> {
    let holder = holder(command, &wish.path);
    let groups = [(restore.nodes, &remains.hosts), (restore.etcd, &remains.etcd_hosts)].into_iter();
    let holds = groups.map(|(fleet, hosts)| {
        fleet.hold(&FleetState { hosts: hosts.clone(), ..FleetState::default() }, &holder)
    });
    holds.collect::<Result<_, _>>().map_err(|e| Failure::of(&e))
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
        return Err(usage(
            "abort only gives up a restore, and --recover begins one",
            "leave out one of them",
        ));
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

/// Connects to all hosts. One that does not answer may still run the former cluster.
fn reach<'f>(command: &Command<'_>, file: &'f ClusterFile) -> Result<Arrival<'f>, Failure> {
    let mut arrival = connect(command, file)?;
    let silent: Vec<&str> = arrival.errors.iter().map(|(host, _)| host.name.as_str()).collect();
    let advice = format!("If they are switched off or destroyed, add: --gone {}", silent.join(","));
    match FleetError::join(arrival.errors.drain(..).map(|(_, error)| error).collect()) {
        Some(error @ FleetError::Unreachable { .. }) => Err(again(Failure::of(&error), &advice)),
        Some(error) => Err(Failure::of(&error)),
        None => Ok(arrival),
    }
}

/// Asks whether the cluster goes on from a survivor's newer data. `--yes` does not answer this.
fn prefers_survivor(
    command: &Command<'_>,
    host: &str,
    (revision, of_copy): (u64, u64),
) -> Result<bool, Failure> {
    let found = format!("{host} has newer data than the backup: revision {revision}, not {of_copy}");
    if command.invocation.flags.bool(names::YES) || command.output == Output::Json {
        return Err(Failure::refused(
            Code("etcd.not-freshest"),
            found,
            "to continue from its data, add --recover. To discard it, add --force",
        ));
    }
    let text = format!("{found}.\nRecover the cluster from {host}, and keep that data?");
    Ok(question::confirm(command.context, &Question::new(&text), false, &mut command.answers()).is_ok())
}

fn confirm(command: &Command<'_>, consequences: &str) -> Result<(), Failure> {
    let is_agreed = command.invocation.flags.bool(names::YES);
    if is_agreed {
        command.context.say(consequences);
    }
    let question = Question { word: Some("restore"), ..Question::new(consequences) };
    let asked = question::confirm(command.context, &question, is_agreed, &mut command.answers());
    asked.map_err(|e| Failure::refused(Code("cluster.not-confirmed"), e.to_string(), &e.help))
}
