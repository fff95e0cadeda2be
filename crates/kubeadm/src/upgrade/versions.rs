//! Which versions run in a cluster, and where.
//!
//! Corresponds to `VersionGetter` in upstream's `phases/upgrade`.

use std::collections::BTreeMap;

use cluster::api::image_reference;
use cluster::api::version::KubernetesVersion;
use cluster::artifacts::addons::coredns::LABEL_SELECTOR;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, ObjectPath};
use serde_json::Value;

use crate::observed::node_object::{is_control_plane, is_ready};

/// Nodes by the version that they run.
pub type NodesByVersion = BTreeMap<String, Vec<String>>;

/// The versions of everything that an upgrade changes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Versions {
    /// The version that the API server reports, such as `v1.37.0`.
    pub server: String,
    pub api_servers: NodesByVersion,
    pub controller_managers: NodesByVersion,
    pub schedulers: NodesByVersion,
    /// The stacked etcd members; empty if etcd is external.
    pub etcd: NodesByVersion,
    pub kubelets: NodesByVersion,
    /// The workers that are not Ready. It is here because reading thousands of Nodes a second time takes seconds.
    pub absent_workers: Vec<String>,
    /// The CoreDNS version; empty if CoreDNS is not installed.
    pub coredns: String,
    /// The Linux nodes, by what their hosts run.
    pub systems: BTreeMap<System, Vec<String>>,
}

/// What a kubelet reports of its host.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct System {
    pub kernel: String,
    /// Such as `containerd://2.1.4`.
    pub runtime: String,
}

impl Versions {
    /// Reads the versions from the API server.
    pub async fn observe(client: &Client) -> Result<Self, ApiError> {
        let server = client.get_raw("/version").await?;
        let pods = pods(client).await?;
        let mut nodes = Self::default();
        client.scan(&ObjectPath::collection("v1", "Node", "")?, None, |node| nodes.add_node(&node)).await?;
        let deployments = ObjectPath::collection("apps/v1", "Deployment", KUBE_SYSTEM)?;
        let deployments = client.list(&deployments, Some(&format!("labelSelector={LABEL_SELECTOR}"))).await?;
        let coredns = deployments.first().and_then(|found| found.pointer("/spec/template/spec"));
        Ok(Self {
            server: text(&server, "/gitVersion"),
            api_servers: of_component(&pods, "kube-apiserver"),
            controller_managers: of_component(&pods, "kube-controller-manager"),
            schedulers: of_component(&pods, "kube-scheduler"),
            etcd: of_component(&pods, "etcd"),
            coredns: coredns.map(image_version).unwrap_or_default(),
            ..nodes
        })
    }

    pub(super) fn add_node(&mut self, node: &Value) {
        let name = text(node, "/metadata/name");
        if !is_control_plane(node) && !is_ready(node) {
            self.absent_workers.push(name.clone());
        }
        let [system, kernel, runtime] = ["operatingSystem", "kernelVersion", "containerRuntimeVersion"]
            .map(|field| text(node, &format!("/status/nodeInfo/{field}")));
        if system == "linux" {
            self.systems.entry(System { kernel, runtime }).or_default().push(name.clone());
        }
        self.kubelets.entry(text(node, "/status/nodeInfo/kubeletVersion")).or_default().push(name);
    }

    /// The version of the newest API server.
    pub fn newest_api_server(&self) -> Option<KubernetesVersion> {
        let versions =
            self.api_servers.keys().filter_map(|version| version.parse::<KubernetesVersion>().ok());
        versions.max_by(KubernetesVersion::precedence)
    }
}

async fn pods(client: &Client) -> Result<Vec<Value>, ApiError> {
    let pods = ObjectPath::collection("v1", "Pod", KUBE_SYSTEM)?;
    client.list(&pods, Some("labelSelector=tier=control-plane")).await
}

fn of_component(pods: &[Value], component: &str) -> NodesByVersion {
    let own = pods.iter().filter(|pod| text(pod, "/metadata/labels/component") == component);
    by_version(own.map(|pod| {
        let version = pod.get("spec").map(image_version).unwrap_or_default();
        (version, text(pod, "/spec/nodeName"))
    }))
}

fn by_version(found: impl Iterator<Item = (String, String)>) -> NodesByVersion {
    let mut nodes = NodesByVersion::new();
    for (version, node) in found {
        nodes.entry(version).or_default().push(node);
    }
    nodes
}

/// The version in the first container's image tag. Tags cannot contain `+`, so they have `_` in its place.
pub(super) fn image_version(pod_spec: &Value) -> String {
    image_reference::tag(&text(pod_spec, "/containers/0/image")).replacen('_', "+", 1)
}

fn text(value: &Value, pointer: &str) -> String {
    value.pointer(pointer).and_then(Value::as_str).unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn versions_are_the_tags_of_images() {
        let check = |image: &str, expected: &str| {
            assert_eq!(image_version(&json!({ "containers": [{ "image": image }] })), expected, "{image}");
        };
        check("registry.k8s.io/kube-apiserver:v1.37.0", "v1.37.0");
        check("localhost:5000/kube-apiserver:v1.37.1-rc.1_build@sha256:ab", "v1.37.1-rc.1+build");
        check("localhost:5000/kube-apiserver", "");
    }
}
