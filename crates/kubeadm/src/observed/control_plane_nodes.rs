//! Lists control-plane nodes by their API server Pods or by their label. Both include nodes that are temporarily down.
//!
//! A mirror Pod is missing while its kubelet replaces it, and for good if it is deleted while that kubelet is away. A check that must
//! see every API server therefore needs both lists.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster::api::endpoint::parse_host_port;
use cluster::api::internal::ApiEndpoint;
use cluster::artifacts::node::CONTROL_PLANE_LABEL;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::artifacts::static_pod::API_SERVER_ENDPOINT;
use cluster::kube::{ApiError, Client, ObjectPath};
use host::ShellWord;
use serde_json::Value;
use tokio::time::timeout;

use super::node_object::internal_addresses;

const PODS: &str = "labelSelector=component=kube-apiserver,tier=control-plane";
/// How long another node's API server may take to report its version.
const VERSION_TIMEOUT: Duration = Duration::from_secs(2);

/// A node, and the address of its API server.
#[derive(Clone, Debug, PartialEq)]
pub struct ControlPlaneNode {
    pub name: String,
    pub server: ApiEndpoint,
}

/// The nodes that have the Pod of an API server, with the address of that server.
pub async fn list(client: &Client) -> Result<Vec<ControlPlaneNode>, ApiError> {
    Ok(pods(client).await?.iter().filter_map(parse).collect())
}

/// The Pods of all API servers.
pub async fn pods(client: &Client) -> Result<Vec<Value>, ApiError> {
    client.list(&ObjectPath::collection("v1", "Pod", KUBE_SYSTEM)?, Some(PODS)).await
}

/// The internal addresses of each Node that has the control-plane label.
pub async fn labelled(client: &Client) -> Result<BTreeMap<String, Vec<String>>, ApiError> {
    let summary =
        |node: Value| Some((node["metadata"]["name"].as_str()?.to_owned(), internal_addresses(&node)));
    let (nodes, selector) =
        (ObjectPath::collection("v1", "Node", "")?, format!("labelSelector={CONTROL_PLANE_LABEL}"));
    Ok(client.summarize(&nodes, Some(&selector), summary).await?.into_iter().collect())
}

/// What to do about a labelled Node on which no API server is known. A former control-plane node keeps the label if it joins as a worker.
pub fn advice_without_server(node: &str) -> String {
    let word = ShellWord::new(node);
    format!(
        "start the kubelet of {node}. If that node is a worker: kubectl label node {word} {CONTROL_PLANE_LABEL}-\n\
         If it is gone for good: kubewright node remove {word}"
    )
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
