//! Lists control-plane nodes by their API server Pods, which includes nodes that are temporarily down.

use std::time::Duration;

use cluster::api::endpoint::parse_host_port;
use cluster::api::internal::ApiEndpoint;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::artifacts::static_pod::API_SERVER_ENDPOINT;
use cluster::kube::{ApiError, Client, ObjectPath};
use serde_json::Value;
use tokio::time::timeout;

const PODS: &str = "labelSelector=component=kube-apiserver,tier=control-plane";
/// How long another node's API server may take to report its version.
const VERSION_TIMEOUT: Duration = Duration::from_secs(2);

/// A node, and the address of its API server.
#[derive(Clone, Debug, PartialEq)]
pub struct ControlPlaneNode {
    pub name: String,
    pub server: ApiEndpoint,
}

/// The control-plane nodes of a cluster, with the address of the API server on each.
pub async fn list(client: &Client) -> Result<Vec<ControlPlaneNode>, ApiError> {
    Ok(pods(client).await?.iter().filter_map(parse).collect())
}

/// The Pods of all API servers.
pub async fn pods(client: &Client) -> Result<Vec<Value>, ApiError> {
    client.list(&ObjectPath::collection("v1", "Pod", KUBE_SYSTEM)?, Some(PODS)).await
}

/// The version that the API server of a client reports. `None` if it does not answer.
pub async fn reported_version(server: &Client) -> Option<String> {
    let answer = timeout(VERSION_TIMEOUT, server.get_raw("/version")).await.ok()?.ok()?;
    Some(answer["gitVersion"].as_str()?.to_owned())
}

fn parse(pod: &Value) -> Option<ControlPlaneNode> {
    let name = pod.pointer("/spec/nodeName")?.as_str()?.to_owned();
    Some(ControlPlaneNode { name, server: server(pod)? })
}

/// The API server's address, from the annotation on its Pod or manifest.
pub fn server(pod: &Value) -> Option<ApiEndpoint> {
    let annotation = pod.pointer("/metadata/annotations")?.get(API_SERVER_ENDPOINT)?.as_str()?;
    let (advertise_address, port) = parse_host_port(annotation).ok()?;
    Some(ApiEndpoint { advertise_address, bind_port: port.parse().ok()? })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_api_server_says_where_it_is() {
        let pod = |endpoint: &str| {
            parse(&json!({
                "metadata": { "annotations": { API_SERVER_ENDPOINT: endpoint } },
                "spec": { "nodeName": "cp1" },
            }))
        };
        let server = ApiEndpoint { advertise_address: "fd00::1".into(), bind_port: 443 };
        assert_eq!(pod("[fd00::1]:443"), Some(ControlPlaneNode { name: "cp1".into(), server }));
        assert_eq!(pod("10.0.0.1"), None);
        assert_eq!(parse(&json!({})), None);
    }
}
