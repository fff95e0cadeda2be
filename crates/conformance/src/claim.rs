//! One run at a time tests a cluster, and a killed one is cleaned up after.
//!
//! A Lease says that tests run, since when, and what nodes were like before. Whoever holds it renews it. Others watch whether it
//! changes, by their own clocks.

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
const RENEWAL: Duration = Duration::from_secs(5);
/// Who has not said anything for so long is gone.
const DURATION: Duration = Duration::from_secs(20);

/// The right to test a cluster.
pub struct Claim {
    client: Client,
    begun: Timestamp,
    before: Before,
    renewal: JoinHandle<()>,
}

impl Claim {
    /// Takes it. What an earlier run has left is removed first, and returned.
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
                "leaseDurationSeconds": DURATION.as_secs(),
                "renewTime": now(),
            },
        });
        let lease = client.create(&lease).await?;
        let renewal = tokio::spawn(renew(client.clone()));
        Ok((Self { client: client.clone(), begun: created(&lease), before, renewal }, removed))
    }

    /// Removes what the tests have left, and gives the cluster free.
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

/// Removes what a killed run has left, and returns what it was. One that goes on is an error.
pub async fn clean_up(context: Context<'_>, client: &Client) -> Result<Vec<String>, ConformanceError> {
    let path = path().map_err(ApiError::from)?;
    let Some(lease) = client.find(&path).await? else { return Ok(Vec::new()) };
    let holder = lease.pointer("/spec/holderIdentity").and_then(Value::as_str).unwrap_or_default();
    context.say(format!("{holder} has tested this cluster; finding out whether that goes on"));
    let begin = Instant::now();
    while begin.elapsed() < DURATION {
        sleep(RENEWAL).await;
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
    // That of this program itself, in which it tries nodes.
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
        sleep(RENEWAL).await;
        // Whoever watches bears a failure now and then.
        let _ = client.patch_strategic(&path, &json!({ "spec": { "renewTime": now() } })).await;
    }
}

fn path() -> Result<ObjectPath, PathError> {
    Ok(ObjectPath::collection(API_VERSION, "Lease", KUBE_SYSTEM)?.named(NAME))
}

/// When the server has stored an object, by its own clock.
fn created(object: &Value) -> Timestamp {
    let created = object.pointer("/metadata/creationTimestamp").and_then(Value::as_str);
    // Without it nothing counts as made by tests.
    created.and_then(|created| created.parse().ok()).unwrap_or(Timestamp::MAX)
}

/// As the API server wants it, with exactly six digits behind the point.
fn now() -> String {
    Timestamp::now().strftime("%Y-%m-%dT%H:%M:%S.%6fZ").to_string()
}
