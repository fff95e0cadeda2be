//! Cluster objects and connection probes that rules need beyond what `status` reads.

use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, ObjectPath};
use jiff::Timestamp;
use kubeadm::network::{Kubelet, Traffic, UnenforcedPolicies};
use kubeadm::observed::node_object::created;
use kubeadm::observed::workload_hold::WorkloadHold;
use serde_json::Value;
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::load::Load;
use super::system_pod::SystemPod;
use super::unseen::FailedObservations;
use super::windows_objects::WindowsObjects;
use crate::status::{Node, Status};

/// The timeout for a TCP connection to a kubelet or a Pod.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// At most this many kubelets, and this many Pod addresses, are probed.
const TRIED: usize = 100;

/// Objects by kind. `None` means that they could not be listed, for example for lack of permission.
pub(super) struct Objects {
    /// The Pods in `kube-system`. DaemonSets, Deployments, Services, ConfigMaps and Leases are also from that namespace.
    pub pods: Option<Vec<SystemPod>>,
    /// The Pods on this node, from all namespaces.
    pub own_pods: Option<Vec<Value>>,
    pub daemon_sets: Option<Vec<Value>>,
    pub deployments: Option<Vec<Value>>,
    pub services: Option<Vec<Value>>,
    pub config_maps: Option<Vec<Value>>,
    pub leases: Option<Vec<Value>>,
    pub unenforced_policies: Option<UnenforcedPolicies>,
    pub requests: Option<Vec<OpenRequest>>,
    /// The APIServices, including aggregated APIs.
    pub api_services: Option<Vec<Value>>,
    /// Gathered only if the cluster has several zones.
    pub storage: Option<Storage>,
    /// The PersistentVolumeClaims that have no volume yet.
    pub pending_claims: Vec<PendingClaim>,
    /// The Services of type `LoadBalancer`.
    pub load_balancers: Option<Vec<Value>>,
    /// Pairs of a Service and a ready endpoint on this node that refuses connections.
    pub refusing: Vec<(String, String)>,
    /// Webhooks whose Service has no ready endpoint.
    pub dead_webhooks: Vec<Webhook>,
    /// Gathered only on a control-plane node.
    pub workload_hold: Option<WorkloadHold>,
    /// The kinds of the missing RBAC objects that let joining nodes get Node objects.
    pub missing_join_rights: Vec<&'static str>,
    /// Ready nodes whose kubelet is unreachable from here, each with the address that was tried.
    pub unreachable: Vec<(String, String)>,
    /// Which nodes respond through the Pod network.
    pub traffic: Traffic,
    pub load: Load,
    /// Gathered only if the cluster has Windows nodes.
    pub windows: Option<WindowsObjects>,
}

/// A kubelet's request for a serving certificate that is neither approved nor denied.
pub(super) struct OpenRequest {
    pub node: String,
    pub created: Option<Timestamp>,
}

impl OpenRequest {
    pub fn of(request: &Value) -> Option<Self> {
        let is_open = request["status"]["conditions"].as_array().is_none_or(Vec::is_empty);
        let node = request["spec"]["username"].as_str()?.strip_prefix("system:node:")?;
        is_open.then(|| Self { node: node.to_owned(), created: created(request) })
    }
}

/// A claim that waits for a volume, and not for its first Pod.
pub(super) struct PendingClaim {
    /// `namespace/name`.
    pub name: String,
    /// The driver that is to create the volume; `None` if the claim has no class.
    pub provisioner: Option<String>,
    pub created: Option<Timestamp>,
}

impl PendingClaim {
    pub fn of(claim: &Value) -> Option<Self> {
        let metadata = &claim["metadata"];
        let provisioner = metadata["annotations"]["volume.kubernetes.io/storage-provisioner"].as_str();
        let has_class = claim["spec"]["storageClassName"].as_str().is_some_and(|class| !class.is_empty());
        let name = format!("{}/{}", metadata["namespace"].as_str()?, metadata["name"].as_str()?);
        (claim["status"]["phase"] == "Pending" && (provisioner.is_some() || !has_class)).then(|| Self {
            name,
            provisioner: provisioner.map(str::to_owned),
            created: created(claim),
        })
    }
}

/// Claims, storage classes and workloads, from all namespaces.
pub(super) struct Storage {
    pub claims: Vec<Value>,
    pub classes: Vec<Value>,
    /// Deployments and StatefulSets.
    pub workloads: Vec<Value>,
}

