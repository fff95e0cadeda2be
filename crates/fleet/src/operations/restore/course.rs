//! Decides where a restored cluster gets its data, and what is refused. Has no side effects.

use host::{Code, ShellWord};
use jiff::SignedDuration;
use lifecycle::backup::Inventory;
use lifecycle::etcd::restore::guard::{Kinship, PresentData, RestoreObjection, RestoreScope};
use lifecycle::etcd::restore_notes::{EndpointMove, RestoreRecord};

use super::{
    BackupWish, Choice, Interrupted, Observation, Remains, RestoreWish, endpoint, identity, refused,
};
use crate::FleetError;
use crate::file::{ClusterFile, Role};
use crate::observed::only_own_nodes;
use crate::plan::{Action, Step};

/// After this time, `--force` more likely asks for a new restore than for the rest of a forgotten one.
const RESUME_TIMEOUT: SignedDuration = SignedDuration::from_hours(24);
const HAS_QUORUM: Code = Code("etcd.has-quorum");
const UNFINISHED: Code = Code("host.unfinished-operation");

const EXTERNAL: &str = "if `kubewright etcd create` has made its hosts and they still have their members, name them in etcdHosts. Otherwise:
  1. fetch the backup: kubewright etcd snapshot get newest backup.tar.age --to ... --key-file KEY
  2. unpack it: age -d -i KEY backup.tar.age | tar -x. The certificates of etcd's clients are below files/
  3. restore etcd.db on etcd's hosts, at their former addresses: etcdutl snapshot restore --bump-revision 1000000000 --mark-compacted
  4. run this command again with --recover, which takes etcd as it is";

/// Where the data comes from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Data {
    /// From the backup, into the member on this host; or with `None`, on an empty host.
    Copy(Option<String>),
    /// From the member on this host, which has lost its majority.
    Survivor(String),
    /// An interrupted run has given it to the member on this host.
    Restored(String),
    /// etcd works, and stays as it is.
    Living,
}

/// How a cluster comes back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Course {
    /// Where its data comes from.
    pub data: Data,
    /// The surviving control-plane node that serves it first.
    pub control_plane: Option<String>,
    /// With [`Choice::Open`], the host that has newer data than the backup, and its revision. The user has to choose.
    pub offer: Option<(String, u64)>,
    /// The hosts that are reset first: nodes of a cluster that has taken this one's place, and hosts whose reset was interrupted.
    pub displaced: Vec<String>,
    /// The target of backups that stays with the original cluster. With `None`, the restored cluster takes it over.
    pub twin_of: Option<String>,
    /// Set if the cluster comes back on an empty host, with another endpoint than the backup has.
    pub moved_endpoint: Option<EndpointMove>,
    /// The record of the interrupted run that this one resumes.
    pub resumed: Option<RestoreRecord>,
}

impl Course {
    /// Fails if the hosts have changed so that the decision would now be another.
    pub(super) fn require_current(
        &self,
        file: &ClusterFile,
        seen: Observation<'_>,
        wish: &RestoreWish,
    ) -> Result<(), FleetError> {
        let current = decide(file, seen, wish)?;
        let has_new_offer = current.offer.is_some() && self.offer.is_none();
        if has_new_offer || (Self { offer: self.offer.clone(), ..current }) != *self {
            return Err(FleetError::Stale {
                hosts: seen.remains.members.iter().map(|(host, _)| host.clone()).collect(),
            });
        }
        Ok(())
    }

    /// The host of the member that the others join.
    pub(super) fn first<'a>(&'a self, remains: &'a Remains) -> Option<&'a str> {
        match &self.data {
            Data::Copy(host) => host.as_deref(),
            Data::Survivor(host) | Data::Restored(host) => Some(host),
            Data::Living => remains.working(),
        }
    }

