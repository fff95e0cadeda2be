//! Decides whether a restore needs a backup, and of which cluster. Has no side effects.

use std::slice;

use host::{Code, ShellWord};
use jiff::{SignedDuration, Timestamp};
use lifecycle::backup::{Copy, Folder};

use super::{Choice, Remains, RestoreWish, refused};
use crate::FleetError;
use crate::file::{ClusterFile, Role, UID};

/// After this time, a cluster that has taken the place of another is no longer taken for a mistake.
const SUCCESSION_TIMEOUT: SignedDuration = SignedDuration::from_hours(30 * 24);

/// Whether the run takes anything from a backup.
pub fn needs_backup(file: &ClusterFile, remains: &Remains, wish: &RestoreWish) -> bool {
    let control_planes: Vec<&str> = remains.nodes(file, Role::ControlPlane).map(|(host, _)| host).collect();
    // An API server may lack the keys for what was restored on the host of an external etcd.
    let has_all_it_needs = remains.interrupted(wish).is_some_and(|run| {
        run.member.is_some_and(|host| {
            control_planes.contains(&host) || run.record.is_cleaned || run.record.backup.is_none()
        })
    });
    control_planes.is_empty() || !(wish.choice == Choice::Recover || has_all_it_needs)
}

/// The folder whose newest backup is restored if the user names none; empty if there is none. Fails if there is a doubt.
pub fn own_folder<'a>(
    file: &ClusterFile,
    remains: &Remains,
    wish: &RestoreWish,
    all: &'a [Folder],
) -> Result<&'a [Folder], FleetError> {
    let doubt = |reason: String| Err(candidates(file, remains, wish, all, reason));
    let Some(uid) = file.cluster_uid.as_deref() else {
        return match all {
            [_, _, ..] => {
                doubt(format!("the target has backups of several clusters, and the file has no {UID}"))
            }
            _ => Ok(all),
        };
    };
    let own = all.iter().find(|folder| folder.cluster == uid);
    let Some(own) = own else {
        return if all.is_empty() {
            Ok(all)
        } else {
            doubt(format!("the target has no backup of the cluster {uid}"))
        };
    };
    if remains.has_cluster(uid) {
        // An `apply` on empty hosts has written the UID of its new cluster, if the file had none.
        return match all.iter().find(|folder| has_given_way_to(folder, own, wish.now)) {
            Some(earlier) => doubt(format!(
                "the backups of the cluster {uid}, which runs on the hosts, begin after those of {} have ended",
                earlier.cluster
            )),
            None => Ok(slice::from_ref(own)),
        };
    }
    if !file.new_cluster_uids.is_empty() {
        let new = file.new_cluster_uids.join(", ");
        return doubt(format!("the file names several clusters: {uid}, and {new}, which came later"));
    }
    // A file that cannot be edited has no trace of a later cluster, but the target has.
    let is_explained = |folder: &Folder| {
        remains.clusters().any(|(_, running, member)| running == folder.cluster && member.has_lost(uid))
    };
    let last = own.copies.last().or(own.deleted.last()).map(|copy| copy.time);
    match all
        .iter()
        .find(|folder| folder.copies.first().map(|copy| copy.time) > last && !is_explained(folder))
    {
        Some(later) => {
            doubt(format!("the backups of the cluster {uid} end before those of {} begin", later.cluster))
        }
        None => Ok(slice::from_ref(own)),
    }
}

/// Refuses the newest backup at the target if a later one of its cluster has not got there.
pub fn check_waiting(remains: &Remains, wish: &RestoreWish, newest: &Copy) -> Result<(), FleetError> {
    let of_cluster = remains.waiting.iter().filter(|(_, backup)| backup.cluster == newest.object.folder);
    let later = of_cluster.filter(|(_, backup)| backup.time > newest.time);
    let Some((host, backup)) = later.max_by_key(|(_, backup)| backup.time) else { return Ok(()) };
    let reason = format!(
        "{host} has a backup of {} that has not reached the target, where the newest is of {}",
        backup.time, newest.time
    );
    let help = format!(
        "fetch {} from {host}, and name that file: {command} --copy FILE\nTo restore the older backup instead: {command} --copy {}",
        ShellWord::of(&backup.file),
        ShellWord::new(&newest.object.path()),
        command = wish.command
    );
    Err(refused(Code("backup.no-copy"), reason, help))
}

/// Whether the backups of a real cluster have ended lately, and before those of `successor` begin.
fn has_given_way_to(folder: &Folder, successor: &Folder, now: Timestamp) -> bool {
    let last = folder.latest(now).filter(|_| {
        folder.copies.iter().chain(&folder.deleted).any(|it| folder.has_passed(it) != Some(false))
    });
    last.zip(successor.copies.first()).is_some_and(|(last, first)| {
        last.time < first.time && now.duration_since(last.time) < SUCCESSION_TIMEOUT
    })
}

/// The refusal that shows each cluster at the target, with the command that restores it.
fn candidates(
    file: &ClusterFile,
    remains: &Remains,
    wish: &RestoreWish,
    all: &[Folder],
    reason: String,
) -> FleetError {
    let candidate = |folder: &Folder| {
        let newest = folder.latest(wish.now)?;
        let uid = folder.cluster.as_str();
        let is_named = file.cluster_uids().any(|named| named == uid);
        let remark = match uid {
            _ if remains.has_cluster(uid) => "; it is on the hosts now".into(),
            _ if file.cluster_uid.is_some() && !is_named => {
                format!("; first give the file this {UID}")
            }
            _ => String::new(),
        };
        let summary = folder.summary(wish.now);
        Some(format!(
            "\n  {summary}{remark}\n    {} --copy {}",
            wish.command,
            ShellWord::new(&newest.object.path())
        ))
    };
    let help = format!(
        "choose the cluster that is to come back:{}",
        all.iter().filter_map(candidate).collect::<String>()
    );
    refused(Code("backup.no-copy"), reason, help)
}
