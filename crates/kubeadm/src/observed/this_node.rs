//! This node's identity in its cluster: its name, its container runtime, and its API server's address.
//!
//! Corresponds to upstream's `GetNodeRegistration` and `GetAPIEndpoint`.

use std::path::Path;
use std::time::Duration;

use cluster::api::feature_gates::NODE_LOCAL_CRI_SOCKET;
use cluster::api::internal::{ApiEndpoint, InitConfiguration};
use cluster::api::{Warning, WarningCode};
use cluster::artifacts::kubeconfig_files::NODE_USER_PREFIX;
use cluster::artifacts::layout::{
    CONTROLLER_MANAGER_KUBECONFIG, KUBELET_CONFIG, KUBELET_INSTANCE_CONFIG, KUBELET_KUBECONFIG,
    SCHEDULER_KUBECONFIG,
};
use cluster::artifacts::node::CRI_SOCKET_ANNOTATION;
use cluster::artifacts::static_pod::{API_SERVER_ENDPOINT, Component};
use cluster::kube::{ApiError, Client, Connection, Deadline, ObjectPath, Poll};
use host::Observe;
use pki::Certificate;
use serde_json::{Value, json};
use thiserror::Error;

use super::api_servers;
use crate::Context;

/// The kubelet's client certificate and key. Only a cluster that has run issues this file.
pub const KUBELET_CLIENT_CERTIFICATE: &str = "/var/lib/kubelet/pki/kubelet-client-current.pem";

/// Why the address of a node's API server is unknown.
#[derive(Debug, Error)]
pub enum EndpointError {
    #[error("could not retrieve list of pods to determine api server endpoints")]
    List(#[source] ApiError),
    #[error("API server pod for node name {node:?} has {found} entries, only one was expected")]
    Pods { node: String, found: usize },
    #[error(
        "API server pod for node name {node:?} hasn't got a {API_SERVER_ENDPOINT:?} annotation, cannot retrieve API \
         endpoint"
    )]
    Annotation { node: String },
}

/// Whether this machine has joined a cluster, or has begun to.
pub fn is_node(host: &dyn Observe) -> bool {
    host.exists(KUBELET_KUBECONFIG.as_ref())
}

/// Whether this node runs a control plane. If the disk fails, it may, as for kubeadm: treating it as a worker node could
/// delete etcd's data. A user who may not see the manifests cannot work with them either.
pub fn has_control_plane(host: &dyn Observe) -> bool {
    has_manifest(host, Component::KubeApiServer)
}

/// Whether a component has a manifest, by the rule of [`has_control_plane`].
pub fn has_manifest(host: &dyn Observe, component: Component) -> bool {
    may_exist(host, &component.manifest())
}

fn may_exist(host: &dyn Observe, path: &str) -> bool {
    host.info(Path::new(path)).map_or_else(|e| !e.is_denied(), |info| info.is_some())
}

/// Whether this node runs a control plane, or has what is left of one whose API server has lost its manifest.
pub fn has_control_plane_files(host: &dyn Observe) -> bool {
    let manifests = Component::CONTROL_PLANE.map(Component::manifest);
    let kubeconfigs = [SCHEDULER_KUBECONFIG, CONTROLLER_MANAGER_KUBECONFIG];
    manifests.iter().map(String::as_str).chain(kubeconfigs).any(|path| may_exist(host, path))
}

/// Whether any of the files is left that make a machine a node. A separate host of etcd has none.
pub fn has_kubelet_files(host: &dyn Observe) -> bool {
    [KUBELET_KUBECONFIG, KUBELET_CONFIG, KUBELET_CLIENT_CERTIFICATE]
        .iter()
        .any(|path| host.exists(Path::new(path)))
}

/// This node's name: from the kubelet's user name at the API server, else from its certificate, else the host name.
pub async fn name(context: Context<'_>) -> String {
    name_by_server(context.host).await.unwrap_or_else(|| name_without_server(context.host))
}

/// This node's name: from the kubelet's certificate, else the host name.
pub fn name_without_server(host: &dyn Observe) -> String {
    if let Some(name) = certificate_name(host) {
        return name.strip_prefix(NODE_USER_PREFIX).unwrap_or(&name).to_owned();
    }
    host.facts().map(|facts| facts.host_name.to_lowercase()).unwrap_or_default()
}

async fn name_by_server(host: &dyn Observe) -> Option<String> {
    let client = Client::open(host, Path::new(KUBELET_KUBECONFIG), &Connection::default()).await.ok()?;
    let review = json!({
        "apiVersion": "authentication.k8s.io/v1",
        "kind": "SelfSubjectReview",
        "metadata": {"name": "self"},
    });
    let answer = client.create(&review).await.ok()?;
    let user = answer.pointer("/status/userInfo/username")?.as_str()?;
    user.strip_prefix(NODE_USER_PREFIX).map(str::to_owned)
}

/// The common name in the kubelet's client certificate.
fn certificate_name(host: &dyn Observe) -> Option<String> {
    let kubeconfig = super::node_files::kubeconfig(host, KUBELET_KUBECONFIG)?;
    let user = kubeconfig.current_user()?;
    let pem = match user.certificate_data() {
        embedded if !embedded.is_empty() => embedded,
        _ => host.read(Path::new(user.certificate_file())).ok()??,
    };
    Some(Certificate::from_pem(&pem).ok()?.common_name().to_owned())
}

