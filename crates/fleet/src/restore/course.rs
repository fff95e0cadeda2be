//! Decides where a restored cluster gets its data, and what is refused. Has no side effects.

use host::Code;
use lifecycle::backup::Inventory;
use lifecycle::etcd::survivor::Survivor;

use super::Remains;
use crate::FleetError;
use crate::file::{ClusterFile, Role};
use crate::plan::{Action, Step, only_own_nodes};

/// What the user has said about data that is newer than the copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Choice {
    /// Nothing yet.
    Open,
    /// The cluster goes on from it.
    Recover,
    /// It is discarded, even if a majority of members works.
    Force,
}

/// Where the data comes from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Data {
    /// From the copy, into the member on this host; or with `None`, on an empty host.
    Copy(Option<String>),
    /// From the member on this host, which has lost its majority.
    Survivor(String),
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
    /// With [`Choice::Open`], the host that has newer data than the copy, and its revision. The user has to choose.
    pub offer: Option<(String, u64)>,
}

impl Course {
    /// The steps on the hosts that have survived.
    pub(super) fn steps(&self, remains: &Remains) -> Vec<Step> {
        let (first, action) = match &self.data {
            Data::Copy(Some(host)) => (host, Action::Restore),
            Data::Survivor(host) => (host, Action::Recover),
            Data::Copy(None) | Data::Living => return Vec::new(),
        };
        let others = |action| {
            remains
                .members
                .iter()
                .filter(|(host, _)| host != first)
                .map(move |(host, _)| Step::new(host, action))
        };
        let halts = others(Action::Halt).filter(|_| action == Action::Restore);
        let apart = self.control_plane.iter().filter(|host| *host != first && action == Action::Restore);
        halts
            .chain([Step::new(first, action)])
            .chain(others(Action::Rejoin))
            .chain(apart.map(|host| Step::new(host, Action::Reconcile)))
            .collect()
    }
}

fn refused(code: Code, reason: String, help: impl Into<String>) -> FleetError {
    FleetError::Refused { code, reason, help: help.into() }
}

/// `elsewhere` are the members of the copy that still accept connections.
pub fn decide(
    file: &ClusterFile,
    remains: &Remains,
    copy: &Inventory,
    elsewhere: &[String],
    choice: Choice,
) -> Result<Course, FleetError> {
    check_cluster(file, remains, copy, choice)?;
    let members = &remains.members;
    if copy.has_external_etcd && members.is_empty() && choice != Choice::Recover {
        return Err(refused(
            Code("cluster.external-etcd"),
            "the cluster has an external etcd, and no host in etcdHosts has a member".into(),
            EXTERNAL,
        ));
    }
    let voters = members.iter().find_map(|(_, member)| member.working_voters);
    let is_ours = |name: &&String| members.iter().any(|(_, member)| member.name == **name);
    let unlisted = members.iter().flat_map(|(_, member)| &member.responding).find(|name| !is_ours(name));
    if let Some(name) = unlisted.filter(|_| voters.is_none() || choice != Choice::Recover) {
        let reason = format!(
            "the etcd member {name:?} still responds, but its host is declared gone or is not in the file"
        );
        return Err(refused(
            Code("etcd.has-quorum"),
            reason,
            "switch that host off, or make it reachable: it could go on as a second cluster",
        ));
    }
    if !elsewhere.is_empty() && choice != Choice::Force {
        let reason =
            format!("something still listens where the copy's etcd members were: {}", elsewhere.join(", "));
        return Err(refused(
            Code("etcd.has-quorum"),
            reason,
            "switch those hosts off, or put them into the file. If they are not of this cluster, add --force",
        ));
    }
    // Of members with the same revision, the first in the file.
    let answers = |member: &Survivor| member.responding.contains(&member.name);
    let with_data =
        members.iter().rev().filter_map(|(host, member)| Some((host, member.revision?, answers(member))));
    let freshest = with_data
        .max_by_key(|(_, revision, answers)| (*answers, *revision))
        .map(|(host, revision, _)| (host.clone(), revision));
    let data = match (choice, voters, &freshest) {
        (Choice::Recover, Some(_), _) => Data::Living,
        (Choice::Recover, None, _) if copy.has_external_etcd && members.is_empty() => Data::Living,
        (Choice::Recover, None, Some((host, _))) => Data::Survivor(host.clone()),
        (Choice::Recover, None, None) => {
            return Err(refused(
                Code("etcd.no-data"),
                "no host has data from which the cluster could go on".into(),
                "leave out --recover",
            ));
        }
        (Choice::Open, Some(voters @ 2..), _) => {
            let help = "to keep its data and replace what is lost, add --recover. To go back to the copy, and lose all newer data, add --force";
            return Err(refused(
                Code("etcd.has-quorum"),
                format!("etcd is working: a majority of its {voters} voting members is healthy"),
                help,
            ));
        }
        _ => Data::Copy(
            members
                .iter()
                .find(|(host, _)| has_version(file, remains, host))
                .or(members.first())
                .map(|(host, _)| host.clone()),
        ),
    };
    let mut control_planes = remains.nodes(file, Role::ControlPlane).map(|(name, _)| name);
    let control_plane = match &data {
        Data::Copy(Some(host)) | Data::Survivor(host) if !copy.has_external_etcd => Some(host.as_str()),
        // One whose member is down has no API server either.
        _ => control_planes.find(|name| members.iter().all(|(host, member)| host != name || answers(member))),
    };
    let version =
        control_plane.map_or(Some(&copy.version), |host| remains.hosts.get(host)?.0.api_server.as_ref());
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
    if control_plane.is_none() {
        check_workers(file, remains, copy)?;
    }
    let offer = freshest
        .filter(|(_, revision)| choice == Choice::Open && voters.is_none() && *revision > copy.revision);
    Ok(Course { control_plane: control_plane.map(String::from), data, offer })
}

