//! Keeps the proxy's list of API servers, and the interval of their checks, up to date.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::time::Duration;

use cluster::artifacts::layout::{ADMIN_KUBECONFIG, KUBELET_KUBECONFIG};
use cluster::kube::{Client, Connection};
use host::Observe;
use jiff::Timestamp;
use kubeadm::Context;
use kubeadm::observed::api_servers::service;
use kubeadm::observed::this_node::has_control_plane;
use tokio::time::sleep;

use super::jitter::random_part;
use super::server::{ApiServer, Server};
use super::settings::Settings;
use super::units::installed;
use super::{EndpointError, interval, known};
use crate::endpoint::endpoint_host::read;

/// A name that the certificate of every API server has.
const ANY_API_SERVER: &str = "kubernetes";

/// The timer's refresh. Fetches the list every five to ten intervals of the checks, at a time of this node's own.
pub async fn refresh_if_due(context: Context<'_>) -> Result<(), EndpointError> {
    let Some(proxy) = installed(context.host)? else { return Ok(()) };
    let Some(longest) = delay(known::last_seen(context)?, context.clock.now(), proxy.every()) else {
        return Ok(());
    };
    sleep(random_part(longest)).await;
    refresh(context).await
}

/// The longest delay of a refresh; `None` if none is due. With checks every second, each run of the timer fetches at once.
fn delay(last: Option<Timestamp>, now: Timestamp, every: Duration) -> Option<Duration> {
    // The clock may have been set back.
    let is_due = last.is_none_or(|last| now.duration_since(last).unsigned_abs() >= every * 5);
    is_due.then(|| every.saturating_sub(Duration::from_secs(1)) * 5)
}

/// Gets the current API servers and the interval of their checks through the proxy, with the kubelet's credentials. Does
/// nothing until the kubelet has a kubeconfig. A control-plane node also keeps the cluster's interval up to date.
pub async fn refresh(context: Context<'_>) -> Result<(), EndpointError> {
    let Some(proxy) = installed(context.host)? else { return Ok(()) };
    if context.host.info(Path::new(KUBELET_KUBECONFIG))?.is_none() {
        return Ok(());
    }
    let kubelet = client(context, &proxy, KUBELET_KUBECONFIG).await?;
    let read_endpoints = async { kubelet.get(&service::endpoints_path()?).await };
    let endpoints = match read_endpoints.await {
        Ok(endpoints) => endpoints,
        Err(source) => {
            tell_proxy(context, None)?;
            let context = "no API server returned the list of API servers";
            return Err(EndpointError::Api { context, source });
        }
    };
    let (found, seconds) = (service::parse(&endpoints), interval::published(&endpoints));
    if found.is_empty() {
        return Ok(());
    }
    known::note(context, &with_zones(context.host, &found, &proxy.servers))?;
    tell_proxy(context, Some(seconds))?;
    if has_control_plane(context.host) {
        // The list is refreshed even without a working `admin.conf`, and another control-plane node may have one.
        let outcome = match client(context, &proxy, ADMIN_KUBECONFIG).await {
            Ok(admin) => interval::publish(&admin, seconds).await.map_err(|e| e.to_string()),
            Err(e) => Err(e.to_string()),
        };
        if let Err(reason) = outcome {
            context.say(format!(
                "Cannot fit the proxies' checks to the number of nodes with {ADMIN_KUBECONFIG}: {reason}"
            ));
        }
    }
    Ok(())
}

/// A client that goes through the proxy, with the credentials of a kubeconfig.
async fn client(context: Context<'_>, proxy: &Settings, path: &str) -> Result<Client, EndpointError> {
    let mut kubeconfig = read(context, Path::new(path))?;
    for cluster in kubeconfig.clusters.values_mut() {
        cluster.set_server(&format!("https://127.0.0.1:{}", proxy.listener.port()));
        cluster.expect_name(ANY_API_SERVER);
    }
    Ok(Client::from_kubeconfig(&kubeconfig.render(), &Connection::default()).await?)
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
pub(crate) fn forget_server(context: Context<'_>, address: &str) -> Result<(), EndpointError> {
    if installed(context.host)?.is_none() {
        return Ok(());
    }
    known::drop_server(context, address)?;
    tell_proxy(context, None)
}

/// Writes the known API servers into the proxy's settings, and the cluster's interval of checks if it is known.
fn tell_proxy(context: Context<'_>, seconds: Option<u16>) -> Result<(), EndpointError> {
    let servers = known::addresses(context)?;
    // Never empty the list: a proxy without servers could not learn of any again.
    if servers.is_empty() {
        return Ok(());
    }
    let Some(stored) = Settings::read(context.host)? else { return Ok(()) };
    let wanted = Settings { servers, ..stored.clone() }.adapted_to(seconds.unwrap_or(stored.check_every));
    if wanted != stored {
        wanted.write(context.host)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use jiff::SignedDuration;
    use kubeadm::testbed::fake_host::FakeHost;
    use kubeadm::testbed::{Testbed, now};

    use super::super::settings::Listener;
    use super::*;

    #[test]
    fn the_list_is_fetched_less_often_if_checks_are_rare() {
        let check = |age: Option<i64>, every: u64, expected: Option<u64>| {
            let last = age.map(|age| now() - SignedDuration::from_secs(age));
            let found = delay(last, now(), Duration::from_secs(every));
            assert_eq!(found, expected.map(Duration::from_secs), "{age:?} {every}");
        };
        check(Some(14), 1, Some(0));
        check(Some(99), 20, None);
        check(Some(100), 20, Some(95));
        check(Some(-3600), 20, Some(95));
        check(None, 20, Some(95));
    }

    #[test]
    fn the_interval_stays_while_the_cluster_does_not_respond() {
        let (found, _) = Testbed::new(FakeHost::ready()).run(async |context| {
            Settings::new(Listener::Loopback(7443)).write(context.host).unwrap();
            known::note(context, &[ApiServer::parse("10.0.0.11").unwrap()]).unwrap();
            [Some(10), None, Some(2)].map(|seconds| {
                tell_proxy(context, seconds).unwrap();
                Settings::read(context.host).unwrap().unwrap().check_every
            })
        });
        assert_eq!(found, [10, 10, 2]);
    }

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
