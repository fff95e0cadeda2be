//! Determines which hosts have to reach each other on which ports. Has no side effects.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use cluster::artifacts::addons::windows::VXLAN_PORT;
use cluster::ports::PROXY_PORT;
use cluster::ports::{API_SERVER_PORT, ETCD_CLIENT_PORT, ETCD_PEER_PORT, KUBELET_PORT};
use host::diagnostic::Fault;
use lifecycle::agent::reach::{Port, Protocol, Reach, Target};

use crate::file::{ClusterFile, Endpoint, HostSpec, Role, State};
use crate::observed::FleetState;
use crate::plan::Plan;

/// The name of this check for `ignorePreflightErrors`.
pub const CHECK: &str = "HostPorts";

const API_SERVER: Port = tcp(API_SERVER_PORT);
/// The required connections: source role, target role, port and component. `None` stands for every node.
const PATHS: [(Option<Role>, Option<Role>, Port, &str); 4] = [
    (None, Some(Role::ControlPlane), API_SERVER, "API server"),
    (Some(Role::ControlPlane), Some(Role::ControlPlane), tcp(ETCD_CLIENT_PORT), ETCD),
    (Some(Role::ControlPlane), Some(Role::ControlPlane), tcp(ETCD_PEER_PORT), ETCD),
    (Some(Role::ControlPlane), None, tcp(KUBELET_PORT), "kubelet"),
];
/// The port that each Pod network needs, according to its documentation. Calico also uses IP in IP, which has no ports.
const NETWORKS: [(&str, Port); 5] = [
    ("flannel", udp(8472)),
    ("calico", tcp(179)),
    ("calico-vxlan", udp(4789)),
    ("cilium", udp(8472)),
    ("cilium-without-kube-proxy", udp(8472)),
];
const ETCD: &str = "etcd";
const POD_NETWORK: &str = "Pod network";
const PROXY: &str = "virtual address";
/// A port that every node needs on every other is tested from at most this many hosts, to avoid quadratic work.
const SAMPLED_SENDERS: usize = 4;
/// At most this many hosts are named in one message.
const MAX_NAMED_HOSTS: usize = 4;

const fn tcp(number: u16) -> Port {
    Port { protocol: Protocol::Tcp, number }
}

const fn udp(number: u16) -> Port {
    Port { protocol: Protocol::Udp, number }
}

/// A connection that one host has to be able to make to another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Way {
    pub(crate) from: String,
    pub(crate) to: String,
    pub(crate) port: Port,
    /// The component that listens on the port.
    component: &'static str,
}

/// Returns the connections from and to joining hosts. The others are already in use. `network` is the name of the Pod
/// network, if it is known.
pub(crate) fn ways(file: &ClusterFile, seen: &FleetState, plan: &Plan, network: Option<&str>) -> Vec<Way> {
    let newcomers = newcomers(plan);
    let is_new = |host: &HostSpec| newcomers.contains(host.name.as_str());
    let present: Vec<&HostSpec> = file.hosts.iter().filter(|host| host.state == State::Present).collect();
    let has_own_etcd = !file.kubeadm.iter().any(|document| document["etcd"]["external"].is_object());
    let network = NETWORKS.iter().filter(|(name, _)| network == Some(name));
    let network = network.map(|(name, port)| {
        let port = if *name == "flannel" && seen.cluster.serves_windows { udp(VXLAN_PORT) } else { *port };
        (None, None, port, POD_NETWORK)
    });
    let proxy = matches!(file.endpoint, Some(Endpoint::Shared(_))).then_some((
        None,
        Some(Role::ControlPlane),
        tcp(PROXY_PORT),
        PROXY,
    ));
    let paths: Vec<_> = PATHS.into_iter().chain(network).chain(proxy).collect();
    let control_planes: Vec<(usize, &HostSpec)> =
        present.iter().copied().enumerate().filter(|(_, host)| host.role == Role::ControlPlane).collect();
    let mut ways = Vec::new();
    for (place, to) in present.iter().enumerate() {
        for (sender, receiver, port, component) in &paths {
            let fits = |role: &Option<Role>, host: &HostSpec| role.is_none_or(|role| role == host.role);
            if !fits(receiver, to) || *component == ETCD && !has_own_etcd {
                continue;
            }
            let port = if *port == API_SERVER { api_server(seen, to) } else { *port };
            let senders: Vec<(usize, &HostSpec)> = match (sender, receiver) {
                (Some(Role::ControlPlane), _) => control_planes.clone(),
                (None, None) => sample(place, present.len())
                    .filter_map(|from| Some((from, *present.get(from)?)))
                    .collect(),
                _ => present.iter().copied().enumerate().filter(|(_, host)| fits(sender, host)).collect(),
            };
            let senders = senders.into_iter().filter(|(from, _)| *from != place).map(|(_, host)| host);
            ways.extend(senders.filter(|from| is_new(from) || is_new(to)).map(|from| Way {
                from: from.name.clone(),
                to: to.name.clone(),
                port,
                component,
            }));
        }
    }
    ways
}

