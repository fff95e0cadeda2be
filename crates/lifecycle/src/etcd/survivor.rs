//! What `cluster restore` asks of a host that still has its etcd member.

use std::time::Duration;

use kubeadm::Context;
use kubeadm::actions::components::disruption::Disruption;
use kubeadm::actions::etcd::member_host::EtcdMemberHost;
use kubeadm::observed::etcd::status::{find_quorum, status};
use kubeadm::situation::{Operation, Permit};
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
    let contents = site.contents(context.host).filter(|contents| contents.has_cluster());
    Ok(Some(Survivor {
        cluster: contents.as_ref().and_then(|it| it.cluster_uid()).map(String::from),
        revision: live.or(contents.map(|it| it.revision)),
        working_voters: working,
        responding: answers().map(|(member, _)| member.name.clone()).collect(),
        name: site.name,
        client_url: site.client_url,
    }))
}

/// Stops the member and its control plane, so that the former cluster does not go on beside the restored one. With `false`, starts
/// them again.
pub async fn halt(context: Context<'_>, is_halted: bool) -> Result<(), RestoreError> {
    let site = EtcdMemberHost::observe_any(context.host)?.ok_or(RestoreError::NoMember)?;
    let standstill = Standstill::prepare(context, &site).await?;
    let permit = Permit::on_host(context, Operation::ClusterRestore)?;
    if !is_halted {
        return standstill.end();
    }
    standstill.begin()?;
    standstill.stop(&Disruption::exempt(&permit)?).await
}
