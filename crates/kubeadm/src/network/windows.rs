//! Prepares Flannel for Windows nodes: the VXLAN settings that Windows needs, and the two DaemonSets that run there.

use cluster::api::endpoint::loopback_port;
use cluster::api::internal::ClusterConfiguration;
use cluster::artifacts::addons::windows::{
    self, FLANNEL_WINDOWS, IMAGE, KUBE_PROXY_WINDOWS, VXLAN_NETWORK, VXLAN_PORT, is_ours,
};
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, ObjectPath};
use serde_json::{Value, json};

use super::agent::Agent;
use super::error::{ManifestError, WindowsError};
use super::fit::{CONFIGURATION, FLANNEL};
use super::known;
use super::manifest::Manifest;
use super::placement::{Placement, placement};
use crate::config::object_file::{fields_at, kind};

/// The VXLAN network and port of Flannel for Linux, unless its settings name others.
const LINUX_DEFAULTS: (u64, u64) = (1, 8472);
/// Backend settings that `flanneld.exe` refuses, or that the CNI configuration and kube-proxy would have to repeat.
const UNSUPPORTED: [&str; 4] = ["DirectRouting", "GBP", "MacPrefix", "Name"];

/// `--windows`, and its options.
#[derive(Clone, Debug, Default)]
pub struct WindowsRequest {
    /// `--kube-proxy-image`.
    pub kube_proxy_image: Option<String>,
}

/// The DaemonSets for Windows nodes that a cluster has, whoever created them.
#[derive(Clone, Debug, Default)]
pub(super) struct Installed {
    flannel: Option<Value>,
    kube_proxy: Option<Value>,
}

/// Whether `network apply --windows` has prepared this cluster, so that Flannel uses the VXLAN port of Windows.
pub async fn serves_windows(client: &Client) -> Result<bool, ApiError> {
    Ok(find(client, KUBE_SYSTEM, KUBE_PROXY_WINDOWS).await?.as_ref().is_some_and(is_ours))
}

/// Reads a DaemonSet that may not exist.
pub(crate) async fn find(client: &Client, namespace: &str, name: &str) -> Result<Option<Value>, ApiError> {
    client.find(&ObjectPath::collection("apps/v1", "DaemonSet", namespace)?.named(name)).await
}

impl Installed {
    /// `namespace` is that of Flannel for Linux.
    pub async fn observe(client: &Client, namespace: &str) -> Result<Self, ApiError> {
        Ok(Self {
            flannel: find(client, namespace, FLANNEL_WINDOWS).await?,
            kube_proxy: find(client, KUBE_SYSTEM, KUBE_PROXY_WINDOWS).await?,
        })
    }

    pub fn all(&self) -> impl Iterator<Item = &Value> {
        self.flannel.iter().chain(&self.kube_proxy)
    }

    /// Whether an earlier run had `--windows`. Later runs then keep the network fit for Windows.
    pub fn has_ours(&self) -> bool {
        self.flannel.as_ref().is_some_and(is_ours)
    }

    /// The image that kube-proxy for Windows has now.
    pub fn image(&self) -> Option<&str> {
        self.kube_proxy.as_ref()?.pointer(IMAGE)?.as_str()
    }

    /// The image of kube-proxy: the one that was asked for, or else the existing one, to which `--windows` gives the
    /// cluster's version.
    fn next_image(&self, request: Option<&WindowsRequest>, version: &str) -> String {
        match (request, self.image()) {
            (Some(WindowsRequest { kube_proxy_image: Some(image) }), _) => image.clone(),
            (_, None) => windows::kube_proxy_image(version),
            (Some(_), Some(image)) => {
                windows::with_version(image, version).unwrap_or_else(|| image.to_owned())
            }
            (None, Some(image)) => image.to_owned(),
        }
    }
}

/// Refuses a cluster or a plugin in which Windows nodes would have no network.
pub(super) fn check(
    agent: Agent<'_>,
    cluster: &ClusterConfiguration,
    installed: &Installed,
) -> Result<(), WindowsError> {
    if agent.known() != Some(&known::FLANNEL) {
        return Err(WindowsError::OtherPlugin { title: agent.title() });
    }
    let ranges = [&cluster.networking.pod_subnet, &cluster.networking.service_subnet];
    if let Some(ranges) = ranges.into_iter().find(|ranges| ranges.contains(':')) {
        return Err(WindowsError::Ipv6 { ranges: ranges.clone() });
    }
    if loopback_port(&cluster.control_plane_endpoint).is_some() && !installed.has_ours() {
        return Err(WindowsError::LocalEndpoint { endpoint: cluster.control_plane_endpoint.clone() });
    }
    if cluster.proxy_disabled {
        return Err(WindowsError::NoKubeProxy);
    }
    match installed.all().find(|daemon_set| !is_ours(daemon_set)).map(Agent::of_windows) {
        Some(other) => {
            Err(WindowsError::OfOthers { namespace: other.namespace().into(), name: other.name().into() })
        }
        None => Ok(()),
    }
}

/// A setting of a backend. Flannel ignores the case of their names.
fn setting<'a>(backend: &'a Value, name: &str) -> Option<&'a Value> {
    backend.as_object()?.iter().find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value)
}

/// The type of a backend. Without one, Flannel uses `udp`.
fn type_of(backend: &Value) -> &str {
    setting(backend, "Type").and_then(Value::as_str).unwrap_or("udp")
}

