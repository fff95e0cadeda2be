//! `etcd snapshot send`, `list` and `get`, `etcd drill`, and the part of `etcd snapshot schedule` that has a target.

use std::path::{Path, PathBuf};

use cluster::api::schema::GoDuration;
use jiff::Timestamp;
use lifecycle::backup::{
    self, BackupError, Copy, Folder, Occasion, Ownership, Place, Scheduled, Sent, Settings, Subject,
};
use lifecycle::etcd::snapshot::verify;
use serde_json::{Value, json};
use storage::{Address, Object};

use super::snapshot::{full, keep, usage};
use crate::cli::names::{self, Name};
use crate::commands::format::format;
use crate::commands::{Command, Failure, verdict, wait};
use crate::render::document::Document;
use crate::render::{self, human_duration, size, table};

/// The name that stands for the newest copy.
const NEWEST: &str = "newest";

fn failed(error: BackupError) -> Failure {
    Failure::of(&error)
}

fn file(command: &Command<'_>, name: Name<str>) -> Result<Option<PathBuf>, Failure> {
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

/// The schedule of this node, as far as the flags do not replace it.
fn settings(command: &Command<'_>) -> Result<Settings, Failure> {
    let key = file(command, names::KEY_FILE)?;
    match named_place(command)? {
        Some(place) => {
            Ok(Settings { place, key: key.unwrap_or_default(), keep: usize::MAX, ..Settings::default() })
        }
        None => {
            let scheduled = Settings::load(command.context)
                .map_err(failed)?
                .ok_or_else(|| failed(BackupError::NoSchedule))?;
            Ok(Settings { key: key.unwrap_or(scheduled.key), ..scheduled })
        }
    }
}

fn settings_with_key(command: &Command<'_>) -> Result<Settings, Failure> {
    Some(settings(command)?).filter(|it| !it.key.as_os_str().is_empty()).ok_or_else(no_key)
}

fn no_key() -> Failure {
    usage(
        "--to requires --key-file, because copies are always encrypted; `age-keygen` and `kubewright certs certificate-key` make keys",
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
    let Scheduled { proven, identity } =
        wait(backup::begin(command.context, &settings, ownership(command)))?.map_err(failed)?;
    let mut text = format!(
        "{} was read back from {} and is intact. Copies follow every {}; run the same command on the other control-plane nodes.\n",
        proven.object.path(),
        settings.place.to,
        human_duration::short(settings.every().try_into().unwrap_or_default()),
    );
    text += &match &identity {
        Some(path) => format!(
            "Keep a copy of {} away from the cluster. It is derived from your key, and lets `age` open the copies.\n",
            path.display()
        ),
        None => "Keep the key away from the cluster too: without it, no copy can be opened.\n".into(),
    };
    Ok(Some((
        text,
        json!({ "result": "done", "copy": proven.object.path(), "identity": identity.map(|it| it.display().to_string()) }),
    )))
}

pub(super) fn run_send(command: &Command<'_>) -> Result<(), Failure> {
    let (occasion, settings) = (occasion(command)?, settings_with_key(command)?);
    let sent = wait(backup::send(command.context, &settings, occasion, ownership(command)))?;
    let Sent { stored, removed, .. } = sent.map_err(failed)?;
    let lines = stored.iter().map(|it| format!("{}/{} ({})\n", settings.place.to, it.path(), size_of(it)));
    let text: String = lines.chain(removed.iter().map(|it| format!("{} removed\n", it.name))).collect();
    let paths = |all: &[Object]| all.iter().map(Object::path).collect::<Vec<_>>();
    let result = if stored.is_empty() { "already-done" } else { "done" };
    command.report(&text, json!({ "result": result, "sent": paths(&stored), "removed": paths(&removed) }));
    Ok(())
}

/// With `--to`, the folders of all clusters.
fn folders(command: &Command<'_>, place: &Place) -> Result<Vec<Folder>, Failure> {
    wait(backup::list(command.context, place, command.invocation.flags.changed(names::TO)))?.map_err(failed)
}

pub(super) fn run_list(command: &Command<'_>) -> Result<(), Failure> {
    let (format, place, now) = (format(command)?, settings(command)?.place, command.context.clock.now());
    let folders = folders(command, &place)?;
    let all = || {
        folders.iter().flat_map(|folder| {
            folder.copies.iter().map(|copy| (copy, folder.has_passed(copy).map(drill_word)))
        })
    };
    let item = |(copy, drill): (&Copy, Option<&str>)| {
        Document::Object(vec![
            ("name", Document::text(copy.object.path())),
            ("cluster", Document::text(&copy.object.folder)),
            ("time", Document::text(copy.time.to_string())),
            ("size", Document::Number(copy.object.size.try_into().unwrap_or(i64::MAX))),
            ("drill", drill.map_or(Document::Null, Document::text)),
        ])
    };
    let document = Document::own_kind(
        "BackupList",
        [("target", Document::text(&place.to)), ("copies", Document::List(all().map(item).collect()))],
    );
    let row = |(copy, drill): (&Copy, Option<&str>)| {
        format!(
            "{}\t{}\t{}\t{}\n",
            table::cell(&copy.object.path()),
            age(copy.time, now),
            size_of(&copy.object),
            drill.unwrap_or("-")
        )
    };
    let text = match all().map(row).collect::<String>() {
        rows if rows.is_empty() => format!("{} has no copies.\n", place.to),
        rows => table::align(&format!("NAME\tAGE\tSIZE\tDRILL\n{rows}")),
    };
    render::print(&format.render(&[document]).map_err(|e| Failure::of(&e))?.unwrap_or(text));
    Ok(())
}

pub(super) fn run_get(command: &Command<'_>) -> Result<(), Failure> {
    let (context, positionals) = (command.context, &command.invocation.positionals);
    let name = positionals.first().ok_or_else(|| usage("name a copy, or write: newest"))?;
    let Settings { place, key, .. } = settings_with_key(command)?;
    let folders = folders(command, &place)?;
    let copy = Folder::choose(
        &folders,
        Some(name.as_str()).filter(|name| *name != NEWEST),
        &place.to,
        context.clock.now(),
    )
    .map_err(failed)?;
    let file = full(positionals.get(1).unwrap_or(&copy.object.name))?;
    wait(async { backup::fetch(context, &place.open(context)?, copy, &file).await })?.map_err(failed)?;
    let revision =
        wait(verify(context, &file, Some(&key)))?.map_err(|e| Failure::of(&e))?.snapshot.contents.revision;
    let text = format!(
        "{} ({}, encrypted and intact, revision {revision})\n",
        file.display(),
        size_of(&copy.object)
    );
    command.report(&text, json!({ "result": "done", "name": copy.object.path(), "file": file.display().to_string(), "revision": revision }));
    Ok(())
}

pub(super) fn run_drill(command: &Command<'_>) -> Result<(), Failure> {
    let (context, name) =
        (command.context, command.invocation.positionals.first().filter(|name| *name != NEWEST));
    let (subject, settings) = match name
        .filter(|name| context.host.info(Path::new(name)).is_ok_and(|info| info.is_some()))
    {
        None => (Subject::Copy(name.cloned()), settings_with_key(command)?),
        Some(path) => {
            let key = file(command, names::KEY_FILE)?.or_else(|| Some(Settings::load(context).ok()??.key));
            (
                Subject::File(full(path)?),
                Settings {
                    key: key.ok_or_else(|| usage("a file requires --key-file"))?,
                    ..Settings::default()
                },
            )
        }
    };
    let Some(drill) =
        wait(backup::drill(context, &settings, &subject, occasion(command)?))?.map_err(failed)?
    else {
        command.report("", json!({ "result": "already-done" }));
        return Ok(());
    };
    let copy =
        drill.copy.map_or_else(|| name.cloned().unwrap_or_default(), |time| format!("the copy of {time}"));
    let help = "do not rely on this copy. Mend the cause, and then: kubewright etcd snapshot send; kubewright etcd drill";
    verdict::report(
        command,
        (&format!("the drill of {copy}"), help),
        &drill.verdict,
        json!({ "copyTime": drill.copy, "seconds": drill.seconds }),
    )
}

fn drill_word(has_passed: bool) -> &'static str {
    if has_passed { "passed" } else { "failed" }
}

fn size_of(object: &Object) -> String {
    size::text(object.size.try_into().unwrap_or(i64::MAX))
}

fn age(time: Timestamp, now: Timestamp) -> String {
    if time.duration_since(now).as_mins() > 0 {
        "in the future".into()
    } else {
        human_duration::short(now.duration_since(time.min(now)))
    }
}