const EXTERNAL: &str = "if `kubewright etcd create` has made its hosts and they still have their members, name them in etcdHosts. Otherwise:
  1. fetch the copy: kubewright etcd snapshot get newest copy.tar.age --to ... --key-file KEY
  2. unpack it: age -d -i KEY copy.tar.age | tar -x. The certificates of etcd's clients are below files/
  3. restore etcd.db on etcd's hosts, at their former addresses: etcdutl snapshot restore --bump-revision 1000000000 --mark-compacted
  4. run this command again with --recover, which takes etcd as it is";

fn has_version(file: &ClusterFile, remains: &Remains, host: &str) -> bool {
    remains
        .hosts
        .get(host)
        .is_none_or(|(facts, _)| facts.api_server.as_ref() == Some(&file.kubernetes_version))
}

/// The file, the hosts and the copy must all be of one cluster.
fn check_cluster(
    file: &ClusterFile,
    remains: &Remains,
    copy: &Inventory,
    choice: Choice,
) -> Result<(), FleetError> {
    let of_hosts =
        remains.members.iter().filter_map(|(host, member)| Some((host.as_str(), member.cluster.as_ref()?)));
    let known: Vec<(&str, &String)> =
        file.cluster_uid.iter().map(|uid| ("the file", uid)).chain(of_hosts).collect();
    if let Some((place, uid)) =
        known.iter().find(|(_, uid)| copy.cluster.as_ref().is_some_and(|own| own != *uid))
    {
        let reason = format!(
            "the copy is of the cluster {}, and {place} of {uid:?}",
            copy.cluster.as_deref().unwrap_or_default()
        );
        return Err(refused(
            Code("etcd.snapshot-foreign"),
            reason,
            "choose another copy, or correct the file",
        ));
    }
    let has_other_ca = file.ca_cert_hash.as_ref().is_some_and(|hash| !copy.authorities.contains(hash));
    if has_other_ca && (known.is_empty() || copy.cluster.is_none()) && choice != Choice::Force {
        let reason = "the copy has another CA than the file's caCertHash, and nothing else shows that it is of this cluster".into();
        return Err(refused(
            Code("etcd.snapshot-foreign"),
            reason,
            "choose another copy. If the CA was replaced after this one, add --force",
        ));
    }
    if remains.nodes(file, Role::ControlPlane).next().is_some() {
        only_own_nodes(file, &remains.hosts, "nothing is changed")
    } else {
        Ok(())
    }
}

/// On empty hosts the copy's CA comes back, and workers that have another one cannot.
fn check_workers(file: &ClusterFile, remains: &Remains, copy: &Inventory) -> Result<(), FleetError> {
    let is_stranger =
        |authority: &Option<String>| authority.as_ref().is_none_or(|hash| !copy.authorities.contains(hash));
    let strangers: Vec<&str> = remains
        .nodes(file, Role::Worker)
        .filter(|(_, facts)| is_stranger(&facts.authority))
        .map(|(name, _)| name)
        .collect();
    if strangers.is_empty() {
        return Ok(());
    }
    let reason =
        format!("these nodes have another CA than the copy, and could not return: {}", strangers.join(", "));
    Err(refused(
        Code("etcd.snapshot-foreign"),
        reason,
        "choose a copy from after the last rotation of CAs, or run `kubewright reset` on them first",
    ))
}
