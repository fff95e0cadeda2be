//! Hands etcd's leadership to another member, before this node's member stops.
//!
//! DIFFERS: kubeadm leaves that to etcd, which does it only after it has turned its clients away, and not at all if it is killed.

use std::time::Duration;

use tokio::time::timeout;

use super::member_host::EtcdMemberHost;
use crate::Context;
use crate::observed::etcd::access;
use crate::observed::etcd::status::{ClusterStatus, MemberStatus, Role, survey};

const LIMIT: Duration = Duration::from_secs(10);
/// A member that is more entries behind would have to catch up while etcd takes no writes.
const TOLERATED_LAG: u64 = 100;

/// Does nothing unless this node's member leads. If it fails, the others elect a leader a second later.
pub(crate) async fn hand_over(context: Context<'_>) {
    let handed = async {
        let own = EtcdMemberHost::observe(context.host).ok()??.peer_url;
        let client = access::connect(context).await.ok()?;
        let status = survey(&client).await.ok()?;
        let leader = status
            .members
            .iter()
            .find(|it| it.role() == Role::Leader && it.member.peer_urls.contains(&own))?;
        client.at(&leader.member.client_urls).move_leader(successor(&status)?.member.id).await.ok()
    };
    let _ = timeout(LIMIT, handed).await;
}

/// etcd drops the writes that reach its leader during a handover, so there should be few. The member that started last has had
/// its turn in a run over all nodes.
fn successor(status: &ClusterStatus) -> Option<&MemberStatus> {
    let rank = |it: &&MemberStatus| {
        it.answer
            .as_ref()
            .ok()
            .map(|it| (status.lag(it) <= TOLERATED_LAG, it.started, it.status.raft_applied_index))
    };
    status.members.iter().filter(|it| it.role() == Role::Voter && it.is_serving()).max_by_key(rank)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::etcd_members::{answering, cluster};

    #[test]
    fn the_member_that_started_last_leads_next_unless_it_lags() {
        let chosen = |index_of_youngest| {
            let members =
                [(1, 10, 5000), (2, 30, index_of_youngest), (3, 20, 5000)].map(|(id, started, index)| {
                    let mut member = answering(id, &[1, 2, 3]);
                    let answer = member.answer.as_mut().unwrap();
                    (answer.started, answer.status.leader) = (Some(started), 1);
                    (answer.status.raft_index, answer.status.raft_applied_index) = (index, index);
                    member
                });
            successor(&cluster(members.into())).unwrap().member.id
        };
        assert_eq!([4990, 1000].map(chosen), [2, 3]);
    }
}
