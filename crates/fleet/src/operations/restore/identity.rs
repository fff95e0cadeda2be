//! Decides whether the file, the hosts and a backup are of one cluster, and whose the backups are. Has no side effects.

use std::net::IpAddr;

use cluster::api::endpoint::parse_host_port;
use host::{Code, ShellWord};
use lifecycle::agent::facts::HostFacts;
use lifecycle::backup::Inventory;

use super::{BackupWish, Choice, Remains, RestoreWish, refused};
use crate::FleetError;
use crate::file::endpoint::is_same_address;
use crate::file::{CA, ClusterFile, NEW_UIDS, Role, UID};
use crate::observed::is_of_cluster;
use crate::plan::{target, twin_of};

/// All that a decision rests on, besides the file and the wish.
#[derive(Clone, Copy, Debug)]
pub struct Observation<'a> {
    /// The hosts and their members.
    pub remains: &'a Remains,
    /// The backup, if [`super::needs_backup`] has asked for one.
    pub backup: Option<&'a Inventory>,
    /// The members of the backup that still accept connections, on hosts that the file does not list.
    pub elsewhere: &'a [String],
}

const FOREIGN: Code = Code("etcd.snapshot-foreign");

fn fits(facts: &HostFacts, backup: &Inventory) -> bool {
    backup.authorities.iter().any(|hash| facts.has_authority(hash))
}

/// The backup must be of a cluster that the file or the hosts name.
pub(super) fn check_backup(
    file: &ClusterFile,
    remains: &Remains,
    backup: &Inventory,
    wish: &RestoreWish,
) -> Result<(), FleetError> {
    let uid = backup.cluster.as_deref();
    if uid.is_some_and(|uid| file.cluster_uids().any(|named| named == uid) || remains.has_cluster(uid)) {
        return Ok(());
    }
    let is_forced = wish.choice == Choice::Force;
    if let (Some(uid), Some(named)) = (uid, &file.cluster_uid) {
        // A generated file may name a cluster that was given up long ago.
        let may_force = wish.copy.is_some() && !remains.has_survivors();
        if !(may_force && is_forced) {
            let force = if may_force { ", or add --force" } else { "" };
            let help = format!(
                "choose another backup. If this one is right, give the file the line `{UID}: {uid}`{force}"
            );
            return Err(refused(
                FOREIGN,
                format!("the backup is of the cluster {uid}, and the file of {named:?}"),
                help,
            ));
        }
    }
    if file.ca_cert_hash.as_ref().is_some_and(|hash| !backup.authorities.contains(hash)) && !is_forced {
        let reason = format!(
            "the backup has another CA than the file's {CA}, and nothing else shows that it is of this cluster"
        );
        return Err(refused(
            FOREIGN,
            reason,
            "choose another backup. If the CA was replaced after this one, add --force",
        ));
    }
    Ok(())
}

