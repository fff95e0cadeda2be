//! Keeps the proxy's list of API servers up to date.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use cluster::artifacts::layout::KUBELET_KUBECONFIG;
use cluster::kube::{Client, Connection};
use host::Observe;
use kubeadm::Context;

use super::server::{ApiServer, Server};
use super::settings::Settings;
use super::units::installed;
use super::{EndpointError, former, known};
use crate::endpoint::endpoint_host::read;
use crate::endpoint::servers;

/// A name that the certificate of every API server has.
const ANY_API_SERVER: &str = "kubernetes";

/// Gets the current API servers through the proxy, with the kubelet's credentials. Does nothing until the
/// kubelet has a kubeconfig.
pub async fn refresh(context: Context<'_>) -> Result<(), EndpointError> {
    let Some(proxy) = installed(context.host)? else { return Ok(()) };
    if context.host.info(Path::new(KUBELET_KUBECONFIG))?.is_none() {
        return Ok(());
    }
    let mut kubeconfig = read(context, Path::new(KUBELET_KUBECONFIG))?;
    for cluster in kubeconfig.clusters.values_mut() {
        cluster.set_server(&format!("https://127.0.0.1:{}", proxy.listener.port()));
        cluster.expect_name(ANY_API_SERVER);
    }
    let client = Client::from_kubeconfig(&kubeconfig.render(), &Connection::default()).await?;
    let found = match servers::list(&client).await {
        Ok(found) => found,
        Err(source) => {
            tell_proxy(context)?;
            let context = "no API server returned the list of API servers";
            return Err(EndpointError::Api { context, source });
        }
    };
    if found.is_empty() {
        return Ok(());
    }
    known::note(context, &with_zones(context.host, &found, &proxy.servers))?;
    tell_proxy(context)
}

/// The cluster lists its API servers by address. An address without a zone gets that of a name that resolves to it.
fn with_zones(host: &dyn Observe, found: &[SocketAddr], known: &[ApiServer]) -> Vec<ApiServer> {
    let zoned = || known.iter().filter(|server| server.zone.is_some());
    let with_zone = |found: &SocketAddr| {
        let address = Server::from(*found);
        let resolves = |server: &&ApiServer| {
            let (name, _) = server.address.parts();
            name.parse::<IpAddr>().is_err() && host.resolve(&name).is_ok_and(|all| all.contains(&found.ip()))
        };
        let same = zoned().find(|server| server.address == address).or_else(|| zoned().find(resolves));
        ApiServer { zone: same.and_then(|server| server.zone.clone()), address }
    };
    found.iter().map(with_zone).collect()
}

/// Forgets an API server that is gone for good.
pub(in crate::endpoint) fn forget_server(context: Context<'_>, address: &str) -> Result<(), EndpointError> {
    if installed(context.host)?.is_none() {
        return Ok(());
    }
    known::drop_server(context, address)?;
    tell_proxy(context)
}

/// Writes the known API servers into the proxy's settings.
fn tell_proxy(context: Context<'_>) -> Result<(), EndpointError> {
    let servers = known::addresses(context)?;
    // Never empty the list: a proxy without servers could not learn of any again.
    if servers.is_empty() {
        return Ok(());
    }
    match Settings::read(context.host)? {
        None => former::tell(context.host, &servers)?,
        Some(settings) if settings.servers != servers => {
            Settings { servers, ..settings }.write(context.host)?
        }
        Some(_) => {}
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    #[test]
    fn zones_stay_also_if_servers_were_given_by_name() {
        let parse = |texts: &[&str]| texts.iter().map(|it| ApiServer::parse(it).unwrap()).collect::<Vec<_>>();
        let mut machine = FakeHost::ready();
        machine.lookup = Ok(vec!["10.0.0.12".parse().unwrap()]);
        let found = ["10.0.0.11:6443", "10.0.0.12:6443", "10.0.0.13:6443"]
            .map(|it| it.parse::<SocketAddr>().unwrap());
        let listed = with_zones(&machine, &found, &parse(&["10.0.0.11=a", "cp2=b"]));
        assert_eq!(listed, parse(&["10.0.0.11=a", "10.0.0.12=b", "10.0.0.13"]));
    }
}
