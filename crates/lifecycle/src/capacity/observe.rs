//! Reads the facts of a running cluster. Of the objects that grow with it, only Nodes and the Pods of `kube-system` are read.

use std::path::Path;
use std::time::Duration;

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::artifacts::upload::KUBEADM_CONFIG;
use cluster::kube::{ApiError, Client, Deadline, ObjectPath};
use host::Diagnostic;
use kubeadm::Context;
use kubeadm::observed::{etcd, this_node};
use serde_json::Value;
use tokio::time::timeout;

use super::{
    Addon, Configuration, EtcdSize, Facts, LimitedContainer, Recommendation, Strain, Throttling, scaled,
    throttling,
};
use crate::status::{self, Node, StatusRequest};

/// The timeout for all requests to the API server together.
const API_TIMEOUT: Duration = Duration::from_secs(60);
const ETCD_TIMEOUT: Duration = Duration::from_secs(5);

/// The Pods of all namespaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PodCount {
    pub pods: u64,
    /// Estimated from the first page of Pods.
    pub containers: Option<u64>,
}

/// Counts the Pods with one request. If there are at least `sampled_from`, a second request estimates their containers.
pub(crate) async fn count_pods(client: &Client, sampled_from: u64) -> Result<PodCount, ApiError> {
    let path = ObjectPath::collection("v1", "Pod", "")?;
    let pods = client.count(&path).await?;
    if pods < sampled_from {
        return Ok(PodCount { pods, containers: None });
    }
    let sample = client.sample(&path, None).await?;
    let containers: usize = sample.iter().map(running_containers).sum();
    Ok(PodCount { pods, containers: Some(scaled(pods, containers as u64, sample.len() as u64)) })
}

/// The containers of a Pod, with its sidecars.
fn running_containers(pod: &Value) -> usize {
    let initial = pod["spec"]["initContainers"].as_array().into_iter().flatten();
    let sidecars = initial.filter(|container| container["restartPolicy"] == "Always");
    pod["spec"]["containers"].as_array().map_or(0, Vec::len) + sidecars.count()
}

/// Reads the facts. Fails with the reason if the Nodes cannot be listed; other failures are in [`Facts::unseen`].
pub async fn observe(context: Context<'_>, kubeconfig: &Path) -> Result<Facts, String> {
    let request = StatusRequest { kubeconfig: kubeconfig.into(), patience: API_TIMEOUT };
    let client = status::client(context, &request).await?.until(Deadline::after(API_TIMEOUT));
    let of_nodes = async {
        let path = ObjectPath::collection("v1", "Node", "")?;
        let nodes = client.summarize(&path, None, |node| [Node::from(&node)]).await?;
        Ok::<_, ApiError>((Facts::of_nodes(&nodes), etcd_size(context, &nodes).await))
    };
    let both = tokio::try_join!(of_nodes, async { Ok::<_, ApiError>(objects(context, &client).await) });
    let ((of_nodes, etcd), mut facts) = both.map_err(|e| Diagnostic::of(&e).one_line())?;
    facts.etcd = etcd.inspect_err(|reason| facts.unseen.push(format!("etcd: {reason}"))).ok();
    let Facts { nodes, zones, processors, control_plane_processors, max_pods, .. } = of_nodes;
    Ok(Facts { nodes, zones, processors, control_plane_processors, max_pods, ..facts })
}

async fn etcd_size(context: Context<'_>, nodes: &[Node]) -> Result<EtcdSize, String> {
    // The kubeconfig may lead to another cluster than the one whose etcd this machine can reach.
    let name = this_node::name_on_disk(context.host);
    if !nodes.iter().any(|node| node.is_control_plane && Some(&node.name) == name.as_ref()) {
        return Err("run the command as root on a control-plane node of the cluster".into());
    }
    let answer = timeout(ETCD_TIMEOUT, etcd::status::status(context)).await;
    let answer = answer.map_err(|_| format!("no response within {} s", ETCD_TIMEOUT.as_secs()))?;
    let members = answer.map_err(|e| Diagnostic::of(&e).one_line())?;
    EtcdSize::of(&members).ok_or_else(|| "no member reports its size and its quota".into())
}

