//! The status of this node's proxy and of its API servers.

use std::net::IpAddr;

use cluster::kube::unproven;
use host::service::is_active;
use kubeadm::Context;

use super::run::{State, look};
use super::settings::{Listener, Settings};
use super::{EndpointError, former, units};

/// The status of an installed proxy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProxyStatus {
    pub port: u16,
    /// Whether other machines can use the proxy.
    pub is_shared: bool,
    pub is_running: bool,
    /// Whether the proxy is haproxy, which an earlier release installed.
    pub is_haproxy: bool,
    /// The virtual address, and whether this node holds it.
    pub virtual_address: Option<(IpAddr, bool)>,
    /// The zone of this node.
    pub zone: Option<String>,
    /// The interval of the checks in seconds, and whether it follows the size of the cluster. `None` for haproxy.
    pub check_every: Option<(u16, bool)>,
    pub servers: Vec<ServerStatus>,
}

/// The current state of an API server, as seen from this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerStatus {
    pub address: String,
    pub zone: Option<String>,
    pub state: State,
}

/// Inspects the proxy and checks each API server; `None` if there is no proxy.
pub async fn status(context: Context<'_>) -> Result<Option<ProxyStatus>, EndpointError> {
    let host = context.host;
    let Some(settings) = units::installed(host)? else { return Ok(None) };
    let is_haproxy = Settings::read(host)?.is_none();
    let is_adaptive = settings.is_adaptive() && settings.virtual_address.is_none();
    let tls = unproven().map_err(EndpointError::NoSocket)?;
    let known = if is_haproxy { super::known::addresses(context)? } else { settings.servers };
    let mut servers = Vec::new();
    for server in known {
        let state = look(&server.address, &tls).await;
        servers.push(ServerStatus { address: server.address.to_string(), zone: server.zone, state });
    }
    let network = host.network()?;
    let unit = if is_haproxy { former::HAPROXY_UNIT } else { units::SERVICE };
    Ok(Some(ProxyStatus {
        port: settings.listener.port(),
        is_shared: matches!(settings.listener, Listener::Everywhere(_)),
        is_running: is_active(host, unit)?,
        is_haproxy,
        virtual_address: settings.virtual_address.map(|it| (it.address, it.is_here(&network))),
        zone: settings.zone,
        check_every: (!is_haproxy).then_some((settings.check_every, is_adaptive)),
        servers,
    }))
}
