//! Rules for the backups that the cluster wants, for those of this node's schedules, and for their drills.

use std::time::Duration;

use host::Code;
use jiff::{SignedDuration, Timestamp};
use kubeadm::situation::{BackupPolicy, Feature};

use super::Rule;
use crate::backup::{Copies, DataLoss, Drill};
use crate::doctor::advice::{Step, StepPlace};
use crate::doctor::fault::Fault;
use crate::doctor::look::Look;
use crate::doctor::part::Part;
use crate::sandbox::Verdict;

pub(super) const RULES: &[Rule] =
    &[data_loss, no_remote_target, senders, agreement, copies, keys, drill, room_for_restore];

const BACKUPS: Code = Code("doctor.backups");
const BACKUP_KEY: Code = Code("doctor.backup-key");
const DRILL_CODE: Code = Code("doctor.drill");
const SEND: &str = "kubewright etcd snapshot send";
const DRILL: &str = "kubewright etcd drill";
/// A drill's timer fires up to ten minutes late, and the drill takes time.
const DRILL_DELAY: SignedDuration = SignedDuration::from_hours(1);

/// The commands for backups leave out what the cluster does not store, such as the files with the key and the credentials.
fn with_blanks(step: Step, command: impl Into<String>) -> Step {
    step.running(command).with_placeholders(&["FILE", "KEY", "NAME"])
}

/// Almost everything else fails in an empty cluster, so this is a fault of etcd, on which the other parts depend.
fn data_loss(look: &Look<'_>) -> Vec<Fault> {
    let mut losses =
        look.status.backups.iter().filter_map(|copies| Some((copies, copies.data_loss.as_ref()?)));
    let Some((copies, DataLoss { found, last_backup, restore_command })) = losses.next() else {
        return Vec::new();
    };
    let (policy, backup) = (&copies.schedule.policy, last_backup.as_deref().unwrap_or("unknown"));
    let message =
        format!("the cluster has lost its data, or was recreated; the last good backup is {backup}");
    let key = if policy.is_local() && !copies.schedule.has_cluster_key() { " --key-file KEY" } else { "" };
    let steps = [
        with_blanks(Step::decision("to restore it"), restore_command),
        with_blanks(
            Step::alternative("to keep the new cluster instead"),
            format!("{}{key} --new-cluster", policy.schedule_command()),
        ),
    ];
    let seen = format!(
        "the schedule is for the cluster {}, and etcd holds {found}",
        policy.cluster.as_deref().unwrap_or_default()
    );
    vec![
        Fault::cause(Part::Etcd, Code("doctor.data-lost"), message)
            .seen(seen)
            .seen_if(copies.unreachable.clone())
            .advise_all(steps),
    ]
}

/// Local backups are lost with their nodes, however many there are.
fn no_remote_target(look: &Look<'_>) -> Vec<Fault> {
    let (status, backups) = (&look.status, &look.status.situation.backups);
    let is_known = backups.of_cluster.is_some() && backups.unreadable.is_none();
    if !status.has_control_plane || !is_known || backups.policy().is_some() {
        return Vec::new();
    }
    let message = if backups.local.is_some() || status.situation.features.contains(&Feature::Snapshots) {
        "the backups of this cluster are only on its nodes, and would be lost with them"
    } else {
        "this node keeps no backups, and the cluster has no remote ones"
    };
    let note = Fault::note(Part::Administration, Code("doctor.no-backup"), message);
    vec![note.inspect("see how to schedule them", "kubewright etcd snapshot schedule --help")]
}

fn senders(look: &Look<'_>) -> Vec<Fault> {
    let situation = &look.status.situation.backups;
    let fault = if situation.is_damaged {
        let command = situation
            .policy()
            .map_or("kubewright etcd snapshot schedule --help".into(), BackupPolicy::schedule_command);
        Fault::cause(
            Part::Administration,
            BACKUPS,
            "the settings of this node's backups are damaged, so it sends none",
        )
        .advise(with_blanks(Step::decision("schedule them again"), command))
    } else if let Some(policy) = situation.unsent() {
        Fault::cause(
            Part::Administration,
            BACKUPS,
            format!("backups are configured for {}, and no node sends them", policy.to),
        )
        .seen_if(policy.key_fingerprint.as_ref().map(|key| format!("their key has the fingerprint {key}")))
        .advise(
            with_blanks(Step::decision("schedule them"), policy.schedule_command())
                .on(StepPlace::Other("each control-plane node")),
        )
    } else {
        return Vec::new();
    };
    vec![fault]
}

