//! `etcd rejoin`: joins this node's member to a rebuilt cluster. It keeps only its manifest, not its data.

use std::io::BufRead;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::api::internal::Timeouts;
use cluster::artifacts::layout::MANIFESTS_DIR;
use cluster::etcd::{Client, Member};
use host::HostError;
use host::{Host, Observe};
use kubeadm::Context;
use kubeadm::actions::components::disruption::Disruption;
use kubeadm::actions::etcd::idle_learner::Learner;
use kubeadm::actions::etcd::join_etcd::{Newcomer, announce, initial_cluster, promote};
use kubeadm::actions::etcd::member_host::{EtcdMemberHost, stored_members};
use kubeadm::actions::etcd::space::SpaceError;
use kubeadm::context::event::Notice;
use kubeadm::context::event::etcd::EtcdNotice;
use kubeadm::context::question::{Question, confirm};
use kubeadm::observed::etcd::status::{ClusterStatus, ask_each, survey};
use kubeadm::observed::etcd::{access, members};
use kubeadm::observed::self_hosted;
use kubeadm::situation::{Operation, Permit};

use super::restore::{RestoreError, room};
use super::returned::look_again;
use super::standstill::Standstill;

/// The timeout for the member to catch up. Running the command again resumes.
const CATCH_UP_LIMIT: Duration = Duration::from_secs(900);

/// The options of `etcd rejoin`.
pub struct RejoinRequest<'a> {
    /// The client URL of a member of the cluster to join.
    pub endpoint: String,
    /// Leave the old cluster even if it still has quorum, as after a snapshot was restored on another node.
    pub force: bool,
    pub is_confirmed: bool,
    pub answers: &'a mut dyn BufRead,
}

/// Joins this node's member with an empty data directory. Returns where its old data was moved.
pub async fn rejoin(
    context: Context<'_>,
    request: RejoinRequest<'_>,
) -> Result<Option<PathBuf>, RestoreError> {
    let host = context.host;
    let (site, own) = observe_member(context)?;
    let standstill = Standstill::prepare(context, &site).await?;
    let client = own.at(&[request.endpoint]);
    let former = former_members(host, &client, &site).await;
    let known = async || match survey(&own).await {
        // The local member does not respond, but the other old members may.
        Err(_) if !former.is_empty() => {
            Ok(ClusterStatus { members: ask_each(&own, former.clone()).await, alarms: Vec::new() })
        }
        told => told,
    };
    let is_lost = async || match look_again(&known).await {
        Some(status) if !request.force && status.has_quorum() => {
            Err(RestoreError::OldHasQuorum { voters: status.voters() })
        }
        _ => Ok(()),
    };
    is_lost().await?;
    members::pass_without(&client, &site.peer_url).await?;
    let progress = look(host, &client, &site).await?;
    if progress == Progress::Votes {
        standstill.release()?;
        standstill.end_in_health().await?;
        return Ok(None);
    }
    let size = client.status().await?.db_size.try_into().unwrap_or_default();
    require_space(host, &site.directory, progress, size)?;
    let consequence = "The etcd data of this node is moved aside, not deleted, and replaced by a copy of the data of \
                       the cluster at the given endpoint.";
    let question = Question { word: Some("rejoin"), ..Question::new(consequence) };
    confirm(context, &question, request.is_confirmed, request.answers)?;
    let permit = Permit::on_host(context, Operation::EtcdRejoin)?;
    // Check again: the old members may have returned in the meantime.
    is_lost().await?;
    let disruption = Disruption::exempt(&permit)?;
    standstill.begin()?;
    let prepared = prepare(context, &disruption, &client, &site, &standstill, progress).await;
    // Start the kubelet even after a failure: the node must not be left without it.
    let started = standstill.end();
    let former = prepared?;
    started?;
    context.tell(Notice::from(EtcdNotice::CatchingUp).into());
    let mut learner = match site.service() {
        Some(_) => Learner::of_service(&disruption),
        None => Learner::new(host, &disruption, Path::new(MANIFESTS_DIR), site.runtime().await?),
    };
    promote(&client, &site.peer_url, &mut learner, CATCH_UP_LIMIT).await?;
    standstill.end_in_health().await?;
    Ok(former)
}

