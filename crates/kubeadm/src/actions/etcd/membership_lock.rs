//! A cluster-wide lock that allows one change to etcd's members at a time.
//!
//! etcd accepts only one learner at a time. Nodes that join at once would therefore block each other until they time out,
//! and a node that is killed halfway would leave a learner that keeps all others out. A Lease names the holder of the lock
//! by its peer URL. A node that takes the Lease over from a dead holder thus knows which learner to remove, including those
//! that the dead holder had inherited.
//!
//! A member that pauses for an upgrade or a defragmentation takes the same lock, because two paused members could cost the
//! quorum.
//!
//! The holder renews the Lease. As in client-go, a waiting node watches whether the Lease changes, and measures the time
//! with its own clock: the timestamps come from another machine, whose clock may be hours off.
//!
//! DIFFERS: kubeadm only retries. The Lease exists only while a node holds the lock.

use std::time::{Duration, Instant};

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use jiff::Timestamp;
use serde_json::{Value, json};
use tokio::task::JoinHandle;

const NAME: &str = "kubewright-etcd-members";
const API_VERSION: &str = "coordination.k8s.io/v1";
/// The annotation with the peer URLs of dead holders, separated by spaces. Each may have left a learner.
const ABANDONED: &str = "kubewright.dev/abandoned";
/// A holder that has not renewed the Lease for this long counts as dead. A busy API server takes seconds to respond.
const LEASE_DURATION: Duration = Duration::from_secs(30);
const RENEWAL_INTERVAL: Duration = Duration::from_secs(5);
/// How long to wait for the lock while others hold it.
const ACQUIRE_TIMEOUT: Duration = Duration::from_secs(900);
/// How long a failing API server may delay a pause. The pause is often part of the repair.
const API_FAILURE_TIMEOUT: Duration = Duration::from_secs(10);

/// The right to change etcd's members. The Lease is renewed as long as this value exists.
pub struct MembershipLock {
    cluster: Client,
    own: String,
    renewal: JoinHandle<()>,
    /// The peer URLs of dead earlier holders, which may have left learners.
    pub(super) abandoned: Vec<String>,
}

/// The result of one attempt to take the Lease.
#[derive(Debug, PartialEq, Eq)]
enum Turn {
    /// This node has the Lease. The values are the peer URLs of dead holders, which may have left learners.
    Own(Vec<String>),
    /// The member with this peer URL holds the Lease.
    Other(String),
}

/// Why the lock was not obtained.
enum Refusal {
    /// The member with this peer URL holds the Lease, and keeps renewing it.
    Busy(String),
    /// The API server fails.
    Api(ApiError),
}

impl Refusal {
    fn into_error(self) -> ApiError {
        match self {
            Self::Api(e) => e,
            Self::Busy(member) => ApiError::Status {
                code: 409,
                reason: "Conflict".into(),
                message: format!("another etcd member is joining or being replaced: {member}"),
                causes: Vec::new(),
            },
        }
    }
}

/// The last observed state of the Lease, and when it was first seen.
struct Seen {
    spec: Value,
    at: Instant,
}

impl MembershipLock {
    /// Waits for the lock on behalf of the member with the peer URL `own`, and calls `tell` with each holder that it waits
    /// for. Returns `None` if the user may not access Leases; the member then joins without the lock.
    pub async fn take(cluster: &Client, own: &str, tell: impl Fn(&str)) -> Result<Option<Self>, ApiError> {
        Self::wait(cluster, own, ACQUIRE_TIMEOUT, tell).await.map_err(Refusal::into_error)
    }

    /// Like [`Self::take`], for a member that is about to pause. Also returns `None` if the API server fails: an etcd that
    /// is out of space cannot store a Lease, and defragmenting is the cure.
    pub async fn take_to_pause(
        cluster: &Client,
        own: &str,
        tell: impl Fn(&str),
    ) -> Result<Option<Self>, ApiError> {
        match Self::wait(cluster, own, API_FAILURE_TIMEOUT, tell).await {
            Err(Refusal::Api(_)) => Ok(None),
            settled => settled.map_err(Refusal::into_error),
        }
    }

    /// Waits for the lock, and tolerates consecutive failures of the API server for `patience`.
    async fn wait(
        cluster: &Client,
        own: &str,
        patience: Duration,
        tell: impl Fn(&str),
    ) -> Result<Option<Self>, Refusal> {
        let deadline = Deadline::after(ACQUIRE_TIMEOUT);
        let mut poll = Poll::patient();
        let mut seen = None;
        let mut told = String::new();
        let mut failing: Option<Deadline> = None;
        loop {
            // The duration of a failed attempt counts too.
            let bearable = failing.unwrap_or_else(|| Deadline::after(patience));
            let refusal = match attempt(&cluster.until(bearable), own, &mut seen).await {
                Ok(Turn::Own(abandoned)) => return Ok(Some(Self::hold(cluster, own, abandoned))),
                Ok(Turn::Other(member)) => {
                    failing = None;
                    if told != member {
                        tell(&member);
                    }
                    told.clone_from(&member);
                    Refusal::Busy(member)
                }
                Err(e) if e.is_forbidden() => return Ok(None),
                // Retrying does not fix an untrusted certificate.
                Err(e @ ApiError::Untrusted { .. }) => return Err(Refusal::Api(e)),
                Err(e) if bearable.passed() => return Err(Refusal::Api(e)),
                Err(e) => {
                    failing = Some(bearable);
                    excuse(&mut seen);
                    Refusal::Api(e)
                }
            };
            if !poll.pause(deadline).await {
                return Err(refusal);
            }
        }
    }