/// Compares the nodes with the latest decision.
fn agreement(look: &Look<'_>) -> Vec<Fault> {
    let situation = &look.status.situation.backups;
    let Some(policy) = situation.policy() else { return Vec::new() };
    let differing: Vec<String> =
        situation.other_keys().iter().map(|(node, key)| format!("{node} has {key}")).collect();
    let is_behind = |own: &BackupPolicy| own.key_fingerprint.is_some() && !own.agrees_with(policy);
    let fault = if let (Some(key), false) = (&policy.key_fingerprint, differing.is_empty()) {
        let message =
            format!("not all nodes encrypt backups with the cluster's key {key}: {}", differing.join(", "));
        Fault::cause(Part::Administration, BACKUP_KEY, message)
            .seen("one key does not open all new backups, and these nodes delete none")
            .advise(
                with_blanks(
                    Step::decision("keep the other keys too, and schedule backups with the cluster's key"),
                    policy.schedule_command(),
                )
                .on(StepPlace::Other("these nodes")),
            )
    } else if situation.own.as_ref().is_some_and(is_behind) {
        Fault::note(
            Part::Administration,
            BACKUPS,
            "another node has got a different schedule for backups after this one",
        )
        .advise(with_blanks(Step::decision("to follow it"), policy.schedule_command()))
    } else {
        return Vec::new();
    };
    vec![fault]
}

fn copies(look: &Look<'_>) -> Vec<Fault> {
    let all = &look.status.backups;
    // Without `--if-due`, the command serves only the main schedule.
    let commands = [SEND, "kubewright etcd snapshot send --if-due"];
    let with_data = all.iter().zip(commands).filter(|(copies, _)| copies.data_loss.is_none());
    with_data.flat_map(|(copies, send)| copies_of(look, copies, send)).collect()
}

fn copies_of(look: &Look<'_>, copies: &Copies, send: &str) -> Vec<Fault> {
    let (place, silence) = (&copies.schedule.policy.to, copies.unreachable.clone());
    let cause = |message: String| Fault::cause(Part::Administration, BACKUPS, message);
    let fault = if copies.is_taken_over {
        cause(format!(
            "another instance of this cluster has taken over {place}, so this one sends no backups"
        ))
    } else if copies.are_old(look.now) {
        let known = if silence.is_some() { "known " } else { "" };
        cause(match copies.newest {
            Some(newest) => format!("the newest {known}backup in {place} is {} old", age(newest, look.now)),
            None => format!("{place} has no {known}backup of this cluster"),
        })
    } else if copies.is_newest_unusable {
        cause(format!("the newest backup in {place} cannot rebuild the cluster on empty hosts"))
    } else if copies.is_newest_unchecked {
        cause(format!(
            "the newest backup in {place} could not be read back, so it may be of no use, and none is deleted"
        ))
    } else if silence.is_some() {
        Fault::note(Part::Administration, BACKUPS, format!("{place} cannot be listed"))
    } else {
        return Vec::new();
    };
    vec![
        fault
            .seen_if(silence)
            .inspect("read the timer's log", "journalctl -u kubewright-etcd-backup -n 50 --no-pager")
            .repair("send a backup now, or see why that fails", send),
    ]
}

fn keys(look: &Look<'_>) -> Vec<Fault> {
    look.status.backups.iter().flat_map(|copies| keys_of(look, copies)).collect()
}

