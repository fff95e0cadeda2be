//! What a machine is to a cluster, in a few words that other machines read.

use std::net::IpAddr;
use std::path::Path;

use cluster::api::advertise::choose_advertise_address;
use cluster::artifacts::layout::{CERTIFICATES_DIR, KUBELET_KUBECONFIG};
use cluster::artifacts::static_pod::Component;
use cluster::ports::KUBELET_PORT;
use host::Observe;
use host::facts::NetworkFacts;
use host::service::{Query, ServiceManager};
use kubeadm::Context;
use kubeadm::context::lock;
use kubeadm::control_plane::certificate_timers;
use kubeadm::observed::certificates::rotation::cluster_pins;
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::this_node;
use kubeadm::plan::{Record, RunState};
use kubeadm::preflight::listener;
use serde::{Deserialize, Serialize};

use super::drift::is_unsettled;
pub use super::prepare::facts::INTERFACE;
use super::prepare::{facts, sign_of_use};
use crate::endpoint::{proxy, reaches};

/// What can be finished by giving the same command again.
const RESUMED: [&str; 2] = ["init", "join"];
/// What stands before the machine id among what identifies a machine.
const MACHINE_ID: &str = "machine id: ";

/// What a machine is to a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct HostFacts {
    /// As the kernel has it.
    pub host_name: String,
    /// What must not be the same on two machines: machine id, product UUID, MAC addresses.
    pub identity: Vec<String>,
    /// Seconds since 1970.
    pub clock: i64,
    /// The name of the node that it is; `None`: it is none.
    pub node: Option<String>,
    /// The digest of the key of the cluster's CA: `sha256:...`.
    pub authority: Option<String>,
    /// The same of CAs that a rotation replaces, or has replaced.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub former_authorities: Vec<String>,
    /// The address by which other nodes reach it.
    pub address: Option<IpAddr>,
    /// Where its API server is reached: `10.0.0.1:6443`.
    pub endpoint: Option<String>,
    /// Where it reaches its cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reaches: Option<String>,
    /// Where its proxy to the API servers is reached, if it has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proxy: Option<String>,
    /// Another program listens where such a proxy would.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_proxy_port_taken: bool,
    /// It has an API server.
    pub is_control_plane: bool,
    /// The version of that, by the tag of its image.
    pub api_server: Option<String>,
    /// The version of the kubelet's program; `None`: there is none.
    pub kubelet: Option<String>,
    /// A container runtime listens.
    pub has_runtime: bool,
    /// It is no node that kubeadm knows, and yet runs a kubelet, or etcd: it serves a cluster that others have made.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub serves_others: bool,
    /// A command that was begun there and not finished.
    pub unfinished: Option<String>,
    /// A run on many hosts has begun to change it, and has not come to its end.
    pub is_unsettled: bool,
    /// Whether a timer renews the certificates of its control plane; `None`: it has none, or no systemd.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub renews_certificates: Option<bool>,
    /// A command that changes the machine at this moment.
    pub under_way: Option<String>,
}

impl HostFacts {
    /// Its machine id, if it has one.
    pub fn machine_id(&self) -> Option<&str> {
        let id = self.identity.iter().find_map(|one| one.strip_prefix(MACHINE_ID));
        id.filter(|id| !id.is_empty())
    }

    /// Whether the CA with this digest is, or was, that of its cluster.
    pub fn has_authority(&self, digest: &str) -> bool {
        self.authority.iter().chain(&self.former_authorities).any(|own| own == digest)
    }

    /// Whether two nodes are of one cluster. During a rotation they may have different CAs, and after it a new node has no former one.
    pub fn shares_authority(&self, other: &Self) -> bool {
        self.authority.iter().chain(&self.former_authorities).any(|own| other.has_authority(own))
    }

