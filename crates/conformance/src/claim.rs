//! Lets only one run at a time test a cluster, and cleans up after a killed run.
//!
//! A Lease records that tests are running, since when, and the earlier state of the nodes. The holder renews the Lease.
//! Other runs watch whether it changes, and measure the time with their own clocks.

use std::time::{Duration, Instant};

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, ObjectPath, PathError};
use jiff::Timestamp;
use kubeadm::Context;
use serde_json::{Value, json};
use tokio::task::JoinHandle;
use tokio::time::sleep;

use crate::nodes::{self, Before};
use crate::{ConformanceError, NAME, leftovers};

const API_VERSION: &str = "coordination.k8s.io/v1";
const NODES: &str = "kubewright.dev/nodes";
const RENEWAL_INTERVAL: Duration = Duration::from_secs(5);
/// A holder that has not renewed the Lease for this long counts as dead.
const LEASE_DURATION: Duration = Duration::from_secs(20);

/// The right to test a cluster.
pub struct Claim {
    client: Client,
    begun: Timestamp,
    before: Before,
    renewal: JoinHandle<()>,
}

impl Claim {
    /// Takes the Lease. First removes what an earlier run has left, and returns the names of those objects.
    pub async fn take(
        context: Context<'_>,
        client: &Client,
        holder: &str,
    ) -> Result<(Self, Vec<String>), ConformanceError> {
        let removed = clean_up(context, client).await?;
        let nodes = ObjectPath::collection("v1", "Node", "").map_err(ApiError::from)?;
        let before = Before::of(&client.list(&nodes, None).await?);
        let lease = json!({
            "apiVersion": API_VERSION,
            "kind": "Lease",
            "metadata": {
                "name": NAME,
                "namespace": KUBE_SYSTEM,
                "annotations": { NODES: before.to_annotation() },
            },
            "spec": {
                "holderIdentity": holder,
                "leaseDurationSeconds": LEASE_DURATION.as_secs(),
                "renewTime": now(),
            },
        });
        let lease = client.create(&lease).await?;
        let renewal = tokio::spawn(renew(client.clone()));
        Ok((Self { client: client.clone(), begun: created(&lease), before, renewal }, removed))
    }

    /// Removes what the tests have left, and deletes the Lease.
    pub async fn release(self, context: Context<'_>) -> Result<Vec<String>, ApiError> {
        let removed = remove(context, &self.client, (self.begun, None), &self.before).await?;
        self.renewal.abort();
        self.client.delete(&path()?).await?;
        Ok(removed)
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.renewal.abort();
    }
}

/// Removes what a killed run has left, and returns the names of those objects. Fails if that run is still active.
pub async fn clean_up(context: Context<'_>, client: &Client) -> Result<Vec<String>, ConformanceError> {
    let path = path().map_err(ApiError::from)?;
    let Some(lease) = client.find(&path).await? else { return Ok(Vec::new()) };
    let holder = lease.pointer("/spec/holderIdentity").and_then(Value::as_str).unwrap_or_default();
    context.say(format!("{holder} has tested this cluster; finding out whether that goes on"));
    let begin = Instant::now();
    while begin.elapsed() < LEASE_DURATION {
        sleep(RENEWAL_INTERVAL).await;
        match client.find(&path).await? {
            None => return Ok(Vec::new()),
            Some(seen) if seen["spec"] != lease["spec"] => {
                return Err(ConformanceError::Busy { holder: holder.to_owned() });
            }
            Some(_) => {}
        }
    }
    context.say("removing what that run has left");
    let before = lease.pointer("/metadata/annotations").and_then(|annotations| annotations[NODES].as_str());
    let before = Before::from_annotation(before.unwrap_or_default());
    let begun = created(&lease);
    let renewed = lease.pointer("/spec/renewTime").and_then(Value::as_str);
    let ended = renewed.and_then(|time| time.parse().ok()).unwrap_or(begun);
    let removed = remove(context, client, (begun, Some(ended)), &before).await?;
    client.delete(&path).await?;
    Ok(removed)
}

async fn remove(
    context: Context<'_>,
    client: &Client,
    (begun, ended): (Timestamp, Option<Timestamp>),
    before: &Before,
) -> Result<Vec<String>, ApiError> {
    let mut removed = nodes::restore(client, before).await?;
    // This is the namespace of Kubewright's own readiness Pods.
    let own = ObjectPath::collection("v1", "Namespace", "")?.named(NAME);
    if client.delete(&own).await? {
        removed.push(own.display());
    }
    removed.extend(leftovers::remove(context, client, begun, ended).await?);
    Ok(removed)
}

async fn renew(client: Client) {
    let Ok(path) = path() else { return };
    loop {
        sleep(RENEWAL_INTERVAL).await;
        // Other runs tolerate an occasional missed renewal.
        let _ = client.patch_strategic(&path, &json!({ "spec": { "renewTime": now() } })).await;
    }
}

fn path() -> Result<ObjectPath, PathError> {
    Ok(ObjectPath::collection(API_VERSION, "Lease", KUBE_SYSTEM)?.named(NAME))
}

/// The creation time of an object, by the API server's clock.
fn created(object: &Value) -> Timestamp {
    let created = object.pointer("/metadata/creationTimestamp").and_then(Value::as_str);
    // Without a creation time, no object counts as created by the tests.
    created.and_then(|created| created.parse().ok()).unwrap_or(Timestamp::MAX)
}

/// The current time as a Kubernetes `MicroTime`, which requires exactly six decimal places.
fn now() -> String {
    Timestamp::now().strftime("%Y-%m-%dT%H:%M:%S.%6fZ").to_string()
}