    /// The steps that empty the displaced hosts. Members go last: while one is left, it shows whose nodes the others are.
    pub(super) fn clearing(&self, remains: &Remains) -> Vec<Step> {
        let (members, others): (Vec<&String>, Vec<_>) =
            self.displaced.iter().partition(|host| remains.member(host).is_some());
        let of_members = members
            .into_iter()
            .flat_map(|host| [Action::SetAside, Action::Reset].map(|action| Step::new(host, action)));
        others.into_iter().map(|host| Step::new(host, Action::Reset)).chain(of_members).collect()
    }

    /// The steps on the hosts that have survived.
    pub(super) fn steps(&self, remains: &Remains) -> Vec<Step> {
        let Some(first) = self.first(remains) else { return Vec::new() };
        let others: Vec<&str> =
            remains.members.iter().map(|(host, _)| host.as_str()).filter(|host| *host != first).collect();
        let halted: Vec<&str> = remains.halted().into_iter().filter(|host| *host != first).collect();
        let (first, control_plane) = ([first], Vec::from_iter(self.control_plane.as_deref()));
        let apart = if control_plane == first { &[] } else { control_plane.as_slice() };
        let parts: Vec<(Action, &[&str])> = match (&self.data, &self.resumed) {
            (Data::Copy(_), _) => {
                vec![
                    (Action::Halt, &others),
                    (Action::Restore, &first),
                    (Action::Rejoin, &others),
                    (Action::Reconcile, apart),
                ]
            }
            (Data::Survivor(_), _) => vec![(Action::Recover, &first), (Action::Rejoin, &others)],
            (Data::Restored(_), Some(record)) if !record.is_cleaned => {
                // A stacked member's API server lacks the keys of the backup, so it needs reconciled data.
                let beside = if control_plane == first { first.as_slice() } else { &[] };
                vec![
                    (Action::Start, &first),
                    (Action::Reconcile, beside),
                    (Action::Rejoin, &others),
                    (Action::Reconcile, apart),
                ]
            }
            (Data::Restored(_), _) => vec![(Action::Start, &first), (Action::Rejoin, &halted)],
            (Data::Living, _) => vec![(Action::Rejoin, &halted)],
        };
        parts
            .into_iter()
            .flat_map(|(action, hosts)| hosts.iter().map(move |host| Step::new(host, action)))
            .collect()
    }
}

