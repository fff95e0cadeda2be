//! `cluster restore`: brings a cluster back from a copy, on all hosts of its file.

use std::path::{Path, PathBuf};

use fleet::FleetError;
use fleet::connection::Upload;
use fleet::file::{Backup, ClusterFile, Role, State};
use fleet::hosts::Arrival;
use fleet::restore::{Choice, Course, Data, Remains, Restore, RestoreOrder, decide};
use fleet::run::HostEvent;
use host::{Code, Diagnostic, ShellWord};
use jiff::Timestamp;
use kubeadm::context::question::{self, Question};
use lifecycle::backup::{self, BackupError, Folder, Inventory};
use serde_json::json;

use super::apply::{Agreement, Scope, carry_out, supplies};
use super::story::Story;
use super::{Command, Failure, Output, connect, file, holder, usage, waits};
use crate::cli::names;
use crate::commands::private_cache::private_cache;
use crate::commands::wait;
use crate::render::{self, human_duration, table};

/// A copy on this machine.
struct Fetched<'a> {
    command: &'a Command<'a>,
    file: PathBuf,
    /// Its name at the target, and when it was made; `None` for a file of the user.
    origin: Option<(String, Timestamp)>,
}

impl Drop for Fetched<'_> {
    fn drop(&mut self) {
        if self.origin.is_some() {
            // It is encrypted, and the next run replaces it.
            let _ = self.command.context.host.remove_file(&self.file);
        }
    }
}

pub(super) fn run(command: &Command<'_>) -> Result<(), Failure> {
    let (path, mut file) = file(command)?;
    let failed = |e: FleetError| Failure::of(&e);
    let backup = file.backup.clone().ok_or_else(|| {
        usage(format!("{} has no field backup", path.display()), "see: kubewright cluster restore --help")
    })?;
    let choice = choice(command)?;
    let gone = leave_out_gone(command, &mut file)?;
    let etcd_file = file.of_etcd_hosts();
    let (nodes, etcd) = (reach(command, &file)?, reach(command, &etcd_file)?);
    let restore = Restore { nodes: &nodes.fleet, etcd: &etcd.fleet };
    let remains = restore.survey(nodes.fleet.facts(waits).map_err(failed)?).map_err(failed)?;

    let fetched = fetch(command, &backup, file.cluster_uid.as_deref().or(remains.cluster()))?;
    let key = backup.settings().key;
    let copy = wait(Inventory::read(command.context, &fetched.file, &key))?.map_err(|e| Failure::of(&e))?;
    let elsewhere = restore.living_elsewhere(&remains, &copy).map_err(failed)?;
    let decided = |choice| decide(&file, &remains, &copy, &elsewhere, choice).map_err(failed);
    let course = match decided(choice)? {
        Course { offer: Some((host, revision)), .. }
            if prefers_survivor(command, &host, (revision, copy.revision))? =>
        {
            decided(Choice::Recover)?
        }
        course => course,
    };
    let (plan, seen) = restore.plan(&remains, &course).map_err(failed)?;
    // Verify the bundles now, so that a missing one does not stop the run halfway.
    let bundles = supplies(command, &file, &seen, &plan)?;
    let everyone = ClusterFile {
        hosts: [file.hosts.clone(), etcd_file.hosts.clone()].concat(),
        ..ClusterFile::default()
    };
    let story = Story::begin(command, &everyone);
    if !plan.steps.is_empty() {
        story.planned(&everyone, &plan);
    }
    confirm(command, &consequences(&fetched, &copy, &course, (&gone, &file), command.context.clock.now()))?;

    let holder = holder(command, &path);
    let holds = [&nodes, &etcd].map(|it| {
        it.fleet.hold(&fleet::plan::FleetState { hosts: it.hosts.clone(), ..Default::default() }, &holder)
    });
    let _holds = holds.into_iter().collect::<Result<Vec<_>, _>>().map_err(failed)?;
    let files = [Upload::new(&fetched.file).map_err(failed)?, Upload::new(&key).map_err(failed)?];
    let order = RestoreOrder {
        plan: &plan,
        remains: &remains,
        course: &course,
        files: files.each_ref(),
        copy: &copy,
        gone: &gone,
        is_forced: choice == Choice::Force,
        bundles: &bundles,
        on_event: &|host: &str, event: HostEvent<'_>| story.report_event(host, event),
    };
    let former = story
        .follow(|| restore.carry_out(order))
        .map_err(|e| again(failed(e), "then run the same command again"))?;
    // The rest has connections and locks of its own.
    drop((_holds, nodes, etcd));

    if course.control_plane.is_none() {
        file.ca_cert_hash = None;
    }
    let go_on =
        format!("The data is back; then go on with: kubewright cluster apply {}", ShellWord::of(&path));
    let mut report = finish(command, &path, &file, &remains).map_err(|failure| again(failure, &go_on))?;
    let lines = former.iter().map(|(host, directory)| {
        format!("The former etcd data of {host} is in {}.\n", table::cell(directory))
    });
    let advice = (!gone.is_empty()).then(|| {
        format!("If {} comes back, run `kubewright reset --allow-quorum-loss` there; `cluster apply` then joins it anew.\n", gone.join(" or "))
    });
    report["result"] = "done".into();
    report["changed"] = true.into();
    report["copy"] =
        json!(fetched.origin.as_ref().map(|(name, _)| name).filter(|_| matches!(course.data, Data::Copy(_))));
    report["oldData"] = json!(former);
    command.report(
        &["The cluster is back.\n".into()].into_iter().chain(lines).chain(advice).collect::<String>(),
        report,
    );
    Ok(())
}