/// A webhook whose failure makes the API server reject requests.
pub(super) struct Webhook {
    /// `ValidatingWebhookConfiguration NAME`.
    pub configuration: String,
    /// The Service, as `namespace/name`.
    pub service: String,
    /// Whether the Service exists. If so, it has no ready Pod.
    pub has_service: bool,
    /// Whether the webhook's rules match Pods.
    pub is_for_pods: bool,
}

impl Objects {
    pub async fn gather(
        host: &dyn host::Observe,
        client: &Client,
        status: &Status,
        node: Option<&str>,
        failed: &FailedObservations,
    ) -> Self {
        let list = async |api_version, kind, namespace| {
            let listed = async {
                client.summarize(&ObjectPath::collection(api_version, kind, namespace)?, None, Some).await
            };
            failed.unless_failed(format_args!("the {kind}s"), listed.await)
        };
        let nodes = status.cluster.as_ref().map(|view| view.nodes.as_slice()).unwrap_or_default();
        let ((pods, load), requests, traffic, unreachable, windows) = tokio::join!(
            async {
                let pods = system_pods(client).await;
                let load = Load::gather(client, pods.as_deref().unwrap_or_default()).await;
                (pods, load)
            },
            open_requests(client),
            async {
                if nodes.len() < 2 {
                    return Ok(Traffic::default());
                }
                let network = failed.unless_failed("the addresses of this machine", host.network());
                Traffic::observe(network.as_ref(), client).await
            },
            unreachable(if status.has_control_plane { nodes } else { &[] }),
            async {
                nodes.iter().find(|node| node.is_windows)?;
                failed.unless_failed(
                    "Flannel and kube-proxy of the Windows nodes",
                    WindowsObjects::gather(client).await,
                )
            },
        );
        Self {
            pods: failed.unless_failed("the Pods of kube-system", pods),
            load,
            own_pods: match node {
                Some(node) => failed.unless_failed("the Pods of this node", own_pods(client, node).await),
                None => None,
            },
            daemon_sets: list("apps/v1", "DaemonSet", KUBE_SYSTEM).await,
            deployments: list("apps/v1", "Deployment", KUBE_SYSTEM).await,
            services: list("v1", "Service", KUBE_SYSTEM).await,
            config_maps: list("v1", "ConfigMap", KUBE_SYSTEM).await,
            leases: list("coordination.k8s.io/v1", "Lease", KUBE_SYSTEM).await,
            unenforced_policies: failed
                .unless_failed(
                    "whether NetworkPolicies are enforced",
                    UnenforcedPolicies::observe(client).await,
                )
                .flatten(),
            requests: failed.unless_failed("the certificate signing requests", requests),
            api_services: list("apiregistration.k8s.io/v1", "APIService", "").await,
            storage: if has_zones(nodes) {
                failed.unless_failed("the zones of volumes", storage(client).await)
            } else {
                None
            },
            pending_claims: failed
                .unless_failed("the PersistentVolumeClaims", pending_claims(client).await)
                .unwrap_or_default(),
            load_balancers: failed.unless_failed("the load balancers", load_balancers(client).await),
            refusing: match node {
                Some(node) => failed
                    .unless_failed("the endpoints of Services", refusing(client, node).await)
                    .unwrap_or_default(),
                None => Vec::new(),
            },
            dead_webhooks: failed
                .unless_failed("the webhooks", dead_webhooks(client).await)
                .unwrap_or_default(),
            workload_hold: if status.has_control_plane {
                failed
                    .unless_failed("whether the workloads are held", WorkloadHold::observe(client).await)
                    .flatten()
            } else {
                None
            },
            missing_join_rights: if status.has_control_plane {
                failed
                    .unless_failed("whether nodes may join", missing_join_rights(client).await)
                    .unwrap_or_default()
            } else {
                Vec::new()
            },
            unreachable,
            traffic: failed
                .unless_failed("whether packets get through the Pod network", traffic)
                .unwrap_or_default(),
            windows,
        }
    }
}

async fn system_pods(client: &Client) -> Result<Vec<SystemPod>, ApiError> {
    client
        .summarize(&ObjectPath::collection("v1", "Pod", KUBE_SYSTEM)?, None, |pod| [SystemPod::from(&pod)])
        .await
}

