//! `windows start`: prepares a Windows node for Flannel or kube-proxy, inside their HostProcess containers.
//!
//! Neither program can use the Service `kubernetes`, which works only once both run. They get a kubeconfig with the server
//! of the node's kubelet and the credentials of their Pod.

use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;
use std::time::Duration;

use cluster::api::ip::Subnet;
use cluster::artifacts::addons::windows::{FLANNEL_SETTINGS_DIR, KUBE_PROXY_PROGRAM, VXLAN_NETWORK};
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::layout::{CNI_CONFIG_DIR, KUBELET_KUBECONFIG, WINDOWS_FLANNEL};
use host::files::FileSpec;
use host::windows::native;
use host::{Code, Explain, Host, HostError};
use serde_json::json;
use thiserror::Error;

use super::fit::FLANNEL;
use super::known;
use crate::observed::before::CNI_STATE;

// These files are in the kubelet's directory, because `reset` empties it. Windows keeps `C:\run`, where the range of an
// earlier cluster would stay.
const SUBNET_FILE: &str = "/var/lib/kubelet/flannel/subnet.env";
const FLANNEL_KUBECONFIG: &str = "/var/lib/kubelet/flannel/flannel.conf";
const KUBE_PROXY_KUBECONFIG: &str = "/var/lib/kubelet/flannel/kube-proxy.conf";

/// Where a container has the credentials of its Pod.
const SERVICE_ACCOUNT_DIR: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
/// kube-proxy looks for the node's range once a second, this many times.
const SUBNET_ATTEMPTS: u32 = 300;
/// A reservation as the plugin `host-local` stores it: the container, then the interface.
const SOURCE_OWNER: &str = "kube-proxy\r\nsource-vip";

/// The container in which `windows start` runs.
#[derive(Clone, Copy, Debug)]
pub struct Container<'a> {
    pub node_name: &'a str,
    /// The node's address.
    pub address: Ipv4Addr,
    /// `CONTAINER_SANDBOX_MOUNT_POINT`: the directory with the container's image and volumes.
    pub root: &'a str,
}

/// A program that is ready to start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Launch {
    /// The path, as Windows writes it.
    pub program: String,
    pub arguments: Vec<String>,
    /// Variables in addition to those of the container.
    pub variables: Vec<(&'static str, String)>,
}

/// Why Flannel or kube-proxy cannot start on a Windows node.
#[derive(Debug, Error)]
pub enum StartError {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error("{} does not exist", native(WINDOWS_FLANNEL))]
    NoFlannel,
    #[error("{} does not name an API server", native(KUBELET_KUBECONFIG))]
    NoServer,
    #[error("Flannel has not written the node's Pod range to {}", native(SUBNET_FILE))]
    NoSubnet,
    #[error("the node's Pod range {subnet} has no free address for kube-proxy")]
    NoAddress { subnet: Subnet },
}

impl Explain for StartError {
    fn inner(&self) -> Option<&dyn Explain> {
        if let Self::Host(e) = self { Some(e) } else { None }
    }

    fn code(&self) -> Code {
        if let Self::Host(e) = self { e.code() } else { Code("windows.start") }
    }

    fn help(&self) -> Option<String> {
        let help = match self {
            Self::Host(e) => return e.help(),
            Self::NoFlannel => "install it on the node: kubewright node prepare --bundle FILE",
            Self::NoServer => "reset the node, and join it again",
            Self::NoSubnet => "see why Flannel does not run: kubewright network status",
            Self::NoAddress { .. } => "move a Pod to another node",
        };
        Some(help.to_owned())
    }
}

impl Container<'_> {
    /// The path on the node of a file of this container.
    fn path(&self, inside: &str) -> String {
        native(format!("{}{inside}", self.root.trim_end_matches(['\\', '/'])))
    }

    /// How `flanneld.exe` is started.
    pub fn flannel(&self) -> Launch {
        let arguments = vec![
            "--kube-subnet-mgr".to_owned(),
            "--ip-masq".to_owned(),
            format!("--iface={}", self.address),
            format!("--kubeconfig-file={}", native(FLANNEL_KUBECONFIG)),
            format!("--net-config-path={}", self.path(&format!("{FLANNEL_SETTINGS_DIR}/{FLANNEL}"))),
            format!("--subnet-file={}", native(SUBNET_FILE)),
        ];
        let variables = vec![("NODE_NAME", self.node_name.to_owned())];
        Launch { program: native(WINDOWS_FLANNEL), arguments, variables }
    }

    /// How `kube-proxy.exe` is started. `source` is the address that it gives to packets for Services. The cluster's
    /// configuration of kube-proxy is for Linux, and would override all flags.
    pub fn kube_proxy(&self, source: IpAddr) -> Launch {
        let arguments = vec![
            "--proxy-mode=kernelspace".to_owned(),
            format!("--hostname-override={}", self.node_name),
            format!("--bind-address={}", self.address),
            format!("--kubeconfig={}", native(KUBE_PROXY_KUBECONFIG)),
            format!("--network-name={}", network_name()),
            format!("--source-vip={source}"),
        ];
        Launch { program: self.path(KUBE_PROXY_PROGRAM), arguments, variables: Vec::new() }
    }

    /// A kubeconfig that names the Pod's token file, which the kubelet renews, and so contains no secret.
    pub fn kubeconfig(&self, server: &str) -> String {
        let file = |name: &str| self.path(&format!("{SERVICE_ACCOUNT_DIR}/{name}"));
        yaml::to_string(&json!({
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{ "name": "pod", "cluster": { "server": server, "certificate-authority": file("ca.crt") } }],
            "users": [{ "name": "pod", "user": { "tokenFile": file("token") } }],
            "contexts": [{ "name": "pod", "context": { "cluster": "pod", "user": "pod" } }],
            "current-context": "pod",
        }))
    }

    /// The CNI configuration. Packets for Pods and Services keep their source, and those for Services enter the overlay.
    pub fn cni_configuration(&self, pods: Subnet, services: Subnet) -> String {
        let (pods, services) = (pods.to_string(), services.to_string());
        let policies = [
            ("OutBoundNAT", json!({ "Exceptions": [pods, services] })),
            ("SDNRoute", json!({ "DestinationPrefix": services, "NeedEncap": true })),
            ("ProviderAddress", json!({ "ProviderAddress": self.address.to_string() })),
        ];
        let policies = policies.map(
            |(kind, settings)| json!({ "name": "EndpointPolicy", "value": { "Type": kind, "Settings": settings } }),
        );
        let plugin = json!({
            "type": "flannel",
            "subnetFile": native(SUBNET_FILE),
            "capabilities": { "portMappings": true, "dns": true },
            "delegate": { "type": "win-overlay", "apiVersion": 2, "policies": policies },
        });
        format!("{:#}\n", json!({ "name": network_name(), "cniVersion": "1.0.0", "plugins": [plugin] }))
    }
}

