//! Ways to the API servers that others have set up: a load balancer on each node, and addresses in workloads.

use cluster::api::endpoint::loopback_port;
use cluster::kube::{ApiError, Client, ObjectPath};
use host::Observe;
use serde_json::Value;

use super::proxy;

/// The variable in which Pods find the API server. A Pod network without kube-proxy must set it.
const VARIABLE: &str = "KUBERNETES_SERVICE_HOST";

/// Whether a server is on this node's loopback, and is not Kubewright's proxy.
pub(super) fn is_local_balancer(host: &dyn Observe, server: &str) -> bool {
    let own = proxy::address(host).and_then(|address| address.rsplit_once(':')?.1.parse().ok());
    loopback_port(server).is_some_and(|port| port != own.unwrap_or(proxy::PORT))
}

/// The objects that give Pods this host as their API server.
pub(super) async fn naming(client: &Client, host: &str) -> Result<Vec<String>, ApiError> {
    let mut found = Vec::new();
    for (version, kind) in [("apps/v1", "DaemonSet"), ("apps/v1", "Deployment"), ("v1", "ConfigMap")] {
        let title = |object: Value| {
            let [namespace, name] =
                ["namespace", "name"].map(|it| object["metadata"][it].as_str().unwrap_or_default());
            names(&object, host).then(|| format!("{kind} {namespace}/{name}"))
        };
        found.extend(client.summarize(&ObjectPath::collection(version, kind, "")?, None, title).await?);
    }
    Ok(found)
}

fn names(object: &Value, host: &str) -> bool {
    let containers = object["spec"]["template"]["spec"]["containers"].as_array().into_iter().flatten();
    let mut variables = containers.filter_map(|it| it["env"].as_array()).flatten();
    object["data"][VARIABLE] == host || variables.any(|it| it["name"] == VARIABLE && it["value"] == host)
}
