//! One `cluster apply` at a time.
//!
//! Whoever works on a cluster from another machine holds a lock on each of its hosts, which the kernel frees when the process there
//! ends. Two files of one cluster can name different hosts, so there is a Lease as well, once the cluster can have one.
//! Who wants it watches whether it is renewed, by the own clock: times in it are of another machine.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, ObjectPath};
use host::{HostError, Lock};
use jiff::Timestamp;
use kubeadm::Context;
use serde_json::{Value, json};
use tokio::task::JoinHandle;
use tokio::time::sleep;

use super::error::NodeError;
use super::remove::administrator;

/// Gone after a reboot, as every holder is.
const PATH: &str = "/run/kubewright-cluster.lock";
const NAME: &str = "kubewright-operation";
const API_VERSION: &str = "coordination.k8s.io/v1";
/// A lock is free so soon after its holder was killed, at the latest.
const LOCK_RELEASE_TIMEOUT: Duration = Duration::from_secs(2);
/// Who has not renewed the Lease for so long is gone.
const DURATION: Duration = Duration::from_secs(15);
const RENEWAL: Duration = Duration::from_secs(2);
const LOCK_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Whether somebody may work.
#[derive(Debug)]
pub enum Turn<T> {
    /// So long as this is kept.
    Own(T),
    /// Somebody else does: who it is, in the words that were given.
    Other(String),
}

/// Takes the lock of this machine.
pub async fn lock_host(context: Context<'_>, holder: &str) -> Result<Turn<Lock>, HostError> {
    let begin = Instant::now();
    loop {
        match context.host.lock(Path::new(PATH), holder) {
            Ok(lock) => return Ok(Turn::Own(lock)),
            Err(HostError::Locked { .. }) if begin.elapsed() < LOCK_RELEASE_TIMEOUT => {
                sleep(LOCK_POLL_INTERVAL).await
            }
            Err(HostError::Locked { holder, .. }) => return Ok(Turn::Other(holder)),
            Err(e) => return Err(e),
        }
    }
}

/// The right to work on the cluster of this machine.
#[derive(Debug)]
pub struct Reservation {
    renewal: JoinHandle<()>,
    is_lost: Arc<AtomicBool>,
    end: Ending,
}

/// What gives a Lease back.
#[derive(Clone)]
struct Ending {
    client: Client,
    holder: String,
}

impl std::fmt::Debug for Ending {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.holder)
    }
}

/// Takes the Lease of the cluster of this machine.
pub async fn reserve_cluster(context: Context<'_>, holder: &str) -> Result<Turn<Reservation>, NodeError> {
    let client = administrator(context, None).await?;
    let failed =
        |source| NodeError::Api { context: format!("cannot take the Lease {KUBE_SYSTEM}/{NAME}"), source };
    take(client, holder).await.map_err(failed)
}

/// What a look at the Lease tells.
#[derive(Debug, PartialEq, Eq)]
enum Sign {
    /// Its holder renews it.
    Renewed,
    /// Its holder is gone.
    Silent,
    /// That will be seen.
    Unclear,
}

fn look(lease: &Value, seen: &mut Option<(Value, Instant)>) -> Sign {
    match seen {
        Some((spec, _)) if *spec != lease["spec"] => Sign::Renewed,
        Some((_, since)) if since.elapsed() >= DURATION => Sign::Silent,
        Some(_) => Sign::Unclear,
        None => {
            *seen = Some((lease["spec"].clone(), Instant::now()));
            Sign::Unclear
        }
    }
}

async fn take(client: Client, holder: &str) -> Result<Turn<Reservation>, ApiError> {
    let mut seen = None;
    loop {
        let taken = match client.find(&path()?).await? {
            None => client.create(&document(holder, &Value::Null)).await,
            Some(lease) => match look(&lease, &mut seen) {
                Sign::Renewed => return Ok(Turn::Other(holder_of(&lease).to_owned())),
                Sign::Silent => {
                    client.replace(&document(holder, &lease["metadata"]["resourceVersion"])).await
                }
                Sign::Unclear => {
                    sleep(LOCK_POLL_INTERVAL).await;
                    continue;
                }
            },
        };
        match taken {
            Ok(_) => break,
            // Somebody was quicker.
            Err(e) if e.is_conflict() || e.is_already_exists() => {}
            Err(e) => return Err(e),
        }
    }
    let end = Ending { client, holder: holder.to_owned() };
    let is_lost = Arc::new(AtomicBool::new(false));
    let renewal = tokio::spawn(renew(end.clone(), is_lost.clone()));
    Ok(Turn::Own(Reservation { renewal, is_lost, end }))
}

impl Reservation {
    /// Whether somebody else has taken it over.
    pub fn is_lost(&self) -> bool {
        self.is_lost.load(Ordering::Relaxed)
    }

    /// Lets the next one begin at once.
    pub async fn release(self) {
        self.renewal.abort();
        // A renewal that is on its way changes the Lease once more.
        for _ in 0..2 {
            match self.end.find().await {
                Ok(Some(lease)) if self.end.client.delete_unchanged(&lease).await.is_err() => {}
                _ => return,
            }
        }
    }
}

impl Ending {
    /// The Lease, if nobody else has it.
    async fn find(&self) -> Result<Option<Value>, ApiError> {
        Ok(self.client.find(&path()?).await?.filter(|lease| holder_of(lease) == self.holder))
    }
}

/// One renewal that fails is made up for by the next: the API server may be what is being upgraded.
async fn renew(own: Ending, is_lost: Arc<AtomicBool>) {
    loop {
        sleep(RENEWAL).await;
        match own.find().await {
            Ok(Some(lease)) => {
                let renewed = document(&own.holder, &lease["metadata"]["resourceVersion"]);
                let _: Result<Value, ApiError> = own.client.replace(&renewed).await;
            }
            Ok(None) => return is_lost.store(true, Ordering::Relaxed),
            Err(_) => {}
        }
    }
}

fn holder_of(lease: &Value) -> &str {
    lease["spec"]["holderIdentity"].as_str().unwrap_or_default()
}

fn path() -> Result<ObjectPath, ApiError> {
    Ok(ObjectPath::collection(API_VERSION, "Lease", KUBE_SYSTEM)?.named(NAME))
}

fn document(holder: &str, resource_version: &Value) -> Value {
    // As the API has times with parts of a second.
    let now = Timestamp::now().strftime("%Y-%m-%dT%H:%M:%S.%6fZ").to_string();
    json!({
        "apiVersion": API_VERSION,
        "kind": "Lease",
        "metadata": { "name": NAME, "namespace": KUBE_SYSTEM, "resourceVersion": resource_version },
        "spec": {
            "holderIdentity": holder,
            "leaseDurationSeconds": DURATION.as_secs(),
            "renewTime": now,
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_renews_the_lease_is_there_whatever_its_clock_says() {
        let lease = document("a", &Value::Null);
        let mut seen = None;
        assert_eq!(look(&lease, &mut seen), Sign::Unclear);
        assert_eq!(look(&lease, &mut seen), Sign::Unclear);
        let mut renewed = lease.clone();
        renewed["spec"]["renewTime"] = json!("2020-01-01T00:00:00.000000Z");
        assert_eq!(look(&renewed, &mut seen), Sign::Renewed);
        if let (Some((_, since)), Some(long_ago)) = (&mut seen, Instant::now().checked_sub(DURATION)) {
            *since = long_ago;
        }
        assert_eq!(look(&lease, &mut seen), Sign::Silent);
    }
}