/// The container runtime's socket: the configured one, or else the detected one. `node` is the Node object.
pub(crate) fn cri_socket(context: Context<'_>, name: &str, node: &Value) -> String {
    if let Ok(Some(text)) = context.host.read_lossy(Path::new(KUBELET_INSTANCE_CONFIG)) {
        let document = yaml::parse(&text).ok();
        let socket = document.as_ref().and_then(|it| it.root.at("containerRuntimeEndpoint")?.as_str());
        return socket.unwrap_or_default().to_owned();
    }
    let annotation = node.pointer("/metadata/annotations").and_then(|all| all.get(CRI_SOCKET_ANNOTATION));
    if let Some(socket) = annotation.and_then(Value::as_str)
        && context.release.feature_gate(NODE_LOCAL_CRI_SOCKET).is_some()
    {
        return socket.to_owned();
    }
    let mut warnings = vec![Warning::new(
        WarningCode::NoInstanceConfig,
        format!(
            "Node {name:?} lacks a kubelet instance config file {KUBELET_INSTANCE_CONFIG:?}; attempting auto-detection"
        ),
    )];
    let socket = cri::endpoint::choose(cri::endpoint::listening(context.host)).unwrap_or_else(|e| {
        let fallback = cri::endpoint::CONTAINERD;
        let text = format!(
            "Auto-detection of CRI socket failed for node {name:?}: {e}; falling back to default {fallback:?}"
        );
        warnings.push(Warning::new(WarningCode::SocketNotDetected, text));
        fallback
    });
    context.warn(warnings);
    socket.to_owned()
}

/// The advertised endpoint of a node's API server, from the annotation on its Pod.
pub(crate) async fn api_endpoint(
    client: &Client,
    node: &str,
    limit: Duration,
) -> Result<ApiEndpoint, EndpointError> {
    Poll::shared().retry(Deadline::after(limit), async || annotated_endpoint(client, node).await).await
}

async fn annotated_endpoint(client: &Client, node: &str) -> Result<ApiEndpoint, EndpointError> {
    let path = ObjectPath::collection("v1", "Pod", "kube-system");
    let path = path.map_err(|e| EndpointError::List(e.into()))?;
    let selector = format!(
        "fieldSelector=spec.nodeName={node}&labelSelector=component=kube-apiserver,tier=control-plane"
    );
    let pods = client.list(&path, Some(&selector)).await.map_err(EndpointError::List)?;
    let [pod] = pods.as_slice() else {
        return Err(EndpointError::Pods { node: node.to_owned(), found: pods.len() });
    };
    api_servers::server(pod).ok_or_else(|| EndpointError::Annotation { node: node.to_owned() })
}

/// The node name in the kubelet's client certificate.
pub fn name_on_disk(host: &dyn Observe) -> Option<String> {
    Some(certificate_name(host)?.strip_prefix(NODE_USER_PREFIX)?.to_owned())
}

/// The name and the endpoint of a control-plane node.
#[derive(Clone, Debug)]
pub struct ThisNode {
    /// From the kubelet's certificate, or else from the configuration.
    pub name: String,
    /// From the API server's manifest, or else from the configuration.
    pub endpoint: ApiEndpoint,
}

impl ThisNode {
    pub fn observe(host: &dyn Observe, config: &InitConfiguration) -> Self {
        Self {
            name: name_on_disk(host).unwrap_or_else(|| config.node_registration.name.clone()),
            endpoint: api_server_endpoint(host).unwrap_or_else(|| config.local_api_endpoint.clone()),
        }
    }
}

/// The advertised endpoint in the manifest of this node's API server.
pub fn api_server_endpoint(host: &dyn Observe) -> Option<ApiEndpoint> {
    annotated(&host.read_lossy(Path::new(&Component::KubeApiServer.manifest())).ok()??)
}

fn annotated(manifest: &str) -> Option<ApiEndpoint> {
    api_servers::server(&yaml::parse(manifest).ok()?.root.to_json())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn the_manifest_tells_the_endpoint() {
        let check = |text: &str, expected: Option<(&str, i32)>| {
            let manifest = format!("metadata: {{annotations: {{{API_SERVER_ENDPOINT}: '{text}'}}}}");
            let found = annotated(&manifest).map(|found| (found.advertise_address, found.bind_port));
            assert_eq!(found, expected.map(|(address, port)| (address.to_owned(), port)), "{text}");
        };
        check("10.0.0.11:6443", Some(("10.0.0.11", 6443)));
        check("[fd00::11]:443", Some(("fd00::11", 443)));
        check("10.0.0.11", None);
        assert_eq!(annotated("{}"), None);
    }

    #[test]
    fn a_user_who_may_not_see_the_manifests_finds_no_control_plane() {
        let mut machine = FakeHost::ready();
        machine.unreadable("/etc/kubernetes/manifests", std::io::ErrorKind::PermissionDenied);
        assert!(!has_control_plane_files(&machine) && !has_manifest(&machine, Component::Etcd));
    }
}
