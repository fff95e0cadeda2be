//! The turn of this node's etcd member to pause: two members that pause at once could be the majority.

use super::member_host::EtcdMemberHost;
use super::membership_lock::MembershipLock;
use crate::Context;
use crate::actions::cluster::api::ApiAccess;
use crate::actions::error::ChangeError;
use crate::context::event::Notice;
use crate::observed::etcd::access;
use crate::observed::etcd::members::{self, GateError};

/// Waits for the turn. `None`: this node has no member, or no API server can tell whose turn it is, as on hosts of an external etcd.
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

/// Passes unless other members are down, so that etcd would lose its majority while this node's pauses. Where nobody can be asked,
/// as with expired certificates, the pause is part of what makes it better.
pub async fn require_spare(context: Context<'_>) -> Result<(), GateError> {
    let Ok(Some(member)) = EtcdMemberHost::observe(context.host) else { return Ok(()) };
    match access::connect(context).await {
        Ok(client) => members::pass_to_pause(&client, &member.peer_url).await,
        Err(_) => Ok(()),
    }
}
