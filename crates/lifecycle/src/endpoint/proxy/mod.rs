//! A control-plane endpoint without a load balancer: a proxy on this node that forwards to all API servers.
//!
//! With a proxy on each node, no further machine and no shared address is needed. With a virtual address on
//! the control-plane nodes, outside machines can use it as well. This program is itself the proxy, so nothing
//! has to be installed.
//!
//! Like the container runtime, the proxy starts before the node joins and stays when the node is reset.

mod handover;
mod interval;
mod jitter;
mod known;
mod refresh;
pub mod requests;
mod run;
mod server;
mod settings;
mod status;
mod units;
mod virtual_address;

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use cluster::api::endpoint::join_host_port;
use cluster::artifacts::layout::KUBELET_KUBECONFIG;
use host::Observe;
use kubeadm::Context;
use serde::{Deserialize, Serialize};

pub use cluster::ports::PROXY_PORT as PORT;
pub use interval::{shutdown_delay_for, shutdown_delay_on};
pub(crate) use refresh::forget_server;
pub use refresh::{refresh, refresh_if_due};
pub use run::{State, run};
pub use status::{ProxyStatus, ServerStatus, status};
pub(crate) use units::refuse_haproxy;
pub use virtual_address::VirtualAddress;

use super::EndpointError;
use super::endpoint_host::read;
use super::reached::server;
use cluster::api::endpoint::loopback_port;
use kubeadm::observed::service::Service;
use kubeadm::situation::{Operation, Permit};
use server::ApiServer;
use settings::{Listener, Settings};

/// The requested settings of the proxy. Settings that are not given stay as they are.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ProxyRequest {
    /// API servers, as `host[:port][=zone]`, that replace the known ones. Optional on a node of a cluster.
    pub servers: Vec<String>,
    pub port: Option<u16>,
    /// An address that moves to another node when this one fails. Without one only this node uses the proxy.
    pub virtual_address: Option<VirtualAddress>,
    /// The interval of the readiness checks of each API server, in seconds. With 0, it follows the size of the
    /// cluster, as that of a new proxy does.
    pub check_every: Option<u16>,
    /// The zone of this node. API servers in other zones are used only if none is ready in this one.
    pub zone: Option<String>,
}

/// Installs the proxy and starts it. Returns the address for `controlPlaneEndpoint`.
pub async fn start(context: Context<'_>, request: &ProxyRequest) -> Result<String, EndpointError> {
    let _permit = Permit::on_host(context, Operation::ProxyStart)?;
    let mut servers = Vec::new();
    for server in &request.servers {
        servers.push(ApiServer::parse(server)?);
    }
    let mut new_address = match &request.virtual_address {
        Some(wanted) => {
            let missing = || EndpointError::NoInterface { address: wanted.address };
            Some(wanted.with_interface(&context.host.network()?).ok_or_else(missing)?)
        }
        None => None,
    };
    let installed = units::installed(context.host)?;
    let former = installed.clone().unwrap_or_else(|| Settings::new(Listener::Loopback(PORT)));
    let port = request.port.unwrap_or(former.listener.port());
    let listener = match &new_address {
        Some(_) => Listener::Everywhere(port),
        None => former.listener.at(port),
    };
    if let Some(new) = &mut new_address {
        let same = former.virtual_address.as_ref().filter(|it| it.address == new.address);
        new.router_id = new.router_id.or(same.and_then(|it| it.router_id));
        if same != Some(new)
            && let Some(router) = run::find_stranger(new).await
        {
            return Err(EndpointError::RouterTaken { id: new.router(), router });
        }
    }
    let virtual_address = new_address.or(former.virtual_address);
    let address = virtual_address.as_ref().map(|it| it.address);
    if installed.as_ref().is_none_or(|installed| installed.listener.port() != port)
        && context.host.try_listen(SocketAddr::from((Ipv4Addr::UNSPECIFIED, port))).is_err()
    {
        return Err(EndpointError::PortTaken { port });
    }
    if let Some(installed) = &installed {
        handover::prepare(context, installed, Some(port), address).await?;
    }
    // The proxy must not forward to itself, because connections would loop forever.
    let is_itself = |server: &ApiServer| {
        let (host, its_port) = server.address.parts();
        let host = host.parse::<IpAddr>().ok();
        its_port == port && host.is_some_and(|host| host.is_loopback() || Some(host) == address)
    };
    servers.retain(|server| !is_itself(server));
    // If servers are given, forget the known ones: the machine may have moved to another cluster.
    if !servers.is_empty() {
        known::forget(context)?;
    } else if known::read(context)?.is_empty() {
        let own_server = own_server(context).filter(|server| loopback_port(server).is_none());
        let own_server = own_server.map(|server| ApiServer::parse(&server)).transpose()?;
        servers.extend(own_server.filter(|server| !is_itself(server)));
    }
    known::note(context, &servers)?;
    let servers = known::addresses(context)?;
    if servers.is_empty() {
        return Err(EndpointError::NoServers);
    }
    let zone = request.zone.clone().or(former.zone);
    let settings = Settings { listener, virtual_address, zone, servers, ..former };
    let settings = match request.check_every {
        Some(seconds) => settings.with_interval(seconds.max(1), seconds == 0),
        None => settings.adapted_to(former.check_every),
    };
    units::install(context.host, &settings)?;
    // The refresh goes through the proxy, so it cannot be proved any earlier.
    if installed.is_none() {
        units::prove_refresh(context);
    }
    Ok(self::address(context.host).unwrap_or_default())
}

