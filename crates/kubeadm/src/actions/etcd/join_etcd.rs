//! Adds a member to a stacked etcd.
//!
//! The member joins as a learner, which has no vote, so a member that never starts does not affect the quorum. It is
//! promoted once it has caught up. A resumed run derives its progress from the member list, not from a record. Corresponds
//! to upstream's `CreateStackedEtcdStaticPodManifestFile`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::api::internal::{ApiEndpoint, ClusterConfiguration, LocalEtcd};
use cluster::artifacts::layout;
use cluster::artifacts::patches::Patches;
use cluster::artifacts::static_pod::Component;
use cluster::artifacts::static_pod::{self, EtcdMember, EtcdPodInput, StaticPodError, peer_url};
use cluster::etcd::{self, Client, EtcdError, Member, Quorum};
use cluster::kube::{self, Deadline, Poll};
use cri::{Limits, Runtime};
use host::Host;

use super::abandoned::remove_abandoned;
use super::idle_learner::Learner;
use super::turn::{Purpose, Turn};
use crate::actions::components::disruption::Disruption;
use crate::actions::error::ChangeError;
use crate::actions::etcd::member_host::{DATA, move_aside};
use crate::actions::etcd::separate_log::SeparateLog;
use crate::actions::host::etcd_user::RunAs;
use crate::actions::host::files::{self, FileContent};
use crate::context::event::Notice;
use crate::context::event::etcd::EtcdNotice;
use crate::observed::manifest::Manifest;
use crate::observed::stacked_etcd;
use crate::{Context, Reporter};

/// How long members may take to become healthy after the promotion.
const HEALTHY_TIMEOUT: Duration = Duration::from_secs(40);

/// An ID that no member has.
const NOBODY: u64 = 0;

/// The inputs for adding a member.
#[derive(Clone, Debug)]
pub struct JoinEtcd {
    pub cluster: ClusterConfiguration,
    /// The member's part of the configuration.
    pub etcd: LocalEtcd,
    /// This node's address.
    pub local: ApiEndpoint,
    /// The node, whose name the member takes.
    pub node: String,
    /// The patches for the manifest.
    pub patches: Patches,
    /// The users that the control plane runs as.
    pub run_as: RunAs,
    /// This node's certificate directory.
    pub certificates: PathBuf,
    /// The manifest directory.
    pub manifests: PathBuf,
    pub cri_socket: String,
    /// How long the Pod may take to become healthy.
    pub health_limit: Duration,
    /// How long calls to the API server may take.
    pub api_limit: Duration,
    /// How long changes of the membership may take.
    pub etcd_limit: Duration,
}

/// The inputs for checking the health of a stacked etcd.
#[derive(Clone, Debug)]
pub struct CheckEtcd {
    /// The peer URL of the member that this run will add, for which the turn is taken.
    ///
    /// The lock is taken before the kubelet starts. Otherwise the API server would crash while it waits for its etcd, with
    /// a growing back-off.
    pub next: Option<String>,
    /// This node's certificate directory.
    pub certificates: PathBuf,
    /// How long calls to the API server may take.
    pub api_limit: Duration,
    /// How long etcd may take to become healthy.
    pub etcd_limit: Duration,
}

/// Waits for the turn, and checks that a majority of the members is healthy.
pub(crate) async fn check(
    context: Context<'_>,
    administrator: &kube::Client,
    wanted: &CheckEtcd,
) -> Result<Option<Turn>, ChangeError> {
    let client =
        stacked_etcd::connect(context.host, &wanted.certificates, administrator, wanted.api_limit).await?;
    let turn = match &wanted.next {
        Some(url) => take_turn(context, administrator, &client, url, wanted.etcd_limit).await?,
        None => None,
    };
    retry(wanted.etcd_limit, async || {
        let members = client.members().await?;
        require_health(&members, &client.healthy(&members).await)
    })
    .await?;
    Ok(turn)
}

fn require_health(members: &[Member], healthy: &[u64]) -> Result<(), EtcdError> {
    match etcd::after_removal(members, NOBODY, healthy) {
        Quorum::Kept => Ok(()),
        Quorum::Lost { unhealthy, .. } => {
            let message = format!("etcd cluster is not healthy: {} did not respond", unhealthy.join(", "));
            Err(EtcdError::Refused { message })
        }
    }
}

