//! The control-plane endpoint of a cluster, and what provides it.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::num::NonZeroU8;

use cluster::api::endpoint::{join_host_port, parse_host_port};
use cluster::artifacts::node_labels;
use cluster::ports::API_SERVER_PORT;
use lifecycle::endpoint::proxy::PORT;
use serde::de::value::MapAccessDeserializer;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value, json};

use super::described::{Described, Field, described};
use super::{ClusterFile, HostSpec, Role};

/// The value of `endpoint` that gives every node its own proxy.
pub(crate) const PROXY: &str = "proxy";
/// The keys under which a node records the settings of its proxy.
pub(crate) const ZONE: &str = "proxy.zone";
pub(crate) const VIRTUAL_ADDRESS: &str = "proxy.virtualAddress";
pub(crate) const INTERFACE: &str = "proxy.interface";
pub(crate) const ROUTER_ID: &str = "proxy.routerId";
/// The zones of all control-plane nodes, as `cp1=a,cp2=b`. Only a proxy that has a zone records them.
pub(crate) const SERVER_ZONES: &str = "proxy.apiServerZones";

/// What provides the control-plane endpoint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Endpoint {
    /// Every node runs its own proxy to all API servers.
    Proxy,
    /// The control-plane nodes run the proxy, and one of them holds a virtual address.
    Shared(SharedAddress),
    /// An external address, such as a load balancer.
    Elsewhere(String),
}

described! {
    /// An address that moves to another control-plane node if one fails.
    #[derive(PartialEq, Eq, Serialize)]
    #[serde(deny_unknown_fields)]
    pub struct SharedAddress {
        /// The address, in the network of the control-plane nodes.
        #[changes(Rolling)]
        pub virtual_address: IpAddr,
        /// The network interface for the address. By default, the interface in that network.
        #[changes(PerHost, "The proxies of the control-plane nodes move the address there.")]
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub interface: Option<String>,
        /// The VRRP router ID, which no router in that network may have. By default, the last byte of the address.
        #[changes(PerHost, "The proxies of the control-plane nodes elect a holder again. Without the field, they keep their ID.")]
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub router_id: Option<NonZeroU8>,
    }
}

/// An endpoint as `join` takes it, which requires a port.
pub(crate) fn with_port(endpoint: String) -> String {
    match parse_host_port(&endpoint) {
        Ok((host, port)) if port.is_empty() => join_host_port(&host, &API_SERVER_PORT.to_string()),
        _ => endpoint,
    }
}

impl Endpoint {
    /// Returns the endpoint as kubeadm takes it: `host` or `host:port`.
    pub fn address(&self) -> String {
        let own = |host: &str| join_host_port(host, &PORT.to_string());
        match self {
            Self::Proxy => own("127.0.0.1"),
            Self::Shared(shared) => own(&shared.virtual_address.to_string()),
            Self::Elsewhere(address) => address.clone(),
        }
    }

    /// Whether this endpoint needs a proxy on the host.
    pub(crate) fn is_on(&self, host: &HostSpec) -> bool {
        match self {
            Self::Proxy => true,
            Self::Shared(_) => host.role == Role::ControlPlane,
            Self::Elsewhere(_) => false,
        }
    }
}

impl From<&str> for Endpoint {
    /// Also recognizes the proxy by its address, which is all that a running cluster reports.
    fn from(text: &str) -> Self {
        if text == PROXY || text == Self::Proxy.address() {
            Self::Proxy
        } else {
            Self::Elsewhere(text.into())
        }
    }
}

impl ClusterFile {
    /// The address at which all API servers are reached, if there is one.
    pub fn endpoint_address(&self) -> Option<String> {
        self.endpoint.as_ref().map(Endpoint::address)
    }