async fn open_requests(client: &Client) -> Result<Vec<OpenRequest>, ApiError> {
    let requests = ObjectPath::collection("certificates.k8s.io/v1", "CertificateSigningRequest", "")?;
    let selector = "fieldSelector=spec.signerName=kubernetes.io/kubelet-serving";
    client.summarize(&requests, Some(selector), |request| OpenRequest::of(&request)).await
}

async fn own_pods(client: &Client, node: &str) -> Result<Vec<Value>, ApiError> {
    let selector = format!("fieldSelector=spec.nodeName={node}");
    client.list(&ObjectPath::collection("v1", "Pod", "")?, Some(&selector)).await
}

/// Whether nodes are in several zones.
fn has_zones(nodes: &[Node]) -> bool {
    let mut zones = nodes.iter().filter_map(|node| node.zone.as_deref());
    zones.next().is_some_and(|first| zones.any(|zone| zone != first))
}

async fn storage(client: &Client) -> Result<Storage, ApiError> {
    let list = async |api_version, kind| {
        client.summarize(&ObjectPath::collection(api_version, kind, "")?, None, Some).await
    };
    let workloads = [list("apps/v1", "Deployment").await?, list("apps/v1", "StatefulSet").await?];
    Ok(Storage {
        claims: list("v1", "PersistentVolumeClaim").await?,
        classes: list("storage.k8s.io/v1", "StorageClass").await?,
        workloads: workloads.concat(),
    })
}

async fn pending_claims(client: &Client) -> Result<Vec<PendingClaim>, ApiError> {
    let claims = ObjectPath::collection("v1", "PersistentVolumeClaim", "")?;
    client.summarize(&claims, None, |claim| PendingClaim::of(&claim)).await
}

async fn load_balancers(client: &Client) -> Result<Vec<Value>, ApiError> {
    client
        .list(&ObjectPath::collection("v1", "Service", "")?, Some("fieldSelector=spec.type=LoadBalancer"))
        .await
}

/// Probes the Service endpoints on this node, as the kubelet would. Those on other nodes may be unreachable from here.
async fn refusing(client: &Client, node: &str) -> Result<Vec<(String, String)>, ApiError> {
    let slices = ObjectPath::collection("discovery.k8s.io/v1", "EndpointSlice", "")?;
    let mut attempts = JoinSet::new();
    for (service, target) in
        client.summarize(&slices, None, |slice| targets(&slice, node)).await?.into_iter().take(TRIED)
    {
        attempts.spawn(async move {
            let attempt = timeout(CONNECT_TIMEOUT, TcpStream::connect(&target)).await;
            let is_refused = matches!(attempt, Ok(Err(e)) if e.kind() == ErrorKind::ConnectionRefused);
            is_refused.then_some((service, target))
        });
    }
    let mut found: Vec<_> = attempts.join_all().await.into_iter().flatten().collect();
    found.sort();
    Ok(found)
}

/// The ready TCP endpoints of a slice that are on this node, each with its Service.
fn targets(slice: &Value, node: &str) -> Vec<(String, String)> {
    let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let metadata = &slice["metadata"];
    let Some(service) = metadata["labels"]["kubernetes.io/service-name"].as_str() else { return Vec::new() };
    let service = format!("{}/{service}", metadata["namespace"].as_str().unwrap_or_default());
    let ports = list(&slice["ports"]).into_iter().filter(|port| port["protocol"] == "TCP");
    let ports: Vec<u64> = ports.filter_map(|port| port["port"].as_u64()).collect();
    // Check `serving` too: with `publishNotReadyAddresses`, even Pods that are still starting count as ready.
    let is_ready =
        |it: &Value| ["ready", "serving"].iter().all(|condition| it["conditions"][condition] != false);
    let ready = list(&slice["endpoints"]).into_iter().filter(is_ready);
    let ready = ready.filter(|endpoint| endpoint["nodeName"] == node);
    let addresses = ready.filter_map(|endpoint| endpoint["addresses"][0].as_str()?.parse::<IpAddr>().ok());
    let pairs = addresses.flat_map(|address| ports.iter().map(move |port| (address, *port)));
    pairs
        .filter_map(|(address, port)| Some(SocketAddr::new(address, u16::try_from(port).ok()?).to_string()))
        .map(|target| (service.clone(), target))
        .collect()
}

