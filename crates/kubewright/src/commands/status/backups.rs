//! The copies and drills in `status`.

use jiff::Timestamp;
use kubeadm::situation::{BackupPolicy, BackupSituation, Feature};
use lifecycle::backup::{Copies, Drill};
use lifecycle::sandbox::Verdict;
use lifecycle::status::Status;

use crate::render::document::Document;
use crate::render::{human_duration, table};

/// A line for each schedule of this node and for the drill, and else what the cluster says.
pub(super) fn lines(status: &Status, now: Timestamp) -> Vec<(&'static str, String)> {
    let situation = &status.situation.backups;
    let mut lines =
        Vec::from_iter(status.backups.iter().map(|copies| ("Backups", line_of_schedule(copies, now))));
    let of_cluster = situation.policy().filter(|_| situation.own.is_none());
    let line = |policy: &BackupPolicy| match situation.senders().as_slice() {
        [] => format!("configured for {}, but no node sends them", policy.to),
        senders => format!("sent to {} by {}; not checked from here", policy.to, senders.join(", ")),
    };
    lines.extend(of_cluster.map(|policy| ("Backups", table::cell(&line(policy)).to_string())));
    if lines.is_empty()
        && status.has_control_plane
        && !status.situation.features.contains(&Feature::Snapshots)
    {
        lines.push(("Backups", "none scheduled here; see kubewright etcd snapshot schedule --help".into()));
    }
    lines.extend(status.backups.first().map(|main| ("Drill", line_of_drill(main, now))));
    lines
}

/// When the newest backup of the local schedule was taken.
pub(super) fn newest_local(status: &Status) -> Option<Timestamp> {
    status.backups.iter().find(|copies| copies.schedule.policy.is_local())?.newest
}

fn age(time: Timestamp, now: Timestamp) -> String {
    human_duration::short(now.duration_since(time.min(now)))
}

fn line_of_schedule(copies: &Copies, now: Timestamp) -> String {
    let place = table::cell(&copies.schedule.policy.to);
    match (&copies.data_loss, copies.newest) {
        (Some(loss), _) => {
            let last = table::cell(loss.last_backup.as_deref().unwrap_or("unknown"));
            format!("the cluster has lost its data; the last good backup in {place} is {last}")
        }
        _ if copies.unreachable.is_some() => format!("unknown: {place} does not respond"),
        _ if copies.is_taken_over => {
            format!("not sent: another instance of this cluster has taken over {place}")
        }
        (None, Some(newest)) => {
            let doubt = if copies.is_cluster_unseen {
                "; etcd does not say whether it still has this data"
            } else {
                ""
            };
            format!("{} in {place}; the newest is {} old{doubt}", copies.listed.len(), age(newest, now))
        }
        (None, None) => format!("none in {place}"),
    }
}

fn line_of_drill(copies: &Copies, now: Timestamp) -> String {
    let age = |time| age(time, now);
    copies.drill.as_ref().map_or_else(
        || "none yet; see kubewright etcd drill --help".into(),
        |Drill { time, verdict, put_off_since, .. }| match (verdict, put_off_since) {
            (Verdict::Passed(_), _) => format!("passed {} ago", age(*time)),
            (Verdict::Failed(_), _) => format!("failed {} ago", age(*time)),
            (Verdict::NotRun(_), None) => format!("could not run {} ago", age(*time)),
            (Verdict::NotRun(_), Some(since)) => {
                format!("postponed for {}, for lack of disk space", age(*since))
            }
        },
    )
}

