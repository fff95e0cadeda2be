//! The copies and drills in `status`.

use jiff::Timestamp;
use lifecycle::backup::{Copies, Drill};
use lifecycle::sandbox::Verdict;

use crate::render::document::Document;
use crate::render::{human_duration, table};

pub(super) fn lines(copies: &Copies, now: Timestamp) -> [(&'static str, String); 2] {
    let age = |time: Timestamp| human_duration::short(now.duration_since(time.min(now)));
    let place = table::cell(&copies.settings.place.to);
    let sent = match (&copies.listed, copies.newest) {
        (Ok(all), Some(newest)) => format!("{} in {place}; the newest is {} old", all.len(), age(newest)),
        (Ok(_), None) => format!("none in {place}"),
        (Err(_), _) => format!("unknown: {place} does not answer"),
    };
    let drill = copies.drill.as_ref().map_or_else(
        || "none yet; see kubewright etcd drill --help".into(),
        |Drill { time, verdict, .. }| match verdict {
            Verdict::Passed(_) => format!("passed {} ago", age(*time)),
            Verdict::Failed(_) => format!("failed {} ago", age(*time)),
            Verdict::NotRun(_) => format!("could not run {} ago", age(*time)),
        },
    );
    [("Backups", sent), ("Drill", drill)]
}

/// The name, the help and the value of each metric.
pub(super) fn metrics(copies: &Copies) -> [(&'static str, &'static str, Option<i64>); 6] {
    let (drill, every) = (copies.drill.as_ref(), copies.settings.every_seconds.try_into().ok());
    let has = |wanted: fn(&Verdict) -> bool| drill.map(|drill| wanted(&drill.verdict).into());
    [
        (
            "backup_target_up",
            "Whether the target of the backups lists its copies.",
            Some(copies.listed.is_ok().into()),
        ),
        (
            "backup_seconds",
            "When the newest known copy was made, in Unix time; 0 if there is none.",
            Some(copies.newest.map_or(0, Timestamp::as_second)),
        ),
        ("backup_interval_seconds", "The time between two copies.", every),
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
        ])
    };
    Document::Object(vec![
        ("target", Document::text(&copies.settings.place.to)),
        ("intervalSeconds", Document::Number(copies.settings.every_seconds.try_into().unwrap_or(i64::MAX))),
        ("unreachable", copies.listed.as_ref().err().map_or(Document::Null, Document::text)),
        (
            "copies",
            copies
                .listed
                .as_ref()
                .map_or(Document::Null, |all| Document::List(all.iter().copied().map(time).collect())),
        ),
        ("newest", copies.newest.map_or(Document::Null, time)),
        ("drill", copies.drill.as_ref().map_or(Document::Null, drill)),
    ])
}
