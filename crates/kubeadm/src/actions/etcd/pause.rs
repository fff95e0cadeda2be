//! Lets this node's etcd member pause safely. Two members that pause at once could cost the quorum.

use super::member_host::EtcdMemberHost;
use super::membership_lock::MembershipLock;
use crate::Context;
use crate::actions::cluster::api::ApiAccess;
use crate::actions::error::ChangeError;
use crate::context::event::Notice;
use crate::observed::etcd::access;
use crate::observed::etcd::members::{self, GateError};

/// Waits for the membership lock. Returns `None` if this node has no member, or no API server can grant the lock, as on the
/// hosts of an external etcd.
pub async fn take_turn(
    context: Context<'_>,
    api: &mut ApiAccess,
) -> Result<Option<MembershipLock>, ChangeError> {
    let Some(member) = EtcdMemberHost::observe(context.host)? else { return Ok(None) };
    let Ok(cluster) = api.client(context.host).await else { return Ok(None) };
    let tell = |other: &str| context.tell(Notice::WaitingForOtherEtcdMember(other.to_owned()).into());
    let turn = MembershipLock::take_to_pause(&cluster, &member.peer_url, tell).await;
    turn.map_err(ChangeError::api("other etcd members keep joining or pausing"))
}

/// Fails if etcd would lose its quorum while this node's member pauses. Passes if etcd cannot be reached, as with expired
/// certificates: the pause is then part of the repair.
pub async fn require_spare(context: Context<'_>) -> Result<(), GateError> {
    let Ok(Some(member)) = EtcdMemberHost::observe(context.host) else { return Ok(()) };
    match access::connect(context).await {
        Ok(client) => members::pass_to_pause(&client, &member.peer_url).await,
        Err(_) => Ok(()),
    }
}