/// Decides how the cluster comes back, or why it does not.
pub fn decide(file: &ClusterFile, seen: Observation<'_>, wish: &RestoreWish) -> Result<Course, FleetError> {
    identity::check_practice(seen.remains, wish)?;
    let interrupted = seen.remains.interrupted(wish);
    let is_half_reset = |host: &&String| seen.remains.member(host).is_none();
    let halted =
        seen.remains.hosts.iter().filter(|(_, (facts, _))| facts.restore.is_halted).map(|(host, _)| host);
    let mut displaced: Vec<String> = halted.filter(is_half_reset).cloned().collect();
    if let Some(backup) = seen.backup.filter(|_| interrupted.is_none()) {
        let remains = seen.remains.without(&displaced);
        identity::check_backup(file, &remains, backup, wish)?;
        identity::check_practice_endpoint(file, &remains, backup, wish)?;
        displaced.extend(identity::displaced(file, &remains, backup, wish)?);
    }
    let remains = &seen.remains.without(&displaced);
    let seen = Observation { remains, ..seen };
    let control_planes: Vec<&str> = remains.nodes(file, Role::ControlPlane).map(|(name, _)| name).collect();
    if let Some(run) = interrupted {
        check_resumption(file, remains, run, wish)?;
    } else if !control_planes.is_empty() {
        only_own_nodes(file, &remains.hosts, "nothing is changed")?;
    }
    let (data, offer) = match (interrupted.and_then(|run| run.member), seen.backup) {
        (Some(host), _) => (Data::Restored(host.into()), None),
        (None, Some(backup)) if wish.choice != Choice::Recover => from_backup(file, seen, backup, wish)?,
        // The only data that has survived is the backup's, on which `init` was interrupted.
        (None, Some(backup))
            if interrupted.is_some() && remains.members.is_empty() && !backup.has_external_etcd =>
        {
            (Data::Copy(None), None)
        }
        (None, _) => (from_survivors(file, seen, wish)?, None),
    };
    let control_plane = match &data {
        Data::Copy(Some(host)) | Data::Survivor(host) | Data::Restored(host)
            if control_planes.contains(&host.as_str()) =>
        {
            Some(host.as_str())
        }
        // One whose member is down has no API server either.
        _ => control_planes
            .iter()
            .copied()
            .find(|name| remains.member(name).is_none_or(|member| member.responds())),
    };
    let version = match (control_plane, seen.backup) {
        (Some(host), _) => remains.hosts.get(host).and_then(|(facts, _)| facts.api_server.as_ref()),
        (None, Some(backup)) => {
            identity::check_workers(file, remains, backup).map(|()| Some(&backup.version))?
        }
        (None, None) => {
            let reason = "the etcd member of no control-plane node in the file responds".into();
            return Err(refused(
                Code("etcd.member-down"),
                reason,
                "start one of them, or add a working node to the file",
            ));
        }
    };
    if let Some(version) = version.filter(|version| **version != file.kubernetes_version) {
        let reason = format!(
            "the cluster would come back with Kubernetes {version}, and the file asks for {}",
            file.kubernetes_version
        );
        return Err(refused(
            Code("cluster.other-changes"),
            reason,
            "give the file that version and its bundle; upgrade after the restore",
        ));
    }
    let moved_endpoint = match seen.backup.filter(|_| control_plane.is_none()) {
        Some(backup) => endpoint::decide(file, remains, backup)?,
        None => interrupted.and_then(|run| run.record.moved_endpoint.clone()),
    };
    Ok(Course {
        moved_endpoint,
        control_plane: control_plane.map(String::from),
        data,
        offer,
        displaced,
        twin_of: identity::left_target(file, seen, wish),
        resumed: interrupted.map(|run| run.record.clone()),
    })
}

/// The steps that give up an unfinished restore.
pub fn decide_abort(remains: &Remains, wish: &RestoreWish) -> Result<Vec<Step>, FleetError> {
    if remains.is_past_return() {
        let reason = "the data was replaced already, and the former members would be a second cluster".into();
        let help = format!("finish the restore: run the same command again, or: {} --recover", wish.command);
        return Err(refused(UNFINISHED, reason, help));
    }
    if may_be_past_return(remains, wish) && wish.choice != Choice::Force {
        let reason =
            "the host that was to get the data is declared gone, and may have a restored cluster by now"
                .into();
        let help = format!(
            "if it boots again, there are two clusters. Make sure that it is destroyed or reinstalled, and then: {} abort --force",
            wish.command
        );
        return Err(refused(UNFINISHED, reason, help));
    }
    // The host with the record goes first: it refuses while an `etcd restore` is still running there.
    let holders = remains
        .notes()
        .filter(|(host, notes)| notes.record.is_some() && !notes.is_halted && remains.member(host).is_some());
    Ok(holders
        .map(|(host, _)| host)
        .chain(remains.halted())
        .map(|host| Step::new(host, Action::Release))
        .collect())
}

/// Only the host that gets the data knows how far the run has come.
fn may_be_past_return(remains: &Remains, wish: &RestoreWish) -> bool {
    wish.has_gone_hosts && remains.record().is_none() && !remains.halted().is_empty()
}

fn check_resumption(
    file: &ClusterFile,
    remains: &Remains,
    run: Interrupted<'_>,
    wish: &RestoreWish,
) -> Result<(), FleetError> {
    let RestoreRecord { began, is_founding, .. } = run.record;
    if wish.choice == Choice::Force && wish.now.duration_since(*began) > RESUME_TIMEOUT {
        let reason = format!("the restore that began at {began} has replaced the data, and was not finished");
        let command = format!("kubewright cluster restore {} --recover", ShellWord::of(&wish.path));
        return Err(refused(
            UNFINISHED,
            reason,
            format!("finish it, which keeps the data: {command}. Afterwards, you can restore again"),
        ));
    }
    // On an empty host the backup's CA has come back, and the file may still have a later one.
    let file =
        ClusterFile { ca_cert_hash: file.ca_cert_hash.clone().filter(|_| !is_founding), ..file.clone() };
    if remains.nodes(&file, Role::ControlPlane).next().is_none() {
        return Ok(());
    }
    only_own_nodes(&file, &remains.hosts, "nothing is changed")
}

