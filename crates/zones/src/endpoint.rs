//! Determines where the control-plane endpoint leads, as far as addresses and DNS reveal it.

use std::net::IpAddr;

use cluster::api::endpoint::parse_host_port;
use host::Observe;

use super::{Node, Part};

/// The address at which nodes reach the API servers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Endpoint {
    /// A proxy on each node, which leads to all API servers.
    EachNode(String),
    /// The endpoint resolves only to the addresses of these nodes.
    Nodes(String, Vec<Part>),
    /// A load balancer or a virtual address.
    Elsewhere(String),
}

impl Endpoint {
    /// Classifies `controlPlaneEndpoint`. Without one, nodes use the address of the only API server.
    pub(super) fn find(host: &dyn Observe, address: &str, nodes: &[Node], api_servers: &[Part]) -> Self {
        let address = address.to_owned();
        if address.is_empty() {
            return Self::Nodes(address, api_servers.iter().take(1).cloned().collect());
        }
        let name = parse_host_port(&address).map_or_else(|_| address.clone(), |(name, _)| name);
        let literal = name.parse::<IpAddr>();
        if name == "localhost" || literal.as_ref().is_ok_and(|address| address.is_loopback()) {
            return Self::EachNode(address);
        }
        let found = literal.map_or_else(|_| host.resolve(&name).unwrap_or_default(), |address| vec![address]);
        let parts: Option<Vec<Part>> = found
            .iter()
            .map(|address| {
                // Many hosts resolve their own name to a loopback address.
                let is_it = |node: &&Node| {
                    if address.is_loopback() {
                        name.split('.').next() == Some(&node.name)
                    } else {
                        node.addresses.contains(&address.to_string())
                    }
                };
                // A worker node may claim the same address, so consider only API servers.
                let names: Vec<&String> = nodes.iter().filter(is_it).map(|node| &node.name).collect();
                api_servers.iter().find(|server| names.contains(&&server.name)).cloned()
            })
            .collect();
        match parts {
            Some(parts) if !parts.is_empty() => Self::Nodes(address, parts),
            _ => Self::Elsewhere(address),
        }
    }

    /// The cluster's `controlPlaneEndpoint`; empty if it has none.
    pub fn address(&self) -> &str {
        match self {
            Self::EachNode(address) | Self::Nodes(address, _) | Self::Elsewhere(address) => address,
        }
    }
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    #[test]
    fn a_name_at_a_loopback_address_is_the_node_that_has_it() {
        let mut machine = FakeHost::ready();
        machine.lookup = Ok(vec![IpAddr::from([127, 0, 1, 1])]);
        // The first node is a worker that claims the same address.
        let nodes = ["a0", "cp1"].map(|name| Node {
            name: name.into(),
            addresses: vec!["10.0.0.11".into()],
            ..Node::default()
        });
        let server = Part { name: "cp1".into(), zone: Some("a".into()), is_healthy: true };
        let check = |address: &str, expected: Endpoint| {
            let found = Endpoint::find(&machine, address, &nodes, std::slice::from_ref(&server));
            assert_eq!(found, expected);
        };
        for address in ["127.0.0.1:7443", "localhost:7443", "[::1]:7443"] {
            check(address, Endpoint::EachNode(address.into()));
        }
        for address in ["cp1:6443", "cp1.example.org:6443", "10.0.0.11:6443"] {
            check(address, Endpoint::Nodes(address.into(), vec![server.clone()]));
        }
        check("api:6443", Endpoint::Elsewhere("api:6443".into()));
    }
}