/// The name that Flannel gives its network in Windows. The CNI plugin and kube-proxy find the network by it.
fn network_name() -> String {
    format!("flannel.{VXLAN_NETWORK}")
}

/// Writes Flannel's kubeconfig and the node's CNI configuration.
pub fn prepare_flannel(
    host: &dyn Host,
    container: &Container<'_>,
    pods: Subnet,
    services: Subnet,
) -> Result<Launch, StartError> {
    // With a CNI configuration the node becomes Ready, so it must not get one if Flannel cannot start.
    if host.info(Path::new(WINDOWS_FLANNEL))?.is_none() {
        return Err(StartError::NoFlannel);
    }
    save(host, FLANNEL_KUBECONFIG, &container.kubeconfig(&server(host)?))?;
    let path = format!("{CNI_CONFIG_DIR}/{}", known::FLANNEL.configuration);
    save(host, &path, &container.cni_configuration(pods, services))?;
    Ok(container.flannel())
}

/// Writes kube-proxy's kubeconfig, waits for Flannel, and reserves the source address.
pub fn prepare_kube_proxy(host: &dyn Host, container: &Container<'_>) -> Result<Launch, StartError> {
    save(host, KUBE_PROXY_KUBECONFIG, &container.kubeconfig(&server(host)?))?;
    Ok(container.kube_proxy(reserve_source(host, wait_for_subnet(host)?)?))
}

/// The API server that the node's kubelet uses.
fn server(host: &dyn Host) -> Result<String, StartError> {
    let text = host.read_text(Path::new(KUBELET_KUBECONFIG))?.unwrap_or_default();
    let kubeconfig = Kubeconfig::parse(&text).ok();
    let server = kubeconfig.as_ref().and_then(Kubeconfig::current_server);
    server.filter(|server| !server.is_empty()).map(str::to_owned).ok_or(StartError::NoServer)
}

fn save(host: &dyn Host, path: &str, text: &str) -> Result<(), HostError> {
    let path = Path::new(path);
    host.create_directories(path.parent().unwrap_or(path), 0o755)?;
    host.write_file(&FileSpec::new(path, 0o644, text.as_bytes()))
}

/// The node's part of the Pod range. Flannel writes it once its network exists.
fn wait_for_subnet(host: &dyn Host) -> Result<Subnet, StartError> {
    for _ in 0..SUBNET_ATTEMPTS {
        let bytes = host.read(Path::new(SUBNET_FILE))?.unwrap_or_default();
        let text = String::from_utf8_lossy(&bytes);
        // On Windows, Flannel writes the file in place, so only a finished line counts.
        let mut lines = text.split_inclusive('\n').filter_map(|line| line.strip_suffix('\n'));
        if let Some(subnet) = lines.find_map(|line| Subnet::parse(line.strip_prefix("FLANNEL_SUBNET=")?)) {
            return Ok(subnet);
        }
        host.sleep(Duration::from_secs(1));
    }
    Err(StartError::NoSubnet)
}

/// Reserves an address of the node's range, so that no Pod gets it, or finds the reservation of an earlier start.
///
/// `host-local` keeps one file for each address, and refuses to repeat a reservation, so its files have to be read anyway.
/// It assigns addresses upwards; the highest free one is taken here.
fn reserve_source(host: &dyn Host, subnet: Subnet) -> Result<IpAddr, StartError> {
    let directory = format!("{CNI_STATE}/networks/{}", network_name());
    let file = |address: IpAddr| format!("{directory}/{address}");
    let names = host.list(Path::new(&directory))?.unwrap_or_default();
    let taken: Vec<IpAddr> = names.iter().filter_map(|name| name.to_str()?.parse().ok()).collect();
    for address in taken.iter().copied().filter(|address| subnet.contains(*address)) {
        if host.read(Path::new(&file(address)))?.as_deref() == Some(SOURCE_OWNER.as_bytes()) {
            return Ok(address);
        }
    }
    // The first two addresses are those of the network and its gateway, and the last one is for broadcasts.
    let last = u32::try_from(subnet.size() - 1).unwrap_or_default();
    let mut addresses = (2..last).rev().filter_map(|index| subnet.nth(index));
    let free = addresses.find(|address| !taken.contains(address)).ok_or(StartError::NoAddress { subnet })?;
    save(host, &file(free), SOURCE_OWNER)?;
    Ok(free)
}

#[cfg(test)]
mod tests;