/// The nodes of a cluster that was created in place of the backup's. They have to be reset, which needs `--force`.
pub(super) fn displaced(
    file: &ClusterFile,
    remains: &Remains,
    backup: &Inventory,
    wish: &RestoreWish,
) -> Result<Vec<String>, FleetError> {
    let Some(uid) = backup.cluster.as_deref().filter(|uid| !remains.has_cluster(uid)) else {
        return Ok(Vec::new());
    };
    let strangers: Vec<(&String, &HostFacts)> = remains
        .hosts
        .iter()
        .map(|(host, (facts, _))| (host, facts))
        .filter(|(_, facts)| facts.node.is_some() && !fits(facts, backup))
        .collect();
    // Without a sign of another cluster, their CA may only have been rotated since the backup.
    let has_successor = remains.clusters().next().is_some() || !file.new_cluster_uids.is_empty();
    let Some((_, first)) = strangers.first().filter(|_| has_successor) else { return Ok(Vec::new()) };
    let names: Vec<String> = strangers.iter().map(|(host, _)| (*host).clone()).collect();
    let reason = format!(
        "the backup is of the cluster {uid}, and these hosts are nodes of another one: {}",
        names.join(", ")
    );
    let is_of_file = |(host, facts): &(&String, &HostFacts)| {
        file.ca_cert_hash.is_some()
            && is_of_cluster(file, &remains.hosts, facts)
            && facts.node.as_ref() == Some(*host)
    };
    let is_external = |(host, _): &(String, _)| !remains.hosts.contains_key(host);
    let loses_data = remains.members.iter().any(|member| member.1.keeps_data_inside || is_external(member));
    let help = if loses_data {
        format!(
            "its etcd data cannot be kept aside. If you need it, run `kubewright etcd snapshot save` on one of its nodes, and \
             copy the file away. Then delete that cluster, and run this command again: kubewright cluster reset {}",
            ShellWord::of(&wish.path)
        )
    } else if !strangers.iter().all(is_of_file) || !file.cluster_uids().any(|named| named == uid) {
        format!(
            "correct the addresses, or choose another backup. To replace that cluster, give the file the lines `{CA}: {}` and \
             `{UID}: {uid}`, and add --force. Or run `kubewright reset --allow-quorum-loss` on these hosts, which deletes its \
             data, and then this command again",
            first.authority.as_deref().unwrap_or("HASH")
        )
    } else if wish.choice == Choice::Force {
        return Ok(names);
    } else {
        "to reset these hosts and restore the backup on them, add --force. Their etcd data is moved aside, not deleted".into()
    };
    Err(refused(FOREIGN, reason, help))
}

/// `--recover` must not present a cluster as back whose etcd has started empty.
pub(super) fn check_survivors(file: &ClusterFile, remains: &Remains) -> Result<(), FleetError> {
    let named: Vec<&str> = file.cluster_uids().collect();
    let first = remains.clusters().map(|(_, uid, _)| uid).min_by_key(|uid| !named.contains(uid));
    for (host, uid, member) in remains.clusters() {
        let expected = match named.first() {
            _ if Some(uid) != first => first,
            _ if named.contains(&uid) => None,
            Some(named) => Some(*named),
            None => member.scheduled_cluster.as_deref().filter(|scheduled| *scheduled != uid),
        };
        if let Some(expected) = expected {
            let help = format!(
                "if its etcd has started empty, leave out --recover, or reset {host} if other members have the data. If this data \
                 is the right one, give the file the line `{NEW_UIDS}: [{uid}]`"
            );
            return Err(refused(
                FOREIGN,
                format!("{host} has the data of the cluster {uid:?}, not of {expected:?}"),
                help,
            ));
        }
    }
    Ok(())
}

/// On empty hosts the backup's CA comes back, and workers that have another one cannot.
pub(super) fn check_workers(
    file: &ClusterFile,
    remains: &Remains,
    backup: &Inventory,
) -> Result<(), FleetError> {
    let is_stranger =
        |facts: &HostFacts| facts.authority.as_ref().is_none_or(|hash| !backup.authorities.contains(hash));
    let strangers: Vec<&str> = remains
        .nodes(file, Role::Worker)
        .filter(|(_, facts)| is_stranger(facts))
        .map(|(name, _)| name)
        .collect();
    if strangers.is_empty() {
        return Ok(());
    }
    let reason = format!(
        "these nodes have another CA than the backup, and could not return: {}",
        strangers.join(", ")
    );
    Err(refused(
        FOREIGN,
        reason,
        "choose a backup from after the last rotation of CAs, or run `kubewright reset` on them first",
    ))
}

