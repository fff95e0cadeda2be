//! The control-plane node that is being pivoted or unpivoted.

use std::path::Path;
use std::time::Duration;

use cluster::artifacts::layout::MANIFESTS_DIR;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::artifacts::static_pod::{API_SERVER_ENDPOINT, Component};
use cluster::kube::{ApiError, Client, Connection, ObjectPath};
use host::HostError;
use kubeadm::Context;
use kubeadm::actions::cluster::api::ApiAccess;
use kubeadm::actions::components::static_pod_host::StaticPodHost;
use kubeadm::observed::api_servers::server;
use kubeadm::observed::kubelet_settings::KubeletSettings;
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::{self_hosted, this_node};
use serde_json::{Map, Value, json};

use super::{ORDER, SelfHostingError, twin};

/// A control-plane node, with access to its static Pods and its cluster.
pub(super) struct Site<'a> {
    pub context: Context<'a>,
    pub client: Client,
    pub api: ApiAccess,
    pub pods: StaticPodHost,
    pub node: String,
    /// The address of this node's API server, such as `10.0.0.1:6443`.
    endpoint: String,
}

impl<'a> Site<'a> {
    /// Opens a node that has saved manifests.
    pub async fn open(
        context: Context<'a>,
        kubeconfig: &Path,
        limit: Duration,
    ) -> Result<Self, SelfHostingError> {
        let host = context.host;
        let client = Client::open(host, kubeconfig, &Connection::default()).await?;
        let component = Component::KubeApiServer;
        let path = self_hosted::kept(context, component);
        let kept = host.read(&path)?.ok_or(SelfHostingError::NotSelfHosted)?;
        let pod = yaml::parse(&host::text::lossy(&kept)).map(|document| document.root.to_json());
        let unusable = || SelfHostingError::Manifest { path: path.clone() };
        let pod = pod.map_err(|_| unusable())?;
        let address = server(&pod).ok_or_else(unusable)?.advertise_address;
        let endpoint = pod["metadata"]["annotations"][API_SERVER_ENDPOINT].as_str().unwrap_or_default();
        Ok(Self {
            client,
            api: ApiAccess::new(kubeconfig.into(), None, limit),
            pods: StaticPodHost {
                manifests: MANIFESTS_DIR.into(),
                api_server_address: address,
                cri_socket: KubeletSettings::observe(host).cri_socket(host),
                limit,
            },
            node: this_node::name(context).await,
            endpoint: endpoint.to_owned(),
            context,
        })
    }

    /// The saved manifest of a component.
    pub fn manifest(&self, component: Component) -> Result<Manifest, SelfHostingError> {
        manifest(self.context, component)
    }

    /// The URL of this node's API server.
    pub fn server(&self) -> String {
        format!("https://{}", self.endpoint)
    }

    fn node_path(&self) -> Result<ObjectPath, ApiError> {
        Ok(ObjectPath::collection("v1", "Node", "")?.named(&self.node))
    }

    /// Sets the labels that schedule the DaemonSets on this node. `None` removes them.
    pub async fn label(&self, components: &[Component], value: Option<&str>) -> Result<(), ApiError> {
        let labels: Map<String, Value> =
            components.iter().map(|component| (twin::label(*component), json!(value))).collect();
        self.client
            .patch_strategic(&self.node_path()?, &json!({ "metadata": { "labels": labels } }))
            .await
            .map(drop)
    }

    /// The component's DaemonSet, if this node has been pivoted to it before.
    pub async fn successor(&self, component: Component) -> Result<Option<Value>, ApiError> {
        let node = self.client.get(&self.node_path()?).await?;
        if node["metadata"]["labels"].get(twin::label(component)).is_none() {
            return Ok(None);
        }
        let sets = ObjectPath::collection("apps/v1", "DaemonSet", KUBE_SYSTEM)?;
        self.client.find(&sets.named(&twin::name(component))).await
    }

    /// The Pods of a component's DaemonSet on one node, or on all nodes.
    pub async fn twins(&self, component: Component, node: Option<&str>) -> Result<Vec<Value>, ApiError> {
        let on_node = node.map(|node| format!("&fieldSelector=spec.nodeName={node}")).unwrap_or_default();
        let selector = format!("labelSelector=k8s-app={}{on_node}", twin::name(component));
        self.client.list(&ObjectPath::collection("v1", "Pod", KUBE_SYSTEM)?, Some(&selector)).await
    }

    /// Annotates the Pod with the API server's endpoint, as the static Pod was. `join` and `status` on other
    /// nodes read it.
    pub async fn announce(&self, pod: &Value) -> Result<(), ApiError> {
        let path =
            ObjectPath::of(&json!({ "apiVersion": "v1", "kind": "Pod", "metadata": pod["metadata"] }))?;
        let annotations = json!({ API_SERVER_ENDPOINT: self.endpoint });
        self.client
            .patch_strategic(&path, &json!({ "metadata": { "annotations": annotations } }))
            .await
            .map(drop)
    }

    /// Deletes the DaemonSet Pods on this node, the API server last.
    pub async fn end_twins(&self) -> Result<(), ApiError> {
        self.label(&ORDER, None).await?;
        for component in ORDER.into_iter().rev() {
            for pod in self.twins(component, Some(&self.node)).await? {
                let name = pod["metadata"]["name"].as_str().unwrap_or_default();
                self.client.delete(&ObjectPath::collection("v1", "Pod", KUBE_SYSTEM)?.named(name)).await?;
            }
        }
        Ok(())
    }
}

/// The saved manifest of a component.
pub(super) fn manifest(context: Context<'_>, component: Component) -> Result<Manifest, SelfHostingError> {
    let path = self_hosted::kept(context, component);
    let kept = context.host.read(&path)?.ok_or(SelfHostingError::NotSelfHosted)?;
    Manifest::parse(&host::text::lossy(&kept), component).ok_or(SelfHostingError::Manifest { path })
}

/// Whether a component has a manifest in the kubelet's manifest directory.
pub(super) fn is_static(context: Context<'_>, component: Component) -> Result<bool, HostError> {
    Ok(context.host.info(Path::new(&component.manifest()))?.is_some())
}