/// Restarts an installed proxy with the binary of this release. The holder of a virtual address changes only at its next
/// start, because the address would move.
pub async fn renew(context: Context<'_>) -> Result<(), EndpointError> {
    let Some(settings) = units::installed(context.host)? else { return Ok(()) };
    let permit = Permit::on_host(context, Operation::ProxyStart)?;
    let program = units::write(context.host, settings.listener)?;
    let running = Service::observe(context.host, units::SERVICE).and_then(|it| it.executable);
    if running.is_some_and(|it| it == program || settings.holds_address(context.host)) {
        return Ok(units::begin_refresh(context.host)?);
    }
    drop(permit);
    start(context, &ProxyRequest::default()).await.map(drop)
}

/// Removes the proxy, and returns whether there was one.
pub async fn stop(context: Context<'_>) -> Result<bool, EndpointError> {
    let _permit = Permit::on_host(context, Operation::ProxyStop)?;
    if let Some(installed) = units::installed(context.host)? {
        handover::prepare(context, &installed, None, None).await?;
    }
    let removed = units::remove(context.host)?;
    known::forget(context)?;
    Ok(removed)
}

/// The address of a host's proxy; `None` if it has none.
pub(crate) fn address(host: &dyn Observe) -> Option<String> {
    let settings = Settings::read(host).ok()??;
    let address = settings.virtual_address.map_or(IpAddr::from([127, 0, 0, 1]), |it| it.address);
    Some(join_host_port(&address.to_string(), &settings.listener.port().to_string()))
}

/// The files in which the proxy keeps addresses.
pub(crate) fn files(context: Context<'_>) -> [PathBuf; 2] {
    [settings::SETTINGS.into(), known::path(context)]
}

/// The API servers that this node's proxy knows, as `host:port`.
pub(crate) fn servers(context: Context<'_>) -> Result<Vec<String>, EndpointError> {
    Ok(known::addresses(context)?.into_iter().map(|server| server.address.to_string()).collect())
}