/// A practice run needs empty hosts, unless it resumes one. Any other interrupted run would start the workloads.
pub fn check_practice(remains: &Remains, wish: &RestoreWish) -> Result<(), FleetError> {
    let is_fit = remains.interrupted(wish).map_or(!remains.has_survivors(), |run| run.record.is_practice);
    if wish.backups != BackupWish::Practice || is_fit {
        return Ok(());
    }
    let is_used = |host: &&String| {
        remains.member(host).is_some()
            || remains.hosts.get(*host).is_some_and(|(it, _)| it.node.is_some() || it.unfinished.is_some())
    };
    let used: Vec<&str> =
        remains.hosts.keys().chain(remains.etcd_hosts.keys()).filter(is_used).map(String::as_str).collect();
    let reason = format!("--practice needs empty hosts, and these belong to a cluster: {}", used.join(", "));
    let help = "give a copy of the file the addresses of empty hosts. If these are from an earlier practice run, reset them first";
    Err(refused(Code("cluster.unfit"), reason, help))
}

/// The nodes of a practice run must not use the original's endpoint: their commands would reach the original.
pub(super) fn check_practice_endpoint(
    file: &ClusterFile,
    remains: &Remains,
    backup: &Inventory,
    wish: &RestoreWish,
) -> Result<(), FleetError> {
    let stored = backup
        .documents
        .first()
        .and_then(|it| it["controlPlaneEndpoint"].as_str())
        .filter(|it| !it.is_empty());
    let is_kept = |stored: &&str| file.endpoint_address().is_none_or(|own| is_same_address(&own, stored));
    let is_guarded = wish.backups == BackupWish::Practice && wish.choice != Choice::Force;
    let Some(endpoint) = stored.filter(|stored| is_guarded && is_kept(stored)) else { return Ok(()) };
    let address = parse_host_port(endpoint).ok().and_then(|(host, _)| host.parse::<IpAddr>().ok());
    if address.is_some_and(|address| {
        address.is_loopback() || remains.hosts.values().any(|(facts, _)| facts.has_address(address))
    }) {
        return Ok(());
    }
    let reason = format!(
        "the practice cluster would have the original's endpoint {endpoint:?}, and its commands could reach the original"
    );
    Err(refused(
        Code("cluster.unfit"),
        reason,
        "give this file `endpoint: proxy`. If its network cannot reach the original, add --force",
    ))
}

/// The file's target, if the restored cluster must leave it alone because the original may still send its backups there.
pub(super) fn left_target(file: &ClusterFile, seen: Observation<'_>, wish: &RestoreWish) -> Option<String> {
    let remains = seen.remains;
    let is_original = match (wish.backups, remains.interrupted(wish)) {
        (BackupWish::Practice, _) => false,
        (BackupWish::TakeOver, _) => true,
        // The nodes that the interrupted run has made are no survivors.
        (BackupWish::Open, Some(run)) => run.record.twin_of.is_none(),
        (BackupWish::Open, None) if twin_of(file, &remains.hosts).is_some() => false,
        (BackupWish::Open, None) => {
            let has_node = [Role::ControlPlane, Role::Worker]
                .iter()
                .any(|role| remains.nodes(file, *role).next().is_some());
            let is_in_place = seen.backup.is_some_and(|backup| has_addresses(file, remains, backup));
            has_node || !remains.members.is_empty() || is_in_place && seen.elsewhere.is_empty()
        }
    };
    target(file).filter(|_| !is_original)
}

/// Whether the control-plane hosts stand where the backup's members stood. Either may be fewer, but one address that they
/// share by chance is not enough.
fn has_addresses(file: &ClusterFile, remains: &Remains, backup: &Inventory) -> bool {
    let hosts: Vec<Option<IpAddr>> = file
        .present(Role::ControlPlane)
        .map(|host| host.address(Some(&remains.hosts.get(&host.name)?.0)))
        .collect();
    let members: Vec<Option<IpAddr>> = backup.members.iter().map(|member| Some(member.ip())).collect();
    let is_within =
        |some: &[_], all: &[_]| !some.is_empty() && some.iter().all(|address| all.contains(address));
    is_within(&hosts, &members) || is_within(&members, &hosts)
}
