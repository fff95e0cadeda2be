//! `etcd snapshot send`, `get` and `delete`, `etcd drill`, and the part of `etcd snapshot schedule` that has a target.

use std::path::{Path, PathBuf};

use cluster::api::schema::GoDuration;
use kubeadm::Event;
use lifecycle::backup::{
    self, BackupError, Catalog, Consent, Destination, Occasion, Ownership, Place, Schedule, Scheduled, Sent,
    Settings, Unwanted,
};
use lifecycle::etcd::snapshot::{read_key, verify};
use serde_json::{Value, json};
use storage::{Address, Object};

use super::snapshot::{full, keep, usage};
use crate::cli::names::{self, Name};
use crate::commands::{Command, Failure, verdict, wait};
use crate::render::{human_duration, size, table};

/// The name that stands for the newest copy.
const NEWEST: &str = "newest";

pub(super) fn failed(error: BackupError) -> Failure {
    Failure::of(&error)
}

pub(super) fn file(command: &Command<'_>, name: Name<str>) -> Result<Option<PathBuf>, Failure> {
    let flags = &command.invocation.flags;
    flags.defines(name).then(|| flags.string(name)).filter(|path| !path.is_empty()).map(full).transpose()
}

/// The target that the flags name.
fn named_place(command: &Command<'_>) -> Result<Option<Place>, Failure> {
    let (credentials, trust) = (file(command, names::CREDENTIALS)?, file(command, names::TRUST)?);
    let has_access = credentials.is_some() || trust.is_some();
    if !command.invocation.flags.changed(names::TO) {
        return if has_access { Err(usage("--credentials and --trust require --to")) } else { Ok(None) };
    }
    match command.invocation.flags.string(names::TO).parse().map_err(|e| Failure::of(&e))? {
        Address::Program(_) if has_access => {
            Err(usage("a program gets neither --credentials nor --trust; it has to find its own"))
        }
        address => Ok(Some(Place { to: address.to_string(), credentials, trust })),
    }
}

fn own_schedule(command: &Command<'_>) -> Result<Schedule, Failure> {
    Schedule::load(command.context).and_then(|found| found.ok_or(BackupError::NoSchedule)).map_err(failed)
}

/// The target that the flags name, or else that of this node's schedule.
pub(super) fn destination(command: &Command<'_>) -> Result<Destination, Failure> {
    match named_place(command)? {
        Some(place) => Ok(Destination::Named(place)),
        None => own_schedule(command).map(Destination::Scheduled),
    }
}

/// The value of `--key-file`, which only a schedule makes optional.
fn named_key(command: &Command<'_>, destination: &Destination) -> Result<Option<PathBuf>, Failure> {
    match file(command, names::KEY_FILE)? {
        None if destination.schedule().is_none() => Err(no_key()),
        key => Ok(key),
    }
}

fn no_key() -> Failure {
    usage(
        "--to requires --key-file, because backups are always encrypted; `age-keygen` and `kubewright certs certificate-key` make keys",
    )
}

fn ownership(command: &Command<'_>) -> Ownership {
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

/// Begins the schedule that `--to` asks for, if it is given. Returns its text and its report.
pub(super) fn schedule(command: &Command<'_>) -> Result<Option<(String, Value)>, Failure> {
    let flags = &command.invocation.flags;
    let seconds = |name: Name<GoDuration>| flags.duration(name).or_zero().as_secs();
    let Some(place) = named_place(command)? else {
        let has_others = flags.changed(names::DRILL_EVERY) || flags.changed(names::TAKE_OVER);
        return if has_others { Err(usage("--drill-every and --take-over require --to")) } else { Ok(None) };
    };
    let settings = Settings {
        place,
        key: file(command, names::KEY_FILE)?.ok_or_else(no_key)?,
        every_seconds: seconds(names::EVERY),
        keep: keep(command)?,
        drill_every_seconds: Some(seconds(names::DRILL_EVERY)).filter(|seconds| *seconds > 0),
    };
    let consent = Consent {
        ownership: ownership(command),
        accepts_new_cluster: flags.bool(names::NEW_CLUSTER),
        is_confirmed: flags.bool(names::YES),
        answers: &mut command.answers(),
    };
    let Scheduled { proven, flaw, key_fingerprint, identity } =
        wait(backup::begin(command.context, &settings, consent))?.map_err(failed)?;
    let name = proven.object.path();
    if let Some(flaw) = flaw {
        command
            .context
            .tell(Event::warning("the schedule is installed, but deletes nothing until a backup is usable"));
        return Err(failed(BackupError::Flawed { name, flaw }));
    }
    let mut text = format!(
        "{name} was read back from {} and is intact. Backups follow every {}; run the same command, with the same key, on the other \
         control-plane nodes.\n",
        settings.place.to,
        human_duration::short(settings.every().try_into().unwrap_or_default()),
    );
    text += &format!(
        "Keep the key away from the cluster too: without it, no backup can be opened. Its fingerprint is {key_fingerprint}.\n"
    );
    if let Some(path) = &identity {
        text += &format!(
            "Also keep {}. It is derived from your key, and lets `age` open the backups.\n",
            path.display()
        );
    }
    let identity = identity.map(|it| it.display().to_string());
    Ok(Some((
        text,
        json!({ "result": "done", "copy": name, "keyFingerprint": key_fingerprint, "identity": identity }),
    )))
}

pub(super) fn run_send(command: &Command<'_>) -> Result<(), Failure> {
    let (context, occasion, destination) = (command.context, occasion(command)?, destination(command)?);
    let own_key = || destination.schedule().map(|schedule| schedule.key_file(context));
    let key = named_key(command, &destination)?.or_else(own_key).ok_or_else(no_key)?;
    let sent = wait(backup::send(context, &destination, &key, occasion, ownership(command)))?;
    let Sent { stored, removed, flaw } = sent.map_err(failed)?;
    let lines =
        stored.iter().map(|it| format!("{}/{} ({})\n", destination.address(), it.path(), size_of(it)));
    let text: String = lines.chain(text_of_removed(&removed)).collect();
    let mut report = json!({ "sent": paths(&stored), "removed": paths(&removed) });
    if let Some((flaw, last)) = flaw.zip(stored.last()) {
        return Err(command.report_failed(
            &text,
            report,
            failed(BackupError::Flawed { name: last.path(), flaw }),
        ));
    }
    report["result"] = if stored.is_empty() { "already-done" } else { "done" }.into();
    command.report(&text, report);
    Ok(())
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
            let own_key = || Some(Schedule::load(context).ok()??.key_file(context));
            let key = file(command, names::KEY_FILE)?
                .or_else(own_key)
                .ok_or_else(|| usage("a file requires --key-file"))?;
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
