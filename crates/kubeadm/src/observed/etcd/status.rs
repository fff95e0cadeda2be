//! The status of etcd, as each member reports it.

use std::fmt;
use std::time::Duration;

use cluster::etcd::{Alarm, AlarmKind, Client, EtcdError, Member, Status, metrics};
use cluster::kube::{Deadline, Poll};
use tokio::task::JoinSet;

use super::access::{self, EtcdPurpose};
use crate::Context;
use crate::observed::stacked_etcd::EtcdAccessError;

/// All members of a cluster.
#[derive(Clone, Debug, PartialEq)]
pub struct ClusterStatus {
    /// The members, sorted by name.
    pub members: Vec<MemberStatus>,
    /// The active alarms, including those of removed members: an alarm stays until it is disarmed.
    pub alarms: Vec<Raised>,
}

/// An alarm, and the member that raised it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Raised {
    /// The member's ID.
    pub id: u64,
    /// The member's name; `None` if it is no longer a member.
    pub name: Option<String>,
    pub kind: AlarmKind,
}

#[derive(Clone, Debug, PartialEq)]
pub struct MemberStatus {
    /// The entry in the cluster's member list.
    pub member: Member,
    /// The member's response, or the error.
    pub answer: Result<Answer, String>,
}

/// What a member reports about itself.
#[derive(Clone, Debug, PartialEq)]
pub struct Answer {
    /// Version, database sizes and Raft progress.
    pub status: Status,
    /// The member list as this member sees it; `None` for a learner, which does not serve it.
    pub view: Option<Vec<Member>>,
    /// The database quota in bytes.
    pub quota: Option<i64>,
    /// The 99th percentile of the WAL fsync duration.
    pub fsync: Option<Duration>,
    /// When the member's process started, in Unix time.
    pub started: Option<i64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Leader,
    /// A voting member other than the leader.
    Voter,
    Learner,
}

/// Asks every member of the etcd that this node uses.
pub async fn status(context: Context<'_>) -> Result<ClusterStatus, EtcdAccessError> {
    status_of(context, EtcdPurpose::Main).await
}

/// Like [`status`], for either etcd.
pub async fn status_of(context: Context<'_>, purpose: EtcdPurpose) -> Result<ClusterStatus, EtcdAccessError> {
    Ok(survey(&access::connect_to(context, purpose).await?).await?)
}

/// Queries all members concurrently, because each unreachable one costs a timeout.
pub async fn survey(client: &Client) -> Result<ClusterStatus, EtcdError> {
    let listed = client.known_members().await?;
    // Listing alarms needs quorum, so a failure is ignored.
    let alarms = raised(&client.alarms().await.unwrap_or_default(), &listed);
    Ok(ClusterStatus { members: ask_each(client, listed).await, alarms })
}

/// Queries the status of each member in `listed`.
pub async fn ask_each(client: &Client, listed: Vec<Member>) -> Vec<MemberStatus> {
    let mut asked = JoinSet::new();
    for member in listed {
        let client = client.at(&member.client_urls);
        asked.spawn(async move {
            let answer = ask(&client).await.map_err(|e| e.to_string());
            (answer.and_then(|answer| of_member(answer, &member)), member)
        });
    }
    let mut members = Vec::new();
    while let Some(told) = asked.join_next().await {
        // A task fails only if it panics, and then there is no result.
        let Ok((answer, member)) = told else { continue };
        members.push(MemberStatus { member, answer });
    }
    members.sort_by(|a, b| (&a.member.name, a.member.id).cmp(&(&b.member.name, b.member.id)));
    members
}

/// Polls until etcd has quorum or `limit` has passed, and returns the last result. An election may be under way, and members on
/// a busy host do not always respond.
pub async fn await_quorum(client: &Client, limit: Duration) -> Result<ClusterStatus, EtcdError> {
    let deadline = Deadline::after(limit);
    let mut poll = Poll::shared();
    loop {
        let found = survey(client).await;
        if found.as_ref().is_ok_and(ClusterStatus::has_quorum) || !poll.pause(deadline).await {
            return found;
        }
    }
}

/// Polls `look` until etcd has quorum. Returns `None` if it has none within `limit`.
pub async fn find_quorum<E>(
    look: impl AsyncFn() -> Result<ClusterStatus, E>,
    limit: Duration,
) -> Option<ClusterStatus> {
    let deadline = Deadline::after(limit);
    let mut poll = Poll::shared();
    loop {
        let found = look().await.ok().filter(ClusterStatus::has_quorum);
        if found.is_some() || !poll.pause(deadline).await {
            return found;
        }
    }
}

async fn ask(client: &Client) -> Result<Answer, EtcdError> {
    let status = client.status().await?;
    let view = if status.is_learner { None } else { Some(client.known_members().await?) };
    // Metrics may be unavailable to clients. The rest of the status is valid without them.
    let metrics = client.metrics().await.unwrap_or_default();
    let quota = Some(status.db_size_quota).filter(|quota| *quota > 0).or_else(|| metrics::quota(&metrics));
    Ok(Answer {
        status,
        view,
        quota,
        fsync: metrics::fsync_p99(&metrics),
        started: metrics::started(&metrics),
    })
}

/// Rejects a response from the wrong member: a member of another cluster may have taken over the address.
fn of_member(answer: Answer, member: &Member) -> Result<Answer, String> {
    match answer.status.header {
        Some(header) if !answer.status.is_of(member) => Err(format!(
            "member {:x} of another cluster, {:x}, responds at this address",
            header.member_id, header.cluster_id
        )),
        _ => Ok(answer),
    }
}