    /// Takes the lock only from a dead holder, and calls `tell` while the holder may still be alive. Returns `None` if
    /// there is no Lease, or its holder renews it.
    pub async fn take_over(
        cluster: &Client,
        own: &str,
        tell: impl Fn(&str),
    ) -> Result<Option<Self>, ApiError> {
        let deadline = Deadline::after(ACQUIRE_TIMEOUT);
        let mut poll = Poll::patient();
        let mut seen: Option<Seen> = None;
        while let Some(lease) = cluster.find(&path()?).await? {
            let is_renewed = seen.as_ref().is_some_and(|seen| seen.spec != lease["spec"]);
            match turn_of(&lease, own, &mut seen) {
                _ if is_renewed => break,
                Turn::Own(abandoned) => {
                    claim(cluster, own, &lease, &abandoned).await?;
                    return Ok(Some(Self::hold(cluster, own, abandoned)));
                }
                Turn::Other(member) => tell(&member),
            }
            if !poll.pause(deadline).await {
                break;
            }
        }
        Ok(None)
    }

    fn hold(cluster: &Client, own: &str, abandoned: Vec<String>) -> Self {
        let renewal = tokio::spawn(renew(cluster.clone(), own.to_owned()));
        Self { cluster: cluster.clone(), own: own.to_owned(), renewal, abandoned }
    }

    /// Releases the lock after a pause. If the Lease lists abandoned learners, it is kept without a holder, because it is
    /// their only record. The next node that joins removes them.
    pub async fn resume(self) {
        let is_needed = !self.abandoned.is_empty();
        self.end(is_needed).await;
    }

    /// Releases the lock, so that the next node gets it at once.
    pub async fn release(self) {
        self.end(false).await;
    }

    async fn end(self, lease_stays: bool) {
        self.renewal.abort();
        // Try twice, because a renewal in flight may change the Lease once more. If both fail, the next node waits until
        // the Lease expires.
        for _ in 0..2 {
            let Ok(Some(mut lease)) = find_own(&self.cluster, &self.own).await else { return };
            let ended = if lease_stays {
                lease["spec"]["holderIdentity"] = json!("");
                self.cluster.replace(&lease).await.map(drop)
            } else {
                self.cluster.delete_unchanged(&lease).await
            };
            if ended.is_ok() {
                return;
            }
        }
    }
}

/// A run that fails keeps the Lease until it expires. The same command can then resume, and other nodes know which learner
/// it has left.
impl Drop for MembershipLock {
    fn drop(&mut self) {
        self.renewal.abort();
    }
}

async fn renew(cluster: Client, own: String) {
    loop {
        tokio::time::sleep(RENEWAL_INTERVAL).await;
        // A failed renewal is made up for by the next one.
        if let Ok(Some(mut lease)) = find_own(&cluster, &own).await {
            lease["spec"]["renewTime"] = json!(now());
            let _: Result<Value, ApiError> = cluster.replace(&lease).await;
        }
    }
}

/// The Lease, unless another node has taken it over.
async fn find_own(cluster: &Client, own: &str) -> Result<Option<Value>, ApiError> {
    Ok(cluster.find(&path()?).await?.filter(|lease| holder(lease) == own))
}

async fn attempt(cluster: &Client, own: &str, seen: &mut Option<Seen>) -> Result<Turn, ApiError> {
    let Some(lease) = cluster.find(&path()?).await? else {
        cluster.create(&document(own, &[])).await?;
        return Ok(Turn::Own(Vec::new()));
    };
    let turn = turn_of(&lease, own, seen);
    if let Turn::Own(abandoned) = &turn {
        claim(cluster, own, &lease, abandoned).await?;
    }
    Ok(turn)
}

/// Takes the Lease over. The `resourceVersion` ensures that only one waiting node succeeds.
async fn claim(cluster: &Client, own: &str, lease: &Value, abandoned: &[String]) -> Result<(), ApiError> {
    let mut taken = document(own, abandoned);
    taken["metadata"]["resourceVersion"] = lease["metadata"]["resourceVersion"].clone();
    cluster.replace(&taken).await.map(drop)
}

fn turn_of(lease: &Value, own: &str, seen: &mut Option<Seen>) -> Turn {
    let holder = holder(lease);
    if !holder.is_empty() && holder != own && !is_silent(&lease["spec"], seen) {
        return Turn::Other(holder.into());
    }
    let before = lease["metadata"]["annotations"][ABANDONED].as_str().unwrap_or_default();
    let mut abandoned: Vec<String> =
        before.split(' ').chain([holder]).filter(|it| !it.is_empty() && *it != own).map(Into::into).collect();
    abandoned.sort();
    abandoned.dedup();
    Turn::Own(abandoned)
}