fn finish(
    command: &Command<'_>,
    path: &Path,
    file: &ClusterFile,
    remains: &Remains,
) -> Result<serde_json::Value, Failure> {
    if command.output == Output::Text {
        render::print("\n");
    }
    let report = carry_out(command, path, file, Agreement::given(Scope::File), None)?;
    let workers =
        ClusterFile { hosts: file.present(Role::Worker).cloned().collect(), ..ClusterFile::default() };
    let fleet = &reach(command, &workers)?.fleet;
    Restore { nodes: fleet, etcd: fleet }.recall_workers(remains).map_err(|e| Failure::of(&e))?;
    Ok(report)
}

fn again(mut failure: Failure, advice: &str) -> Failure {
    let help = failure.diagnostic.help.take().unwrap_or_else(|| "mend the cause".into());
    failure.diagnostic.help = Some(format!("{help}\n{advice}"));
    failure
}

fn choice(command: &Command<'_>) -> Result<Choice, Failure> {
    let flags = &command.invocation.flags;
    match (flags.bool(names::RECOVER), flags.bool(names::FORCE)) {
        (true, true) => {
            Err(usage("--recover keeps newer data, and --force discards it", "leave out one of them"))
        }
        (true, false) => Ok(Choice::Recover),
        (false, true) => Ok(Choice::Force),
        (false, false) => Ok(Choice::Open),
    }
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

/// Fetches the copy that `--copy` names, or the cluster's newest.
fn fetch<'a>(
    command: &'a Command<'a>,
    backup: &Backup,
    cluster: Option<&str>,
) -> Result<Fetched<'a>, Failure> {
    let (context, place) = (command.context, backup.settings().place);
    let name = Some(command.invocation.flags.string(names::COPY))
        .filter(|_| command.invocation.flags.changed(names::COPY));
    if let Some(path) =
        name.map(Path::new).filter(|path| context.host.info(path).is_ok_and(|info| info.is_some()))
    {
        return Ok(Fetched { command, file: path.into(), origin: None });
    }
    let directory = private_cache(context)?;
    let file = directory.join(format!("restore-{}.tar.age", std::process::id()));
    let origin = wait(async {
        let target = place.open(context)?;
        let folders = Folder::all(target.list(cluster).await?);
        let copy = Folder::choose(&folders, name, &place.to, context.clock.now())?;
        if folders.iter().any(|folder| folder.has_passed(copy) == Some(false)) {
            context.tell(kubeadm::Event::warning(format!(
                "{} has failed a drill; to take another copy, add --copy NAME",
                copy.object.name
            )));
        }
        context.host.create_directories(&directory, 0o700)?;
        backup::fetch(context, &target, copy, &file).await?;
        Ok::<_, BackupError>((copy.object.path(), copy.time))
    })?;
    let failed = |error: BackupError| match Diagnostic::of(&error).code {
        Code("backup.no-copy") => again(
            Failure::of(&error),
            "and name it with --copy; or write its folder into the file, as clusterUID",
        ),
        _ => Failure::of(&error),
    };
    Ok(Fetched { command, file, origin: Some(origin.map_err(failed)?) })
}

/// Asks whether the cluster goes on from a survivor's newer data. `--yes` does not answer this.
fn prefers_survivor(
    command: &Command<'_>,
    host: &str,
    (revision, of_copy): (u64, u64),
) -> Result<bool, Failure> {
    let found = format!("{host} has newer data than the copy: revision {revision}, not {of_copy}");
    if command.invocation.flags.bool(names::YES) || command.output == Output::Json {
        return Err(Failure::refused(
            Code("etcd.not-freshest"),
            found,
            "to go on from its data, add --recover. To discard it, add --force",
        ));
    }
    let text = format!("{found}.\nRecover the cluster from {host}, and keep that data?");
    Ok(question::confirm(command.context, &Question::new(&text), false, &mut command.answers()).is_ok())
}

fn consequences(
    fetched: &Fetched<'_>,
    copy: &Inventory,
    course: &Course,
    (gone, file): (&[String], &ClusterFile),
    now: Timestamp,
) -> String {
    let mut lines = vec![match (&course.data, &fetched.origin) {
        (Data::Copy(_), Some((name, time))) => {
            format!(
                "The cluster goes back to {name}. All changes since {time} are lost, those of {}.",
                human_duration::short(now.duration_since(*time))
            )
        }
        (Data::Copy(_), None) => format!(
            "The cluster goes back to {}. All changes after revision {} are lost.",
            fetched.file.display(),
            copy.revision
        ),
        (Data::Survivor(host), _) => format!(
            "The cluster goes on from the data of {host}. Writes that only the lost members had are gone."
        ),
        (Data::Living, _) => "etcd keeps its data.".into(),
    }];
    if matches!(course.data, Data::Copy(_)) {
        lines.push(format!(
            "The copy has Kubernetes {}. Nodes: {}.",
            table::cell(&copy.version),
            copy.nodes.len()
        ));
    }
    lines.push(format!(
        "The cluster takes over the backups in {}. Then the file is applied, and empty hosts join.",
        file.backup.as_ref().map_or("", |it| &it.to)
    ));
    if !gone.is_empty() {
        lines.push(format!("Gone, and removed from the cluster: {}. A majority of former etcd members must never come back together.", gone.join(", ")));
    }
    format!("\n{}", lines.join("\n"))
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
