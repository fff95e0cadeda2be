//! Removes this node's member from a stacked etcd cluster.
//!
//! A member that is still listed after its data was deleted counts towards the quorum, and never comes back. The member is
//! therefore removed first: with the addresses from the API server, or else through etcd directly. Corresponds to
//! upstream's `RemoveStackedEtcdMemberFromCluster`.

use std::path::Path;
use std::time::Duration;

use cluster::artifacts::static_pod::{Component, client_url, peer_url};
use cluster::etcd::{self, EtcdError, Member, Quorum};
use cluster::kube::{Deadline, Poll};
use host::diagnostic::ExitStatus;
use host::{Code, Explain, Observe};
use thiserror::Error;

use super::cluster_state::ClusterState;
use crate::actions::etcd::alarm::reliable;
use crate::actions::etcd::member_host::{EtcdMemberHost, stored_members};
use crate::observed::etcd::access::{client as etcd_client, connect};
use crate::observed::manifest::Manifest;
use crate::observed::stacked_etcd::{self, EtcdAccessError};
use crate::{Context, Difference};

/// Why this node is still a member.
#[derive(Debug, Error)]
pub enum MemberError {
    #[error(transparent)]
    Access(#[from] EtcdAccessError),
    /// etcd refused the request, or does not respond.
    #[error(transparent)]
    Etcd(#[from] EtcdError),
    /// The remaining members would have no quorum.
    #[error(
        "removing this member would cost etcd its quorum: {needed} of the remaining {voters} members must be healthy, \
         but these are not: {}",
        .unhealthy.join(", ")
    )]
    QuorumLost {
        /// The number of voting members that would remain.
        voters: usize,
        /// The number of healthy members that a quorum needs.
        needed: usize,
        /// The names of the unhealthy members.
        unhealthy: Vec<String>,
    },
    /// Other members count this one towards their quorum, and it cannot be removed.
    #[error("the etcd member on this host cannot be removed; if its data is deleted, it still counts towards the quorum of {}", .others.join(", "))]
    StillMember {
        /// The names of the other members.
        others: Vec<String>,
        /// Why the removal failed.
        source: Box<Self>,
    },
}

/// Whether the etcd cluster continues after this member has left.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Remaining {
    /// This node had the last member, or none.
    Nobody,
    Others,
}

/// The timeout for removing a member without the API server's help.
const DIRECT_REMOVAL_TIMEOUT: Duration = Duration::from_secs(20);
/// How long a member that is just starting, or electing a leader, is asked for the member list.
const LISTING_TIMEOUT: Duration = Duration::from_secs(2);

impl Explain for MemberError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Access(e) => e,
            Self::Etcd(e) => e,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        match self {
            Self::QuorumLost { .. } | Self::StillMember { .. } => Code("etcd.quorum-lost"),
            Self::Access(_) | Self::Etcd(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::QuorumLost { .. } | Self::StillMember { .. } => Some(
                "start the members that are down, or remove those whose machines are gone (kubewright node remove \
                 NODE), and run the command again; if there is a CORRUPT alarm, the listed members have different \
                 data: reset them first; if you no longer need the data in etcd, add --allow-quorum-loss"
                    .into(),
            ),
            _ => self.inner()?.help(),
        }
    }

    fn exit_status(&self) -> ExitStatus {
        self.inner().map_or(ExitStatus::Unsafe, Explain::exit_status)
    }
}

/// Removes this node's member, unless it is the last one or is not listed.
pub(super) async fn remove(
    context: Context<'_>,
    cluster: &ClusterState,
    data: &Path,
) -> Result<Remaining, MemberError> {
    // This is a worker node, or a control-plane node whose API server manifest was moved away.
    let Some(local) = &cluster.local else { return remove_unaided(context, data).await };
    let certificates = Path::new(&cluster.config.certificates_dir);
    let limit = cluster.timeouts.kubernetes_api_call;
    let client = stacked_etcd::connect(context.host, certificates, &cluster.client, limit).await?;
    insist(context, &client, &peer_url(local), &client_url(local), cluster.timeouts.etcd_api_call).await
}