fn keys_of(look: &Look<'_>, copies: &Copies) -> Vec<Fault> {
    let own = copies.schedule.policy.key_fingerprint.as_deref().unwrap_or_default();
    let note = |message: String| Fault::note(Part::Administration, BACKUP_KEY, message);
    let changed = copies.changed_key.iter().map(|given| {
        note(format!("{} now has the key {given}, but backups still get the key {own}", copies.schedule.given_key.display()))
            .decide(format!("make sure that you have the right one away from the cluster; the node has it in /var/lib/kubewright/backup/key-{own}"))
    });
    // A node that is behind sees the cluster's key as another one.
    let in_force = look.status.situation.backups.policy().map(|policy| &policy.key_fingerprint);
    let former =
        copies.other_keys.iter().filter(|(key, _)| Some(*key) != in_force).map(|(key, count)| match key {
            Some(key) if copies.schedule.policy.is_local() => {
                let place = &copies.schedule.policy.to;
                note(format!("backups that need the former key {key} stay in {place}: {count}"))
                    .decide(format!("keep that key, or delete the files whose names end with {key}.tar.age"))
            }
            Some(key) => note(format!("backups that need the former key {key} stay at the target: {count}"))
                .advise(
                    Step::decision("keep that key, or delete them")
                        .running(format!("kubewright etcd snapshot delete --key-fingerprint {key}")),
                ),
            None => note(format!("backups that need another key than {own} stay at the target: {count}"))
                .advise(with_blanks(
                    Step::decision(
                        "keep that key, or delete them by the names in `kubewright etcd snapshot list`",
                    ),
                    "kubewright etcd snapshot delete NAME",
                )),
        });
    changed.chain(former).collect()
}

fn drill(look: &Look<'_>) -> Vec<Fault> {
    let Some(copies) = look.status.backups.first() else { return Vec::new() };
    let is_overdue = |since: &Timestamp| {
        let is_longer = |every: Duration| {
            (look.now.duration_since(*since) - DRILL_DELAY).as_secs_f64() > 2.0 * every.as_secs_f64()
        };
        copies.schedule.policy.drill_every().is_some_and(is_longer)
    };
    let code = DRILL_CODE;
    let Some(Drill { time, verdict, put_off_since, .. }) = &copies.drill else {
        let since = copies.schedule.policy.decided.or(copies.listed.first().copied());
        let never =
            Fault::note(Part::Administration, code, "no drill has run yet, although a timer should run them");
        return Vec::from_iter(
            since.filter(is_overdue).map(|_| never.repair("run one now, or see why that fails", DRILL)),
        );
    };
    if let (Some(since), Verdict::NotRun(reason)) = (put_off_since, verdict) {
        let message = if is_overdue(since) {
            format!("drills have been postponed for {}, so newer backups are untested", age(*since, look.now))
        } else {
            "the last drill was postponed for lack of disk space".into()
        };
        let fault = Fault::note(Part::Administration, code, message).seen(reason);
        return vec![fault.decide("free space on that file system").repair("then run a drill", DRILL)];
    }
    let ago = age(*time, look.now);
    let fault = match verdict {
        Verdict::Failed(reason) => {
            Fault::cause(Part::Administration, code, format!("a backup has failed its drill {ago} ago"))
                .seen(reason)
        }
        Verdict::NotRun(reason) => {
            Fault::note(Part::Administration, code, format!("the last drill could not run: {reason}"))
        }
        Verdict::Passed(_) if is_overdue(time) => Fault::note(
            Part::Administration,
            code,
            format!("the last drill was {ago} ago, although a timer should run them"),
        ),
        Verdict::Passed(_) => return Vec::new(),
    };
    vec![fault.repair("send a new backup", SEND).repair("then drill it", DRILL)]
}

fn room_for_restore(look: &Look<'_>) -> Vec<Fault> {
    let drill = look.status.backups.first().and_then(|copies| copies.drill.as_ref());
    let Some(reason) = drill.and_then(|drill| drill.lacking_room.as_ref()) else { return Vec::new() };
    let message = "at its last drill, this host lacked the disk space to restore the backup";
    let fault = Fault::note(Part::Administration, DRILL_CODE, message).seen(reason);
    vec![fault.decide("free space on that file system").repair("then run a drill", DRILL)]
}

fn age(time: Timestamp, now: Timestamp) -> String {
    match now.duration_since(time).as_mins() {
        ..2 => format!("{} seconds", now.duration_since(time).as_secs()),
        minutes @ ..120 => format!("{minutes} minutes"),
        minutes @ ..2880 => format!("{} hours", minutes / 60),
        minutes => format!("{} days", minutes / 1440),
    }
}
