//! The preflight checks of each operation, in kubeadm's order.

use cluster::api::internal::{Arg, Etcd, InitConfiguration, JoinConfiguration, NodeRegistration};
use cluster::api::ip::{Subnet, parse_ip};
use cluster::api::version::minimum_kubelet_version;
use cluster::artifacts::{arguments, layout};
use cluster::ports;
use cluster::release::{Practice, Release};

use super::check::{Check, KubeletOf};
use super::program::GETENT;

const PROCESSORS: usize = 2;
/// The minimum memory in MiB. A machine that is sold with 2 GB has less than 2000 MiB.
const MEMORY: u64 = 1700;

/// The default port of the API server.
const API_PORT: i32 = ports::API_SERVER_PORT as i32;
const KUBELET_PORT: i32 = ports::KUBELET_PORT as i32;
const CONTROLLER_MANAGER_PORT: i32 = ports::CONTROLLER_MANAGER_PORT as i32;
const SCHEDULER_PORT: i32 = ports::SCHEDULER_PORT as i32;
const ETCD_CLIENT_PORT: i32 = ports::ETCD_CLIENT_PORT as i32;
const ETCD_PEER_PORT: i32 = ports::ETCD_PEER_PORT as i32;

/// The kubelet sets up volumes with `losetup` and `mount`; upgrades back up etcd with `cp`. Versions before 1.32, whose
/// kube-proxy needed `conntrack`, are no longer deployed.
pub const PROGRAMS: [&str; 3] = ["losetup", "mount", "cp"];

const FORWARD_IPV4: Check = Check::KernelSetting { path: "/proc/sys/net/ipv4/ip_forward", value: "1" };
const FORWARD_IPV6: Check =
    Check::KernelSetting { path: "/proc/sys/net/ipv6/conf/default/forwarding", value: "1" };

/// Where a joining control-plane node gets shared certificates from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SharedCertificates {
    /// The Secret `kubeadm-certs`.
    Downloaded,
    /// The user has copied the files to the host.
    Copied,
}

/// The checks that a machine is large enough for a control plane.
pub fn size() -> Vec<Check> {
    vec![Check::Processors { required: PROCESSORS }, Check::Memory { required: MEMORY }]
}

/// The checks that the required programs are installed.
pub fn programs(release: &Release) -> Vec<Check> {
    let getent = release.does(Practice::LooksForGetent).then_some(GETENT);
    PROGRAMS.into_iter().chain(getent).map(|name| Check::Program { name }).collect()
}

/// The default ports that a node listens on.
pub fn ports(is_worker: bool) -> Vec<i32> {
    let own = [SCHEDULER_PORT, CONTROLLER_MANAGER_PORT].into_iter().filter(|_| !is_worker);
    reached_ports(is_worker).into_iter().chain(own).collect()
}

/// The default ports that other nodes connect to.
pub fn reached_ports(is_worker: bool) -> Vec<i32> {
    let of_control_plane = [API_PORT, ETCD_CLIENT_PORT, ETCD_PEER_PORT].into_iter().filter(|_| !is_worker);
    of_control_plane.chain([KUBELET_PORT]).collect()
}

/// The check for root. It runs first and alone, because all other checks need it.
pub fn root() -> Vec<Check> {
    vec![Check::PrivilegedUser]
}

/// Checks of `init`.
pub fn init(config: &InitConfiguration) -> Vec<Check> {
    let mut checks = control_plane(config);
    let control_plane_version = Some(config.cluster.kubernetes_version.clone());
    checks.extend(node(&config.node_registration, control_plane_version, config.cluster.release));
    checks.extend(forwarding(config));
    if let Etcd::External(_) = config.cluster.etcd {
        checks.push(Check::ExternalEtcdVersion);
    }
    checks.extend(etcd(config));
    checks
}

/// Checks of `join` that need nothing from the cluster.
pub fn join(config: &JoinConfiguration, release: &Release) -> Vec<Check> {
    let mut checks = vec![free(layout::KUBELET_KUBECONFIG), free(layout::BOOTSTRAP_KUBECONFIG)];
    checks.extend(node(&config.node_registration, None, release));
    if config.control_plane.is_none() {
        checks.push(free(&config.ca_cert_path));
    }
    let endpoint = config.discovery.bootstrap_token.as_ref().map(|token| token.api_server_endpoint.as_str());
    if let Some(host) = endpoint.and_then(host_of) {
        checks.push(Check::Proxy { host: host.to_owned() });
        match parse_ip(host) {
            Some(address) if address.is_ipv4() => checks.push(FORWARD_IPV4),
            Some(_) => checks.push(FORWARD_IPV6),
            None => {}
        }
    }
    checks
}

/// The additional checks of a joining control-plane node, which need the cluster's configuration.
pub fn join_control_plane(config: &InitConfiguration, certificates: SharedCertificates) -> Vec<Check> {
    let mut checks = control_plane(config);
    checks.extend(match (&config.cluster.etcd, certificates) {
        (Etcd::External(_), SharedCertificates::Downloaded) => Vec::new(),
        _ => etcd(config),
    });
    checks
}

/// Checks of `upgrade`.
pub fn upgrade(release: &Release) -> Vec<Check> {
    let kubelet =
        if release.does(Practice::JudgesCgroupsByKubelet) { KubeletOf::NextMinor } else { KubeletOf::Nobody };
    [Check::System { kubelet }].into_iter().chain(runtime_version(release)).collect()
}

