//! Lets controller manager and scheduler win their leader elections at the first attempt.
//!
//! A new API server responds for a little over a second before it creates the default roles. A component that requests its Lease
//! in that time is denied, and retries after two to four seconds. kube-controller-manager then creates about forty service
//! accounts at 20 calls per second, and only then signs the first certificate. Nodes that join right after `init` would wait for
//! ten seconds.
//!
//! DIFFERS: kubeadm accepts that delay. Here a temporary role lets both components acquire their Leases at once, and the service
//! accounts are created while they start. If any of this fails, the components do the work themselves.

use std::time::Duration;

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::artifacts::rbac;
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use host::Observe;
use serde_json::{Value, json};

use crate::actions::cluster::api::ApiAccess;
use crate::actions::error::ChangeError;

/// Waits until the API server responds, and creates the temporary role.
pub(crate) async fn give(api: &ApiAccess, host: &dyn Observe, limit: Duration) -> Result<(), ChangeError> {
    let client = api.super_administrator(host).await?;
    let deadline = Deadline::after(limit);
    let mut poll = Poll::local();
    while let Err(e) = client.health("/version").await {
        if !poll.pause(deadline).await {
            return Err(ChangeError::api("the API server does not respond")(e));
        }
    }
    for object in rbac::first_leases() {
        create(&client, &object).await?;
    }
    Ok(())
}

/// Deletes the temporary role.
pub(crate) async fn roll_back(api: &ApiAccess, host: &dyn Observe) -> Result<(), ChangeError> {
    let client = api.super_administrator(host).await?;
    for object in rbac::first_leases().iter().rev() {
        let path =
            ObjectPath::of(object).map_err(ApiError::from).map_err(ChangeError::api("unknown object"))?;
        client
            .delete(&path)
            .await
            .map_err(ChangeError::api("error deleting the temporary role for the first leases"))?;
    }
    Ok(())
}

/// Creates service accounts as kube-controller-manager would, once their namespace exists.
pub(crate) async fn make_accounts(
    api: &ApiAccess,
    host: &dyn Observe,
    names: &[&str],
    limit: Duration,
) -> Result<(), ChangeError> {
    const FAILURE: &str = "error creating service accounts";
    let client = api.super_administrator(host).await?;
    // Fail at once if the API server does not respond: an earlier step has already waited for it.
    client.health("/version").await.map_err(ChangeError::api(FAILURE))?;
    let path = ObjectPath::collection("v1", "Namespace", "").map_err(ApiError::from);
    let path = path.map_err(ChangeError::api(FAILURE))?.named(KUBE_SYSTEM);
    let deadline = Deadline::after(limit);
    let mut poll = Poll::local();
    while let Err(e) = client.get(&path).await {
        if !poll.pause(deadline).await {
            return Err(ChangeError::api(FAILURE)(e));
        }
    }
    for name in names {
        let account = json!({
            "apiVersion": "v1",
            "kind": "ServiceAccount",
            "metadata": {"name": name, "namespace": KUBE_SYSTEM},
        });
        create(&client, &account).await?;
    }
    Ok(())
}

async fn create(client: &Client, object: &Value) -> Result<(), ChangeError> {
    match client.create(object).await {
        Err(e) if !e.is_already_exists() => Err(ChangeError::api("error preparing the controllers")(e)),
        _ => Ok(()),
    }
}
