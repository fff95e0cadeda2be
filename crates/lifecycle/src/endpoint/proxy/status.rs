//! The status of this node's proxy and of its API servers.

use std::net::IpAddr;

use cluster::kube::unproven;
use host::service::is_active;
use kubeadm::Context;

use super::run::{State, look};
use super::settings::Listener;
use super::{EndpointError, units};

/// The status of an installed proxy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProxyStatus {
    pub port: u16,
    /// Whether other machines can use the proxy.
    pub is_shared: bool,
    pub is_running: bool,
    /// The virtual address, and whether this node holds it.
    pub virtual_address: Option<(IpAddr, bool)>,
    /// The zone of this node.
    pub zone: Option<String>,
    /// The interval of the checks in seconds, and whether it follows the size of the cluster.
    pub check_every: (u16, bool),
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
    let is_adaptive = settings.is_adaptive() && settings.virtual_address.is_none();
    let tls = unproven().map_err(EndpointError::NoSocket)?;
    let mut servers = Vec::new();
    for server in settings.servers {
        let state = look(&server.address, &tls).await;
        servers.push(ServerStatus { address: server.address.to_string(), zone: server.zone, state });
    }
    let network = host.network()?;
    Ok(Some(ProxyStatus {
        port: settings.listener.port(),
        is_shared: matches!(settings.listener, Listener::Everywhere(_)),
        is_running: is_active(host, units::SERVICE)?,
        virtual_address: settings.virtual_address.map(|it| (it.address, it.is_here(&network))),
        zone: settings.zone,
        check_every: (settings.check_every, is_adaptive),
        servers,
    }))
}
