//! The settings of a worker: the user's request, completed with facts about this machine.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use cluster::api::defaults::SYSTEMD_RESOLVED;
use cluster::api::dns_name::is_valid_subdomain;
use cluster::api::ip::{Subnet, parse_ip};
use cluster::artifacts::layout::{ADMIN_KUBECONFIG, RESOLVER};
use host::Observe;
use host::service::ServiceManager;
use kubeadm::actions::bundled::Pin;
pub(super) use kubeadm::actions::bundled::error::OF_HARD_WAY as KUBELET_KUBECONFIG;
use kubeadm::config::load;
use kubeadm::observed::node_files::kubeconfig;
use kubeadm::{Context, Event};
use serde_json::{Map, Value};

use super::error::HardWayError;

/// The directory for kube-proxy's credentials and state.
pub(super) const KUBE_PROXY_DIR: &str = "/var/lib/kube-proxy";
/// The directory for the files that the kubelet and kube-proxy share.
pub(super) const KUBERNETES_DIR: &str = "/var/lib/kubernetes";
/// The cluster's CA certificate, which the kubelet and kube-proxy use.
pub(super) const CA_CERTIFICATE: &str = "/var/lib/kubernetes/ca.crt";

/// The options of `hard-way worker`.
#[derive(Clone, Debug)]
pub struct WorkerRequest {
    /// The name of the node; by default the host name of this machine.
    pub name: Option<String>,
    /// The IP address of the worker.
    pub address: Option<String>,
    /// The URL of the API server; by default the one in the administrator's kubeconfig.
    pub server: Option<String>,
    /// The certificate of the CA that signs the worker's certificates.
    pub authority: PathBuf,
    pub authority_key: PathBuf,
    /// The validity of the certificates in days.
    pub days: u32,
    /// The directory that collects the files for the worker; by default it is named after the node.
    pub directory: Option<PathBuf>,
    /// The bundle that contains the programs.
    pub bundle: Option<PathBuf>,
    pub pin: Pin,
    /// A file with the user's settings for the kubelet and kube-proxy.
    pub config: Option<PathBuf>,
}

/// The resolved settings of a worker.
#[derive(Clone, Debug)]
pub struct Worker {
    pub(super) name: String,
    /// Whether this machine is the worker.
    pub(super) is_here: bool,
    pub(super) address: Option<IpAddr>,
    pub(super) server: Option<String>,
    pub(super) authority: PathBuf,
    pub(super) authority_key: PathBuf,
    pub(super) days: u32,
    pub(super) directory: PathBuf,
    pub(super) bundle: Option<PathBuf>,
    pub(super) pin: Pin,
    pub(super) kubelet: Map<String, Value>,
    pub(super) kube_proxy: Map<String, Value>,
    pub(super) manager: ServiceManager,
    pub(super) cri_socket: String,
    pub(super) resolver: &'static str,
}

impl Worker {
    /// Fills in the defaults of a request.
    pub(super) fn resolve(context: Context<'_>, request: &WorkerRequest) -> Result<Self, HardWayError> {
        let host = context.host;
        // The kubelet also lower-cases the host name.
        let own_name = host.facts()?.host_name.to_lowercase();
        let name = request.name.clone().unwrap_or_else(|| own_name.clone());
        if !is_valid_subdomain(&name) {
            return Err(HardWayError::Name { name });
        }
        let address = match &request.address {
            Some(text) => {
                Some(parse_ip(text).ok_or_else(|| HardWayError::Address { address: text.clone() })?)
            }
            None => None,
        };
        let [kubelet, kube_proxy] = own_settings(host, request.config.as_deref())?;
        if let Some(range) = address.and_then(|address| range_of_nodes(&kube_proxy, address)) {
            let text = format!(
                "clusterCIDR {range} is the network of the nodes; kube-proxy needs the range of Pods there"
            );
            context.tell(Event::warning(text));
        }
        let has_resolved = host.info(Path::new(SYSTEMD_RESOLVED))?.is_some();
        Ok(Self {
            is_here: name == own_name,
            address,
            server: request.server.clone().or_else(|| server_of_administrator(host)),
            authority: request.authority.clone(),
            authority_key: request.authority_key.clone(),
            days: request.days,
            directory: request.directory.clone().unwrap_or_else(|| PathBuf::from(&name)),
            bundle: request.bundle.clone(),
            pin: request.pin.clone(),
            kubelet,
            kube_proxy,
            manager: host.service_manager().ok_or(host::HostError::NoServiceManager)?,
            cri_socket: cri::endpoint::choose(cri::endpoint::listening(host))?.to_owned(),
            resolver: if has_resolved { SYSTEMD_RESOLVED } else { RESOLVER },
            name,
        })
    }

    /// The path of a file in the worker's directory.
    pub(super) fn made(&self, file: &str) -> PathBuf {
        self.directory.join(file)
    }

    /// The path of `NAME.extension` in the worker's directory.
    pub(super) fn own(&self, extension: &str) -> PathBuf {
        self.made(&format!("{}.{extension}", self.name))
    }
}

/// kube-proxy's `clusterCIDR`, if it wrongly contains the node's address.
fn range_of_nodes(kube_proxy: &Map<String, Value>, address: IpAddr) -> Option<&str> {
    let mut ranges = kube_proxy.get("clusterCIDR")?.as_str()?.split(',');
    ranges.find(|range| Subnet::parse(range).is_some_and(|range| range.contains(address)))
}

/// A loopback address leads to a proxy, which the worker lacks.
fn server_of_administrator(host: &dyn Observe) -> Option<String> {
    let is_shared =
        |server: &&str| !server.starts_with("https://127.") && !server.starts_with("https://[::1]");
    kubeconfig(host, ADMIN_KUBECONFIG)?.current_server().filter(is_shared).map(str::to_owned)
}

/// The user's fields for the kubelet and for kube-proxy.
fn own_settings(host: &dyn Observe, file: Option<&Path>) -> Result<[Map<String, Value>; 2], HardWayError> {
    let Some(file) = file else { return Ok([Map::new(), Map::new()]) };
    let documents = load::documents(host, file)?;
    Ok(["KubeletConfiguration", "KubeProxyConfiguration"].map(|kind| {
        match documents.of_kind(kind).map(|document| document.yaml.root.to_json()) {
            Some(Value::Object(fields)) => fields,
            _ => Map::new(),
        }
    }))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_range_of_pods_is_not_that_of_nodes() {
        let check = |range: &str, expected: Option<&str>| {
            let Value::Object(settings) = json!({ "clusterCIDR": range }) else { return };
            assert_eq!(range_of_nodes(&settings, [192, 168, 5, 21].into()), expected);
        };
        check("192.168.5.0/24", Some("192.168.5.0/24"));
        check("fd00::/64,10.244.0.0/16", None);
    }
}
