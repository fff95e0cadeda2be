//! What somebody has taken out of a cluster or turned away from its endpoint, and an upgrade must not bring back.

use cluster::api::endpoint::loopback_port;
use cluster::api::internal::ClusterConfiguration;
use cluster::artifacts::cluster_info;
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, ObjectPath};

use crate::control_plane::artifacts::Artifacts;

const PROXY: &str = "kube-proxy";
const PROXY_KUBECONFIG: &str = "kubeconfig.conf";

/// The parts of a stock cluster that this one lacks.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Removals {
    pub kube_proxy: bool,
    pub dns: bool,
    pub anonymous_discovery: bool,
}

impl Removals {
    pub async fn observe(client: &Client) -> Result<Self, ApiError> {
        let workloads = |kind| ObjectPath::collection("apps/v1", kind, KUBE_SYSTEM);
        let mut anonymous_discovery = false;
        for object in cluster_info::readers() {
            anonymous_discovery |= client.find(&ObjectPath::of(&object.document)?).await?.is_none();
        }
        Ok(Self {
            kube_proxy: client.find(&workloads("DaemonSet")?.named(PROXY)).await?.is_none(),
            dns: client.find(&workloads("Deployment")?.named("coredns")).await?.is_none(),
            anonymous_discovery,
        })
    }
}

/// Lets kube-proxy keep a kubeconfig that leads to a load balancer on each node, unless the endpoint is one too.
pub(super) async fn keep_local_balancer(
    client: &Client,
    cluster: &ClusterConfiguration,
    rendered: &mut Artifacts,
) -> Result<(), ApiError> {
    let running = client
        .find(&ObjectPath::collection("v1", "ConfigMap", KUBE_SYSTEM)?.named(PROXY))
        .await?
        .unwrap_or_default();
    let text = running["data"][PROXY_KUBECONFIG].as_str().unwrap_or_default();
    let is_local = Kubeconfig::parse(text)
        .is_ok_and(|it| it.clusters.values().any(|it| loopback_port(it.server()).is_some()));
    if is_local && loopback_port(&cluster.control_plane_endpoint).is_none() {
        for made in rendered
            .kube_proxy
            .iter_mut()
            .filter(|it| (it.object.kind(), it.object.name()) == ("ConfigMap", PROXY))
        {
            made.object.document["data"][PROXY_KUBECONFIG] = text.into();
        }
    }
    Ok(())
}
