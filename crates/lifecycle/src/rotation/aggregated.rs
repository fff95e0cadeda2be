//! The servers behind APIServices. They know the API server by the front-proxy CA, and some read that only once.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use kubeadm::observed::node_object::condition;
use serde_json::Value;

use super::dependents::name_of;
use super::record::patiently;

/// How long an API may be unavailable after the API server has restarted. The API server asks each of them every 30 s.
const RETURN_TIMEOUT: Duration = Duration::from_secs(70);

/// The Services that APIServices name.
#[derive(Default)]
pub(super) struct Backends(Vec<Value>);

impl Backends {
    pub async fn observe(client: &Client) -> Result<Self, ApiError> {
        let mut services = Vec::new();
        for api in list(client).await? {
            let [namespace, name] =
                ["namespace", "name"].map(|it| api["spec"]["service"][it].as_str().unwrap_or_default());
            services
                .extend(client.find(&ObjectPath::collection("v1", "Service", namespace)?.named(name)).await?);
        }
        Ok(Self(services))
    }

    /// Whether one of the Services selects this Pod.
    pub fn contain(&self, pod: &Value) -> bool {
        let near = self.0.iter().filter(|it| it["metadata"]["namespace"] == pod["metadata"]["namespace"]);
        near.filter_map(|it| it["spec"]["selector"].as_object())
            .any(|selector| selector.iter().all(|(name, value)| pod["metadata"]["labels"][name] == *value))
    }
}

/// The names of the APIs that respond, or that do not.
pub(super) async fn names(client: &Client, is_available: bool) -> Result<BTreeSet<String>, ApiError> {
    let is_meant =
        |api: &&Value| condition(api, "Available").is_some_and(|it| it["status"] == "True") == is_available;
    Ok(patiently(async || list(client).await).await?.iter().filter(is_meant).map(name_of).collect())
}

/// Those of these APIs that do not respond any more.
pub(super) async fn lost(
    client: &Client,
    available: &BTreeSet<String>,
) -> Result<BTreeSet<String>, ApiError> {
    let (deadline, mut poll) = (Deadline::after(RETURN_TIMEOUT), Poll::patient());
    let mut lost = available.clone();
    while !lost.is_empty() && poll.pause(deadline).await {
        lost = &lost & &names(client, false).await?;
    }
    Ok(lost)
}

async fn list(client: &Client) -> Result<Vec<Value>, ApiError> {
    let path = ObjectPath::collection("apiregistration.k8s.io/v1", "APIService", "")?;
    client.summarize(&path, None, |api| api["spec"]["service"].is_object().then_some(api)).await
}
