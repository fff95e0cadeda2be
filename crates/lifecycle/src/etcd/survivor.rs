//! What `cluster restore` asks of a host that still has its etcd member.

use std::path::PathBuf;
use std::time::Duration;

use kubeadm::Context;
use kubeadm::actions::components::disruption::Disruption;
use kubeadm::actions::etcd::member_host::{EtcdMemberHost, STAGE};
use kubeadm::observed::etcd::status::{find_quorum, status};
use kubeadm::situation::{BackupSituation, Operation, Permit};
use serde::{Deserialize, Serialize};

use super::restore::RestoreError;
use super::standstill::Standstill;

/// Long enough for an election. `etcd restore` and `etcd recover` look again.
const QUORUM_LIMIT: Duration = Duration::from_secs(5);

/// A member, and its cluster as it sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Survivor {
    pub name: String,
    pub client_url: String,
    /// The UID of the cluster in its data.
    pub cluster: Option<String>,
    /// `None` if it has no readable data.
    pub revision: Option<u64>,
    /// The number of voting members, if a majority of them works.
    pub working_voters: Option<usize>,
    /// The names of the members that respond.
    pub responding: Vec<String>,
    /// Whether data that is moved aside stays in the data directory, which a reset empties. That is so for a mount point.
    pub keeps_data_inside: bool,
    /// The UID of the cluster whose backups this node was told to send.
    pub scheduled_cluster: Option<String>,
    /// A warning for each file that could not be read, such as its database.
    pub unreadable: Vec<String>,
}

impl Survivor {
    /// Whether the member itself responds.
    pub fn responds(&self) -> bool {
        self.responding.contains(&self.name)
    }

    /// Whether the member has lost the data of this cluster and started empty, and no user has accepted the loss.
    pub fn has_lost(&self, cluster: &str) -> bool {
        self.scheduled_cluster.as_deref() == Some(cluster)
            && self.cluster.as_ref().is_some_and(|own| own != cluster)
    }
}

/// `None` if this host has no member.
pub async fn observe(context: Context<'_>) -> Result<Option<Survivor>, RestoreError> {
    let Some(site) = EtcdMemberHost::observe_any(context.host)? else { return Ok(None) };
    let look = async || status(context).await;
    let (working, found) = match find_quorum(&look, QUORUM_LIMIT).await {
        Some(working) => (Some(working.voters()), Some(working)),
        None => (None, look().await.ok()),
    };
    let answers = || found.iter().flat_map(|status| status.answers());
    let live = answers()
        .find(|(member, _)| member.name == site.name)
        .and_then(|(_, answer)| answer.status.header?.revision.try_into().ok());
    let (contents, backups) = (site.contents(context.host), BackupSituation::on_host(context));
    Ok(Some(Survivor {
        cluster: contents.as_ref().and_then(|it| it.cluster_uid()).map(String::from),
        revision: live.or(contents.filter(|it| it.has_cluster()).map(|it| it.revision)),
        scheduled_cluster: backups.own.or(backups.local).and_then(|policy| policy.cluster),
        working_voters: working,
        responding: answers().map(|(member, _)| member.name.clone()).collect(),
        keeps_data_inside: site.beside(context.host, STAGE)?.parent()
            == context.host.canonical(&site.directory)?.as_deref(),
        name: site.name,
        client_url: site.client_url,
        unreadable: context.host.failed_reads().all().iter().map(|read| read.warning()).collect(),
    }))
}

/// What `cluster restore` does to a member besides the `etcd` commands.
#[derive(Clone, Copy)]
pub(super) enum MemberOrder {
    Halt,
    SetAside,
    Start,
    StartAndWait,
}

/// Carries out an order. Returns the directory to which data was moved.
pub(super) async fn carry_out(
    context: Context<'_>,
    order: MemberOrder,
) -> Result<Option<PathBuf>, RestoreError> {
    let site = EtcdMemberHost::observe_any(context.host)?.ok_or(RestoreError::NoMember)?;
    let standstill = Standstill::prepare(context, &site).await?;
    let permit = Permit::on_host(context, Operation::ClusterRestore)?;
    if matches!(order, MemberOrder::Halt | MemberOrder::SetAside) {
        standstill.hold()?;
        standstill.begin()?;
        standstill.stop(&Disruption::exempt(&permit)?).await?;
    } else {
        standstill.release()?;
    }
    match order {
        MemberOrder::Halt => Ok(None),
        MemberOrder::SetAside => Ok(site.move_aside(context.host, context.clock.now())?),
        MemberOrder::Start => standstill.end().map(|()| None),
        MemberOrder::StartAndWait => standstill.end_in_health().await.map(|()| None),
    }
}
