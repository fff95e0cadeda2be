//! The turn: one control-plane node at a time adds an etcd member, or stops its member or its API server.
//!
//! etcd accepts only one learner at a time. Nodes that join at once would therefore block each other until they time out,
//! and a node that is killed halfway would leave a learner that keeps all others out. The Lease names its holder by its
//! peer URL. A node that takes the Lease over from a dead holder thus knows which learner to remove, including those that
//! the dead holder had inherited.
//!
//! DIFFERS: kubeadm only retries. The Lease exists only while a node has the turn.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster::kube::lease::{Held, TURN, Tenure, holder_of};
use cluster::kube::{ApiError, Client, Deadline, Poll};
use serde_json::{Value, json};

/// The annotation with the peer URLs of dead holders, separated by spaces. Each may have left a learner.
const ABANDONED: &str = "kubewright.dev/abandoned";
/// How long to wait for the turn while others have it.
const ACQUIRE_TIMEOUT: Duration = Duration::from_secs(900);
/// How long a failing API server may delay a stop. The stop is often part of the repair.
const API_FAILURE_TIMEOUT: Duration = Duration::from_secs(10);

/// The turn of this node. A run that fails keeps it until it expires, so that others know which learner it has left.
pub(crate) struct Turn {
    held: Held,
    /// The peer URLs of dead earlier holders, which may have left learners.
    pub(super) abandoned: Vec<String>,
}

/// Why a node wants the turn.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    Join,
    /// The node does without the turn if the API server fails: an etcd that is out of space cannot store a Lease.
    Stop,
}

impl Turn {
    /// Waits for the turn on behalf of the member with the peer URL `own`, and calls `tell` with each holder that it waits
    /// for. Returns `None` if the node has to do without, as when the user may not access Leases.
    pub async fn take(
        servers: (&Client, &[Client]),
        own: &str,
        purpose: Purpose,
        tell: impl Fn(&str),
    ) -> Result<Option<Self>, ApiError> {
        let (deadline, mut poll, mut watch) =
            (Deadline::after(ACQUIRE_TIMEOUT), Poll::patient(), TURN.watch());
        let (mut failing, mut awaited) = (Deadline::after(API_FAILURE_TIMEOUT), None);
        loop {
            // Once another holder was seen, a failure may well be caused by its turn.
            let can_do_without = purpose == Purpose::Stop && awaited.is_none();
            let client = servers.0.until(if can_do_without { failing } else { deadline });
            let tenure = TURN.find(&client).await.map(|found| match found {
                // The host lock shows that an earlier run of this node has ended.
                Some(lease) if holder_of(&lease) == own => Tenure::Abandoned(lease),
                found => watch.judge(found),
            });
            let taken = match tenure {
                Ok(Tenure::Free) => Self::claim(servers, own, None).await,
                Ok(Tenure::Abandoned(lease)) => {
                    // A dead holder causes no failures.
                    if awaited.take().is_some() {
                        failing = Deadline::after(API_FAILURE_TIMEOUT);
                    }
                    Self::claim(servers, own, Some(&lease)).await
                }
                Ok(Tenure::Renewed(member) | Tenure::Unclear(member)) => {
                    if awaited.replace(member.clone()).as_ref() != Some(&member) {
                        tell(&member);
                    }
                    let message = format!("another etcd member is joining or being replaced: {member}");
                    Err(ApiError::Status {
                        code: 409,
                        reason: "Conflict".into(),
                        message,
                        causes: Vec::new(),
                    })
                }
                Err(e) => {
                    watch.excuse();
                    Err(e)
                }
            };
            let error = match taken {
                Ok(turn) => return Ok(Some(turn)),
                Err(e) => e,
            };
            // Retrying does not fix an untrusted certificate.
            let is_lasting = matches!(error, ApiError::Untrusted { .. });
            let is_taken = error.is_conflict() || error.is_already_exists();
            if (error.is_forbidden() && purpose == Purpose::Join)
                || (can_do_without && !is_taken && (is_lasting || failing.passed()))
            {
                return Ok(None);
            }
            if is_lasting || !poll.pause(deadline).await {
                return Err(error);
            }
        }
    }

    /// Takes the turn only from a dead holder, and calls `tell` if the holder may still be alive.
    pub async fn take_over(
        client: &Client,
        own: &str,
        tell: impl FnOnce(&str),
    ) -> Result<Option<Self>, ApiError> {
        match TURN.tenure(client, tell).await? {
            Tenure::Abandoned(lease) => Self::claim((client, &[]), own, Some(&lease)).await.map(Some),
            _ => Ok(None),
        }
    }

