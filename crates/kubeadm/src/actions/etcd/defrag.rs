//! `etcd defrag`: reclaims the free space in the members' databases.

use std::time::{Duration, Instant};

use cluster::etcd::{Client, Member};

use crate::Context;
use crate::actions::components::disruption::{Disruption, Outage};
use crate::actions::etcd::error::CareError;
use crate::context::event::Notice;
use crate::context::event::etcd::EtcdNotice;
use crate::observed::etcd::access::{self, EtcdPurpose};
use crate::observed::etcd::members;
use crate::observed::etcd::status::{ClusterStatus, Role};
use crate::situation::{Operation, Permit};

/// Whether old revisions are compacted first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum History {
    /// Old revisions stay until the API server compacts them, after five minutes.
    Kept,
    /// Old revisions are compacted first. The API server cannot do that during a NOSPACE alarm.
    Compacted,
}

/// The kubelet kills a member that fails its liveness probe for this long: 8 times 15 s.
const PROBE_LIMIT: Duration = Duration::from_secs(120);
/// From this size on, defragmenting on a slow disk may take longer than `PROBE_LIMIT`.
const LARGE: i64 = 1 << 30;

/// Defragments one member at a time, the leader last. A member does not respond meanwhile. So all members must be healthy right
/// before each turn, and no other operation may add, replace or defragment one.
pub async fn defragment(
    context: Context<'_>,
    purpose: EtcdPurpose,
    history: History,
) -> Result<(), CareError> {
    let permit = Permit::on_host(context, Operation::EtcdDefrag)?;
    let client = access::connect_to(context, purpose).await?;
    Disruption::during(context, &permit, &Outage::of_members(), async |disruption| {
        defragment_members(context, disruption, &client, history).await
    })
    .await
}

/// Like [`defragment`], as a part of another operation.
pub async fn defragment_members(
    context: Context<'_>,
    _: &Disruption,
    client: &Client,
    history: History,
) -> Result<(), CareError> {
    let mut status = members::pass(client).await?;
    let compacted = (history == History::Compacted).then(|| status.revision());
    if let Some(revision) = compacted {
        context.tell(Notice::from(EtcdNotice::Compacting(revision)).into());
    }
    let mut done: Vec<u64> = Vec::new();
    while let Some(member) = next(&status, &done) {
        // All members compact after the first request, but only the one that is asked waits until it has finished.
        if let Some(revision) = compacted {
            client.at(&member.client_urls).compact(revision).await?;
        }
        rewrite(context, client, &member).await?;
        done.push(member.id);
        status = members::pass(client).await?;
    }
    Ok(())
}

/// The next member to defragment. The leader may have changed since the last turn. Learners are skipped, because they refuse.
fn next(status: &ClusterStatus, done: &[u64]) -> Option<Member> {
    let voters = status.members.iter().filter(|found| !found.member.is_learner);
    let left = voters.filter(|found| !done.contains(&found.member.id));
    left.min_by_key(|found| found.role() == Role::Leader).map(|found| found.member.clone())
}

async fn rewrite(context: Context<'_>, client: &Client, member: &Member) -> Result<(), CareError> {
    let begin = Instant::now();
    let client = client.at(&member.client_urls);
    let status = client.status().await?;
    let before = status.db_size;
    if status.db_size_in_use >= LARGE {
        let (member, size) = (member.title(), status.db_size_in_use);
        context.tell(Notice::from(EtcdNotice::LongPause { member, size, limit: PROBE_LIMIT }).into());
    }
    client.defragment().await.map_err(|source| match begin.elapsed() {
        took if took >= PROBE_LIMIT => CareError::Ended { member: member.title(), took, source },
        _ => source.into(),
    })?;
    let after = client.status().await?.db_size;
    let notice = EtcdNotice::Defragmented { member: member.title(), before, after, took: begin.elapsed() };
    context.tell(Notice::from(notice).into());
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::testbed::etcd_members::{answering, cluster};

    use super::*;

    #[test]
    fn the_leader_comes_last() {
        let status = cluster([1, 2, 3].map(|id| answering(id, &[1, 2, 3])).into());
        let mut done = Vec::new();
        while let Some(member) = next(&status, &done) {
            done.push(member.id);
        }
        assert_eq!(done, [2, 3, 1]);
    }
}
