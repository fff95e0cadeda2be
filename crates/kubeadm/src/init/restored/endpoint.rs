//! Points the workloads of a restored cluster to another endpoint than the backup's.

use cluster::artifacts::addons::kube_proxy::KUBE_PROXY;
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, ObjectPath};
use serde_json::Value;

use crate::network;

const KUBECONFIG_KEY: &str = "kubeconfig.conf";
const KUBE_PROXY_PODS: &str = "labelSelector=k8s-app=kube-proxy";

/// Gives the URL to kube-proxy, and to a Pod network that works without kube-proxy. It can be repeated.
pub(super) async fn publish(client: &Client, url: &str) -> Result<(), ApiError> {
    let path = ObjectPath::collection("v1", "ConfigMap", KUBE_SYSTEM)?.named(KUBE_PROXY);
    let mut map = client.find(&path).await?.unwrap_or_default();
    if let Some(Ok(mut kubeconfig)) = map["data"][KUBECONFIG_KEY].as_str().map(Kubeconfig::parse) {
        kubeconfig.clusters.values_mut().for_each(|cluster| cluster.set_server(url));
        map["data"][KUBECONFIG_KEY] = kubeconfig.render().into();
        client.replace(&map).await?;
        // No Pod works with the former endpoint, and a rolling update would wait for those of lost nodes.
        let pods = ObjectPath::collection("v1", "Pod", KUBE_SYSTEM)?;
        let name = |pod: Value| pod["metadata"]["name"].as_str().map(String::from);
        for pod in client.summarize(&pods, Some(KUBE_PROXY_PODS), name).await? {
            client.delete_at_once(&pods.clone().named(&pod)).await?;
        }
    }
    network::follow_endpoint(client, url.trim_start_matches("https://")).await
}
