//! Ensures that only one `cluster apply` runs at a time.
//!
//! A run holds a lock on each host of the cluster, which the kernel releases when the process on that host exits. Two
//! cluster files for the same cluster can name different hosts, so a run also takes a Lease once the cluster exists. A
//! waiting run watches for renewals with its own clock, because the times in the Lease come from another machine.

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

/// The lock file is in `/run`, so a reboot removes it along with its holder.
const PATH: &str = "/run/kubewright-cluster.lock";
const NAME: &str = "kubewright-operation";
const API_VERSION: &str = "coordination.k8s.io/v1";
/// The longest time that a lock stays held after its holder was killed.
const LOCK_RELEASE_TIMEOUT: Duration = Duration::from_secs(2);
/// A holder that has not renewed the Lease for this long is considered dead.
const LEASE_DURATION: Duration = Duration::from_secs(15);
const LEASE_RENEWAL_INTERVAL: Duration = Duration::from_secs(2);
const LOCK_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The result of an attempt to take a lock or the Lease.
#[derive(Debug)]
pub enum Turn<T> {
    /// The caller holds the lock until this value is dropped.
    Own(T),
    /// Another run holds the lock. The string is that run's description of itself.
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

/// The cluster's Lease, held and renewed in the background.
#[derive(Debug)]
pub struct Reservation {
    renewal: JoinHandle<()>,
    is_lost: Arc<AtomicBool>,
    end: LeaseHolder,
}

/// The client and the holder identity needed to renew or release the Lease.
#[derive(Clone)]
struct LeaseHolder {
    client: Client,
    holder: String,
}

impl std::fmt::Debug for LeaseHolder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.holder)
    }
}

/// Takes the Lease in this machine's cluster.
pub async fn reserve_cluster(context: Context<'_>, holder: &str) -> Result<Turn<Reservation>, NodeError> {
    let client = administrator(context, None).await?;
    let failed =
        |source| NodeError::Api { context: format!("cannot take the Lease {KUBE_SYSTEM}/{NAME}"), source };
    take(client, holder).await.map_err(failed)
}

/// What watching the Lease has shown about its holder.
#[derive(Debug, PartialEq, Eq)]
enum HolderState {
    /// The holder is renewing the Lease.
    Renewed,
    /// The holder has not renewed the Lease for [`LEASE_DURATION`].
    Silent,
    /// The Lease has not been watched for long enough.
    Unclear,
}

fn look(lease: &Value, seen: &mut Option<(Value, Instant)>) -> HolderState {
    match seen {
        Some((spec, _)) if *spec != lease["spec"] => HolderState::Renewed,
        Some((_, since)) if since.elapsed() >= LEASE_DURATION => HolderState::Silent,
        Some(_) => HolderState::Unclear,
        None => {
            *seen = Some((lease["spec"].clone(), Instant::now()));
            HolderState::Unclear
        }
    }
}

async fn take(client: Client, holder: &str) -> Result<Turn<Reservation>, ApiError> {
    let mut seen = None;
    loop {
        let taken = match client.find(&path()?).await? {
            None => client.create(&document(holder, &Value::Null)).await,
            Some(lease) => match look(&lease, &mut seen) {
                HolderState::Renewed => return Ok(Turn::Other(holder_of(&lease).to_owned())),
                HolderState::Silent => {
                    client.replace(&document(holder, &lease["metadata"]["resourceVersion"])).await
                }
                HolderState::Unclear => {
                    sleep(LOCK_POLL_INTERVAL).await;
                    continue;
                }
            },
        };
        match taken {
            Ok(_) => break,
            // Another run took the Lease first.
            Err(e) if e.is_conflict() || e.is_already_exists() => {}
            Err(e) => return Err(e),
        }
    }
    let end = LeaseHolder { client, holder: holder.to_owned() };
    let is_lost = Arc::new(AtomicBool::new(false));
    let renewal = tokio::spawn(renew(end.clone(), is_lost.clone()));
    Ok(Turn::Own(Reservation { renewal, is_lost, end }))
}

impl Reservation {
    /// Whether the Lease was deleted or taken over by another run.
    pub fn is_lost(&self) -> bool {
        self.is_lost.load(Ordering::Relaxed)
    }

    /// Deletes the Lease, so that the next run can start at once.
    pub async fn release(self) {
        self.renewal.abort();
        // A renewal in flight can change the Lease once more, so try twice.
        for _ in 0..2 {
            match self.end.find().await {
                Ok(Some(lease)) if self.end.client.delete_unchanged(&lease).await.is_err() => {}
                _ => return,
            }
        }
    }
}

impl LeaseHolder {
    /// Returns the Lease if this run still holds it.
    async fn find(&self) -> Result<Option<Value>, ApiError> {
        Ok(self.client.find(&path()?).await?.filter(|lease| holder_of(lease) == self.holder))
    }
}

/// Renews the Lease until it is lost. Failed renewals are ignored, because the run may be upgrading the API server.
async fn renew(own: LeaseHolder, is_lost: Arc<AtomicBool>) {
    loop {
        sleep(LEASE_RENEWAL_INTERVAL).await;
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
    // The API's MicroTime format requires six fractional digits.
    let now = Timestamp::now().strftime("%Y-%m-%dT%H:%M:%S.%6fZ").to_string();
    json!({
        "apiVersion": API_VERSION,
        "kind": "Lease",
        "metadata": { "name": NAME, "namespace": KUBE_SYSTEM, "resourceVersion": resource_version },
        "spec": {
            "holderIdentity": holder,
            "leaseDurationSeconds": LEASE_DURATION.as_secs(),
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
        assert_eq!(look(&lease, &mut seen), HolderState::Unclear);
        assert_eq!(look(&lease, &mut seen), HolderState::Unclear);
        let mut renewed = lease.clone();
        renewed["spec"]["renewTime"] = json!("2020-01-01T00:00:00.000000Z");
        assert_eq!(look(&renewed, &mut seen), HolderState::Renewed);
        if let (Some((_, since)), Some(long_ago)) = (&mut seen, Instant::now().checked_sub(LEASE_DURATION)) {
            *since = long_ago;
        }
        assert_eq!(look(&lease, &mut seen), HolderState::Silent);
    }
}
