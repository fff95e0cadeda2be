//! Keeps the workloads of a practice restore from starting, until the administrator deletes two objects.
//!
//! The hold is a part of the cluster's data. So it also covers nodes that join or boot later, and ends when the data is replaced.
//!
//! - [`policy`] refuses to give a node to any Pod outside the exempt namespaces. It lets controllers create their Pods, because a
//!   controller that is refused waits up to 17 minutes for its next attempt, and the scheduler only ten seconds.
//! - [`pods`] takes the restored Pods off their nodes.
//! - [`webhooks`] suspends the admission webhooks, whose own Pods are held.

mod pods;
mod policy;
#[cfg(test)]
mod tests;
mod webhooks;

use std::time::Duration;

use cluster::kube::{ApiError, Client, Deadline, FieldManager, ObjectPath, Poll, Storage};
use serde_json::Value;

use crate::Context;
use crate::actions::error::ChangeError;
use crate::observed::workload_hold::{BINDINGS, NAME, WorkloadHold};

/// A client that waits for an API server which has just started, or has not noticed a change of its admission yet.
struct PatientClient<'a> {
    client: &'a Client,
    /// The timeout for each request, with its repetitions.
    timeout: Duration,
}

impl PatientClient<'_> {
    async fn ask<T>(&self, request: impl AsyncFnMut() -> Result<T, ApiError>) -> Result<T, ApiError> {
        Poll::shared().retry_while(Deadline::after(self.timeout), |e: &ApiError| !e.is_final(), request).await
    }

    async fn apply(&self, object: &Value) -> Result<(), ApiError> {
        let (path, manager) = (ObjectPath::of(object)?, FieldManager { name: NAME, takes_over: true });
        self.ask(async || self.client.apply_server_side(&path, object, manager, Storage::Stored).await)
            .await
            .map(drop)
    }
}

/// Puts the hold in force. No kubelet may reach the API server before this has succeeded. It can be repeated.
pub(crate) async fn place(
    context: Context<'_>,
    client: &Client,
    hold: &WorkloadHold,
    timeout: Duration,
) -> Result<(), ChangeError> {
    context.say(format!("Holding {}, and the controllers of clouds and storage.", hold.held_pods()));
    let api = PatientClient { client, timeout };
    let failure = "cannot suspend the admission webhooks of the practice cluster";
    webhooks::suspend(&api).await.map_err(ChangeError::api(failure))?;
    policy::enforce(&api, hold).await?;
    pods::unbind(context, &api, hold).await?;
    // In some clusters the webhooks apply again from here on, and would have refused the recreated Pods.
    webhooks::tie_to_binding(&api).await.map_err(ChangeError::api(failure))
}

/// Ends the hold that data brings along if it was saved from a practice cluster. Does what the administrator's command does.
pub async fn release(context: Context<'_>, client: &Client, timeout: Duration) -> Result<(), ChangeError> {
    let api = PatientClient { client, timeout };
    let deletion = async {
        let mut was_held = false;
        for (api_version, kind) in BINDINGS {
            let path = ObjectPath::collection(api_version, kind, "")?.named(NAME);
            if api.ask(async || client.find(&path).await).await?.is_some() {
                was_held |= api.ask(async || client.delete(&path).await).await?;
            }
        }
        Ok::<_, ApiError>(was_held)
    };
    if deletion.await.map_err(ChangeError::api("cannot make sure that the restored workloads may start"))? {
        context.say("The data comes from a practice cluster whose workloads were held. They start now.");
    }
    Ok(())
}
