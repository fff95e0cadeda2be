//! `etcd snapshot send`, `get` and `delete`, `etcd snapshot save --directory`, and `etcd drill`.

use std::path::{Path, PathBuf};
use std::time::Instant;

use cluster::kube::{Deadline, Poll};
use lifecycle::backup::{
    self, BackupError, Catalog, Destination, Location, Occasion, Ownership, Place, Schedule, Sent, Unwanted,
    local,
};
use lifecycle::etcd::snapshot::{Encrypted, SaveRequest, Saved, read_key, verify};
use serde_json::json;
use storage::{Address, Object};

use super::snapshot::{full, keep, key_of, usage};
use crate::cli::names::{self, Name};
use crate::commands::{Command, Failure, verdict, wait};
use crate::render::{size, table};

/// The name that stands for the newest copy.
const NEWEST: &str = "newest";

pub(super) fn failed(error: BackupError) -> Failure {
    Failure::of(&error)
}

pub(super) fn file(command: &Command<'_>, name: Name<str>) -> Result<Option<PathBuf>, Failure> {
    let flags = &command.invocation.flags;
    flags.defines(name).then(|| flags.string(name)).filter(|path| !path.is_empty()).map(full).transpose()
}

/// The address of the target in `--directory`.
pub(super) fn directory(command: &Command<'_>) -> Result<Option<String>, Failure> {
    let address = |path: PathBuf| path.display().to_string().parse::<Address>().map_err(|e| Failure::of(&e));
    Ok(file(command, names::DIRECTORY)?.map(address).transpose()?.as_ref().map(Address::to_string))
}

/// The target that the flags name.
pub(super) fn named_place(command: &Command<'_>) -> Result<Option<Place>, Failure> {
    let (credentials, trust) = (file(command, names::CREDENTIALS)?, file(command, names::TRUST)?);
    let has_access = credentials.is_some() || trust.is_some();
    if !command.invocation.flags.changed(names::TO) {
        return if has_access { Err(usage("--credentials and --trust require --to")) } else { Ok(None) };
    }
    match command.invocation.flags.string(names::TO).parse().map_err(|e| Failure::of(&e))? {
        Address::Program(_) if has_access => {
            Err(usage("a program gets neither --credentials nor --trust; it has to find its own"))
        }
        Address::Directory(_) if has_access => {
            Err(usage("a directory needs neither --credentials nor --trust"))
        }
        address => Ok(Some(Place { to: address.to_string(), credentials, trust })),
    }
}

fn own_schedule(command: &Command<'_>) -> Result<Schedule, Failure> {
    Schedule::main(command.context).and_then(|found| found.ok_or(BackupError::NoSchedule)).map_err(failed)
}

/// The target that the flags name, or else that of this node's schedule.
pub(super) fn destination(command: &Command<'_>) -> Result<Destination, Failure> {
    match named_place(command)? {
        Some(place) => Ok(Destination::Named(place)),
        None => own_schedule(command).map(Destination::Scheduled),
    }
}

/// The value of `--key-file`, which only a schedule or a directory makes optional.
fn named_key(command: &Command<'_>, destination: &Destination) -> Result<Option<PathBuf>, Failure> {
    match file(command, names::KEY_FILE)? {
        None if destination.schedule().is_none()
            && Location::of(destination.address()) == Location::Remote =>
        {
            Err(no_key())
        }
        key => Ok(key),
    }
}

pub(super) fn no_key() -> Failure {
    usage(
        "--to requires --key-file, because backups are always encrypted; `age-keygen` and `kubewright certs certificate-key` make keys",
    )
}

pub(super) fn ownership(command: &Command<'_>) -> Ownership {
    if command.invocation.flags.bool(names::TAKE_OVER) { Ownership::TakeOver } else { Ownership::Respect }
}

fn occasion(command: &Command<'_>) -> Result<Occasion, Failure> {
    let flags = &command.invocation.flags;
    match (flags.bool(names::IF_DUE), flags.changed(names::TO)) {
        (true, true) => Err(usage("--if-due follows the schedule, so it excludes --to")),
        (true, false) => Ok(Occasion::Timer),
        (false, _) => Ok(Occasion::Now),
    }
}