/// Waits for the turn, and removes the learners of earlier holders that have disappeared.
async fn take_turn(
    context: Context<'_>,
    administrator: &kube::Client,
    client: &Client,
    url: &str,
    limit: Duration,
) -> Result<Option<Turn>, ChangeError> {
    let tell = |member: &str| context.tell(Notice::WaitingForOtherEtcdMember(member.to_owned()).into());
    let turn = Turn::take((administrator, &[]), url, Purpose::Join, tell).await;
    let turn = turn.map_err(ChangeError::api("other etcd members keep joining"))?;
    remove_abandoned(client, turn.as_ref(), limit).await?;
    Ok(turn)
}

/// Removes the learner of the next holder of the lock, in case that node was killed and no other node joins after it.
pub(crate) async fn tidy(
    context: Context<'_>,
    administrator: &kube::Client,
    wanted: &CheckEtcd,
) -> Result<(), ChangeError> {
    let Some(url) = &wanted.next else { return Ok(()) };
    let tell = |member: &str| context.tell(Notice::WaitingForOtherEtcdMember(member.to_owned()).into());
    let turn = Turn::take_over(administrator, url, tell).await;
    let Some(turn) = turn.map_err(ChangeError::api("cannot check whether other etcd members are joining"))?
    else {
        return Ok(());
    };
    let client =
        stacked_etcd::connect(context.host, &wanted.certificates, administrator, wanted.api_limit).await?;
    remove_abandoned(&client, Some(&turn), wanted.etcd_limit).await?;
    turn.release().await;
    Ok(())
}

/// Adds the member as a learner, starts it, and promotes it.
pub(crate) async fn perform(
    context: Context<'_>,
    administrator: &kube::Client,
    wanted: &JoinEtcd,
    turn: Option<Turn>,
    disruption: &Disruption,
) -> Result<(), ChangeError> {
    let Context { host, reporter, .. } = context;
    let client = stacked_etcd::connect(host, &wanted.certificates, administrator, wanted.api_limit).await?;
    let url = peer_url(&wanted.local);
    let turn = match turn {
        Some(turn) => Some(turn),
        None => take_turn(context, administrator, &client, &url, wanted.etcd_limit).await?,
    };
    let newcomer = Newcomer {
        name: &wanted.node,
        url: &url,
        has_data: keep_own_data(context, disruption, &client, wanted).await?,
    };
    let members = announce(&client, &newcomer, wanted.etcd_limit).await?;
    reporter.event(&Notice::AnnouncedEtcdMember.into());
    reporter.event(&Notice::JoiningEtcdManifest.into());
    write_manifest(host, wanted, &members, reporter)?;
    let mut learner = Learner::new(host, disruption, &wanted.manifests, runtime(&wanted.cri_socket).await?);
    promote(&client, &url, &mut learner, wanted.etcd_limit).await?;
    reporter.event(&Notice::WaitingForEtcdMember(HEALTHY_TIMEOUT).into());
    wait_until_healthy(&client, &url).await?;
    if let Some(turn) = turn {
        turn.release().await;
    }
    Ok(())
}

/// Returns whether the data directory holds data of this node's current member. Data of a member that the cluster has
/// removed, after an earlier run was killed, is useless and is moved aside.
async fn keep_own_data(
    context: Context<'_>,
    disruption: &Disruption,
    client: &Client,
    wanted: &JoinEtcd,
) -> Result<bool, ChangeError> {
    let (host, directory) = (context.host, Path::new(&wanted.etcd.data_dir));
    if host.info(&directory.join(DATA))?.is_none() {
        return Ok(false);
    }
    let members = retry(wanted.etcd_limit, async || client.members().await).await?;
    if members.iter().any(|member| is_at(member, &peer_url(&wanted.local))) {
        return Ok(true);
    }
    // Only the manifest knows where a patch has mounted the log.
    let log = Manifest::read(host, Component::Etcd)?
        .map_or_else(|| SeparateLog::planned(&wanted.etcd), |etcd| SeparateLog::of(&etcd));
    host.remove_file(&wanted.manifests.join("etcd.yaml"))?;
    let failed = |source| ChangeError::Runtime { context: "cannot stop the old etcd member".into(), source };
    disruption.end_pods(&runtime(&wanted.cri_socket).await?, &[Component::Etcd]).await.map_err(failed)?;
    if let Some(former) = move_aside(host, directory, log.as_ref(), context.clock.now())? {
        context.tell(Notice::from(EtcdNotice::MovedAside(former)).into());
    }
    Ok(false)
}