/// The facts that do not come from Nodes or etcd. The requests run one after the other, so that only one page is in memory.
async fn objects(context: Context<'_>, client: &Client) -> Facts {
    let mut unseen = Vec::new();
    let count = seen(count_pods(client, 0).await, "the number of Pods", &mut unseen);
    let strains = seen(strains(context, client).await, "the Pods of add-ons", &mut unseen);
    // Kills that were found are reported, even if the throttling of some add-on is unknown.
    let strains = strains.and_then(|found| {
        let is_known = found.unseen.is_none() || !found.strains.is_empty();
        unseen.extend(found.unseen);
        is_known.then_some(found.strains)
    });
    Facts {
        pods: count.map(|count| count.pods),
        containers: count.and_then(|count| count.containers),
        services: seen(count_all(client, "Service").await, "Services", &mut unseen),
        load_balancers: seen(load_balancers(client).await, "load balancers", &mut unseen),
        volumes: seen(count_all(client, "PersistentVolume").await, "PersistentVolumes", &mut unseen),
        configuration: seen(configuration(client).await, "the cluster's configuration", &mut unseen)
            .flatten(),
        addons: seen(addons(client).await, "add-ons", &mut unseen),
        recommendations: seen(recommendations(client).await, "VerticalPodAutoscalers", &mut unseen),
        strains,
        unseen,
        ..Facts::default()
    }
}

fn seen<T>(result: Result<T, ApiError>, what: &str, unseen: &mut Vec<String>) -> Option<T> {
    result.inspect_err(|e| unseen.push(format!("{what}: {}", e.cause()))).ok()
}

async fn count_all(client: &Client, kind: &str) -> Result<u64, ApiError> {
    client.count(&ObjectPath::collection("v1", kind, "")?).await
}

async fn load_balancers(client: &Client) -> Result<u64, ApiError> {
    let (path, mut count) = (ObjectPath::collection("v1", "Service", "")?, 0);
    client.scan(&path, Some("fieldSelector=spec.type=LoadBalancer"), |_| count += 1).await?;
    Ok(count)
}

async fn configuration(client: &Client) -> Result<Option<Configuration>, ApiError> {
    let path = ObjectPath::collection("v1", "ConfigMap", KUBE_SYSTEM)?.named(KUBEADM_CONFIG);
    Ok(Configuration::stored(&client.get(&path).await?))
}

async fn addons(client: &Client) -> Result<Vec<Addon>, ApiError> {
    let mut addons = Vec::new();
    for kind in ["Deployment", "DaemonSet"] {
        let path = ObjectPath::collection("apps/v1", kind, KUBE_SYSTEM)?;
        client.scan(&path, None, |workload| addons.push(Addon::of(&workload))).await?;
    }
    Ok(addons)
}

/// The throttled containers, and the killed ones too.
async fn strains(context: Context<'_>, client: &Client) -> Result<Throttling, ApiError> {
    let path = ObjectPath::collection("v1", "Pod", KUBE_SYSTEM)?;
    let containers = client.summarize(&path, None, |pod| LimitedContainer::all_of(&pod).into_vec()).await?;
    let containers: Vec<&LimitedContainer> = containers.iter().collect();
    let mut found = throttling(client, &containers).await;
    found.strains.extend(Strain::killed(&containers, context.clock.now()));
    Ok(found)
}

async fn recommendations(client: &Client) -> Result<Vec<Recommendation>, ApiError> {
    let path = format!("/apis/autoscaling.k8s.io/v1/namespaces/{KUBE_SYSTEM}/verticalpodautoscalers");
    match client.get_raw(&path).await {
        Ok(list) => {
            Ok(list["items"].as_array().into_iter().flatten().flat_map(Recommendation::all_of).collect())
        }
        // The autoscaler is not installed.
        Err(e) if e.is_not_found() => Ok(Vec::new()),
        Err(e) => Err(e),
    }
}