    /// Looks at this machine.
    pub fn observe(context: Context<'_>) -> Self {
        let host: &dyn Observe = context.host;
        let machine = host.read(Path::new("/etc/machine-id")).ok().flatten();
        let machine = machine.map(|id| format!("{MACHINE_ID}{}", String::from_utf8_lossy(&id).trim()));
        let is_node = host.exists(KUBELET_KUBECONFIG.as_ref());
        let host_name = host.facts().map(|facts| facts.host_name).unwrap_or_default();
        let mut authorities = cluster_pins(host, Path::new(CERTIFICATES_DIR)).into_iter().filter(|_| is_node);
        let kubelet = host.query(Query::KubeletVersion).ok().filter(|answer| answer.success);
        let kubelet = kubelet.and_then(|answer| Some(answer.stdout.split_whitespace().last()?.to_owned()));
        let is_unfinished = |operation: &&str| {
            let record = Record::of(context.state_directory, operation).load(host);
            record.is_ok_and(|record| record.state == RunState::Unfinished)
        };
        let manifest = Manifest::read(host, Component::KubeApiServer).ok().flatten();
        let proxy = proxy::address(host);
        Self {
            identity: facts::identity(host).into_iter().chain(machine).collect(),
            clock: context.clock.now().as_second(),
            node: is_node.then(|| this_node::name_on_disk(host).unwrap_or_else(|| host_name.to_lowercase())),
            authority: authorities.next(),
            former_authorities: authorities.collect(),
            address: address(host),
            endpoint: this_node::api_server_endpoint(host).map(|endpoint| {
                cluster::api::endpoint::join_host_port(
                    &endpoint.advertise_address,
                    &endpoint.bind_port.to_string(),
                )
            }),
            reaches: reaches(context),
            is_proxy_port_taken: proxy.is_none() && listener(host, proxy::PORT).is_some(),
            proxy,
            is_control_plane: this_node::has_control_plane(host),
            api_server: manifest.as_ref().and_then(|it| Some(it.image()?.rsplit_once(':')?.1.to_owned())),
            kubelet,
            has_runtime: !cri::endpoint::listening(host).is_empty(),
            serves_others: !is_node && serves_others(host),
            is_unsettled: is_unsettled(context),
            renews_certificates: renews_certificates(host),
            under_way: lock::under_way(host).map(|holder| holder.to_string()),
            unfinished: RESUMED.into_iter().find(is_unfinished).map(str::to_owned),
            host_name,
        }
    }
}

fn renews_certificates(host: &dyn Observe) -> Option<bool> {
    let can_renew =
        this_node::has_control_plane(host) && host.service_manager() == Some(ServiceManager::Systemd);
    can_renew.then(|| certificate_timers::is_renewing(host).ok()).flatten()
}

/// Whether a machine without kubeadm's files of a node runs a part of a cluster.
fn serves_others(host: &dyn Observe) -> bool {
    listener(host, KUBELET_PORT).is_some() || sign_of_use(host).is_ok_and(|sign| sign.is_some())
}

/// The address by which other nodes reach this machine.
pub(super) fn address(host: &dyn Observe) -> Option<IpAddr> {
    chosen_address(&host.network().ok()?)
}

/// The one that kubelets and API servers choose, unless they are told another.
pub(super) fn chosen_address(network: &NetworkFacts) -> Option<IpAddr> {
    let (address, _) = choose_advertise_address("", network).ok()?;
    address.parse().ok().filter(|address: &IpAddr| !address.is_unspecified())
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    #[test]
    fn a_machine_that_serves_others_is_told_from_a_free_one() {
        let check = |change: &dyn Fn(&mut FakeHost), expected: bool| {
            let mut machine = FakeHost::ready();
            change(&mut machine);
            let (found, _) = Testbed::new(machine).run(async |context| HostFacts::observe(context));
            assert_eq!(found.serves_others, expected, "{found:?}");
        };
        // As k3s runs one.
        let kubelet = |machine: &mut FakeHost| {
            let socket = "0: 00000000:280A 00000000:0000 0A 0:0 0:0 0 0 0 31204\n";
            machine.file("/proc/net/tcp", socket).file("/proc/812/comm", "k3s-server\n");
            machine.link("/proc/812/fd/11", "socket:[31204]");
        };
        check(&|_| {}, false);
        check(&kubelet, true);
        let etcd = |machine: &mut FakeHost| {
            machine.file("/etc/kubernetes/manifests/etcd.yaml", "");
        };
        check(&etcd, true);
        let node = |machine: &mut FakeHost| {
            kubelet(machine);
            machine.file(KUBELET_KUBECONFIG, "");
        };
        check(&node, false);
    }
}