async fn runtime(cri_socket: &str) -> Result<Runtime, ChangeError> {
    let failed =
        |source| ChangeError::Runtime { context: "cannot check the container of etcd".into(), source };
    Runtime::connect(cri_socket, Limits::default()).await.map_err(failed)
}

/// Reports the changes of a dry run, and writes the manifest to its overlay.
pub(crate) fn dry_run(
    host: &dyn Host,
    wanted: &JoinEtcd,
    reporter: &dyn Reporter,
) -> Result<(), ChangeError> {
    reporter.event(&Notice::WouldAddEtcdMember(peer_url(&wanted.local)).into());
    reporter.event(&Notice::JoiningEtcdManifest.into());
    let content = write_manifest(host, wanted, &[], reporter)?;
    let path = layout::manifest("etcd").into();
    reporter.event(&Notice::WouldWriteFile { path, content }.into());
    reporter.event(&Notice::WouldWaitForEtcdMember.into());
    Ok(())
}

fn write_manifest(
    host: &dyn Host,
    wanted: &JoinEtcd,
    members: &[Member],
    reporter: &dyn Reporter,
) -> Result<String, ChangeError> {
    let (content, log) = render(wanted, members)?;
    log.into_iter().for_each(|line| reporter.event(&Notice::Patched(line).into()));
    let manifest = FileContent {
        path: wanted.manifests.join("etcd.yaml"),
        mode: 0o600,
        content: content.clone().into_bytes(),
        // Stage the file elsewhere, because the kubelet reads every file in the manifest directory.
        staging: wanted.manifests.parent().map(Path::to_path_buf),
        notice: None,
    };
    files::perform(host, &manifest)?;
    Ok(content)
}

/// A member that is to join.
pub struct Newcomer<'a> {
    pub name: &'a str,
    /// The member's peer URL.
    pub url: &'a str,
    /// Whether the member has run before and still has its data.
    pub has_data: bool,
}

/// Adds the member as a learner, and returns all members.
///
/// DIFFERS: a dead member with the same address or name is removed first. kubeadm starts an etcd that refuses to take that
/// member's place.
pub async fn announce(
    client: &Client,
    newcomer: &Newcomer<'_>,
    limit: Duration,
) -> Result<Vec<Member>, ChangeError> {
    let Newcomer { name, url, has_data } = *newcomer;
    let members = retry(limit, async || client.members().await).await?;
    let is_former = |member: &&Member| {
        if is_at(member, url) { !member.name.is_empty() && !has_data } else { member.name == name }
    };
    for former in members.iter().filter(is_former) {
        if client.is_alive(former).await {
            return Err(ChangeError::Refused {
                reason: format!(
                    "etcd already has a running member {} at {}",
                    former.title(),
                    former.peer_urls.join(" ")
                ),
                help: "give this node a unique name and address, or reset the other node first".into(),
            });
        }
        retry(limit, async || {
            let members = client.members().await?;
            if members.iter().any(|member| member.id == former.id) {
                client.remove(former.id).await.map(drop)
            } else {
                Ok(())
            }
        })
        .await?;
    }
    retry(limit, async || {
        let members = client.members().await?;
        if members.iter().any(|member| is_at(member, url)) {
            Ok(members)
        } else {
            client.add_learner(url).await
        }
    })
    .await
}

pub(super) fn is_at(member: &Member, peer_url: &str) -> bool {
    member.peer_urls.iter().any(|url| url == peer_url)
}

