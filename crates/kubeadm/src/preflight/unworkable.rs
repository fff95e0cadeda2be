//! Configurations that cannot give a working cluster on any host. `init`, its dry run and `config validate` apply the same
//! rules.

use std::collections::BTreeSet;

use cluster::api::endpoint::parse_host_port;
use cluster::api::internal::{Arg, Etcd, InitConfiguration};
use cluster::api::ip::{Subnet, parse_ip};
use cluster::api::node_ranges;
use cluster::artifacts::arguments;
use cluster::ports;
use host::Code;

use super::check::Check;
use super::extra::Extra;
use super::names::{Kind, kinds};
use super::patch_contents::PatchDirectory;
use crate::context::finding::Problem;
use crate::observed::anonymous_access::{ANONYMOUS_ARGUMENT, AnonymousRefusal};

/// Why a cluster would not work.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unworkable {
    /// The Pod CIDR and the Service CIDR overlap.
    SharedRange {
        pods: String,
        services: String,
        /// Whether nodes get only those parts of the Pod CIDR that are outside of the Service CIDR.
        is_left_out: bool,
    },
    /// The Pod CIDR has room for only one node.
    OneNode {
        pods: String,
        /// The prefix length of each node's range.
        mask: u8,
        /// Whether the cluster has a control-plane endpoint, so that other nodes are expected.
        others_join: bool,
    },
    /// The control-plane endpoint is a loopback address.
    OwnHost { endpoint: String },
    /// Two volumes of a component have the same name, so the first one is dropped.
    LostVolume {
        /// `apiServer`, `controllerManager` or `scheduler`.
        component: &'static str,
        name: String,
    },
    /// Anonymous authentication is off, so the API server rejects the kubelet's probes.
    NoAnonymous(PatchDirectory),
    /// The API server's port is used by another component of the node.
    TakenPort { port: i64, user: &'static str },
}

kinds! {
    Unworkable {
        SharedRange: "SharedRange", Code("preflight.shared-range");
        OneNode: "PodRange", Code("preflight.pod-range");
        OwnHost: "ControlPlaneEndpoint", Code("preflight.control-plane-endpoint");
        LostVolume: "ExtraVolumes", Code("preflight.extra-volumes");
        NoAnonymous: "AnonymousAuth", Code("preflight.anonymous-auth");
        TakenPort: "BindPort", Code("preflight.bind-port");
    }
}

/// The checks that apply to a joining control-plane node.
pub fn checks_of_joining(config: &InitConfiguration) -> Vec<Check> {
    taken_port(config).into_iter().map(|unworkable| Check::Extra(Extra::Unworkable(unworkable))).collect()
}

/// One check for each part of the configuration that cannot work.
pub fn checks(config: &InitConfiguration) -> Vec<Check> {
    let found = shared_ranges(config).into_iter().chain(small_ranges(config));
    let found = found.chain(own_host(config)).chain(taken_port(config)).chain(lost_volumes(config));
    let found = found.chain(no_anonymous(config));
    found.map(|unworkable| Check::Extra(Extra::Unworkable(unworkable))).collect()
}

fn subnets(list: &str) -> Vec<Subnet> {
    list.split(',').filter_map(Subnet::parse).collect()
}

fn shared_ranges(config: &InitConfiguration) -> Vec<Unworkable> {
    let networking = &config.cluster.networking;
    let (pods, services) = (subnets(&networking.pod_subnet), subnets(&networking.service_subnet));
    let pairs = pods.iter().flat_map(|pods| services.iter().map(move |services| (pods, services)));
    pairs
        .filter(|(pods, services)| pods.contains(services.address) || services.contains(pods.address))
        .map(|(pods, services)| Unworkable::SharedRange {
            pods: pods.to_string(),
            services: services.to_string(),
            // The controller manager excludes the Service CIDR from node ranges, provided that any range remains.
            is_left_out: services.prefix > pods.prefix
                && node_mask(config, pods).is_some_and(|mask| mask > pods.prefix),
        })
        .collect()
}