/// Returns this host's member, and a client for its former cluster. Refuses a member that cannot rejoin any cluster.
pub(super) fn observe_member(context: Context<'_>) -> Result<(EtcdMemberHost, Client), RestoreError> {
    self_hosted::refuse_without_static::<RestoreError>(context, "etcd rejoin")?;
    let host = context.host;
    let site = EtcdMemberHost::observe_any(host)?.ok_or(RestoreError::NoMember)?;
    let mut own = access::client(host)?;
    if let Some(service) = site.service() {
        if let Some(file) = &service.file {
            let reason = format!(
                "etcd takes its members only from {}, which belongs to its installer",
                file.display()
            );
            let help = "move the data aside, run `etcdctl member add` on the restored host, and put what it prints into that file";
            return Err(HostError::Foreign { reason, help: help.into() }.into());
        }
        // The API server also lists the cluster that is to be joined.
        own = own.at(std::slice::from_ref(&site.client_url));
    }
    Ok((site, own))
}

/// Checks that there is room for the cluster's data beside the old data. A member that is catching up already has some or all of
/// it.
fn require_space(
    host: &dyn Observe,
    directory: &Path,
    progress: Progress,
    size: u64,
) -> Result<(), SpaceError> {
    match progress {
        Progress::None => room::require_for_joining(host, directory, size),
        Progress::CatchesUp | Progress::Votes => Ok(()),
    }
}

/// Prepares the member to join at its next start. Returns where its old data was moved.
async fn prepare(
    context: Context<'_>,
    disruption: &Disruption,
    client: &Client,
    site: &EtcdMemberHost,
    standstill: &Standstill<'_>,
    progress: Progress,
) -> Result<Option<PathBuf>, RestoreError> {
    let host = context.host;
    standstill.stop(disruption).await?;
    let has_data = progress == Progress::CatchesUp;
    let newcomer = Newcomer { name: &site.name, url: &site.peer_url, has_data };
    let members = announce(client, &newcomer, Timeouts::default().etcd_api_call).await?;
    let members: Vec<String> = initial_cluster(&members, &site.peer_url, &site.name)
        .into_iter()
        .map(|member| format!("{}={}", member.name, member.peer_url))
        .collect();
    // Change the arguments before moving the data: without data, the old ones could found a new cluster.
    standstill.expect_cluster(Some(&members.join(",")))?;
    let former = if has_data { None } else { site.move_aside(host, context.clock.now())? };
    if let Some(former) = &former {
        context.tell(Notice::from(EtcdNotice::MovedAside(former.clone())).into());
    }
    standstill.release()?;
    Ok(former)
}

/// The members listed in this node's data. Empty if they belong to the cluster being joined, which means that an earlier run has
/// begun to join.
async fn former_members(host: &dyn Host, joined: &Client, site: &EtcdMemberHost) -> Vec<Member> {
    let listed = stored_members(host, &site.directory);
    let joined = joined.known_members().await.unwrap_or_default();
    let is_joined = listed.iter().any(|member| joined.iter().any(|other| other.id == member.id));
    if is_joined { Vec::new() } else { listed }
}

/// How far an earlier run got.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Progress {
    /// The data on this node is of no use to the cluster.
    None,
    /// The member is a learner that is catching up, and keeps its data.
    CatchesUp,
    /// The member is a healthy voting member.
    Votes,
}

async fn look(host: &dyn Host, client: &Client, site: &EtcdMemberHost) -> Result<Progress, RestoreError> {
    let members = client.members().await?;
    let is_own = |member: &&Member| member.peer_urls.contains(&site.peer_url);
    Ok(match members.iter().find(is_own) {
        // A learner has a name only once it has started with this cluster's data.
        Some(own) if own.is_learner && !own.name.is_empty() && host.info(&site.data())?.is_some() => {
            Progress::CatchesUp
        }
        Some(own) if !own.is_learner && client.healthy(&members).await.contains(&own.id) => Progress::Votes,
        _ => Progress::None,
    })
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    #[test]
    fn the_data_of_the_cluster_need_room_before_the_node_is_stopped() {
        let mut host = FakeHost::ready();
        host.directory("/var/lib/etcd");
        host.free_space = 300 << 20;
        let check = |progress, megabytes: u64, expected: Option<&str>| {
            let found = require_space(&host, Path::new("/var/lib/etcd"), progress, megabytes << 20);
            assert_eq!(found.err().map(|e| e.to_string()).as_deref(), expected, "{progress:?} {megabytes}");
        };
        check(Progress::None, 40, None);
        let full = "/var/lib/etcd has 300 MiB of free space, but 306 MiB are needed";
        check(Progress::None, 50, Some(full));
        check(Progress::CatchesUp, 50, None);
    }
}