    /// Returns the settings of the host's proxy, or nothing if it has none. Settings that the file omits are empty
    /// strings.
    pub(crate) fn proxy_fields(&self, host: &HostSpec) -> BTreeMap<String, String> {
        let (address, interface, id) = match self.endpoint.as_ref().filter(|endpoint| endpoint.is_on(host)) {
            None => return BTreeMap::new(),
            Some(Endpoint::Shared(shared)) => {
                (Some(shared.virtual_address.to_string()), shared.interface.clone(), shared.router_id)
            }
            Some(_) => (None, None, None),
        };
        let zone = host.labels.get(node_labels::ZONE);
        let servers = zone.map(|_| (SERVER_ZONES, Some(self.server_zones())));
        let all = [(ZONE, zone.cloned()), (VIRTUAL_ADDRESS, address), (INTERFACE, interface)];
        let all = all.into_iter().chain(servers).chain(id.map(|id| (ROUTER_ID, Some(id.to_string()))));
        all.map(|(name, value)| (name.to_owned(), value.unwrap_or_default())).collect()
    }

    /// Returns the value of [`SERVER_ZONES`].
    fn server_zones(&self) -> String {
        let with_zone = |server: &HostSpec| {
            format!("{}={}", server.name, server.labels.get(node_labels::ZONE).map_or("", String::as_str))
        };
        self.present(Role::ControlPlane).map(with_zone).collect::<Vec<_>>().join(",")
    }
}

/// Whether two endpoints are the same, with or without the default port.
pub(crate) fn is_same_address(one: &str, other: &str) -> bool {
    let port = format!(":{API_SERVER_PORT}");
    let plain = |address: &str| {
        address.strip_suffix(&port).unwrap_or(address).trim_matches(['[', ']']).to_lowercase()
    };
    plain(one) == plain(other)
}

impl<'de> Deserialize<'de> for Endpoint {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Reader;
        impl<'de> Visitor<'de> for Reader {
            type Value = Endpoint;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("proxy, {virtualAddress: ADDRESS}, or an address")
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<Endpoint, E> {
                Ok(text.into())
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Endpoint, A::Error> {
                SharedAddress::deserialize(MapAccessDeserializer::new(map)).map(Endpoint::Shared)
            }
        }
        deserializer.deserialize_any(Reader)
    }
}

impl Described for Endpoint {
    fn schema() -> Value {
        json!({ "anyOf": [String::schema(), SharedAddress::schema()] })
    }

    fn fields() -> Vec<Field> {
        SharedAddress::fields()
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn a_joining_node_gets_the_default_port() {
        let completed = ["api", "fd00::1", "api:443"].map(|endpoint| with_port(endpoint.into()));
        assert_eq!(completed, ["api:6443", "[fd00::1]:6443", "api:443"]);
    }

    #[test]
    fn an_endpoint_is_a_proxy_or_an_address() {
        let check = |text: &str, hosts: &str, expected: Option<&str>| {
            let text = format!(
                "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nkubernetesVersion: v1.37.0\n{text}\nhosts:{hosts}\n"
            );
            let file = ClusterFile::parse(Path::new("c.yaml"), &text).unwrap_or_else(|e| panic!("{e:?}"));
            assert_eq!(file.endpoint_address().as_deref(), expected, "{text}");
        };
        let one = "\n- {name: a, role: control-plane}\n- {name: b}";
        let two = "\n- {name: a, role: control-plane}\n- {name: b, role: control-plane}";
        check("", one, None);
        check("", two, Some("127.0.0.1:7443"));
        check("endpoint: proxy", one, Some("127.0.0.1:7443"));
        check("endpoint: {virtualAddress: 10.0.0.100}", two, Some("10.0.0.100:7443"));
        check("endpoint: {virtualAddress: 'fd00::100', interface: eth1}", two, Some("[fd00::100]:7443"));
        check("endpoint: api.example.org", two, Some("api.example.org"));
        // A file that was generated from a running cluster has this form.
        assert_eq!(Endpoint::from("127.0.0.1:7443"), Endpoint::Proxy);
    }
}
