//! What a cluster has stored about itself and its control-plane nodes, for a node that may have lost some of its files.
//!
//! The records come from an API server or, if none responds, out of the data of this node's etcd member.

use std::path::{Path, PathBuf};

use cluster::api::StoredConfiguration;
use cluster::api::endpoint::{local_url, parse_host_port};
use cluster::api::internal::ApiEndpoint;
use cluster::artifacts::kubeconfig_files::NODE_USER_PREFIX;
use cluster::artifacts::layout::{
    ADMIN_KUBECONFIG, CONTROLLER_MANAGER_KUBECONFIG, KUBELET_KUBECONFIG, SCHEDULER_KUBECONFIG,
    SUPER_ADMIN_KUBECONFIG,
};
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::artifacts::static_pod::Component;
use cluster::etcd::snapshot::Contents;
use cluster::kube::{Client, Connection, ObjectPath};
use host::Observe;
use pki::Certificate;
use serde_json::Value;
use tokio::time::timeout;

use super::load::own_addresses;
use super::stored_config::StoredMaps;
use crate::Context;
use crate::observed::certificates::files::load_chain;
use crate::observed::manifest::Manifest;
use crate::observed::node_files::kubeconfig;
use crate::observed::this_node::KUBELET_CLIENT_CERTIFICATE;
use crate::observed::{api_servers, pod_volumes, this_node};
use crate::situation::SERVER_TIMEOUT;

/// The kubeconfigs of a node that may read the stored configuration.
const READERS: [&str; 3] = [ADMIN_KUBECONFIG, SUPER_ADMIN_KUBECONFIG, KUBELET_KUBECONFIG];

/// The stored configuration, and the Pods by which kubelets mirror the control plane's manifests.
#[derive(Clone, Debug, Default)]
pub struct ClusterRecords {
    /// `None` if it could not be read, or if the cluster has none yet.
    pub stored: Option<StoredConfiguration>,
    /// Whether an API server has said which configuration it has, even if it has none.
    pub is_answered: bool,
    /// Whether it has said that nothing is stored yet, as while `init` runs phase by phase.
    pub is_new: bool,
    static_pods: Vec<Value>,
}

impl ClusterRecords {
    /// Asks the API servers with the kubeconfigs of this node.
    pub async fn observe(context: Context<'_>) -> Self {
        let (mut records, mut silent) = (Self::default(), Vec::new());
        let local = this_node::api_server_endpoint(context.host).map(|endpoint| local_url(&endpoint));
        for path in READERS {
            for server in [None].into_iter().chain(local.as_deref().map(Some)) {
                let connection = Connection { server, ..Connection::default() };
                let Ok(client) = Client::open(context.host, Path::new(path), &connection).await else {
                    continue;
                };
                if !records.is_answered
                    && !silent.contains(&client.address())
                    && records.ask(&client).await.is_none()
                {
                    silent.push(client.address());
                }
            }
        }
        records
    }

    /// Asks one API server. Returns `None` if it does not respond in time.
    pub async fn ask(&mut self, client: &Client) -> Option<()> {
        let asked = async {
            client.health("/livez/ping").await.ok()?;
            if let Ok(maps) = StoredMaps::find(client).await {
                (self.stored, self.is_answered) = (maps.configuration().ok(), true);
                self.is_new = maps.all().all(Value::is_null);
            }
            let pods =
                ObjectPath::collection("v1", "Pod", KUBE_SYSTEM).ok().filter(|_| self.stored.is_some());
            if let Some(pods) = pods {
                self.static_pods =
                    client.list(&pods, Some("labelSelector=tier=control-plane")).await.unwrap_or_default();
            }
            Some(())
        };
        timeout(SERVER_TIMEOUT, asked).await.ok().flatten()
    }

    /// Adds what is not known yet from a database. Until its next compaction, that also has the Pods that were deleted.
    pub fn add_data(&mut self, contents: &Contents) {
        self.stored = self.stored.take().or_else(|| contents.stored_configuration());
        for pod in contents.static_pods() {
            if self.static_pods.iter().all(|known| known["metadata"]["name"] != pod["metadata"]["name"]) {
                self.static_pods.push(pod);
            }
        }
    }