/// Where the backup is restored, and the newer data that the user has to be asked about.
fn from_backup(
    file: &ClusterFile,
    seen: Observation<'_>,
    backup: &Inventory,
    wish: &RestoreWish,
) -> Result<(Data, Option<(String, u64)>), FleetError> {
    let (remains, members) = (seen.remains, &seen.remains.members);
    if backup.has_external_etcd && members.is_empty() {
        let reason = "the cluster has an external etcd, and no host in etcdHosts has a member".into();
        return Err(refused(Code("cluster.external-etcd"), reason, EXTERNAL));
    }
    check_unlisted(remains)?;
    check_elsewhere(seen, wish)?;
    let has_version = |host: &str| {
        remains
            .hosts
            .get(host)
            .is_none_or(|(facts, _)| facts.api_server.as_ref() == Some(&file.kubernetes_version))
    };
    let has_record =
        |host: &str| remains.notes().any(|(holder, notes)| holder == host && notes.record.is_some());
    let first = members.iter().min_by_key(|(host, _)| (!has_version(host), !has_record(host)));
    let data = Data::Copy(first.map(|(host, _)| host.clone()));
    if wish.choice == Choice::Force {
        return Ok((data, None));
    }
    let uid = backup.cluster.as_deref();
    let strangers: Vec<_> =
        remains.clusters().filter(|(_, own, _)| uid.is_some_and(|uid| uid != *own)).collect();
    let kinship = match uid {
        _ if strangers.is_empty() => Kinship::Same,
        Some(uid)
            if !remains.has_cluster(uid) && strangers.iter().all(|(.., member)| member.has_lost(uid)) =>
        {
            Kinship::StartedEmpty
        }
        _ => Kinship::Foreign,
    };
    let working_voters = members.iter().filter_map(|(_, member)| member.working_voters).max();
    let is_newer = members.iter().any(|(_, member)| member.revision > Some(backup.revision));
    let present =
        PresentData { kinship, working_voters, has_other_voters: working_voters > Some(1), is_newer };
    match present.objection(RestoreScope::Cluster) {
        None => Ok((data, None)),
        Some(RestoreObjection::Foreign) => {
            let (host, own) = strangers.first().map(|(host, own, _)| (*host, *own)).unwrap_or_default();
            let reason = format!(
                "the backup is of the cluster {}, and {host} has the data of {own:?}",
                uid.unwrap_or_default()
            );
            let holders: Vec<&str> =
                remains.clusters().filter(|(_, own, _)| Some(*own) == uid).map(|(host, ..)| host).collect();
            let help = match holders.as_slice() {
                [] => "if etcd has lost its data and started empty, add --force. The present data is moved aside, not deleted".into(),
                _ => format!(
                    "the backup's cluster still has its data, which may be newer, on {}. To keep it, run `kubewright reset \
                     --allow-quorum-loss` on {host}, and add --recover. Only to lose all newer data, add --force",
                    holders.join(", ")
                ),
            };
            Err(refused(Code("etcd.snapshot-foreign"), reason, help))
        }
        Some(RestoreObjection::Working { voters }) => {
            let reason = match voters {
                1 => "etcd is working: its only voting member is healthy".into(),
                _ => format!("etcd is working: a majority of its {voters} voting members is healthy"),
            };
            let help = "to keep its data and replace what is lost, add --recover. To go back to the backup, and lose all newer data, add --force";
            Err(refused(HAS_QUORUM, reason, help))
        }
        Some(RestoreObjection::Newer) => {
            check_not_halted(remains, wish)?;
            let newer = |(_, revision): &(String, u64)| *revision > backup.revision;
            let of_any = || {
                members.iter().filter_map(|(host, member)| Some((host.clone(), member.revision?))).find(newer)
            };
            Ok((data, freshest(remains).filter(newer).or_else(of_any)))
        }
    }
}