/// Removes the member without the API server. The member list comes from etcd, or from the data directory if etcd does not
/// respond.
///
/// DIFFERS: kubeadm leaves the member in the cluster, and deletes its data.
pub(super) async fn remove_unaided(context: Context<'_>, data: &Path) -> Result<Remaining, MemberError> {
    let Some(site) = EtcdMemberHost::observe(context.host).map_err(EtcdAccessError::from)? else {
        if !context.does(Difference::KeepsDataOfMembers) {
            return Ok(Remaining::Nobody);
        }
        // DIFFERS: `reset phase cleanup-node` may have removed the manifest already. kubeadm then deletes the data
        // unchecked.
        return alone(&stored_members(context.host, data));
    };
    let client = if context.does(Difference::AsksOtherMembers) {
        connect(context).await
    } else {
        etcd_client(context.host)
    };
    let asked = match client {
        Ok(client) => {
            let listed = Poll::shared()
                .retry(Deadline::after(LISTING_TIMEOUT), async || client.known_members().await)
                .await;
            listed.map(|members| (client, members)).map_err(Into::into)
        }
        Err(e) => Err(MemberError::from(e)),
    };
    let (others, removed) = match asked {
        Ok((client, members)) => {
            let others = members.iter().filter(|member| !member.peer_urls.contains(&site.peer_url));
            let others: Vec<String> = others.map(Member::title).collect();
            if others.is_empty() {
                return Ok(Remaining::Nobody);
            }
            if others.len() == members.len() {
                return Ok(Remaining::Others);
            }
            let removed =
                insist(context, &client, &site.peer_url, &site.client_url, DIRECT_REMOVAL_TIMEOUT).await;
            (others, removed)
        }
        Err(silent) => {
            let stored = stored_members(context.host, &site.directory);
            if has_left(&stored, &site) {
                return Ok(Remaining::Others);
            }
            match known_here(context.host, &site, &stored)? {
                others if others.is_empty() => return Ok(Remaining::Nobody),
                others => (others, Err(silent)),
            }
        }
    };
    removed.map_err(|e| match e {
        MemberError::QuorumLost { .. } => e,
        e => MemberError::StillMember { others, source: Box::new(e) },
    })
}

/// Whether the data in a directory belongs to an etcd that has, or may have, a voting member on another host.
pub(super) fn has_other_voters(host: &dyn Observe, data: &Path) -> bool {
    let stored = stored_members(host, data);
    let voters = Vec::from_iter(stored.iter().filter(|member| !member.is_learner));
    match EtcdMemberHost::observe(host) {
        Ok(Some(site)) if stored.is_empty() => {
            known_here(host, &site, &[]).is_ok_and(|others| !others.is_empty())
        }
        Ok(Some(site)) => voters.iter().any(|member| !site.is(member)),
        Ok(None) | Err(_) => voters.len() > 1,
    }
}

/// Succeeds only if the data lists at most one member. Without a manifest, it is unknown which member owns the data, and
/// how to reach the others.
fn alone(stored: &[Member]) -> Result<Remaining, MemberError> {
    match stored {
        [] | [_] => Ok(Remaining::Nobody),
        several => Err(MemberError::StillMember {
            others: several.iter().map(Member::title).collect(),
            source: Box::new(EtcdAccessError::NotHere.into()),
        }),
    }
}

/// Whether the stored member list shows that this member was removed already. Names count too, because its address may have
/// changed.
fn has_left(stored: &[Member], site: &EtcdMemberHost) -> bool {
    let is_own = |member: &Member| member.name == site.name || member.peer_urls.contains(&site.peer_url);
    // A member that never started has no name, and could be this one.
    !stored.is_empty() && !stored.iter().any(|member| member.name.is_empty() || is_own(member))
}

/// The other members according to the stored member list, or to the manifest if the data is damaged.
fn known_here(
    host: &dyn Observe,
    site: &EtcdMemberHost,
    stored: &[Member],
) -> Result<Vec<String>, MemberError> {
    if stored.iter().any(|member| member.peer_urls.contains(&site.peer_url)) {
        let others = stored.iter().filter(|member| !member.peer_urls.contains(&site.peer_url));
        return Ok(others.map(Member::title).collect());
    }
    let manifest = Manifest::read(host, Component::Etcd).map_err(EtcdAccessError::from)?;
    let argument =
        |name: &str| manifest.as_ref().and_then(|manifest| manifest.argument(name)).unwrap_or_default();
    let named = argument("initial-cluster").split(',').filter_map(|member| member.split_once('='));
    let others: Vec<String> =
        named.filter(|(_, url)| *url != site.peer_url).map(|(name, _)| name.to_owned()).collect();
    // After an upgrade, the manifest lists no other members, but still has the state `existing`.
    Ok(match argument("initial-cluster-state") {
        "existing" if others.is_empty() => vec!["unknown members".into()],
        _ => others,
    })
}

/// Retries the removal until it succeeds or `limit` has passed.
async fn insist(
    context: Context<'_>,
    client: &etcd::Client,
    peer_url: &str,
    client_url: &str,
    limit: Duration,
) -> Result<Remaining, MemberError> {
    let may_pass = |e: &MemberError| matches!(e, MemberError::Etcd(_));
    let attempt = async || attempt(context, client, peer_url, client_url).await;
    Poll::shared().retry_while(Deadline::after(limit), may_pass, attempt).await
}