/// The prefix length of each node's part of the Pod CIDR; `None` if the controller manager does not allocate node ranges.
fn node_mask(config: &InitConfiguration, pods: &Subnet) -> Option<u8> {
    node_ranges::node_mask(pods, &|name| argument(&config.cluster.controller_manager.extra_args, name))
}

fn small_ranges(config: &InitConfiguration) -> Vec<Unworkable> {
    let all = subnets(&config.cluster.networking.pod_subnet);
    let all = all.into_iter().filter_map(|pods| Some((node_mask(config, &pods)?, pods)));
    let others_join = !config.cluster.control_plane_endpoint.is_empty();
    all.filter(|(mask, pods)| pods.prefix == *mask)
        .map(|(mask, pods)| Unworkable::OneNode { pods: pods.to_string(), mask, others_join })
        .collect()
}

/// A loopback endpoint is fine on a port other than the API server's, where a proxy on every node may listen: see
/// `docs/guides/high-availability.md`.
fn own_host(config: &InitConfiguration) -> Option<Unworkable> {
    let endpoint = &config.cluster.control_plane_endpoint;
    let (host, port) = parse_host_port(endpoint).ok()?;
    let is_own = host == "localhost" || parse_ip(&host).is_some_and(|address| address.is_loopback());
    let is_api_server = port.is_empty() || port == config.local_api_endpoint.bind_port.to_string();
    (is_own && is_api_server).then(|| Unworkable::OwnHost { endpoint: endpoint.clone() })
}

fn lost_volumes(config: &InitConfiguration) -> Vec<Unworkable> {
    let cluster = &config.cluster;
    let components = [
        ("apiServer", &cluster.api_server.component.extra_volumes),
        ("controllerManager", &cluster.controller_manager.extra_volumes),
        ("scheduler", &cluster.scheduler.extra_volumes),
    ];
    let lost = components.into_iter().flat_map(|(component, volumes)| {
        let mut seen = BTreeSet::new();
        let repeated = volumes.iter().filter(move |volume| !seen.insert(&volume.name));
        repeated.map(move |volume| Unworkable::LostVolume { component, name: volume.name.clone() })
    });
    lost.collect()
}

fn taken_port(config: &InitConfiguration) -> Option<Unworkable> {
    let cluster = &config.cluster;
    let own = |arguments: &[Arg], usual: i64| {
        argument(arguments, "secure-port").and_then(|port| port.parse().ok()).unwrap_or(usual)
    };
    let kubelet = |field: &str, usual: i64| {
        cluster.component_configs.kubelet.document[field].as_i64().filter(|port| *port != 0).unwrap_or(usual)
    };
    let mut ports = vec![
        (kubelet("port", ports::KUBELET_PORT.into()), "kubelet"),
        (kubelet("healthzPort", ports::KUBELET_HEALTH_PORT.into()), "kubelet"),
        (
            own(&cluster.controller_manager.extra_args, ports::CONTROLLER_MANAGER_PORT.into()),
            "kube-controller-manager",
        ),
        (own(&cluster.scheduler.extra_args, ports::SCHEDULER_PORT.into()), "kube-scheduler"),
    ];
    if let Etcd::Local(_) = cluster.etcd {
        let of_etcd = [ports::ETCD_CLIENT_PORT, ports::ETCD_PEER_PORT, ports::ETCD_METRICS_PORT];
        ports.extend(of_etcd.map(|port| (i64::from(port), "etcd")));
    }
    let wanted = i64::from(config.local_api_endpoint.bind_port);
    let (port, user) = ports.into_iter().find(|(port, _)| *port == wanted)?;
    Some(Unworkable::TakenPort { port, user })
}