/// The API server in the kubelet's kubeconfig.
fn own_server(context: Context<'_>) -> Option<String> {
    server(&read(context, Path::new(KUBELET_KUBECONFIG)).ok()?)
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    const SOCKET: &str = "/etc/systemd/system/kubewright-proxy.socket";

    fn machine() -> FakeHost {
        let mut machine = FakeHost::ready();
        machine.file("/usr/bin/kubewright", "program").link("/proc/self/exe", "/usr/bin/kubewright");
        machine
    }

    #[test]
    fn a_node_with_haproxy_is_refused_and_stays_as_it_is() {
        let mut machine = machine();
        machine.file(units::HAPROXY_CONFIG, "");
        let request = ProxyRequest { servers: vec!["10.0.0.11".into()], ..ProxyRequest::default() };
        let testbed = Testbed::new(machine);
        let (refusals, host) = testbed.run(async |context| {
            [
                start(context, &request).await.err(),
                renew(context).await.err(),
                refresh_if_due(context).await.err(),
                forget_server(context, "10.0.0.11").err(),
                status(context).await.err(),
                stop(context).await.err(),
            ]
        });
        assert!(refusals.iter().all(|it| matches!(it, Some(EndpointError::Haproxy { .. }))), "{refusals:?}");
        assert_eq!(host.list(settings::DIRECTORY.as_ref()).unwrap().unwrap(), ["haproxy.cfg"]);
    }

    #[test]
    fn what_is_not_named_stays() {
        let testbed = Testbed::new(machine());
        let (found, host) = testbed.run(async |context| {
            let first = ProxyRequest {
                servers: vec!["10.0.0.11=a".into()],
                port: Some(8443),
                check_every: Some(3),
                zone: Some("a".into()),
                ..ProxyRequest::default()
            };
            let addresses = [
                start(context, &first).await.unwrap(),
                start(context, &ProxyRequest::default()).await.unwrap(),
            ];
            (addresses, Settings::read(context.host).unwrap())
        });
        let settings = Settings {
            check_every: 3,
            zone: Some("a".into()),
            servers: vec![ApiServer::parse("10.0.0.11=a").unwrap()],
            ..Settings::new(Listener::Loopback(8443))
        };
        assert_eq!(found, (["127.0.0.1:8443", "127.0.0.1:8443"].map(str::to_owned), Some(settings)));
        let socket = String::from_utf8(host.read(SOCKET.as_ref()).unwrap().unwrap()).unwrap();
        assert!(socket.contains("\nListenStream=127.0.0.1:8443\n"), "{socket}");
    }

    #[test]
    fn its_directory_goes_with_the_proxy_unless_somebody_else_uses_it() {
        let check = |machine: FakeHost, stays: bool| {
            let request = ProxyRequest { servers: vec!["10.0.0.11".into()], ..ProxyRequest::default() };
            let testbed = Testbed::new(machine);
            let (_, host) = testbed.run(async |context| {
                start(context, &request).await.unwrap();
                assert!(stop(context).await.unwrap());
            });
            assert_eq!(host.info(settings::DIRECTORY.as_ref()).unwrap().is_some(), stays);
        };
        check(machine(), false);
        let mut pinned = machine();
        pinned.file("/etc/kubewright/kubeadm-version", "1.36\n");
        check(pinned, true);
        let mut mounted = machine();
        mounted.directory(settings::DIRECTORY).mounts.push((settings::DIRECTORY, "tmpfs"));
        check(mounted, true);
    }

    #[test]
    fn a_chosen_interval_stays_until_zero_is_chosen() {
        let testbed = Testbed::new(machine());
        let (found, host) = testbed.run(async |context| {
            let mut found = Vec::new();
            for check_every in [None, Some(1), None, Some(20), Some(0)] {
                let request = ProxyRequest {
                    servers: vec!["10.0.0.11".into()],
                    check_every,
                    ..ProxyRequest::default()
                };
                start(context, &request).await.unwrap();
                let settings = Settings::read(context.host).unwrap().unwrap();
                found.push((settings.check_every, settings.is_adaptive()));
            }
            found
        });
        assert_eq!(found, [(1, true), (1, false), (1, false), (20, false), (1, true)]);
        let service =
            host.read("/etc/systemd/system/kubewright-endpoint-refresh.service".as_ref()).unwrap().unwrap();
        assert!(service.ends_with(b" endpoint proxy refresh --if-due\n"));
    }

    #[test]
    fn a_proxy_never_leads_to_itself() {
        let check = |servers: &[&str], is_refused: bool| {
            let servers: Vec<String> = servers.iter().map(ToString::to_string).collect();
            let request = ProxyRequest { servers: servers.clone(), ..ProxyRequest::default() };
            let (started, _) = Testbed::new(machine()).run(async |context| start(context, &request).await);
            assert_eq!(matches!(started, Err(EndpointError::NoServers)), is_refused, "{servers:?}");
        };
        check(&["127.0.0.1:7443"], true);
        check(&["127.0.0.1:7443", "10.0.0.11"], false);
        check(&["127.0.0.1:6443"], false);
    }

    #[test]
    fn a_port_that_another_program_has_is_refused_before_anything_changes() {
        let mut machine = machine();
        machine.listening("0.0.0.0:7443");
        let request = ProxyRequest { servers: vec!["10.0.0.11".into()], ..ProxyRequest::default() };
        let testbed = Testbed::new(machine);
        let (refused, host) = testbed.run(async |context| start(context, &request).await.unwrap_err());
        assert!(matches!(refused, EndpointError::PortTaken { port: 7443 }), "{refused}");
        assert_eq!(Settings::read(&host).unwrap(), None);
    }
}
