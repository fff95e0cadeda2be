//! The check before every change to etcd: all members must agree on the member list.
//!
//! If they disagree, the next membership change may lose data. etcd 3.5.0 to 3.5.4 could get into that state after a restart:
//! <https://github.com/etcd-io/etcd/issues/13196>.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster::etcd::{Client, EtcdError, Member};
use cluster::kube::{Deadline, Poll};
use host::diagnostic::ExitStatus;
use host::{Code, Explain};
use thiserror::Error;

use super::status::{ClusterStatus, MemberStatus, survey};

/// How long a failing check is retried, because members learn of a change one after the other.
const SETTLE_LIMIT: Duration = Duration::from_secs(5);

/// Why etcd must not be changed now.
#[derive(Debug, Error)]
pub enum GateError {
    /// etcd is unreachable.
    #[error(transparent)]
    Etcd(#[from] EtcdError),
    #[error("the etcd members disagree on the member list: {}", .views.join("; "))]
    Disagreement {
        /// Each version of the member list, with the members that report it.
        views: Vec<String>,
    },
    #[error("these etcd members do not respond or have no leader: {}", .members.join(", "))]
    Unserving { members: Vec<String> },
}

impl Explain for GateError {
    fn inner(&self) -> Option<&dyn Explain> {
        if let Self::Etcd(e) = self { Some(e) } else { None }
    }

    fn code(&self) -> Code {
        match self {
            Self::Disagreement { .. } => Code("etcd.disagreement"),
            Self::Unserving { .. } => Code("etcd.member-down"),
            Self::Etcd(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::Disagreement { .. } => {
                "take a snapshot on each node first (kubewright etcd snapshot save FILE), then reset the nodes whose \
                 members are in the minority, and join them again"
                    .into()
            }
            Self::Unserving { .. } => {
                "start them first: if one more member pauses, the cluster could lose quorum. To see their state: kubewright etcd status"
                    .into()
            }
            _ => self.inner()?.help()?,
        })
    }

    fn exit_status(&self) -> ExitStatus {
        self.inner().map_or(ExitStatus::Unsafe, Explain::exit_status)
    }
}

/// Passes if all voting members respond and follow a leader, and all members agree on the member list.
pub async fn pass(client: &Client) -> Result<ClusterStatus, GateError> {
    pass_without(client, "").await
}

/// Like [`pass`], but ignores the member at `peer_url`, which is about to be replaced.
pub async fn pass_without(client: &Client, peer_url: &str) -> Result<ClusterStatus, GateError> {
    let deadline = Deadline::after(SETTLE_LIMIT);
    let mut poll = Poll::shared();
    loop {
        let mut status = survey(client).await?;
        status.members.retain(|found| !found.member.peer_urls.iter().any(|url| url == peer_url));
        match require_health(&status) {
            Ok(()) => return Ok(status),
            Err(e) if !poll.pause(deadline).await => return Err(e),
            Err(_) => {}
        }
    }
}

/// Fails if other members are down and pausing the member at `peer_url` would lose quorum.
pub(crate) async fn pass_to_pause(client: &Client, peer_url: &str) -> Result<(), GateError> {
    let look = async || match survey(client).await {
        Ok(status) => require_spare(&status, peer_url),
        Err(_) => Ok(()),
    };
    Poll::shared().retry(Deadline::after(SETTLE_LIMIT), look).await
}

/// The decision of a pause, for a status that is known already.
pub fn require_spare(status: &ClusterStatus, peer_url: &str) -> Result<(), GateError> {
    let is_own = |found: &&MemberStatus| found.member.peer_urls.iter().any(|url| url == peer_url);
    let counts = |found: &MemberStatus| found.is_serving() && !found.member.is_learner;
    let members = status.unserving();
    let (voters, serving) = (status.voters(), status.voters() - members.len());
    let is_counted = status.members.iter().find(is_own).is_some_and(counts);
    if is_counted && !members.is_empty() && serving <= voters / 2 + 1 {
        return Err(GateError::Unserving { members });
    }
    Ok(())
}

fn require_health(status: &ClusterStatus) -> Result<(), GateError> {
    agreement(status).map_err(|views| GateError::Disagreement { views })?;
    match status.unserving() {
        members if members.is_empty() => Ok(()),
        members => Err(GateError::Unserving { members }),
    }
}

/// Checks that all responding members report the same member list. The error has each version and who reports it.
pub fn agreement(status: &ClusterStatus) -> Result<(), Vec<String>> {
    let mut views: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (member, view) in
        status.answers().filter_map(|(member, answer)| Some((member, answer.view.as_ref()?)))
    {
        views.entry(render(view)).or_default().push(member.title());
    }
    if views.len() <= 1 {
        return Ok(());
    }
    Err(views
        .into_iter()
        .map(|(view, holders)| format!("according to {}: {view}", holders.join(", ")))
        .collect())
}

/// Renders members by ID and peer URL. Names are left out, because a member gets its name only after it has started.
fn render(members: &[Member]) -> String {
    let mut members: Vec<String> = members
        .iter()
        .map(|member| {
            let learner = if member.is_learner { " (learner)" } else { "" };
            format!("{:x} at {}{learner}", member.id, member.peer_urls.join(" "))
        })
        .collect();
    members.sort();
    members.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::etcd_members::{answering, cluster, silent};

    fn gate(members: Vec<MemberStatus>) -> Result<(), String> {
        require_health(&cluster(members)).map_err(|e| e.to_string())
    }

    #[test]
    fn members_in_another_order_are_the_same() {
        assert_eq!(gate(vec![answering(1, &[1, 2]), answering(2, &[2, 1])]), Ok(()));
    }

    #[test]
    fn who_knows_others_is_named() {
        let refused = gate(vec![answering(1, &[1, 2]), answering(2, &[1, 2]), answering(3, &[1, 2, 3])]);
        let refused = refused.unwrap_err();
        assert!(refused.contains("according to cp1, cp2: 1 at https://10.0.0.1:2380, 2 at"), "{refused}");
        assert!(
            refused.contains("according to cp3: ") && refused.contains("3 at https://10.0.0.3:2380"),
            "{refused}"
        );
    }

    #[test]
    fn a_member_that_is_down_closes_the_gate() {
        let refused = gate(vec![answering(1, &[1, 2]), silent(2)]).unwrap_err();
        assert!(refused.ends_with(": cp2"), "{refused}");
        let mut learner = silent(2);
        learner.member.is_learner = true;
        assert_eq!(gate(vec![answering(1, &[1, 2]), learner]), Ok(()));
    }

    #[test]
    fn a_member_pauses_unless_the_majority_needs_it() {
        let pauses = |up: &[u64], down: &[u64]| {
            let members = up.iter().map(|id| answering(*id, &[])).chain(down.iter().map(|id| silent(*id)));
            require_spare(&cluster(members.collect()), "https://10.0.0.1:2380").is_ok()
        };
        assert!(pauses(&[1], &[]) && pauses(&[1, 2], &[]) && pauses(&[1, 2, 3], &[]));
        assert!(!pauses(&[1, 2], &[3]) && !pauses(&[1, 2, 3], &[4, 5]));
        assert!(pauses(&[1, 2, 3, 4], &[5]));
        // Pausing a member that is already down does not affect quorum.
        assert!(pauses(&[2, 3], &[1]));
    }

    #[test]
    fn a_learner_does_not_say_whom_it_knows() {
        let mut learner = answering(2, &[]);
        learner.member.is_learner = true;
        learner.answer.as_mut().unwrap().view = None;
        assert_eq!(gate(vec![answering(1, &[1, 2]), learner]), Ok(()));
    }
}
