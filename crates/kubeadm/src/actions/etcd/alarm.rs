//! Lists and disarms etcd alarms. While an alarm is raised, the cluster accepts no writes.
//!
//! An alarm belongs to the whole cluster: it outlives its member, and is part of every snapshot that is taken while it is
//! raised.

use std::time::Duration;

use cluster::etcd::{Alarm, AlarmKind, Client, EtcdError, Member};
use cluster::kube::{Deadline, Poll};
use host::Diagnostic;

use super::error::CareError;
use crate::Context;
use crate::context::event::Notice;
use crate::context::event::etcd::EtcdNotice;
use crate::observed::etcd::access::{self, EtcdPurpose};
pub use crate::observed::etcd::status::Raised;
use crate::observed::etcd::status::{Answer, ClusterStatus, raised, survey};

/// How long a restored member may take to respond.
const RESTORED_MEMBER_TIMEOUT: Duration = Duration::from_secs(120);

/// Lists the raised alarms.
pub async fn list(context: Context<'_>, purpose: EtcdPurpose) -> Result<Vec<Raised>, CareError> {
    let client = access::connect_to(context, purpose).await?;
    // A cluster without a quorum cannot list its alarms. That is an error, not an empty list.
    let alarms = client.alarms().await?;
    Ok(raised(&alarms, &client.known_members().await?))
}

/// Disarms all alarms, provided that their causes are fixed.
pub async fn disarm(context: Context<'_>, purpose: EtcdPurpose) -> Result<Vec<Raised>, CareError> {
    let client = access::connect_to(context, purpose).await?;
    let alarms = client.alarms().await?;
    end(&client, &alarms).await?;
    Ok(raised(&alarms, &client.known_members().await?))
}

/// Disarms the alarms that a restored single-member cluster has inherited from its snapshot, as soon as the member
/// responds. They would block all writes, and some keep the API server from becoming ready.
pub async fn end_inherited(context: Context<'_>) {
    let ended = match access::client(context.host) {
        Ok(client) => end_of_single(&client).await,
        Err(e) => Err(e.into()),
    };
    if let Err(e) = ended {
        context.tell(Notice::from(EtcdNotice::AlarmsStay(Diagnostic::of(&e).one_line())).into());
    }
}

async fn end_of_single(client: &Client) -> Result<(), CareError> {
    let alarms = Poll::shared()
        .retry(Deadline::after(RESTORED_MEMBER_TIMEOUT), async || client.alarms().await)
        .await?;
    // A single member cannot differ from others. Disarm CORRUPT first, because etcd does not compact while it is raised.
    let (corrupt, full): (Vec<_>, Vec<_>) =
        alarms.into_iter().partition(|alarm| alarm.kind() == AlarmKind::Corrupt);
    end(client, &corrupt).await?;
    if !full.is_empty() {
        client.compact(survey(client).await?.revision()).await?;
        client.defragment().await?;
    }
    end(client, &full).await
}

async fn end(client: &Client, alarms: &[Alarm]) -> Result<(), CareError> {
    let has = |kind| alarms.iter().any(|alarm| alarm.kind() == kind);
    if has(AlarmKind::NoSpace) {
        has_space(&survey(client).await?)?;
    }
    if has(AlarmKind::Corrupt) {
        store_the_same(client, &survey(client).await?).await?;
    }
    for alarm in alarms {
        client.disarm(alarm).await?;
    }
    Ok(())
}

/// Fails unless every database is below its quota. Otherwise the next write would raise the alarm again.
fn has_space(status: &ClusterStatus) -> Result<(), CareError> {
    for (member, answer) in status.answers() {
        let size = answer.status.db_size;
        if let Some(quota) = answer.quota.filter(|quota| size >= *quota) {
            return Err(CareError::Full { member: member.title(), size, quota });
        }
    }
    Ok(())
}

async fn store_the_same(client: &Client, status: &ClusterStatus) -> Result<(), CareError> {
    match compare(client, status).await? {
        others if others.is_empty() => Ok(()),
        others => Err(CareError::Corrupt { members: others.into_iter().map(Member::title).collect() }),
    }
}

/// The IDs of the members that the cluster can rely on: they have a leader and, during a CORRUPT alarm, the same data as
/// the majority. The member that the alarm names proves nothing, because etcd assumes that its leader is right.
pub async fn reliable(client: &Client, members: &[Member]) -> Result<Vec<u64>, EtcdError> {
    let mut healthy = client.healthy(members).await;
    // Without a quorum, alarms cannot be listed.
    if healthy.is_empty() || !client.alarms().await?.iter().any(|alarm| alarm.kind() == AlarmKind::Corrupt) {
        return Ok(healthy);
    }
    let mut status = survey(client).await?;
    status.members.retain(|found| healthy.contains(&found.member.id));
    let others = compare(client, &status).await?;
    healthy.retain(|id| !others.iter().any(|member| member.id == *id));
    Ok(healthy)
}

/// Compares the data hashes of all members, and returns the members that differ.
async fn compare<'s>(client: &Client, status: &'s ClusterStatus) -> Result<Vec<&'s Member>, EtcdError> {
    // Compare at the lowest revision, which every member has.
    let revision_of = |answer: &Answer| answer.status.header.map(|header| header.revision);
    let revision = status.answers().filter_map(|(_, answer)| revision_of(answer)).min();
    let mut stored = Vec::new();
    // Learners do not report a hash, and get their data from the others.
    for found in status.members.iter().filter(|found| !found.member.is_learner) {
        let hash = client.at(&found.member.client_urls).hash(revision.unwrap_or_default()).await?;
        // Compare revisions too: nothing is written during the alarm, so a member that is behind has lost data.
        stored.push((&found.member, (hash, found.answer.as_ref().ok().and_then(revision_of))));
    }
    Ok(differing(&stored))
}

/// The members whose data differs from the majority's; all of them if there is no majority.
fn differing<M: Copy, S: PartialEq>(stored: &[(M, S)]) -> Vec<M> {
    let holders = |it: &S| stored.iter().filter(|(_, other)| other == it).count();
    let others = stored.iter().filter(|(_, it)| holders(it) * 2 <= stored.len());
    others.map(|(member, _)| *member).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::etcd_members::{answering, cluster};

    #[test]
    fn the_alarm_stays_until_every_database_is_small_enough() {
        let sized = |id, size| {
            let mut member = answering(id, &[1, 2]);
            let answer = member.answer.as_mut().unwrap();
            (answer.status.db_size, answer.quota) = (size, Some(100));
            member
        };
        let check = |sizes: [i64; 2]| {
            let members = vec![sized(1, sizes[0]), sized(2, sizes[1])];
            has_space(&cluster(members)).map_err(|e| e.to_string())
        };
        assert_eq!(check([99, 10]), Ok(()));
        assert!(check([10, 100]).unwrap_err().contains("cp2"));
    }

    #[test]
    fn the_minority_stores_something_else() {
        let check = |stored: &[u32], expected: &[usize]| {
            assert_eq!(differing(&(1..).zip(stored).collect::<Vec<_>>()), expected);
        };
        check(&[7], &[]);
        check(&[7, 7, 7], &[]);
        check(&[7, 8, 7], &[2]);
        check(&[7, 8], &[1, 2]);
    }
}
