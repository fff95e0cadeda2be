//! `etcd snapshot schedule` and `unschedule`.

use std::path::Path;

use host::Code;
use kubeadm::Event;
use lifecycle::backup::{
    self, BackupError, Consent, DEFAULT_DRILL_INTERVAL, Location, Place, ProvenSchedule, Scheduled, Settings,
    local,
};
use serde_json::{Value, json};

use super::backup::{directory, failed, file, named_place, no_key, ownership};
use super::snapshot::{keep, usage};
use crate::cli::names;
use crate::commands::{Command, Failure, wait};
use crate::render::human_duration;

pub(super) fn run(command: &Command<'_>) -> Result<(), Failure> {
    if command.invocation.flags.duration(names::EVERY).or_zero().as_secs() == 0 {
        return Err(usage("--every must be at least one second"));
    }
    let in_directory = directory(command)?.map(|to| Place { to, ..Place::default() });
    let places: Vec<Place> = in_directory.into_iter().chain(named_place(command)?).collect();
    match places.as_slice() {
        [] => {
            let help = "see: kubewright etcd snapshot schedule --help";
            return Err(Failure::plain(
                Code("etcd.usage"),
                "name a target with --to, or a --directory",
                Some(help.into()),
            ));
        }
        [_, named] if Location::of(&named.to) == Location::Local => {
            return Err(usage("a node keeps its backups in one directory; leave out --to or --directory"));
        }
        [.., named]
            if Location::of(&named.to) == Location::Remote && file(command, names::KEY_FILE)?.is_none() =>
        {
            return Err(no_key());
        }
        _ => {}
    }
    // Both schedules are proved before either begins. So if one fails, both earlier schedules go on.
    let mut proven = Vec::new();
    for place in &places {
        let settings = settings(command, place, Some(place) == places.last())?;
        proven.push((prove(command, &settings)?, settings));
    }
    let (mut text, mut report, mut flawed) = (String::new(), Value::Null, None);
    for (schedule, settings) in proven {
        let scheduled = wait(schedule.begin(command.context))?.map_err(failed)?;
        text += &describe(&settings, &scheduled);
        let Scheduled { proven, flaw, key_fingerprint, identity } = scheduled;
        let (name, identity) = (proven.object.path(), identity.map(|it| it.display().to_string()));
        report = json!({ "result": "done", "copy": name, "keyFingerprint": key_fingerprint, "identity": identity });
        flawed = flaw.map(|flaw| BackupError::Flawed { name, flaw });
    }
    if let Some(error) = flawed {
        command.context.tell(Event::warning("the schedule is installed, but its backups are not usable yet"));
        return Err(failed(error));
    }
    command.report(&text, report);
    Ok(())
}

/// Drills are for the schedule that `is_main`.
fn settings(command: &Command<'_>, place: &Place, is_main: bool) -> Result<Settings, Failure> {
    let (flags, key) = (&command.invocation.flags, file(command, names::KEY_FILE)?);
    let (key, usual_drills) = match Location::of(&place.to) {
        Location::Remote => (key.ok_or_else(no_key)?, Some(DEFAULT_DRILL_INTERVAL)),
        Location::Local => {
            (wait(local::prepare(command.context, Path::new(&place.to), key))?.map_err(failed)?, None)
        }
    };
    let named_drills =
        flags.changed(names::DRILL_EVERY).then(|| flags.duration(names::DRILL_EVERY).or_zero());
    let drill_every_seconds = named_drills.or(usual_drills).map(|every| every.as_secs());
    Ok(Settings {
        place: place.clone(),
        key,
        every_seconds: flags.duration(names::EVERY).or_zero().as_secs(),
        keep: keep(command)?,
        drill_every_seconds: drill_every_seconds.filter(|seconds| is_main && *seconds > 0),
    })
}

fn prove(command: &Command<'_>, settings: &Settings) -> Result<ProvenSchedule, Failure> {
    let flags = &command.invocation.flags;
    let consent = Consent {
        ownership: ownership(command),
        accepts_new_cluster: flags.bool(names::NEW_CLUSTER),
        is_confirmed: flags.bool(names::YES),
        answers: &mut command.answers(),
    };
    wait(backup::prove(command.context, settings, consent))?.map_err(failed)
}

fn describe(settings: &Settings, scheduled: &Scheduled) -> String {
    let Scheduled { proven, key_fingerprint, identity, .. } = scheduled;
    let (others, key) = match Location::of(&settings.place.to) {
        Location::Remote => {
            ("; run the same command, with the same key, on the other control-plane nodes", "the key".into())
        }
        Location::Local => ("", settings.key.display().to_string()),
    };
    let mut text = format!(
        "{} was read back from {} and is intact. Backups follow every {}{others}.\n\
         Keep {key} away from the cluster too: without it, no backup can be opened. Its fingerprint is {key_fingerprint}.\n",
        proven.object.path(),
        settings.place.to,
        human_duration::short(settings.every().try_into().unwrap_or_default()),
    );
    if let Some(path) = identity {
        text += &format!(
            "Also keep {}. It is derived from your key, and lets `age` open the backups.\n",
            path.display()
        );
    }
    text
}

pub(super) fn run_unschedule(command: &Command<'_>) -> Result<(), Failure> {
    let was_there = wait(backup::end(command.context))?.map_err(|e| Failure::of(&e))?;
    let text = if was_there {
        "The timer was removed, and backups are turned off on this node. Existing backups are kept.\n"
    } else {
        "There was no timer. Backups are turned off on this node.\n"
    };
    command.report(text, json!({ "result": "done", "changed": was_there }));
    Ok(())
}
