//! `etcd snapshot unschedule`.

use std::path::PathBuf;

use host::{FileKind, HostError, KeepTop};
use kubeadm::observed::this_node;
use kubeadm::situation::{BackupSituation, SERVER_TIMEOUT};
use kubeadm::{Context, Event};
use tokio::time::timeout;

use super::notes::{BackupNote, Seen};
use super::{Location, Schedule, cluster_uid, local, membership, snapshot_timer, timers};
use crate::etcd::snapshot::sealed::read_key;

/// Removes the timers and the settings, and returns whether there was a schedule. The backups stay, and so does what may be the
/// only way to them: a key that the administrator's file lacks, and the UID of a cluster that has lost its data.
///
/// With its last sender, the cluster wants no remote backups any more. A node that has only a local schedule leaves that
/// wish alone.
pub async fn end(context: Context<'_>) -> Result<bool, HostError> {
    let (host, directory) = (context.host, Schedule::directory(context));
    // Damaged settings are removed too, and then every key stays.
    let schedules = Schedule::readable(context);
    let has = |location| schedules.iter().any(|schedule| schedule.location() == location);
    let mut staying = only_copies_of_keys(context, &schedules)?;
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
    let had_snapshots = snapshot_timer::end(context)?;
    let were_there = timers::end(context)? || had_snapshots;
    for path in host.list(&directory)?.unwrap_or_default().iter().map(|name| directory.join(name)) {
        match host.info(&path)? {
            _ if staying.contains(&path) => {}
            Some(info) if info.kind == FileKind::Directory => host.remove_tree(&path, KeepTop::Remove)?,
            _ => drop(host.remove_file(&path)?),
        }
    }
    local::turn_off(context)?;
    if this_node::has_control_plane(host)
        && (has(Location::Remote) || !(has(Location::Local) || had_snapshots))
    {
        resign(context, has(Location::Remote)).await;
    }
    Ok(were_there)
}

fn only_copies_of_keys(context: Context<'_>, schedules: &[Schedule]) -> Result<Vec<PathBuf>, HostError> {
    let directory = Schedule::directory(context);
    // What `cluster apply` has brought is in this directory and goes with it, but the operator's machine has it.
    let given: Vec<_> =
        schedules.iter().filter_map(|it| read_key(context.host, &it.given_key).ok()).collect();
    let kept = BackupSituation::kept_keys(context)?;
    let only_here = kept.iter().filter(|key| given.iter().all(|given| !given.has_fingerprint(key)));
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
            "the cluster gets no more remote backups, and nothing will report that. Those in {} stay. To start them again: {}",
            policy.to,
            policy.schedule_command()
        )));
    }
}