    /// The Pods of a component, each with the name of its node.
    pub fn pods(&self, component: Component) -> impl Iterator<Item = (&str, Manifest)> {
        self.static_pods.iter().filter_map(move |pod| {
            let node = pod["spec"]["nodeName"].as_str()?;
            let is_mirror = pod["metadata"]["name"] == format!("{}-{node}", component.name());
            is_mirror.then(|| (node, Manifest::of(pod.clone(), component)))
        })
    }

    /// The Pod of a component on one node.
    pub fn pod(&self, component: Component, node: &str) -> Option<Manifest> {
        self.pods(component).find(|(name, _)| *name == node).map(|(_, pod)| pod)
    }

    /// The address of the API server on one node.
    pub fn endpoint(&self, node: &str) -> Option<ApiEndpoint> {
        api_servers::server(self.pod(Component::KubeApiServer, node)?.pod())
    }

    /// The address of this node's API server, from the first place that still has it.
    pub fn own_endpoint(&self, host: &dyn Observe, node: &str) -> Option<ApiEndpoint> {
        let own = own_addresses(&host.network().unwrap_or_default());
        let in_kubeconfig = |path: &str| {
            let server = kubeconfig(host, path)?.current_server()?.strip_prefix("https://")?.to_owned();
            let (advertise_address, port) = parse_host_port(&server).ok()?;
            let is_own = advertise_address
                .parse()
                .is_ok_and(|address| own.contains(&address) && !address.is_loopback());
            is_own.then_some(ApiEndpoint { advertise_address, bind_port: port.parse().ok()? })
        };
        this_node::api_server_endpoint(host).or_else(|| self.endpoint(node)).or_else(|| {
            [SCHEDULER_KUBECONFIG, CONTROLLER_MANAGER_KUBECONFIG].into_iter().find_map(in_kubeconfig)
        })
    }
}

/// This node's name, from the first certificate that still has it.
pub fn certified_name(host: &dyn Observe, certificates: &Path) -> Option<String> {
    let common_name = |path: &Path| Some(load_chain(host, path).ok()?.0.common_name().to_owned());
    this_node::name_on_disk(host)
        .or_else(|| {
            Some(common_name(Path::new(KUBELET_CLIENT_CERTIFICATE))?.strip_prefix(NODE_USER_PREFIX)?.into())
        })
        .or_else(|| common_name(&certificates.join("etcd/peer.crt")))
}

/// The CAs of this node's cluster, from the first file that still has them; empty if none has.
pub fn surviving_authorities(host: &dyn Observe, certificates: &Path) -> Vec<Certificate> {
    let embedded = |path: &str| Some(kubeconfig(host, path)?.current_cluster()?.1.ca_data());
    let kubeconfigs =
        [KUBELET_KUBECONFIG, ADMIN_KUBECONFIG, SCHEDULER_KUBECONFIG, CONTROLLER_MANAGER_KUBECONFIG];
    let texts = host.read(&certificates.join("ca.crt")).unwrap_or_default().into_iter();
    texts
        .chain(kubeconfigs.into_iter().filter_map(embedded))
        .find_map(|pem| Certificate::parse_all_pem(&pem).ok())
        .unwrap_or_else(|| Vec::from_iter(authority_in_pods(host)))
}

/// Pods get the cluster's CA beside their token. They can put anything there, so only the issuer of the kubelet's certificate counts.
fn authority_in_pods(host: &dyn Observe) -> Option<Certificate> {
    let (client, _) = load_chain(host, Path::new(KUBELET_CLIENT_CERTIFICATE)).ok()?;
    let read = |path: PathBuf| {
        Certificate::parse_all_pem(&host.read_at_most(&path, host::SMALL_FILE_LIMIT).ok()??).ok()
    };
    let mut all = pod_volumes::files(host, "projected", "ca.crt").into_iter().filter_map(read).flatten();
    all.find(|authority| client.is_signed_by(authority))
}

/// The Kubernetes version of this node's control plane, from the first manifest that still has it.
pub fn running_version(host: &dyn Observe) -> Option<String> {
    let version = |component| Manifest::read(host, component).ok()??.version();
    Component::CONTROL_PLANE.into_iter().find_map(version).map(|version| format!("v{version}"))
}