pub(super) fn run_send(command: &Command<'_>) -> Result<(), Failure> {
    let (context, occasion) = (command.context, occasion(command)?);
    let converted = wait(backup::convert_snapshot_timer(context))?.map_err(failed);
    let mut destinations = vec![destination(command)];
    // The timer serves both schedules, and the failure of one must not stop the other. A directory comes last, because it may hang.
    if occasion == Occasion::Timer
        && !destinations.iter().flatten().any(|it| Location::of(it.address()) == Location::Local)
    {
        let local = Schedule::load(context, Location::Local).map_err(failed).transpose();
        destinations.extend(local.map(|schedule| schedule.map(Destination::Scheduled)));
    }
    let (mut text, mut all, mut failure) = (String::new(), Sent::default(), converted.err());
    for destination in destinations {
        let send = |destination: Destination| {
            let own_key = || destination.schedule().map(|schedule| schedule.key_file(context));
            let key = named_key(command, &destination)?.or_else(own_key).ok_or_else(no_key)?;
            let sent = wait(backup::send(context, &destination, &key, occasion, ownership(command)))?;
            Ok((sent.map_err(failed)?, destination))
        };
        match destination.and_then(send) {
            Ok((Sent { stored, removed, flaw }, destination)) => {
                let line =
                    |it: &Object| format!("{}/{} ({})\n", destination.address(), it.path(), size_of(it));
                text.extend(stored.iter().map(line).chain(text_of_removed(&removed)));
                let flawed =
                    flaw.zip(stored.last()).map(|(flaw, it)| BackupError::Flawed { name: it.path(), flaw });
                failure = flawed.map(failed).or(failure);
                all.stored.extend(stored);
                all.removed.extend(removed);
            }
            Err(error) => failure = Some(error),
        }
    }
    let mut report = json!({ "sent": paths(&all.stored), "removed": paths(&all.removed) });
    match failure {
        Some(failure) if all.stored.is_empty() => return Err(failure),
        Some(failure) => return Err(command.report_failed(&text, report, failure)),
        None => report["result"] = if all.stored.is_empty() { "already-done" } else { "done" }.into(),
    }
    command.report(&text, report);
    Ok(())
}

/// `etcd snapshot save --directory`: takes a backup into the directory of the request, and deletes those beyond `--keep`.
pub(super) fn save_in_directory(command: &Command<'_>, request: &SaveRequest) -> Result<Saved, Failure> {
    let (context, directory, begin) = (command.context, &request.file, Instant::now());
    let (keep, key) = (keep(command)?, file(command, names::KEY_FILE)?);
    let saved = async {
        let is_up = async || backup::cluster_uid(context).await.ok_or(BackupError::NoCluster);
        Poll::patient().retry(Deadline::after(request.patience), is_up).await?;
        // The timer of an earlier release runs this command.
        backup::convert_snapshot_timer(context).await?;
        let once = local::schedule_for(context, directory, keep, key).await?;
        let (key, stored) = (once.key_file(context), Schedule::load(context, Location::Local)?);
        let is_same = |it: &Schedule| (&it.policy.to, it.policy.keep) == (&once.policy.to, keep);
        let destination = stored.filter(is_same).map_or(Destination::Once(once), Destination::Scheduled);
        let sent = backup::send(context, &destination, &key, Occasion::Now, Ownership::Respect).await?;
        Ok((sent, key))
    };
    let (Sent { stored, removed, flaw }, key) = wait(saved)?.map_err(failed)?;
    let object = stored.last().ok_or(BackupError::Changed).map_err(failed)?;
    if let Some(flaw) = flaw {
        return Err(failed(BackupError::Flawed { name: object.path(), flaw }));
    }
    let file = directory.join(object.path());
    let snapshot = wait(verify(context, &file, Some(&key)))?.map_err(|e| Failure::of(&e))?.snapshot;
    Ok(Saved {
        file,
        size: snapshot.size,
        hash: snapshot.hash,
        took: begin.elapsed(),
        sealed: None,
        encrypted: Some(Encrypted::Snapshot),
        key: None,
        removed: removed.iter().map(|object| directory.join(object.path())).collect(),
    })
}

