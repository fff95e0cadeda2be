//! Lets only one run at a time test a cluster, and cleans up after a killed run.
//!
//! A Lease records that tests are running, since when, and the earlier state of the nodes.

use cluster::kube::lease::{Held, Lease, Tenure};
use cluster::kube::{ApiError, Client, ObjectPath};
use jiff::Timestamp;
use kubeadm::Context;
use serde_json::{Value, json};

use crate::nodes::{self, Before};
use crate::{ConformanceError, NAME, leftovers};

const NODES: &str = "kubewright.dev/nodes";
const LEASE: Lease = Lease::new(NAME, 20, 5);

/// The right to test a cluster.
pub struct Claim {
    client: Client,
    begun: Timestamp,
    before: Before,
    held: Held,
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
        let held = LEASE.take((client, &[]), holder, None, json!({ NODES: before.to_annotation() })).await?;
        Ok((Self { client: client.clone(), begun: created(&held.object), before, held }, removed))
    }

    /// Removes what the tests have left, and deletes the Lease.
    pub async fn release(self, context: Context<'_>) -> Result<Vec<String>, ApiError> {
        let removed = remove(context, &self.client, (self.begun, None), &self.before).await?;
        self.held.release().await;
        Ok(removed)
    }
}

/// Removes what a killed run has left, and returns the names of those objects. Fails if that run is still active.
pub async fn clean_up(context: Context<'_>, client: &Client) -> Result<Vec<String>, ConformanceError> {
    let waits = |holder: &str| {
        context.say(format!("{holder} has tested this cluster; checking whether the tests still run"))
    };
    let lease = match LEASE.tenure(client, waits).await? {
        Tenure::Free => return Ok(Vec::new()),
        Tenure::Renewed(holder) | Tenure::Unclear(holder) => return Err(ConformanceError::Busy { holder }),
        Tenure::Abandoned(lease) => lease,
    };
    context.say("removing what that run has left");
    let before = lease.pointer("/metadata/annotations").and_then(|annotations| annotations[NODES].as_str());
    let before = Before::from_annotation(before.unwrap_or_default());
    let begun = created(&lease);
    let renewed = lease.pointer("/spec/renewTime").and_then(Value::as_str);
    let ended = renewed.and_then(|time| time.parse().ok()).unwrap_or(begun);
    let removed = remove(context, client, (begun, Some(ended)), &before).await?;
    client.delete_unchanged(&lease).await?;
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

/// The creation time of an object, by the API server's clock.
fn created(object: &Value) -> Timestamp {
    let created = object.pointer("/metadata/creationTimestamp").and_then(Value::as_str);
    // Without a creation time, no object counts as created by the tests.
    created.and_then(|created| created.parse().ok()).unwrap_or(Timestamp::MAX)
}