fn runtime_version(release: &Release) -> Option<Check> {
    let checks = release.does(Practice::ChecksRuntimeVersion);
    let required_in = if release.does(Practice::LeavesRuntimeDemandOpen) {
        "a future release"
    } else if release.does(Practice::AnnouncesRuntimeDemandEarly) {
        "1.37"
    } else {
        "1.38"
    };
    checks.then_some(Check::RuntimeVersion { required_in })
}

fn control_plane(config: &InitConfiguration) -> Vec<Check> {
    let cluster = &config.cluster;
    let api_port = config.local_api_endpoint.bind_port;
    let by_address = cluster.release.does(Practice::ChecksPortsByAddress);
    let port = |port, args: &[Arg]| Check::PortFree {
        port,
        address: if by_address { argument(args, "bind-address") } else { String::new() },
    };
    let manifest = |component| free(&layout::manifest(component));
    let mut checks = size();
    checks.extend([
        Check::KubernetesVersion {
            target: cluster.kubernetes_version.clone(),
            program: cluster.release.version.clone(),
        },
        Check::Firewalld {
            ports: vec![api_port, KUBELET_PORT],
            ranges: subnets(config).map(str::to_owned).collect(),
        },
        port(api_port, &cluster.api_server.component.extra_args),
        port(SCHEDULER_PORT, &cluster.scheduler.extra_args),
        port(CONTROLLER_MANAGER_PORT, &cluster.controller_manager.extra_args),
        manifest("kube-apiserver"),
        manifest("kube-controller-manager"),
        manifest("kube-scheduler"),
        manifest("etcd"),
        Check::Proxy { host: config.local_api_endpoint.advertise_address.clone() },
    ]);
    checks.extend(subnets(config).map(|subnet| Check::ProxyOfSubnet { subnet: subnet.to_owned() }));
    checks
}

fn node(registration: &NodeRegistration, control_plane: Option<String>, release: &Release) -> Vec<Check> {
    let mut checks = vec![Check::Runtime];
    checks.extend(runtime_version(release));
    checks.push(Check::Swap);
    let kubelet =
        if release.does(Practice::JudgesCgroupsByKubelet) { KubeletOf::Now } else { KubeletOf::Nobody };
    let label = if release.does(Practice::CapitalizesServices) { "Kubelet" } else { "kubelet" };
    checks.extend(programs(release));
    checks.extend([
        Check::System { kubelet },
        Check::Hostname { node_name: registration.name.clone() },
        Check::KubeletVersion { control_plane, minimum: minimum_kubelet_version(&release.version) },
        Check::Service { name: "kubelet", label },
        Check::PortFree { port: KUBELET_PORT, address: String::new() },
    ]);
    checks
}

/// Forwarding is needed for every address family that Services, Pods or the API server use.
fn forwarding(config: &InitConfiguration) -> Vec<Check> {
    let mut families: Vec<bool> =
        subnets(config).filter_map(Subnet::parse).map(|subnet| subnet.address.is_ipv4()).collect();
    families.extend(parse_ip(&config.local_api_endpoint.advertise_address).map(|address| address.is_ipv4()));
    let needed = [(true, FORWARD_IPV4), (false, FORWARD_IPV6)];
    needed.into_iter().filter(|(is_ipv4, _)| families.contains(is_ipv4)).map(|(_, check)| check).collect()
}

fn etcd(config: &InitConfiguration) -> Vec<Check> {
    match &config.cluster.etcd {
        Etcd::Local(local) => {
            // etcd listens where the API server is advertised, which an argument may override.
            let advertised = argument(&config.cluster.api_server.component.extra_args, "advertise-address");
            let address = match advertised.as_str() {
                _ if !config.cluster.release.does(Practice::ChecksPortsByAddress) => String::new(),
                "" => config.local_api_endpoint.advertise_address.clone(),
                _ => advertised,
            };
            vec![
                Check::PortFree { port: ETCD_CLIENT_PORT, address: address.clone() },
                Check::PortFree { port: ETCD_PEER_PORT, address },
                Check::DirectoryFree { path: local.data_dir.clone() },
            ]
        }
        Etcd::External(external) => [&external.ca_file, &external.cert_file, &external.key_file]
            .into_iter()
            .filter(|path| !path.is_empty())
            .map(|path| Check::EtcdClientFile { path: path.clone() })
            .collect(),
    }
}

fn free(path: &str) -> Check {
    Check::FileFree { path: path.to_owned() }
}

fn argument(args: &[Arg], name: &str) -> String {
    arguments::last(args, name).map(|arg| arg.value.clone()).unwrap_or_default()
}

fn subnets(config: &InitConfiguration) -> impl Iterator<Item = &str> {
    let networking = &config.cluster.networking;
    let lists = [networking.service_subnet.as_str(), networking.pod_subnet.as_str()];
    lists.into_iter().flat_map(|list| list.split(',')).filter(|subnet| !subnet.is_empty())
}

/// The host of `host:port` or `[address]:port`; `None` without a port.
fn host_of(endpoint: &str) -> Option<&str> {
    let (host, _) = endpoint.rsplit_once(':')?;
    match host.strip_prefix('[') {
        Some(bracketed) => bracketed.strip_suffix(']'),
        None => (!host.contains(':')).then_some(host),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_release_has_its_own_date_for_newer_runtimes() {
        let date = |minor| match runtime_version(Release::nearest(minor)) {
            Some(Check::RuntimeVersion { required_in }) => required_in,
            _ => "",
        };
        assert_eq!([34, 35, 36, 37, 38].map(date), ["", "1.38", "1.37", "1.38", "a future release"]);
    }
}
