//! `etcd snapshot unschedule`, for a schedule with a target.

use std::path::PathBuf;

use host::{FileKind, HostError, KeepTop};
use kubeadm::observed::this_node;
use kubeadm::situation::{BackupSituation, SERVER_TIMEOUT};
use kubeadm::{Context, Event};
use tokio::time::timeout;

use super::notes::{BackupNote, Seen};
use super::{Schedule, cluster_uid, membership, timers};
use crate::etcd::snapshot::sealed::read_key;

/// Removes the timers and the settings, and returns whether there was a schedule. The backups stay, and so does what may be the
/// only way to them: a key that the administrator's file lacks, and the UID of a cluster that has lost its data.
///
/// With its last sender, the cluster wants no backups any more. If the user may only mean local snapshots (`has_ended_snapshots`), a
/// node without a schedule leaves that wish alone.
pub async fn end(context: Context<'_>, has_ended_snapshots: bool) -> Result<bool, HostError> {
    let (host, directory) = (context.host, Schedule::directory(context));
    // Damaged settings are removed too, and then every key stays.
    let schedule = Schedule::load(context).unwrap_or_default();
    let mut staying = only_copies_of_keys(context, schedule.as_ref())?;
    for file in &staying {
        context.tell(Event::warning(format!(
            "{} stays, because backups may need this key, and your key file does not have it; delete it once you have it elsewhere",
            file.display()
        )));
    }
    if let Some(seen) = Seen::load(context)? {
        let running = timeout(SERVER_TIMEOUT, cluster_uid(context)).await.ok().flatten();
        if running.as_ref().is_some_and(|running| *running != seen.cluster) {
            context.tell(Event::warning(format!(
                "etcd has lost the data of the cluster {}, whose backups stay",
                seen.cluster
            )));
        }
        // An etcd that does not respond may be about to start empty.
        if running != Some(seen.cluster) {
            staying.push(Seen::NOTE.of(context).path());
        }
    }
    let were_there = timers::end(context)?;
    for path in host.list(&directory)?.unwrap_or_default().iter().map(|name| directory.join(name)) {
        match host.info(&path)? {
            _ if staying.contains(&path) => {}
            Some(info) if info.kind == FileKind::Directory => host.remove_tree(&path, KeepTop::Remove)?,
            _ => drop(host.remove_file(&path)?),
        }
    }
    if staying.is_empty() {
        host.remove_tree(&directory, KeepTop::Remove)?;
    }
    if this_node::has_control_plane(host) && (schedule.is_some() || !has_ended_snapshots) {
        resign(context, schedule.is_some()).await;
    }
    Ok(were_there)
}

fn only_copies_of_keys(context: Context<'_>, schedule: Option<&Schedule>) -> Result<Vec<PathBuf>, HostError> {
    let directory = Schedule::directory(context);
    // What `cluster apply` has brought is in this directory and goes with it, but the operator's machine has it.
    let given = schedule.and_then(|schedule| read_key(context.host, &schedule.given_key).ok());
    let kept = BackupSituation::kept_keys(context)?;
    let only_here = kept.iter().filter(|key| given.as_ref().is_none_or(|given| !given.has_fingerprint(key)));
    Ok(only_here.map(|key| directory.join(BackupSituation::name_of_kept_key(key))).collect())
}

async fn resign(context: Context<'_>, had_schedule: bool) {
    let before = membership::observe(context).await;
    let others: Vec<&str> = before.other_senders().map(|(name, _)| name.as_str()).collect();
    if membership::resign(context, &others).await.is_none() {
        if had_schedule {
            let warning = "no API server has taken note, so the cluster still wants backups; run this command again later";
            context.tell(Event::unfinished(warning));
        }
    } else if !others.is_empty() {
        context.say(format!("These nodes still send backups: {}.", others.join(", ")));
    } else if let Some(policy) = before.policy() {
        context.tell(Event::warning(format!(
            "the cluster gets no more backups, and nothing will report that. Those in {} stay. To start them again: {}",
            policy.to,
            policy.schedule_command()
        )));
    }
}