/// Returns the places of the hosts that test host `to`. They are far apart in the file, and so often in different zones.
fn sample(to: usize, all: usize) -> impl Iterator<Item = usize> {
    let step = all.div_ceil(SAMPLED_SENDERS).max(1);
    (1..all).step_by(step).map(move |distance| (to + all - distance) % all)
}

/// Returns the port on which the host's API server listens, or will listen.
fn api_server(seen: &FleetState, host: &HostSpec) -> Port {
    let endpoint = seen.hosts.get(&host.name).and_then(|(facts, _)| facts.endpoint.as_deref());
    let port = endpoint.and_then(|endpoint| endpoint.rsplit_once(':')?.1.parse().ok());
    port.map_or(API_SERVER, tcp)
}

/// Returns the address of the etcd member at which a connection ends, if it has one of its own. The node's may be another.
fn etcd_address(seen: &FleetState, way: &Way) -> Option<IpAddr> {
    let (facts, _) = seen.hosts.get(&way.to).filter(|_| way.component == ETCD)?;
    facts.addresses.of_etcd.first().copied()
}

fn newcomers(plan: &Plan) -> BTreeSet<&str> {
    plan.steps.iter().filter(|step| step.action.creates_node()).map(|step| step.host.as_str()).collect()
}

/// Returns the ports on which each joining host has to listen for the test. On existing nodes, the real components
/// listen.
pub(crate) fn listeners(ways: &[Way], plan: &Plan) -> BTreeMap<String, Vec<Port>> {
    let newcomers = newcomers(plan);
    let mut ports: BTreeMap<String, BTreeSet<Port>> = BTreeMap::new();
    for way in ways.iter().filter(|way| newcomers.contains(way.to.as_str())) {
        ports.entry(way.to.clone()).or_default().insert(way.port);
    }
    ports.into_iter().map(|(host, ports)| (host, ports.into_iter().collect())).collect()
}

/// Returns the target for testing a connection, or `None` if it cannot be tested. `opened` are the ports with an echo
/// listener, which is at the node's `address`.
pub(crate) fn target(
    seen: &FleetState,
    way: &Way,
    address: IpAddr,
    opened: &BTreeMap<String, Vec<Port>>,
) -> Option<Target> {
    let echoes = opened.get(&way.to).is_some_and(|ports| ports.contains(&way.port));
    let address = etcd_address(seen, way).filter(|_| !echoes).unwrap_or(address);
    // Without an echo, UDP does not show whether packets arrive. And a node may not listen on the Pod network's port,
    // because the cluster may use another network than the file. Its proxy may start only in this run.
    let is_certain = way.port.protocol == Protocol::Tcp && ![POD_NETWORK, PROXY].contains(&way.component);
    (echoes || is_certain).then_some(Target { address, port: way.port, echoes })
}

/// Returns one fault for each host and port that could not be reached.
pub(crate) fn faults(tried: Vec<(Way, Reach)>) -> Vec<Fault> {
    let mut closed: BTreeMap<(String, Port, &str, bool), Vec<String>> = BTreeMap::new();
    for (way, reach) in tried.into_iter().filter(|(_, reach)| *reach != Reach::Open) {
        let key = (way.to, way.port, way.component, reach == Reach::Closed);
        closed.entry(key).or_default().push(way.from);
    }
    let fault = |((host, port, component, is_closed), from): ((String, Port, &str, bool), Vec<String>)| {
        let (from, Port { protocol, number }) = (list(&from), port);
        let protocol = if protocol == Protocol::Tcp { "TCP" } else { "UDP" };
        let message = if is_closed {
            format!("{protocol} port {number} ({component}) is unreachable from {from}; open it for them")
        } else {
            format!(
                "{protocol} port {number} ({component}): large packets from {from} are lost; set the MTU of their network \
                 adapters to what the network between them carries"
            )
        };
        Fault { place: Some(host), message, suggestion: None }
    };
    closed.into_iter().map(fault).collect()
}

