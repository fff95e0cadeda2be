//! Hands etcd's leadership to another member, before this node's member stops.
//!
//! DIFFERS: kubeadm leaves that to etcd, which does it only after it has turned its clients away, and not at all if it is killed.

use std::time::Duration;

use tokio::time::timeout;

use super::member_host::EtcdMemberHost;
use crate::Context;
use crate::observed::etcd::access;
use crate::observed::etcd::status::{MemberStatus, Role, survey};

const LIMIT: Duration = Duration::from_secs(10);

/// Does nothing unless this node's member leads. If it fails, the others elect a leader a second later.
pub(crate) async fn hand_over(context: Context<'_>) {
    let handed = async {
        let own = EtcdMemberHost::observe(context.host).ok()??.peer_url;
        let client = access::connect(context).await.ok()?;
        let members = survey(&client).await.ok()?.members;
        let leader =
            members.iter().find(|it| it.role() == Role::Leader && it.member.peer_urls.contains(&own))?;
        let applied =
            |it: &&MemberStatus| it.answer.as_ref().map_or(0, |answer| answer.status.raft_applied_index);
        let next =
            members.iter().filter(|it| it.role() == Role::Voter && it.is_serving()).max_by_key(applied)?;
        client.at(&leader.member.client_urls).move_leader(next.member.id).await.ok()
    };
    let _ = timeout(LIMIT, handed).await;
}
