//! Checks again whether lost members have returned, for example during a confirmation prompt or while new data was built.

use std::time::Duration;

use cluster::kube::{Deadline, Poll};
use kubeadm::observed::etcd::status::ClusterStatus;

/// The timeout for returned members to elect a leader.
const ELECTION_LIMIT: Duration = Duration::from_secs(15);

/// The cluster's current status; `None` if no member responds. Waits for an election only if a majority of members responds.
pub(super) async fn look_again<E>(look: impl AsyncFn() -> Result<ClusterStatus, E>) -> Option<ClusterStatus> {
    let deadline = Deadline::after(ELECTION_LIMIT);
    let mut poll = Poll::shared();
    loop {
        let status = look().await.ok()?;
        if status.has_quorum() || !could_elect(&status) || !poll.pause(deadline).await {
            return Some(status);
        }
    }
}

fn could_elect(status: &ClusterStatus) -> bool {
    let answering = status.answers().filter(|(member, _)| !member.is_learner).count();
    answering * 2 > status.voters()
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use kubeadm::observed::etcd::status::MemberStatus;
    use kubeadm::testbed::etcd_members::{answering, cluster, silent};

    use super::*;

    fn leaderless(id: u64) -> MemberStatus {
        let mut member = answering(id, &[1, 2, 3]);
        member.answer.as_mut().unwrap().status.leader = 0;
        member
    }

    /// Returns the number of polls, and whether there is quorum in the end.
    fn looks(steps: &[Option<Vec<MemberStatus>>]) -> (usize, Option<bool>) {
        let count = Cell::new(0);
        let look = async || {
            count.set(count.get() + 1);
            steps[count.get() - 1].clone().map(cluster).ok_or(())
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let status = runtime.block_on(look_again(look));
        (count.get(), status.map(|status| status.has_quorum()))
    }

    #[test]
    fn members_that_are_back_may_choose_their_leader() {
        let choosing = vec![leaderless(1), leaderless(2), silent(3)];
        let chosen = vec![answering(1, &[1, 2, 3]), answering(2, &[1, 2, 3]), silent(3)];
        assert_eq!(looks(&[Some(choosing), Some(chosen)]), (2, Some(true)));
    }

    #[test]
    fn a_member_that_is_alone_is_not_waited_for() {
        assert_eq!(looks(&[Some(vec![leaderless(1), silent(2), silent(3)])]), (1, Some(false)));
        assert_eq!(looks(&[None]), (1, None));
    }
}