fn list(names: &[String]) -> String {
    match names.len().checked_sub(MAX_NAMED_HOSTS) {
        None | Some(0) => names.join(", "),
        Some(more) => {
            format!("{} and {more} others", names.get(..MAX_NAMED_HOSTS).unwrap_or_default().join(", "))
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use lifecycle::agent::facts::HostFacts;

    use super::*;
    use crate::plan::{Action, Step};

    fn ways_of(new: &[(&str, Action)]) -> Vec<String> {
        ways_with("flannel", new)
    }

    fn ways_with(network: &str, new: &[(&str, Action)]) -> Vec<String> {
        ways_in(&FleetState::default(), network, new)
    }

    fn ways_in(seen: &FleetState, network: &str, new: &[(&str, Action)]) -> Vec<String> {
        let text = "\
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
kubernetesVersion: v1.37.0
endpoint: api:6443
hosts: [{name: cp1, role: control-plane}, {name: cp2, role: control-plane}, {name: w1}, {name: w2}]
";
        let file = ClusterFile::parse(Path::new("c"), text).unwrap();
        let step = |(host, action): &(&str, Action)| Step::new(host, *action);
        let plan = Plan { steps: new.iter().map(step).collect(), ..Plan::default() };
        let mut ways: Vec<String> = ways(&file, seen, &plan, Some(network))
            .iter()
            .map(|way| format!("{} {} {}", way.from, way.to, way.port.number))
            .collect();
        ways.sort();
        ways
    }

    #[test]
    fn only_ways_of_newcomers_are_tried() {
        assert!(ways_of(&[("w1", Action::UpgradeNode)]).is_empty());
        assert_eq!(
            ways_of(&[("w2", Action::Join)]),
            [
                "cp1 w2 10250",
                "cp1 w2 8472",
                "cp2 w2 10250",
                "cp2 w2 8472",
                "w1 w2 8472",
                "w2 cp1 6443",
                "w2 cp1 8472",
                "w2 cp2 6443",
                "w2 cp2 8472",
                "w2 w1 8472",
            ]
        );
        let control_plane = ways_of(&[("cp2", Action::JoinControlPlane)]);
        assert!(control_plane.contains(&"cp1 cp2 2380".to_owned()));
        assert!(control_plane.contains(&"cp2 cp1 2379".to_owned()));
        assert!(!control_plane.contains(&"w1 cp2 2380".to_owned()));
    }

    #[test]
    fn each_pod_network_has_its_port() {
        let check = |network: &str, expected: &str| {
            let ways = ways_with(network, &[("w2", Action::Join)]);
            assert_eq!(ways.iter().any(|way| way == &format!("w1 w2 {expected}")), !expected.is_empty());
            assert_eq!(
                ways.iter().filter(|way| way.starts_with("w1 w2")).count(),
                usize::from(!expected.is_empty())
            );
        };
        check("calico", "179");
        check("cilium", "8472");
        check("flannel-host-gw", "");
        let mut seen = FleetState::default();
        seen.cluster.serves_windows = true;
        let mut ways = ways_in(&seen, "flannel", &[("w2", Action::Join)]);
        ways.retain(|way| way.starts_with("w1 w2"));
        assert_eq!(ways, ["w1 w2 4789"]);
        // An existing node may use another Pod network, and then does not listen on this port.
        let way = Way { from: "w2".into(), to: "w1".into(), port: tcp(179), component: POD_NETWORK };
        assert_eq!(target(&FleetState::default(), &way, [127, 0, 0, 1].into(), &BTreeMap::new()), None);
    }

    #[test]
    fn in_a_large_cluster_each_host_is_tried_from_a_few() {
        for all in 2..200 {
            let senders = |to: usize| sample(to, all).filter(|from| *from != to).count();
            let expected = if all <= SAMPLED_SENDERS { all - 1..=all - 1 } else { 2..=SAMPLED_SENDERS };
            assert!((0..all).all(|to| expected.contains(&senders(to))), "{all}");
        }
    }

    #[test]
    fn a_closed_port_is_named_once_with_all_who_need_it() {
        let way = |from: usize| Way {
            from: format!("w{from}"),
            to: "cp1".into(),
            port: API_SERVER,
            component: "API server",
        };
        let mut tried: Vec<(Way, Reach)> = (1..=9).map(|from| (way(from), Reach::Closed)).collect();
        tried.push((way(10), Reach::Open));
        tried.push((way(11), Reach::SmallOnly));
        let mut faults = faults(tried);
        faults.sort_by_key(|fault| fault.message.len());
        assert_eq!(faults.len(), 2);
        assert_eq!(faults[0].place.as_deref(), Some("cp1"));
        assert_eq!(
            faults[0].message,
            "TCP port 6443 (API server) is unreachable from w1, w2, w3, w4 and 5 others; open it for them"
        );
        assert!(faults[1].message.contains("large packets from w11"));
    }

    #[test]
    fn etcd_is_tried_where_it_listens() {
        let (mut seen, mut facts) = (FleetState::default(), HostFacts::default());
        (facts.address, facts.addresses.of_etcd) = (Some([10, 0, 0, 41].into()), vec![[10, 0, 0, 11].into()]);
        seen.hosts.insert("cp1".into(), (facts, 0));
        let way = |port, component| Way { from: "cp2".into(), to: "cp1".into(), port: tcp(port), component };
        let tried = |way: Way, opened: &[Port]| {
            let opened = [("cp1".to_owned(), opened.to_vec())].into();
            target(&seen, &way, [10, 0, 0, 41].into(), &opened).unwrap().address.to_string()
        };
        assert_eq!(tried(way(ETCD_PEER_PORT, ETCD), &[]), "10.0.0.11");
        assert_eq!(tried(way(KUBELET_PORT, "kubelet"), &[]), "10.0.0.41");
        // A host whose join was interrupted has a manifest of etcd, and an echo listener.
        assert_eq!(tried(way(ETCD_PEER_PORT, ETCD), &[tcp(ETCD_PEER_PORT)]), "10.0.0.41");
    }
}