pub(super) fn run_delete(command: &Command<'_>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    let key_fingerprint =
        flags.changed(names::KEY_FINGERPRINT).then(|| flags.string(names::KEY_FINGERPRINT).to_lowercase());
    let unwanted = Unwanted { names: command.invocation.positionals.clone(), key_fingerprint };
    if unwanted.names.is_empty() && unwanted.key_fingerprint.is_none() {
        return Err(usage("name the backups, or their key with --key-fingerprint"));
    }
    let (schedule, mut answers) = (own_schedule(command)?, command.answers());
    let deleted =
        backup::delete(command.context, &schedule, &unwanted, (flags.bool(names::YES), &mut answers));
    let removed = wait(deleted)?.map_err(failed)?;
    command.report(
        &text_of_removed(&removed).collect::<String>(),
        json!({ "result": "done", "removed": paths(&removed) }),
    );
    Ok(())
}

fn text_of_removed(removed: &[Object]) -> impl Iterator<Item = String> {
    removed.iter().map(|it| format!("{} removed\n", table::cell(&it.name)))
}

fn paths(objects: &[Object]) -> Vec<String> {
    objects.iter().map(Object::path).collect()
}

pub(super) fn run_get(command: &Command<'_>) -> Result<(), Failure> {
    let (context, positionals) = (command.context, &command.invocation.positionals);
    let name = positionals.first().ok_or_else(|| usage("name a backup, or write: newest"))?;
    let destination = destination(command)?;
    let named_key = named_key(command, &destination)?;
    let (object, file, revision) = wait(async {
        let (name, cluster) =
            (Some(name.as_str()).filter(|name| *name != NEWEST), destination.scheduled_cluster());
        let catalog = Catalog::observe_for(context, &destination, (name, cluster)).await.map_err(failed)?;
        let copy = catalog.choose(name, cluster).await.map_err(failed)?;
        if name.is_none() {
            catalog.require_usable(copy).map_err(failed)?;
        }
        let key_file = named_key.or_else(|| catalog.kept_key(copy)).ok_or_else(no_key)?;
        let key = read_key(context.host, &key_file).map_err(|e| Failure::of(&e))?;
        catalog.require_key(copy, &key).map_err(failed)?;
        let file = full(positionals.get(1).unwrap_or(&copy.object.name))?;
        backup::fetch(context, &catalog.target, copy, &file).await.map_err(failed)?;
        if Location::of(destination.address()) == Location::Local && destination.schedule().is_some() {
            // Otherwise, a reset would delete what may be the only key to this file.
            backup::note_backup(context, &file).map_err(|e| Failure::of(&e))?;
        }
        let verified = verify(context, &file, Some(&key_file)).await.map_err(|e| Failure::of(&e))?;
        Ok::<_, Failure>((copy.object.clone(), file, verified.snapshot.contents.revision))
    })??;
    let text =
        format!("{} ({}, encrypted and intact, revision {revision})\n", file.display(), size_of(&object));
    command.report(&text, json!({ "result": "done", "name": object.path(), "file": file.display().to_string(), "revision": revision }));
    Ok(())
}

pub(super) fn run_drill(command: &Command<'_>) -> Result<(), Failure> {
    let (context, name) =
        (command.context, command.invocation.positionals.first().filter(|name| *name != NEWEST));
    let drill = match name.filter(|name| context.host.info(Path::new(name)).is_ok_and(|info| info.is_some()))
    {
        Some(path) => {
            let key = key_of(command, Path::new(path))?;
            let key =
                key.ok_or_else(|| usage("this node has no key for that file; name it with --key-file"))?;
            wait(backup::drill_file(context, &full(path)?, &key))?.map(Some)
        }
        None => {
            let destination = destination(command)?;
            let key = named_key(command, &destination)?;
            wait(backup::drill_backup(
                context,
                &destination,
                (name.map(String::as_str), key.as_deref()),
                occasion(command)?,
            ))?
        }
    };
    let Some(drill) = drill.map_err(failed)? else {
        command.report("", json!({ "result": "already-done" }));
        return Ok(());
    };
    let copy =
        drill.copy.map_or_else(|| name.cloned().unwrap_or_default(), |time| format!("the backup of {time}"));
    let help = "do not rely on this backup. Fix the cause, and then: kubewright etcd snapshot send; kubewright etcd drill";
    verdict::report(
        command,
        (&format!("the drill of {copy}"), help),
        &drill.verdict,
        json!({ "copyTime": drill.copy, "seconds": drill.seconds, "putOffSince": drill.put_off_since }),
    )
}

pub(super) fn size_of(object: &Object) -> String {
    size::text(object.size.try_into().unwrap_or(i64::MAX))
}
