//! Gives a restored cluster the endpoint that its nodes use.

use std::time::Duration;

use cluster::api::endpoint::{control_plane_url, parse_host_port};
use cluster::api::ip::parse_ip;
use cluster::kube::{Deadline, Poll};
use kubeadm::Context;
use kubeadm::situation::administrator;

use super::endpoint_host::EndpointHost;
use super::{EndpointError, reached, set};

/// How long a load balancer may take to notice that the API server is back.
const ENDPOINT_TIMEOUT: Duration = Duration::from_secs(15);

/// Publishes the endpoint that the cluster had before the restore, if that is known, or else the one in `admin.conf`
/// in the place of a dead one. Returns it if the snapshot had another one.
pub(crate) async fn reconcile(
    context: Context<'_>,
    before: Option<&str>,
) -> Result<Option<String>, EndpointError> {
    let site = EndpointHost::observe(context).await?;
    let url_of = |address: &str| control_plane_url(address, &site.local).map(|(url, _)| url);
    let stored = url_of(&site.cluster.control_plane_endpoint)?;
    let Some(address) = before.map(str::to_owned).or_else(|| reached::server(&site.kubeconfig)) else {
        return Ok(None);
    };
    let Ok(url) = url_of(&address) else { return Ok(None) };
    let address = url.trim_start_matches("https://");
    if url == stored {
        return Ok(None);
    }
    // Administrators also point `admin.conf` at the node's own API server, or at a name that only they know.
    let (host, port) = parse_host_port(address)?;
    let is_loopback = host == "localhost" || parse_ip(&host).is_some_and(|ip| ip.is_loopback());
    if before.is_none() && is_loopback && port == site.local.bind_port.to_string() {
        return Ok(None);
    }
    if before.is_none() && responds(context, &stored).await {
        context.say(format!(
            "The cluster keeps the endpoint {stored}. If you have changed it after the \
             snapshot: kubewright endpoint set {address}"
        ));
        return Ok(None);
    }
    set::publish(&site.client, address, None, &|_| false).await?;
    Ok(Some(address.into()))
}

async fn responds(context: Context<'_>, url: &str) -> bool {
    let Some(client) = administrator(context.host, Some(url)).await else { return false };
    Poll::shared()
        .retry(Deadline::after(ENDPOINT_TIMEOUT), async || client.health("/livez").await)
        .await
        .is_ok()
}