/// Adds the members' names to alarms.
pub(crate) fn raised(alarms: &[Alarm], members: &[Member]) -> Vec<Raised> {
    let title = |id: u64| members.iter().find(|member| member.id == id).map(Member::title);
    alarms
        .iter()
        .map(|alarm| Raised { id: alarm.member, name: title(alarm.member), kind: alarm.kind() })
        .collect()
}

impl Raised {
    /// The member's name, or its ID if it was removed.
    pub fn member(&self) -> String {
        self.name.clone().unwrap_or_else(|| format!("{:x}", self.id))
    }
}

impl fmt::Display for Raised {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let gone = if self.name.is_none() { " (no longer a member)" } else { "" };
        write!(out, "{}{gone} has the alarm {}", self.member(), alarm_name(self.kind))
    }
}

impl ClusterStatus {
    pub fn alarms_of(&self, member: &Member) -> impl Iterator<Item = AlarmKind> {
        self.alarms.iter().filter(|raised| raised.id == member.id).map(|raised| raised.kind)
    }

    /// How many Raft entries a member is behind the most advanced one.
    pub fn lag(&self, answer: &Answer) -> u64 {
        let furthest = self.answers().map(|(_, answer)| answer.status.raft_index).max();
        furthest.unwrap_or_default().saturating_sub(answer.status.raft_applied_index)
    }

    /// The members that respond, each with its response.
    pub fn answers(&self) -> impl Iterator<Item = (&Member, &Answer)> {
        self.members.iter().filter_map(|found| Some((&found.member, found.answer.as_ref().ok()?)))
    }

    /// The newest revision that a member has.
    pub fn revision(&self) -> i64 {
        self.answers()
            .filter_map(|(_, answer)| Some(answer.status.header?.revision))
            .max()
            .unwrap_or_default()
    }

    /// The names of voting members that do not respond or have no leader. Learners are ignored: nothing depends on them, and a
    /// killed `join` may leave one behind.
    pub fn unserving(&self) -> Vec<String> {
        let voters = self.members.iter().filter(|found| !found.member.is_learner);
        voters.filter(|found| !found.is_serving()).map(|found| found.member.title()).collect()
    }

    /// The names of members that do not respond.
    pub fn unanswering(&self) -> Vec<String> {
        self.members.iter().filter(|found| found.answer.is_err()).map(|it| it.member.title()).collect()
    }

    /// How many members vote.
    pub fn voters(&self) -> usize {
        self.members.iter().filter(|found| !found.member.is_learner).count()
    }

    /// Whether the cluster accepts writes. A leader stays leader only while it has quorum, so one member that follows a leader
    /// is proof enough, even if others are too slow to respond.
    pub fn has_quorum(&self) -> bool {
        self.answers().any(|(_, answer)| answer.status.follows_a_leader())
    }
}

impl MemberStatus {
    /// Whether the member responds and follows a leader. Alarms do not count here: they are reported separately.
    pub fn is_serving(&self) -> bool {
        self.answer.as_ref().is_ok_and(|answer| answer.status.follows_a_leader())
    }

    pub fn role(&self) -> Role {
        match &self.answer {
            Ok(answer) if answer.status.leader == self.member.id => Role::Leader,
            _ if self.member.is_learner => Role::Learner,
            _ => Role::Voter,
        }
    }
}

/// The name that etcd has for an alarm.
pub fn alarm_name(kind: AlarmKind) -> &'static str {
    match kind {
        AlarmKind::None => "NONE",
        AlarmKind::NoSpace => "NOSPACE",
        AlarmKind::Corrupt => "CORRUPT",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::etcd_members::{answering, cluster, silent};
    use cluster::etcd::Header;

    #[test]
    fn whoever_follows_a_leader_proves_a_majority() {
        let check = |members: Vec<MemberStatus>, expected: bool| {
            assert_eq!(cluster(members).has_quorum(), expected);
        };
        check(vec![answering(1, &[1])], true);
        check(vec![silent(1), answering(2, &[1, 2, 3]), silent(3)], true);
        let mut leaderless = answering(2, &[1, 2, 3]);
        leaderless.answer.as_mut().unwrap().status.leader = 0;
        check(vec![silent(1), leaderless, silent(3)], false);
    }

    #[test]
    fn who_answers_for_a_member_must_be_that_member() {
        let MemberStatus { member, answer, .. } = answering(1, &[1]);
        let mut answer = answer.unwrap();
        let mut check = |member_id, expected: bool| {
            answer.status.header = Some(Header { member_id, ..Header::default() });
            assert_eq!(of_member(answer.clone(), &member).is_ok(), expected);
        };
        check(1, true);
        check(2, false);
    }

    #[test]
    fn a_member_lags_behind_the_one_that_is_furthest() {
        let mut members = vec![answering(1, &[1, 2]), answering(2, &[1, 2])];
        for (member, (index, applied)) in members.iter_mut().zip([(100, 100), (98, 95)]) {
            let status = &mut member.answer.as_mut().unwrap().status;
            (status.raft_index, status.raft_applied_index) = (index, applied);
        }
        let status = cluster(members);
        let lags: Vec<u64> = status.answers().map(|(_, answer)| status.lag(answer)).collect();
        assert_eq!(lags, [0, 5]);
    }

    #[test]
    fn alarms_outlive_their_members() {
        let alarm = |member| Alarm { member, kind: AlarmKind::NoSpace.into() };
        let told = raised(&[alarm(1), alarm(0xab)], &[answering(1, &[1]).member]);
        let told: Vec<String> = told.iter().map(ToString::to_string).collect();
        assert_eq!(told, ["cp1 has the alarm NOSPACE", "ab (no longer a member) has the alarm NOSPACE"]);
    }
}
