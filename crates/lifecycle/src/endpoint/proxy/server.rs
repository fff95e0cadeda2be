//! The addresses that the proxy forwards to.

use std::fmt;
use std::net::SocketAddr;

use cluster::api::endpoint::{EndpointError, join_host_port, parse_host_port};
use serde::{Deserialize, Serialize};

/// An API server, with its zone if that was given.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct ApiServer {
    pub address: Server,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
}

impl ApiServer {
    /// Reads `host[:port][=zone]`.
    pub fn parse(text: &str) -> Result<Self, EndpointError> {
        let (address, zone) = text.split_once('=').unwrap_or((text, ""));
        let zone = (!zone.is_empty()).then(|| zone.to_owned());
        Ok(Self { address: Server::parse(address)?, zone })
    }
}

/// The validated `host:port` of an API server. It is safe to write into the proxy's configuration, wherever
/// it came from.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(super) struct Server(String);

impl Server {
    /// Parses `host[:port]`. The default port is 6443.
    pub fn parse(text: &str) -> Result<Self, EndpointError> {
        let (host, port) = parse_host_port(text)?;
        Ok(Self(join_host_port(&host, if port.is_empty() { "6443" } else { &port })))
    }

    /// Whether the server has this address or name, at any port.
    pub fn is_at(&self, wanted: &str) -> bool {
        parse_host_port(&self.0).is_ok_and(|(host, _)| host == wanted)
    }

    /// The host without brackets, and the port.
    pub fn parts(&self) -> (String, u16) {
        let (host, port) = parse_host_port(&self.0).unwrap_or_default();
        (host, port.parse().unwrap_or_default())
    }
}

impl From<SocketAddr> for Server {
    fn from(address: SocketAddr) -> Self {
        Self(address.to_string())
    }
}

impl TryFrom<String> for Server {
    type Error = EndpointError;

    fn try_from(text: String) -> Result<Self, EndpointError> {
        Self::parse(&text)
    }
}

impl From<Server> for String {
    fn from(server: Server) -> Self {
        server.0
    }
}

impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_is_a_host_and_a_port_and_nothing_else() {
        let check = |text: &str, expected: Option<&str>| {
            assert_eq!(
                Server::parse(text).ok().map(|server| server.to_string()).as_deref(),
                expected,
                "{text}"
            );
        };
        check("10.0.0.11", Some("10.0.0.11:6443"));
        check("api.example.org:443", Some("api.example.org:443"));
        check("[fd00::12]:6443", Some("[fd00::12]:6443"));
        check("10.0.0.11:6443 backup", None);
        check("10.0.0.11\nprogram x\n    command /bin/id\n", None);
        check("10.0.0.11:6443\nprogram x", None);
    }

    #[test]
    fn a_server_may_have_a_zone() {
        let check = |text: &str, zone: Option<&str>| {
            let found = ApiServer::parse(text).unwrap();
            assert_eq!((found.address.to_string().as_str(), found.zone.as_deref()), ("10.0.0.11:6443", zone));
        };
        check("10.0.0.11", None);
        check("10.0.0.11=a", Some("a"));
        check("10.0.0.11:6443=", None);
    }
}