/// Where the data comes from with `--recover`.
fn from_survivors(file: &ClusterFile, seen: Observation<'_>, wish: &RestoreWish) -> Result<Data, FleetError> {
    let remains = seen.remains;
    identity::check_survivors(file, remains)?;
    check_not_halted(remains, wish)?;
    check_elsewhere(seen, wish)?;
    let has_control_plane = remains.nodes(file, Role::ControlPlane).next().is_some();
    let is_external = remains.members.is_empty()
        && seen.backup.map_or(has_control_plane, |backup| backup.has_external_etcd);
    if is_external || remains.members.iter().any(|(_, member)| member.working_voters.is_some()) {
        return Ok(Data::Living);
    }
    check_unlisted(remains)?;
    let no_data = || {
        refused(
            Code("etcd.no-data"),
            "no host has data from which the cluster could continue".into(),
            "leave out --recover",
        )
    };
    freshest(remains).map(|(host, _)| Data::Survivor(host)).ok_or_else(no_data)
}

/// The member that a recovery starts from, and its revision. Of equal members, it is the first in the file.
fn freshest(remains: &Remains) -> Option<(String, u64)> {
    let halted = remains.halted();
    let usable = remains.members.iter().rev().filter(|(host, _)| !halted.contains(&host.as_str()));
    let with_data = usable.filter_map(|(host, member)| Some((host, member.revision?, member.responds())));
    with_data
        .max_by_key(|(_, revision, responds)| (*responds, *revision))
        .map(|(host, revision, _)| (host.clone(), revision))
}

/// Halted members may have the newest data, and cannot be asked for it.
fn check_not_halted(remains: &Remains, wish: &RestoreWish) -> Result<(), FleetError> {
    let halted = remains.halted();
    if halted.is_empty() || remains.is_past_return() {
        return Ok(());
    }
    let progress = if may_be_past_return(remains, wish) {
        "may have restored the data on a host that is gone, which must not boot again"
    } else {
        "has replaced no data yet"
    };
    let reason = format!(
        "an interrupted restore has halted the etcd members of {}, and {progress}",
        halted.join(", ")
    );
    let abort = format!("kubewright cluster restore {} abort", ShellWord::of(&wish.path));
    Err(refused(
        UNFINISHED,
        reason,
        format!("to keep their data, start them again: {abort}. To discard it, run the command with --force"),
    ))
}

fn check_unlisted(remains: &Remains) -> Result<(), FleetError> {
    let is_listed = |name: &&String| remains.members.iter().any(|(_, member)| member.name == **name);
    let Some(name) =
        remains.members.iter().flat_map(|(_, member)| &member.responding).find(|name| !is_listed(name))
    else {
        return Ok(());
    };
    let reason = format!(
        "the etcd member {name:?} still responds, but its host is declared gone or is not in the file"
    );
    Err(refused(
        HAS_QUORUM,
        reason,
        "switch that host off, or make it reachable: it could keep running as a second cluster",
    ))
}

fn check_elsewhere(seen: Observation<'_>, wish: &RestoreWish) -> Result<(), FleetError> {
    if seen.elsewhere.is_empty() || wish.choice == Choice::Force {
        return Ok(());
    }
    let reason = format!(
        "something still listens where the backup's etcd members were: {}",
        seen.elsewhere.join(", ")
    );
    let help = match wish.backups {
        BackupWish::Practice => {
            "practise on a network that cannot reach the original: the restored cluster has its credentials, and could act on \
             its nodes. If those hosts are not of this cluster, add --force"
        }
        BackupWish::Open | BackupWish::TakeOver => {
            "switch those hosts off, or put them into the file. If they are not of this cluster, add --force"
        }
    };
    Err(refused(HAS_QUORUM, reason, help))
}