    async fn claim(
        servers: (&Client, &[Client]),
        own: &str,
        lease: Option<&Value>,
    ) -> Result<Self, ApiError> {
        let abandoned = lease.map(|lease| dead_holders(lease, own)).unwrap_or_default();
        Ok(Self {
            held: TURN.take(servers, own, lease, json!({ ABANDONED: abandoned.join(" ") })).await?,
            abandoned,
        })
    }

    /// Ends the turn after a stop. A Lease that lists abandoned learners stays, because it is their only record. The next
    /// node that joins removes them.
    pub async fn pass_on(self) {
        if self.abandoned.is_empty() { self.held.release().await } else { self.held.vacate().await }
    }

    /// Keeps the turn while this node cannot renew it. Taking it again ends that.
    pub async fn outlast(self) {
        self.held.outlast().await;
    }

    /// Ends the turn after the abandoned learners were removed.
    pub async fn release(self) {
        self.held.release().await;
    }
}

fn dead_holders(lease: &Value, own: &str) -> Vec<String> {
    let earlier = lease["metadata"]["annotations"][ABANDONED].as_str().unwrap_or_default();
    let all: BTreeSet<&str> = earlier.split(' ').chain([holder_of(lease)]).collect();
    all.into_iter().filter(|it| !it.is_empty() && *it != own).map(Into::into).collect()
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use cluster::kube::Connection;

    use super::*;
    use crate::testbed::api::{Api, status};

    #[test]
    fn what_several_have_left_is_known_to_the_next() {
        let lease = |holder| json!({ "metadata": { "annotations": { ABANDONED: "a" } }, "spec": { "holderIdentity": holder } });
        assert_eq!(dead_holders(&lease("b"), "c"), ["a", "b"]);
        assert_eq!(dead_holders(&lease("b"), "b"), ["a"]);
        assert_eq!(dead_holders(&lease("b"), "a"), ["b"]);
        assert_eq!(dead_holders(&lease(""), "c"), ["a"]);
    }

    fn held_by(holder: &str) -> (u16, Value) {
        let metadata = json!({ "resourceVersion": "1", "annotations": { ABANDONED: "dead" } });
        (200, json!({ "metadata": metadata, "spec": { "holderIdentity": holder } }))
    }

    /// A client whose first read gets this response. After that, the Lease is free.
    async fn client_that_finds(first: (u16, Value)) -> Client {
        let mut first = Some(first);
        let api = Api::reading(move |request, sent| {
            if request.starts_with("GET ") {
                first.take().unwrap_or_else(|| status(404, "NotFound"))
            } else {
                (200, sent.clone())
            }
        });
        Client::from_kubeconfig(&api.kubeconfig(""), &Connection::default()).await.unwrap()
    }

    #[tokio::test]
    async fn a_node_waits_for_another_holder_but_not_for_its_own_earlier_run() {
        for (holder, expected) in [("other", Some("other")), ("own", None)] {
            let client = client_that_finds(held_by(holder)).await;
            let awaited = Cell::new(None);
            let on_wait = |member: &str| awaited.set(Some(member.to_owned()));
            let turn = Turn::take((&client, &[]), "own", Purpose::Join, on_wait).await.unwrap().unwrap();
            assert_eq!(holder_of(&turn.held.object), "own");
            assert_eq!(awaited.take().as_deref(), expected);
        }
    }

    #[tokio::test]
    async fn if_leases_are_forbidden_a_join_does_without_the_lock_and_a_stop_retries() {
        for (purpose, has_lock) in [(Purpose::Join, false), (Purpose::Stop, true)] {
            let client = client_that_finds(status(403, "Forbidden")).await;
            let turn = Turn::take((&client, &[]), "own", purpose, |_| {}).await.unwrap();
            assert_eq!(turn.is_some(), has_lock);
        }
    }

    #[tokio::test]
    async fn only_an_abandoned_lock_is_taken_over() {
        let client = client_that_finds(held_by("")).await;
        assert_eq!(Turn::take_over(&client, "own", |_| {}).await.unwrap().unwrap().abandoned, ["dead"]);
        assert!(Turn::take_over(&client, "own", |_| {}).await.unwrap().is_none());
    }
}