fn no_anonymous(config: &InitConfiguration) -> Option<Unworkable> {
    let arguments = &config.cluster.api_server.component.extra_args;
    (argument(arguments, ANONYMOUS_ARGUMENT) == Some("false"))
        .then(|| Unworkable::NoAnonymous(PatchDirectory::of(config)))
}

fn argument<'a>(arguments: &'a [Arg], name: &str) -> Option<&'a str> {
    arguments::last(arguments, name).map(|argument| argument.value.as_str())
}

impl Unworkable {
    pub(super) fn problem(&self) -> Problem {
        match self {
            Self::SharedRange { pods, services, is_left_out } => {
                let text = format!("networking.podSubnet {pods} and networking.serviceSubnet {services} overlap");
                let problem = if *is_left_out {
                    Problem::warning(format!(
                        "{text}; networks that choose the addresses of Pods themselves, as Calico does, may give a Pod that of a Service"
                    ))
                } else {
                    Problem::error(text)
                };
                problem.fixed_by(
                    "choose ranges that do not overlap: --pod-network-cidr 10.244.0.0/16 --service-cidr 10.96.0.0/12",
                )
            }
            Self::OneNode { pods, mask, others_join } => {
                let text = format!(
                    "networking.podSubnet {pods} is large enough for only one node, because each node gets a /{mask} of it"
                );
                // A single-node cluster works with such a range.
                let problem = if *others_join { Problem::error(text) } else { Problem::warning(text) };
                problem.fixed_by(
                    "choose a larger range, such as --pod-network-cidr 10.244.0.0/16, or a smaller range for each \
                     node: node-cidr-mask-size in controllerManager.extraArgs",
                )
            }
            Self::OwnHost { endpoint } => Problem::error(format!(
                "controlPlaneEndpoint {endpoint} is a loopback address, so no other machine could join"
            ))
            .fixed_by("use an address that other machines can reach, or omit it if the cluster will have only one control-plane node"),
            Self::LostVolume { component, name } => Problem::error(format!(
                "{component}.extraVolumes has two volumes named {name}; the first one would be dropped"
            ))
            .fixed_by("give each volume a unique name"),
            Self::NoAnonymous(_) => {
                let AnonymousRefusal { message, remedy } = AnonymousRefusal::of_argument();
                Problem::error(message).fixed_by(remedy)
            }
            Self::TakenPort { port, user } => Problem::error(format!(
                "the API server cannot listen on port {port}, which {user} uses"
            ))
            .fixed_by("choose another port: --apiserver-bind-port 6443, or localAPIEndpoint.bindPort in the file"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::configuration::{INIT, init};
    use crate::testbed::fake_host::{FakeHost, lines};

    #[track_caller]
    fn check(config: &str, expected: &[&str]) {
        let found = checks(&init(config));
        let found: Vec<String> =
            found.into_iter().flat_map(|check| lines(&FakeHost::ready(), check)).collect();
        assert_eq!(found, expected, "{config}");
    }

    #[test]
    fn ranges_need_room_and_addresses_of_their_own() {
        let check = |networking: &str, expected: &[&str]| {
            check(&format!("{INIT}networking: {{{networking}}}\n"), expected);
        };
        let shared = |pods: &str| {
            format!(
                "[ERROR SharedRange]: networking.podSubnet {pods} and networking.serviceSubnet 10.96.0.0/12 overlap"
            )
        };
        check("podSubnet: 10.244.0.0/16", &[]);
        check("podSubnet: 10.100.0.0/16", &[&shared("10.100.0.0/16")]);
        check("podSubnet: 10.96.0.0/12", &[&shared("10.96.0.0/12")]);
        // As in the example for dual stack in the documentation of Kubernetes.
        let part = "[WARNING SharedRange]: networking.podSubnet 2001:db8:42::/56 and networking.serviceSubnet \
                    2001:db8:42:1::/112 overlap; networks that choose the addresses of Pods themselves, as Calico does, \
                    may give a Pod that of a Service";
        let both = "podSubnet: '10.244.0.0/16,2001:db8:42:0::/56', serviceSubnet: '10.96.0.0/16,2001:db8:42:1::/112'";
        check(both, &[part]);
        check("podSubnet: 'fd00:1::/56,10.244.0.0/16', serviceSubnet: 'fd00:2::/112,10.96.0.0/12'", &[]);
        let one = "[WARNING PodRange]: networking.podSubnet 10.244.0.0/24 is large enough for only one node, because \
                   each node gets a /24 of it";
        check("podSubnet: 10.244.0.0/24", &[one]);
    }

    #[test]
    fn a_range_for_one_node_is_refused_where_others_are_to_join() {
        let shared = "controlPlaneEndpoint: lb.example\n";
        let range = "networking: {podSubnet: 'fd00:1::/64', serviceSubnet: 'fd00:2::/112'}\n";
        let one = "[ERROR PodRange]: networking.podSubnet fd00:1::/64 is large enough for only one node, because each \
                   node gets a /64 of it";
        check(&format!("{INIT}{shared}{range}"), &[one]);
        let smaller = "controllerManager: {extraArgs: [{name: node-cidr-mask-size-ipv6, value: '72'}]}\n";
        check(&format!("{INIT}{shared}{range}{smaller}"), &[]);
        let none = "controllerManager: {extraArgs: [{name: allocate-node-cidrs, value: 'false'}]}\n";
        check(&format!("{INIT}{shared}{range}{none}"), &[]);
    }

    #[test]
    fn the_shared_endpoint_is_for_all() {
        let check = |endpoint: &str, is_refused: bool| {
            let text = format!(
                "[ERROR ControlPlaneEndpoint]: controlPlaneEndpoint {endpoint}:6443 is a loopback address, so no \
                 other machine could join"
            );
            let expected: &[&str] = if is_refused { &[&text] } else { &[] };
            check(&format!("{INIT}controlPlaneEndpoint: {endpoint}\n"), expected);
        };
        check("localhost", true);
        check("127.0.0.1", true);
        check("127.0.0.1:7443", false);
        check("lb.example", false);
    }

    #[test]
    fn no_volume_is_lost() {
        let volume = |name: &str| format!("{{name: {name}, hostPath: /a, mountPath: /{name}}}");
        let config = |first: &str, second: &str| {
            let volumes = format!("[{}, {}]", volume(first), volume(second));
            format!("{INIT}apiServer: {{extraVolumes: {volumes}}}\n")
        };
        check(&config("a", "b"), &[]);
        let lost = "[ERROR ExtraVolumes]: apiServer.extraVolumes has two volumes named a; the first one would be dropped";
        check(&config("a", "a"), &[lost]);
    }

    #[test]
    fn probes_of_the_kubelet_have_no_credentials() {
        let config = |value: &str| {
            format!("{INIT}apiServer: {{extraArgs: [{{name: anonymous-auth, value: '{value}'}}]}}\n")
        };
        check(&config("true"), &[]);
        let refused = "[ERROR AnonymousAuth]: with anonymous-auth=false the API server refuses the kubelet's probes, \
                       which restart it again and again; no node could join with a token either";
        check(&config("false"), &[refused]);
    }

    #[test]
    fn a_port_belongs_to_one_component() {
        let check = |port: i64, expected: Option<&str>| {
            let endpoint = format!("localAPIEndpoint: {{advertiseAddress: 10.1.2.3, bindPort: {port}}}");
            let config = INIT.replace("localAPIEndpoint: {advertiseAddress: 10.1.2.3}", &endpoint);
            let text = expected.map(|user| {
                format!("[ERROR BindPort]: the API server cannot listen on port {port}, which {user} uses")
            });
            check(&config, &text.iter().map(String::as_str).collect::<Vec<_>>());
        };
        check(6443, None);
        check(443, None);
        check(2379, Some("etcd"));
        check(10250, Some("kubelet"));
        check(10259, Some("kube-scheduler"));
    }
}