async fn dead_webhooks(client: &Client) -> Result<Vec<Webhook>, ApiError> {
    let mut dead = Vec::new();
    for kind in ["ValidatingWebhookConfiguration", "MutatingWebhookConfiguration"] {
        let path = ObjectPath::collection("admissionregistration.k8s.io/v1", kind, "")?;
        for configuration in client.list(&path, None).await? {
            let name = configuration["metadata"]["name"].as_str().unwrap_or_default();
            for webhook in configuration["webhooks"].as_array().into_iter().flatten() {
                let service = &webhook["clientConfig"]["service"];
                let (Some(namespace), Some(service)) =
                    (service["namespace"].as_str(), service["name"].as_str())
                else {
                    continue;
                };
                if webhook["failurePolicy"] == "Ignore" || has_endpoints(client, namespace, service).await? {
                    continue;
                }
                let path = ObjectPath::collection("v1", "Service", namespace)?.named(service);
                dead.push(Webhook {
                    configuration: format!("{kind} {name}"),
                    has_service: client.find(&path).await?.is_some(),
                    service: format!("{namespace}/{service}"),
                    is_for_pods: is_for_pods(webhook),
                });
            }
        }
    }
    Ok(dead)
}

async fn has_endpoints(client: &Client, namespace: &str, service: &str) -> Result<bool, ApiError> {
    let slices = ObjectPath::collection("discovery.k8s.io/v1", "EndpointSlice", namespace)?;
    let selector = format!("labelSelector=kubernetes.io/service-name={service}");
    let slices = client.list(&slices, Some(&selector)).await?;
    let mut endpoints = slices.iter().filter_map(|slice| slice["endpoints"].as_array()).flatten();
    Ok(endpoints.any(|endpoint| endpoint["conditions"]["ready"] != false))
}

fn is_for_pods(webhook: &Value) -> bool {
    let has = |rule: &Value, list: &str, wanted: &str| {
        let values = rule[list].as_array();
        values.into_iter().flatten().any(|value| value == wanted || value == "*" || value == "*/*")
    };
    let rules = webhook["rules"].as_array();
    rules.into_iter().flatten().any(|rule| has(rule, "apiGroups", "") && has(rule, "resources", "pods"))
}

/// The kinds of which `kubeadm:get-nodes` is missing. Since 1.18, `init` creates both and `join` needs them.
async fn missing_join_rights(client: &Client) -> Result<Vec<&'static str>, ApiError> {
    let mut missing = Vec::new();
    for kind in ["ClusterRole", "ClusterRoleBinding"] {
        let path = ObjectPath::collection("rbac.authorization.k8s.io/v1", kind, "")?;
        if client.find(&path.named("kubeadm:get-nodes")).await?.is_none() {
            missing.push(kind);
        }
    }
    Ok(missing)
}

async fn unreachable(nodes: &[Node]) -> Vec<(String, String)> {
    let mut attempts = JoinSet::new();
    for node in nodes.iter().filter(|node| node.state == Kubelet::Ready).take(TRIED) {
        let (name, port) = (node.name.clone(), node.kubelet_port);
        let Some(address) = node.addresses.first().cloned() else { continue };
        attempts.spawn(async move {
            let attempt = timeout(CONNECT_TIMEOUT, TcpStream::connect((address.as_str(), port))).await;
            (!matches!(attempt, Ok(Ok(_)))).then_some((name, address))
        });
    }
    let mut found: Vec<_> = attempts.join_all().await.into_iter().flatten().collect();
    found.sort();
    found
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn what_is_ready_and_takes_tcp_is_tried() {
        let slice = json!({
            "metadata": { "namespace": "n", "labels": { "kubernetes.io/service-name": "s" } },
            "ports": [{ "port": 53, "protocol": "UDP" }, { "port": 53, "protocol": "TCP" }],
            "endpoints": [
                { "addresses": ["fd00::1"], "conditions": { "ready": true }, "nodeName": "a" },
                { "addresses": ["10.0.0.1"], "conditions": { "ready": false }, "nodeName": "a" },
                { "addresses": ["10.0.0.2"], "conditions": { "ready": true }, "nodeName": "b" },
            ],
        });
        assert_eq!(targets(&slice, "a"), [("n/s".to_owned(), "[fd00::1]:53".to_owned())]);
        assert_eq!(targets(&json!({}), "a"), []);
    }
}
