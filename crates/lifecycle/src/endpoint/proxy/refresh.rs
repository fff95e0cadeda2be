//! Keeps the proxy's list of API servers up to date.

use std::path::Path;

use cluster::artifacts::layout::KUBELET_KUBECONFIG;
use cluster::kube::{Client, Connection};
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
    let present: Vec<ApiServer> = found.into_iter().map(|it| Server::from(it).into()).collect();
    if present.is_empty() {
        return Ok(());
    }
    known::note(context, &present)?;
    tell_proxy(context)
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