/// Gives a backend the network and the port of Windows, and keeps its other settings.
pub(super) fn backend(given: &Value) -> Result<Value, WindowsError> {
    if type_of(given) != "vxlan" {
        return Err(WindowsError::Backend { name: type_of(given).to_owned() });
    }
    let is_set = |name: &&str| setting(given, name).is_some_and(|value| value.as_bool() != Some(false));
    if let Some(name) = UNSUPPORTED.into_iter().find(is_set) {
        return Err(WindowsError::Setting { name });
    }
    let mut fields = given.as_object().cloned().unwrap_or_default();
    for (name, value) in [("VNI", VXLAN_NETWORK), ("Port", VXLAN_PORT)] {
        fields.retain(|key, _| !key.eq_ignore_ascii_case(name));
        fields.insert(name.to_owned(), value.into());
    }
    Ok(fields.into())
}

/// How a backend sends packets, in words; `None` if it sends them as Windows needs it.
pub fn other_transport(backend: &Value) -> Option<String> {
    if type_of(backend) != "vxlan" {
        return Some(format!("the backend {}", type_of(backend)));
    }
    let number = |name: &str| setting(backend, name).and_then(Value::as_u64).filter(|number| *number > 0);
    let (network, port) =
        (number("VNI").unwrap_or(LINUX_DEFAULTS.0), number("Port").unwrap_or(LINUX_DEFAULTS.1));
    let fits = network == u64::from(VXLAN_NETWORK) && port == u64::from(VXLAN_PORT);
    (!fits).then(|| format!("network {network} at port {port}"))
}

/// The question before a running Flannel changes its transport.
pub(super) fn question(transport: &str, nodes: u64) -> String {
    let nodes = if nodes == 1 { "1 node".to_owned() } else { format!("{nodes} nodes") };
    format!(
        "Windows needs VXLAN network {VXLAN_NETWORK} at UDP port {VXLAN_PORT}; this cluster has {transport}.\n\
         Firewalls between all nodes must allow port {VXLAN_PORT}. Flannel restarts on {nodes}, and until then Pods on \
         different nodes cannot reach each other. Continue?"
    )
}

/// Adds the DaemonSets for Windows to a fitted manifest, unless it has its own, and keeps Flannel for Linux off Windows
/// nodes. Returns the image of kube-proxy.
pub(super) fn add(
    manifest: &mut Manifest,
    cluster: &ClusterConfiguration,
    installed: &Installed,
    request: Option<&WindowsRequest>,
) -> Result<String, ManifestError> {
    let agent = manifest.agent()?;
    let settings = manifest.flannel_settings().ok_or(ManifestError::NoSettings { entry: FLANNEL })?;
    let flannel = windows::flannel(&windows::Flannel {
        namespace: agent.namespace(),
        service_account: agent.pod()["serviceAccountName"].as_str().unwrap_or("default"),
        config_map: settings["metadata"]["name"].as_str().unwrap_or_default(),
        pod_range: &cluster.networking.pod_subnet,
        service_range: &cluster.networking.service_subnet,
    });
    let digest = agent.object()["spec"]["template"]["metadata"]["annotations"][CONFIGURATION].clone();
    let windows_node = json!({ "metadata": { "labels": { "kubernetes.io/os": "windows" } } });
    if placement(agent.pod(), &windows_node) != Placement::NotMeant {
        let path = ["spec", "template", "spec", "nodeSelector"];
        let selector = manifest.agent_mut().and_then(|agent| fields_at(agent, &path));
        selector.map(|selector| selector.insert("kubernetes.io/os".to_owned(), "linux".into()));
    }
    let flannel = keep_or_add(manifest, flannel);
    let annotations = flannel.and_then(|it| fields_at(it, &["spec", "template", "metadata", "annotations"]));
    annotations.map(|annotations| annotations.insert(CONFIGURATION.to_owned(), digest));

    let kube_proxy = windows::kube_proxy(&installed.next_image(request, &cluster.kubernetes_version));
    let image = keep_or_add(manifest, kube_proxy).and_then(|kube_proxy| kube_proxy.pointer_mut(IMAGE));
    let image = image.ok_or_else(|| ManifestError::NoImage {
        daemon_set: format!("{KUBE_SYSTEM}/{KUBE_PROXY_WINDOWS}"),
        container: "kube-proxy".to_owned(),
    })?;
    if let Some(chosen) = request.and_then(|request| request.kube_proxy_image.as_deref()) {
        *image = chosen.into();
    } else if let Some(running) = installed.image()
        && let Some(saved) = image.as_str()
        && windows::with_version(saved, &cluster.kubernetes_version).is_some_and(|it| it == running)
    {
        // A manifest that was saved before an upgrade does not take the upgrade back.
        *image = running.into();
    }
    Ok(image.as_str().unwrap_or_default().to_owned())
}

/// The manifest's DaemonSet of the same name; `daemon_set` is added if there is none.
fn keep_or_add(manifest: &mut Manifest, daemon_set: Value) -> Option<&mut Value> {
    let name = daemon_set["metadata"]["name"].clone();
    let is_same = |object: &Value| kind(object) == "DaemonSet" && object["metadata"]["name"] == name;
    if !manifest.objects.iter().any(is_same) {
        manifest.objects.push(daemon_set);
    }
    manifest.objects.iter_mut().find(|object| is_same(object))
}

/// The manifest with a Flannel for Linux that restarts on all nodes at once. Nodes with different VXLAN settings cannot
/// reach each other, so one node at a time would only prolong the gap.
pub(super) fn all_at_once(manifest: &Manifest) -> Manifest {
    let mut manifest = manifest.clone();
    let strategy = json!({ "type": "RollingUpdate", "rollingUpdate": { "maxUnavailable": "100%" } });
    let spec = manifest.agent_mut().and_then(|agent| fields_at(agent, &["spec"]));
    spec.map(|spec| spec.insert("updateStrategy".to_owned(), strategy));
    manifest
}

#[cfg(test)]
mod tests;