/// Lists the members first, so that a retry after a lost response finds the member gone.
async fn attempt(
    context: Context<'_>,
    client: &etcd::Client,
    peer_url: &str,
    client_url: &str,
) -> Result<Remaining, MemberError> {
    let members = client.members().await?;
    let has = |urls: &[String], url: &str| urls.iter().any(|u| u == url);
    if let [last] = members.as_slice()
        && has(&last.client_urls, client_url)
    {
        return Ok(Remaining::Nobody);
    }
    let Some(own) = members.iter().find(|member| member.peer_urls.first().is_some_and(|u| u == peer_url))
    else {
        return Ok(Remaining::Others);
    };
    // DIFFERS: `kubewright` requires that the others keep their quorum. kubeadm removes the member anyway, and etcd stops
    // working.
    if context.does(Difference::KeepsQuorum) {
        let healthy = reliable(client, &members).await?;
        if let Quorum::Lost { voters, needed, unhealthy } = etcd::after_removal(&members, own.id, &healthy) {
            return Err(MemberError::QuorumLost { voters, needed, unhealthy });
        }
    }
    client.remove(own.id).await?;
    Ok(Remaining::Others)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn losing_the_majority_is_unsafe_and_says_whom_to_start() {
        let error =
            MemberError::QuorumLost { voters: 2, needed: 2, unhealthy: vec!["cp2".into(), "cp3".into()] };
        assert_eq!(error.exit_status(), ExitStatus::Unsafe);
        assert!(error.to_string().ends_with("these are not: cp2, cp3"), "{error}");
    }

    #[test]
    fn the_manifest_tells_of_others() {
        let check = |arguments: &str, expected: &[&str]| {
            let mut host = FakeHost::ready();
            let manifest = format!(
                "spec: {{containers: [{{name: etcd, image: etcd, command: [etcd, --name=cp1, --data-dir=/var/lib/etcd, \
                 --initial-advertise-peer-urls=https://10.0.0.1:2380, --advertise-client-urls=https://10.0.0.1:2379, {arguments}]}}]}}"
            );
            host.file("/etc/kubernetes/manifests/etcd.yaml", &manifest);
            let site = EtcdMemberHost::observe(&host).unwrap().unwrap();
            assert_eq!(known_here(&host, &site, &[]).unwrap(), expected, "{arguments}");
        };
        check("--initial-cluster=cp1=https://10.0.0.1:2380", &[]);
        check("'--initial-cluster=cp1=https://10.0.0.1:2380,cp2=https://10.0.0.2:2380'", &["cp2"]);
        check("--initial-cluster-state=existing", &["unknown members"]);
    }

    fn member(name: &str, address: &str) -> Member {
        Member { name: name.into(), peer_urls: vec![address.into()], ..Member::default() }
    }

    fn site() -> EtcdMemberHost {
        EtcdMemberHost {
            name: "cp1".into(),
            peer_url: "https://10.0.0.1:2380".into(),
            client_url: "https://10.0.0.1:2379".into(),
            directory: "/var/lib/etcd".into(),
            log: None,
            runner: crate::actions::etcd::member_host::Runner::Pod("etcd".into()),
            cri_socket: String::new(),
            cgroup_driver: None,
        }
    }

    #[test]
    fn data_that_list_only_others_are_of_one_that_has_left() {
        let site = site();
        let other = || member("cp2", "https://10.0.0.2:2380");
        assert!(has_left(&[other()], &site));
        assert!(!has_left(&[], &site));
        assert!(!has_left(&[other(), member("cp1", "https://10.0.0.1:2380")], &site));
        assert!(!has_left(&[other(), member("cp1", "https://10.0.0.9:2380")], &site));
        assert!(!has_left(&[other(), member("", "https://10.0.0.9:2380")], &site));
    }

    #[test]
    fn data_of_several_members_stay_where_no_manifest_is_left() {
        assert_eq!(alone(&[]).unwrap(), Remaining::Nobody);
        assert_eq!(alone(&[member("cp1", "")]).unwrap(), Remaining::Nobody);
        let refused = alone(&[member("cp1", ""), member("cp2", "")]).unwrap_err();
        assert_eq!(refused.exit_status(), ExitStatus::Unsafe);
        assert!(refused.to_string().ends_with("cp1, cp2"), "{refused}");
    }

    #[test]
    fn the_stored_list_names_the_other_members() {
        let stored = [member("cp1", "https://10.0.0.1:2380"), member("cp2", "https://10.0.0.2:2380")];
        assert_eq!(known_here(&FakeHost::ready(), &site(), &stored).unwrap(), ["cp2"]);
    }

    #[test]
    fn a_failure_to_reach_etcd_keeps_its_code_and_help() {
        let error = MemberError::from(EtcdAccessError::NotHere);
        assert_eq!(error.code(), Code("etcd.endpoint"));
        assert_eq!(error.help(), EtcdAccessError::NotHere.help());
    }
}