fn holder(lease: &Value) -> &str {
    lease["spec"]["holderIdentity"].as_str().unwrap_or_default()
}

/// Whether the Lease has not changed for so long that its holder counts as dead.
fn is_silent(spec: &Value, seen: &mut Option<Seen>) -> bool {
    let since = match seen {
        Some(seen) if seen.spec == *spec => seen.at,
        _ => seen.insert(Seen { spec: spec.clone(), at: Instant::now() }).at,
    };
    since.elapsed() >= LEASE_DURATION
}

/// Gives the holder time to renew the Lease after a failure of the API server, during which it could not renew either.
fn excuse(seen: &mut Option<Seen>) {
    if let (Some(seen), Some(earliest)) =
        (seen, Instant::now().checked_sub(LEASE_DURATION - 2 * RENEWAL_INTERVAL))
    {
        seen.at = seen.at.max(earliest);
    }
}

fn path() -> Result<ObjectPath, ApiError> {
    Ok(ObjectPath::collection(API_VERSION, "Lease", KUBE_SYSTEM)?.named(NAME))
}

fn document(holder: &str, abandoned: &[String]) -> Value {
    json!({
        "apiVersion": API_VERSION,
        "kind": "Lease",
        "metadata": {
            "name": NAME,
            "namespace": KUBE_SYSTEM,
            "annotations": { ABANDONED: abandoned.join(" ") },
        },
        "spec": {
            "holderIdentity": holder,
            "leaseDurationSeconds": LEASE_DURATION.as_secs(),
            "acquireTime": now(),
            "renewTime": now(),
        },
    })
}

/// The current time as a Kubernetes `MicroTime`.
fn now() -> String {
    Timestamp::now().strftime("%Y-%m-%dT%H:%M:%S.%6fZ").to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIRST: &str = "https://10.0.0.2:2380";
    const SECOND: &str = "https://10.0.0.3:2380";
    const THIRD: &str = "https://10.0.0.4:2380";

    /// Makes the Lease look unchanged for its whole duration.
    fn wait(seen: &mut Option<Seen>) {
        if let (Some(seen), Some(long_ago)) = (seen, Instant::now().checked_sub(LEASE_DURATION)) {
            seen.at = long_ago;
        }
    }

    #[test]
    fn who_falls_silent_loses_the_turn() {
        let lease = document(FIRST, &[]);
        let mut seen = None;
        assert_eq!(turn_of(&lease, FIRST, &mut seen), Turn::Own(Vec::new()));
        assert_eq!(turn_of(&lease, SECOND, &mut seen), Turn::Other(FIRST.into()));
        wait(&mut seen);
        assert_eq!(turn_of(&lease, SECOND, &mut seen), Turn::Own(vec![FIRST.into()]));
        let mut renewed = lease.clone();
        renewed["spec"]["leaseTransitions"] = json!(1);
        assert_eq!(turn_of(&renewed, SECOND, &mut seen), Turn::Other(FIRST.into()));
    }

    #[test]
    fn an_outage_of_the_api_server_is_no_silence() {
        let lease = document(FIRST, &[]);
        let mut seen = None;
        turn_of(&lease, SECOND, &mut seen);
        wait(&mut seen);
        excuse(&mut seen);
        assert_eq!(turn_of(&lease, SECOND, &mut seen), Turn::Other(FIRST.into()));
    }

    #[test]
    fn a_turn_that_was_given_back_is_free() {
        let lease = document("", &[FIRST.into()]);
        assert_eq!(turn_of(&lease, SECOND, &mut None), Turn::Own(vec![FIRST.into()]));
    }

    #[test]
    fn clocks_of_other_machines_do_not_count() {
        for time in ["2020-01-01T00:00:00.000000Z", "2099-01-01T00:00:00.000000Z", "soon"] {
            let mut lease = document(FIRST, &[]);
            lease["spec"]["renewTime"] = json!(time);
            let mut seen = None;
            assert_eq!(turn_of(&lease, SECOND, &mut seen), Turn::Other(FIRST.into()), "{time}");
            wait(&mut seen);
            assert_eq!(turn_of(&lease, SECOND, &mut seen), Turn::Own(vec![FIRST.into()]), "{time}");
        }
    }

    #[test]
    fn what_several_have_left_is_known_to_the_next() {
        let lease = document(SECOND, &[FIRST.into()]);
        // A repeated command resumes the cleanup.
        assert_eq!(turn_of(&lease, SECOND, &mut None), Turn::Own(vec![FIRST.into()]));
        let mut seen = None;
        turn_of(&lease, THIRD, &mut seen);
        wait(&mut seen);
        assert_eq!(turn_of(&lease, THIRD, &mut seen), Turn::Own(vec![FIRST.into(), SECOND.into()]));
        assert_eq!(turn_of(&lease, FIRST, &mut seen), Turn::Own(vec![SECOND.into()]));
    }
}
