//! Rules for the snapshots that a schedule saves on this node.

use std::path::PathBuf;

use host::{Code, ShellWord};
use jiff::SignedDuration;

use super::Rule;
use crate::doctor::fault::Fault;
use crate::doctor::look::Look;
use crate::doctor::part::Part;
use crate::etcd::snapshot::scheduled::ReplacedKey;

pub(super) const RULES: &[Rule] = &[data_lost, not_taken, replaced_key, never_deleted];

/// If the newest snapshot is older than this, the schedule is not working.
const OLDEST_SNAPSHOT: SignedDuration = SignedDuration::from_hours(7 * 24);
/// How long a new schedule may take for its first snapshot.
const FIRST_SNAPSHOT: SignedDuration = SignedDuration::from_mins(5);

fn data_lost(look: &Look<'_>) -> Vec<Fault> {
    let Some(loss) = look.status.backups.as_ref().and_then(|it| it.loss.as_ref()) else { return Vec::new() };
    vec![Fault::cause(Part::Administration, Code("doctor.data-lost"), loss.to_string()).decide(loss.advice())]
}

fn not_taken(look: &Look<'_>) -> Vec<Fault> {
    let Some(backups) = look.status.backups.as_ref().filter(|it| it.loss.is_none()) else {
        return Vec::new();
    };
    if backups.newest.is_some_and(|newest| look.now.duration_since(newest) < OLDEST_SNAPSHOT)
        || backups.since.is_some_and(|since| look.now.duration_since(since) < FIRST_SNAPSHOT)
    {
        return Vec::new();
    }
    let message = format!("the scheduled snapshots in {} are not being taken", backups.directory.display());
    vec![
        Fault::cause(Part::Administration, Code("doctor.snapshots"), message)
            .inspect("see why", "journalctl --unit kubewright-etcd-snapshot -n 50 --no-pager"),
    ]
}

fn replaced_key(look: &Look<'_>) -> Vec<Fault> {
    let Some(ReplacedKey { fingerprint, copy, given, replacement }) =
        look.status.backups.as_ref().and_then(|it| it.replaced_key.as_ref())
    else {
        return Vec::new();
    };
    let message = format!(
        "{} now has the key {replacement}, but the scheduled snapshots still use the key {fingerprint}",
        given.display()
    );
    vec![Fault::note(Part::Administration, Code("doctor.snapshot-key"), message).decide(format!(
        "make sure that you have the key {fingerprint} away from this node; the schedule's copy is {}. To change the key, run your `etcd \
         snapshot schedule` again",
        ShellWord::of(copy)
    ))]
}

fn never_deleted(look: &Look<'_>) -> Vec<Fault> {
    let Some(backups) = &look.status.backups else { return Vec::new() };
    let note = |paths: &[PathBuf], code: Code, reason: &str, help: &str| {
        let message =
            format!("snapshots in {} {reason}, so --keep never deletes them", backups.directory.display());
        let fault = Fault::note(Part::Administration, code, message).decide(help);
        (!paths.is_empty())
            .then(|| paths.iter().fold(fault, |fault, path| fault.seen(path.display().to_string())))
    };
    let foreign = note(
        &backups.foreign,
        Code("doctor.foreign-snapshots"),
        "are of another cluster or cannot be read",
        "move or delete them yourself",
    );
    let of_other_keys = note(
        &backups.of_other_keys,
        Code("doctor.snapshot-key"),
        "do not open with the schedule's key",
        "keep the former key while you need them, and then delete them yourself",
    );
    foreign.into_iter().chain(of_other_keys).collect()
}
