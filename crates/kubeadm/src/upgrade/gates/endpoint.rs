//! Checks the servers behind the control-plane endpoint, which all nodes use.

use cluster::api::endpoint::control_plane_url;
use cluster::artifacts::layout;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, Connection, ObjectPath};
use serde_json::Value;

use super::{GateResult, Scene, UpgradeCheck, error, warning};

/// How many connections to try, because a load balancer sends each to another server.
const CONNECTIONS: usize = 6;

pub(super) async fn check(scene: &Scene<'_>) -> GateResult {
    let cluster = &scene.config.cluster;
    if cluster.control_plane_endpoint.is_empty() {
        return Ok(Vec::new());
    }
    let Ok((url, _)) = control_plane_url(&cluster.control_plane_endpoint, &scene.config.local_api_endpoint)
    else {
        return Ok(Vec::new());
    };
    let expected = identity(scene.client).await?;
    let kubeconfig = scene.context.host.read_text(layout::ADMIN_KUBECONFIG.as_ref());
    let Ok(Some(kubeconfig)) = kubeconfig else { return Ok(Vec::new()) };
    let (mut failures, mut others) = (Vec::new(), 0);
    for _ in 0..CONNECTIONS {
        let connection = Connection { server: Some(&url), ..Connection::default() };
        let found = match Client::from_kubeconfig(&kubeconfig, &connection).await {
            Ok(client) => identity(&client).await.map_err(|e| host::Diagnostic::of(&e).one_line()),
            Err(e) => Err(host::Diagnostic::of(&e).one_line()),
        };
        match found {
            Ok(found) if found == expected => {}
            Ok(_) => others += 1,
            Err(reason) => failures.push(reason),
        }
    }
    failures.dedup();
    let mut findings = Vec::new();
    if others > 0 {
        let message = format!(
            "{others} of {CONNECTIONS} connections to the control-plane endpoint {url} reached another cluster"
        );
        findings.push(error(
            UpgradeCheck::Endpoint,
            message,
            "correct the DNS record, or remove the other cluster's servers from the load balancer",
        ));
    }
    if !failures.is_empty() {
        let message =
            format!("some connections to the control-plane endpoint {url} fail: {}", failures.join("; "));
        // Only a warning: some load balancers never route a server's connection back to the same server.
        findings.push(warning(
            UpgradeCheck::Endpoint,
            message,
            "remove servers that do not respond from the load balancer",
        ));
    }
    Ok(findings)
}

/// The UID of the `kube-system` namespace, which identifies a cluster.
async fn identity(client: &Client) -> Result<String, ApiError> {
    let namespace = client.get(&ObjectPath::collection("v1", "Namespace", "")?.named(KUBE_SYSTEM)).await?;
    Ok(namespace.pointer("/metadata/uid").and_then(Value::as_str).unwrap_or_default().to_owned())
}
