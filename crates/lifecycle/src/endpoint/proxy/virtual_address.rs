//! The virtual address, which moves to another node when its holder fails.

use std::net::IpAddr;
use std::num::NonZeroU8;
use std::str::FromStr;

use cluster::api::endpoint::EndpointError;
use cluster::api::ip::Subnet;
use host::facts::{Interface, NetworkFacts};
use serde::{Deserialize, Serialize};

/// A virtual address and its interface.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VirtualAddress {
    pub address: IpAddr,
    /// The network interface, such as `eth0`. Empty means the one whose subnet contains the address.
    pub interface: String,
    /// The VRRP router ID. `None` means the last byte of the address.
    #[serde(default, rename = "routerId", skip_serializing_if = "Option::is_none")]
    pub router_id: Option<NonZeroU8>,
}

impl VirtualAddress {
    /// Parses the user's input.
    pub fn parse(address: &str, interface: &str) -> Result<Self, EndpointError> {
        let parsed = IpAddr::from_str(address);
        let address =
            parsed.map_err(|_| EndpointError::Host { text: address.to_owned(), host: address.to_owned() })?;
        Ok(Self { address, interface: interface.to_owned(), router_id: None })
    }

    /// Resolves the interface on this host; `None` if there is no suitable one.
    pub(super) fn with_interface(&self, network: &NetworkFacts) -> Option<Self> {
        let is_near = |interface: &&Interface| {
            let mut subnets = interface
                .addresses
                .iter()
                .filter_map(|(address, prefix)| Subnet::parse(&format!("{address}/{prefix}")));
            subnets.any(|subnet| subnet.contains(self.address))
        };
        let found = match self.interface.as_str() {
            "" => network.interfaces.iter().filter(|it| !it.loopback).find(is_near),
            name => network.interfaces.iter().find(|interface| interface.name == name),
        };
        found.map(|interface| Self { interface: interface.name.clone(), ..*self })
    }

    /// Whether this host currently holds the address.
    pub(super) fn is_here(&self, network: &NetworkFacts) -> bool {
        let mut addresses = network.interfaces.iter().flat_map(|interface| &interface.addresses);
        addresses.any(|(address, _)| *address == self.address)
    }

    /// The VRRP router ID, from 1 to 255, which distinguishes groups on the same network.
    pub fn router(&self) -> u8 {
        let last = match self.address {
            IpAddr::V4(address) => address.octets()[3],
            IpAddr::V6(address) => address.octets()[15],
        };
        self.router_id.map_or(last.max(1), u8::from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_where_its_network_is() {
        let interface = |name: &str, address: &str| Interface {
            name: name.into(),
            up: true,
            loopback: false,
            point_to_point: false,
            addresses: vec![(address.parse().unwrap(), 24)],
        };
        let interfaces = vec![interface("ens1", "10.0.0.11"), interface("ens2", "10.0.1.11")];
        let network = NetworkFacts { interfaces, routes: None };
        let check = |address: &str, named: &str, expected: Option<&str>| {
            let settled = VirtualAddress::parse(address, named).unwrap().with_interface(&network);
            assert_eq!(settled.map(|it| it.interface).as_deref(), expected, "{address} {named}");
        };
        check("10.0.1.100", "", Some("ens2"));
        check("10.0.1.100", "ens1", Some("ens1"));
        check("10.0.1.100", "eth0", None);
        check("10.0.2.100", "", None);
    }
}