/// The name, the help and the value of each metric.
pub(super) fn metrics(copies: &Copies) -> [(&'static str, &'static str, Option<i64>); 8] {
    let (drill, every) = (copies.drill.as_ref(), copies.schedule.policy.every_seconds.try_into().ok());
    let has = |wanted: fn(&Verdict) -> bool| drill.map(|drill| wanted(&drill.verdict).into());
    [
        (
            "backup_target_up",
            "Whether the target of the backups can be listed.",
            Some(copies.unreachable.is_none().into()),
        ),
        (
            "backup_seconds",
            "When the newest known backup was taken, in Unix time; 0 if there is none.",
            Some(copies.newest.map_or(0, Timestamp::as_second)),
        ),
        (
            "backup_data_lost",
            "Whether etcd holds another cluster than the one that the backups are of.",
            copies.is_data_lost().map(Into::into),
        ),
        (
            "backup_unusable",
            "Whether the newest backup could not be read back, or a restore on empty hosts would refuse it.",
            Some((copies.is_newest_unusable || copies.is_newest_unchecked).into()),
        ),
        ("backup_interval_seconds", "The interval between two backups.", every),
        (
            "drill_seconds",
            "When the last drill began, in Unix time.",
            drill.map(|drill| drill.time.as_second()),
        ),
        ("drill_passed", "Whether the last drill has passed.", has(|it| matches!(it, Verdict::Passed(_)))),
        (
            "drill_failed",
            "Whether the last drill has failed. One that could not run has neither passed nor failed.",
            has(|it| matches!(it, Verdict::Failed(_))),
        ),
    ]
}

pub(super) fn document(copies: &Copies) -> Document {
    let time = |time: Timestamp| Document::text(time.to_string());
    let drill = |drill: &Drill| {
        let reason = match &drill.verdict {
            Verdict::Passed(_) => Document::Null,
            Verdict::Failed(reason) | Verdict::NotRun(reason) => Document::text(reason),
        };
        let copy = drill.copy.map_or(Document::Null, time);
        Document::Object(vec![
            ("time", time(drill.time)),
            ("copy", copy),
            ("verdict", Document::text(drill.verdict.word())),
            ("reason", reason),
            ("putOffSince", drill.put_off_since.map_or(Document::Null, time)),
        ])
    };
    Document::Object(vec![
        ("target", Document::text(&copies.schedule.policy.to)),
        (
            "intervalSeconds",
            Document::Number(copies.schedule.policy.every_seconds.try_into().unwrap_or(i64::MAX)),
        ),
        ("unreachable", copies.unreachable.as_ref().map_or(Document::Null, Document::text)),
        (
            "copies",
            copies.unreachable.as_ref().map_or_else(
                || Document::List(copies.listed.iter().copied().map(time).collect()),
                |_| Document::Null,
            ),
        ),
        ("newest", copies.newest.map_or(Document::Null, time)),
        ("drill", copies.drill.as_ref().map_or(Document::Null, drill)),
        ("takenOver", Document::Bool(copies.is_taken_over)),
        ("dataLost", copies.is_data_lost().map_or(Document::Null, Document::Bool)),
        ("lastGoodBackup", optional(copies.data_loss.as_ref().and_then(|loss| loss.last_backup.as_ref()))),
    ])
}

fn optional(text: Option<&String>) -> Document {
    text.map_or(Document::Null, Document::text)
}

/// What the cluster wants, and which nodes send. It is null if no backups are known to be wanted.
pub(super) fn document_of_policy(situation: &BackupSituation) -> Document {
    let Some(policy) = situation.policy() else { return Document::Null };
    Document::Object(vec![
        ("target", Document::text(&policy.to)),
        ("intervalSeconds", Document::Number(policy.every_seconds.try_into().unwrap_or(i64::MAX))),
        ("keep", Document::Number(policy.keep.try_into().unwrap_or(i64::MAX))),
        ("cluster", optional(policy.cluster.as_ref())),
        ("keyFingerprint", optional(policy.key_fingerprint.as_ref())),
        ("senders", Document::texts(situation.senders())),
    ])
}

/// The metrics that every control-plane node has if the cluster wants backups.
pub(super) fn metrics_of_policy(
    situation: &BackupSituation,
) -> [(&'static str, &'static str, Option<i64>); 2] {
    let if_wanted = |count: usize| {
        situation.policy().filter(|_| situation.unreadable.is_none()).and(count.try_into().ok())
    };
    [
        (
            "backup_senders",
            "The nodes that send the backups that the cluster wants.",
            if_wanted(situation.senders().len()),
        ),
        (
            "backup_senders_with_other_key",
            "The nodes that send backups with another key than the cluster's.",
            if_wanted(situation.other_keys().len()),
        ),
    ]
}
