//! Requests evictions, and remembers which Pods were evicted.

use std::collections::BTreeSet;

use cluster::kube::{ApiError, Client, ObjectPath};
use serde_json::{Value, json};

use crate::actions::error::ChangeError;
use crate::observed::node_object::controller;

/// The Pods that a drain has begun to evict, and their controllers, by UID.
#[derive(Default)]
pub(super) struct Targets {
    pods: BTreeSet<String>,
    controllers: BTreeSet<String>,
}

impl Targets {
    /// Splits Pods into those to evict, and those that have replaced an evicted one. These tolerate the cordon, and would come back
    /// after every eviction.
    pub(super) fn choose<'p>(
        &mut self,
        pods: impl Iterator<Item = &'p Value>,
    ) -> (Vec<&'p Value>, Vec<&'p Value>) {
        let of_pod = |pod: &Value| pod["metadata"]["uid"].to_string();
        let of_controller = |pod: &Value| controller(pod).map(|owner| owner["uid"].to_string());
        let (going, returned): (Vec<_>, Vec<_>) = pods.partition(|pod| {
            self.pods.contains(&of_pod(pod))
                || of_controller(pod).is_none_or(|uid| !self.controllers.contains(&uid))
        });
        self.pods.extend(going.iter().map(|pod| of_pod(pod)));
        self.controllers.extend(going.iter().filter_map(|pod| of_controller(pod)));
        (going, returned)
    }
}

/// Requests the eviction of a Pod. Returns the API server's reason if it is blocked for now.
pub(super) async fn evict(client: &Client, pod: &Value) -> Result<Option<String>, ChangeError> {
    request_eviction(client, pod, json!({})).await
}

/// Requests the eviction as a server-side dry run: the Pod stays. Returns the reason if it is blocked for now.
pub async fn check_eviction(client: &Client, pod: &Value) -> Result<Option<String>, ChangeError> {
    request_eviction(client, pod, json!({ "dryRun": ["All"] })).await
}

async fn request_eviction(
    client: &Client,
    pod: &Value,
    mut options: Value,
) -> Result<Option<String>, ChangeError> {
    let text = |pointer: &str| pod.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
    let (namespace, name) = (text("/metadata/namespace"), text("/metadata/name"));
    // Do not evict a new Pod that has the same name.
    options["preconditions"] = json!({ "uid": text("/metadata/uid") });
    let eviction = json!({
        "apiVersion": "policy/v1",
        "kind": "Eviction",
        "metadata": { "namespace": namespace, "name": name },
        "deleteOptions": options,
    });
    let path = ObjectPath::collection("v1", "Pod", namespace).map_err(ApiError::from);
    let asked = match path {
        Ok(path) => client.create_part(&path.named(name), "eviction", &eviction).await,
        Err(e) => Err(e),
    };
    match asked {
        Ok(_) => Ok(None),
        Err(e) if e.is_not_found() || e.is_conflict() => Ok(None),
        // The API server forbids evictions in a terminating namespace until its Pods are marked for deletion.
        Err(e) if e.is_namespace_terminating() || e.is_disruption_budget() => {
            let budget = e.disruption_budget().unwrap_or_default();
            Ok(Some(format!("{} {budget}", e.cause()).trim_end().to_owned()))
        }
        Err(e) if is_transient(&e) => Ok(Some(e.cause())),
        Err(e) => Err(ChangeError::api(format!("Pod {namespace}/{name} cannot be evicted"))(e)),
    }
}

/// Whether a later attempt may succeed without anybody's help.
pub(super) fn is_transient(error: &ApiError) -> bool {
    !error.is_final() && !error.is_forbidden() && !error.is_unauthorized()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pod_that_replaces_an_evicted_one_is_not_evicted_again() {
        let pod = |uid: &str, owner: &str| json!({ "metadata": { "uid": uid, "ownerReferences": [{ "uid": owner, "controller": true }] } });
        let [first, sibling, replacement, late] =
            [pod("1", "a"), pod("2", "a"), pod("3", "a"), pod("4", "b")];
        let mut targets = Targets::default();
        assert_eq!(targets.choose([&first, &sibling].into_iter()), (vec![&first, &sibling], vec![]));
        assert_eq!(
            targets.choose([&sibling, &replacement, &late].into_iter()),
            (vec![&sibling, &late], vec![&replacement])
        );
    }
}