fn render(wanted: &JoinEtcd, members: &[Member]) -> Result<(String, Vec<String>), ChangeError> {
    let failed = |e: StaticPodError| ChangeError::Content {
        path: wanted.manifests.join("etcd.yaml"),
        reason: e.to_string(),
    };
    let pod = static_pod::etcd(&EtcdPodInput {
        cluster: &wanted.cluster,
        etcd: &wanted.etcd,
        local: &wanted.local,
        node_name: &wanted.node,
        members: &initial_cluster(members, &peer_url(&wanted.local), &wanted.node),
        health_check_timeout: wanted.health_limit,
    })
    .map_err(failed)?;
    let (pod, log) = wanted.run_as.apply_to(pod).patched(&wanted.patches).map_err(failed)?;
    Ok((pod.render(), log))
}

/// The members for `--initial-cluster`. A member that has never started has no name yet, so its ID is used.
pub fn initial_cluster(members: &[Member], own_url: &str, node: &str) -> Vec<EtcdMember> {
    let named = |member: &Member| EtcdMember {
        name: match member.name.as_str() {
            _ if is_at(member, own_url) => node.to_owned(),
            "" => format!("{:x}", member.id),
            name => name.to_owned(),
        },
        peer_url: member.peer_urls.first().cloned().unwrap_or_default(),
    };
    members.iter().map(named).collect()
}

/// Promotes the learner once it serves clients. etcd refuses the promotion until the learner has caught up.
pub async fn promote(
    client: &Client,
    url: &str,
    learner: &mut Learner<'_>,
    limit: Duration,
) -> Result<(), ChangeError> {
    retry(limit, async || {
        let members = client.members().await?;
        let gone = || EtcdError::Refused { message: format!("etcd has no member at {url}") };
        let own = members.iter().find(|member| is_at(member, url)).ok_or_else(gone)?;
        if !own.is_learner {
            return Ok(());
        }
        learner.serve(client, own).await?;
        client.promote(own.id).await
    })
    .await
}

/// Waits until the new member and a majority are healthy. A member that was down before does not fail the join.
async fn wait_until_healthy(client: &Client, url: &str) -> Result<(), ChangeError> {
    retry(HEALTHY_TIMEOUT, async || {
        let members = client.members().await?;
        let healthy = client.healthy(&members).await;
        require_own_health(&members, &healthy, url)?;
        require_health(&members, &healthy)
    })
    .await
}

/// Fails unless the member at `url` exists, votes, and is healthy.
fn require_own_health(members: &[Member], healthy: &[u64], url: &str) -> Result<(), EtcdError> {
    let refused = |message| Err(EtcdError::Refused { message });
    match members.iter().find(|member| is_at(member, url)) {
        None => refused(format!("etcd no longer has a member at {url}: another node removed it")),
        Some(own) if own.is_learner || !healthy.contains(&own.id) => {
            refused(format!("etcd member {} is not healthy", own.title()))
        }
        Some(_) => Ok(()),
    }
}

pub(super) async fn retry<T>(
    limit: Duration,
    attempt: impl AsyncFnMut() -> Result<T, EtcdError>,
) -> Result<T, ChangeError> {
    let done = Poll::shared().retry(Deadline::after(limit), attempt).await;
    done.map_err(|e| ChangeError::Etcd(e.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_are_named_as_the_new_one_must_know_them() {
        let member = |id: u64, name: &str, url: &str| Member {
            id,
            name: name.into(),
            peer_urls: vec![url.into()],
            ..Member::default()
        };
        let members = [
            member(1, "cp1", "https://a:2380"),
            member(31, "", "https://b:2380"),
            member(3, "", "https://c:2380"),
        ];
        let named: Vec<_> = initial_cluster(&members, "https://c:2380", "cp3")
            .into_iter()
            .map(|member| member.name)
            .collect();
        assert_eq!(named, ["cp1", "1f", "cp3"]);
    }

    #[test]
    fn a_member_that_is_not_listed_is_not_healthy() {
        let member = Member { id: 1, peer_urls: vec!["https://a:2380".into()], ..Member::default() };
        let check = |members: &[Member], healthy: &[u64]| {
            require_own_health(members, healthy, "https://a:2380").is_ok()
        };
        assert!(check(std::slice::from_ref(&member), &[1]));
        assert!(!check(std::slice::from_ref(&member), &[]));
        assert!(!check(&[], &[1]));
        assert!(!check(&[Member { is_learner: true, ..member }], &[1]));
    }
}
