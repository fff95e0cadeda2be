//! Checks that this node still reaches its cluster if the proxy is removed or moved.

use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use cluster::api::endpoint::loopback_port;
use cluster::api::endpoint::{join_host_port, parse_host_port};
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::layout::{ADMIN_KUBECONFIG, KUBELET_KUBECONFIG};
use cluster::kube::{Client, Connection, Deadline, Poll};
use host::{Host, HostError};
use kubeadm::Context;

use super::EndpointError;
use super::settings::Settings;
use super::virtual_address::VirtualAddress;
use crate::endpoint::endpoint_host::read;
use crate::endpoint::reached::server;

/// Timeout for another node to take over the virtual address. It notices within four seconds.
const TAKEOVER_TIMEOUT: Duration = Duration::from_secs(15);

/// Refuses a change that would cut this node off from its cluster. No other node can replace the local port.
/// A virtual address is released first, and reclaimed if no other node takes it over.
pub(super) async fn prepare(
    context: Context<'_>,
    installed: &Settings,
    port: Option<u16>,
    address: Option<IpAddr>,
) -> Result<(), EndpointError> {
    for path in [KUBELET_KUBECONFIG, ADMIN_KUBECONFIG].map(Path::new) {
        // A damaged kubeconfig does not depend on the proxy.
        let Ok(kubeconfig) = read(context, path) else { continue };
        let Some((host, used)) = server(&kubeconfig).and_then(|server| parse_host_port(&server).ok()) else {
            continue;
        };
        if used != installed.listener.port().to_string() {
            continue;
        }
        let name = join_host_port(&host, &used);
        if loopback_port(&name).is_some() {
            if port != Some(installed.listener.port()) {
                return Err(EndpointError::InUse {
                    name,
                    reason: "this node reaches the cluster through it",
                });
            }
        } else if let Some(shared) = &installed.virtual_address
            && host.parse() == Ok(shared.address)
            && (address != Some(shared.address) || port != Some(installed.listener.port()))
        {
            give_up(context, installed, shared, &kubeconfig, name).await?;
        }
    }
    Ok(())
}

async fn give_up(
    context: Context<'_>,
    installed: &Settings,
    shared: &VirtualAddress,
    kubeconfig: &Kubeconfig,
    name: String,
) -> Result<(), EndpointError> {
    let client = Client::from_kubeconfig(&kubeconfig.render(), &Connection::default()).await?;
    take_part(context.host, installed, false)?;
    let mut poll = Poll::local();
    let deadline = Deadline::after(TAKEOVER_TIMEOUT);
    // Wait until the address is gone from this node, which would otherwise answer the check itself.
    while shared.is_here(&context.host.network()?) && poll.pause(deadline).await {}
    let ask = async || client.health("/livez").await;
    if Poll::shared().retry(Deadline::after(TAKEOVER_TIMEOUT), ask).await.is_err() {
        take_part(context.host, installed, true)?;
        return Err(EndpointError::InUse { name, reason: "no other node has this virtual address" });
    }
    Ok(())
}

/// Lets this node take part in the election for the virtual address, or withdraws it.
fn take_part(host: &dyn Host, installed: &Settings, may_have: bool) -> Result<(), HostError> {
    let virtual_address = installed.virtual_address.clone().filter(|_| may_have);
    Settings { virtual_address, ..installed.clone() }.write(host)
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::super::settings::Listener;
    use super::*;

    #[test]
    fn a_proxy_is_no_api_server() {
        assert_eq!(loopback_port("127.0.0.1:7443"), Some(7443));
        assert_eq!(loopback_port("[::1]:7443"), Some(7443));
        assert_eq!(loopback_port("10.0.0.11:6443"), None);
    }

    #[test]
    fn what_the_administrator_of_this_node_uses_stays() {
        const ADMIN: &str = "{apiVersion: v1, kind: Config, current-context: a, contexts: [{name: a, context: {cluster: a, user: a}}], \
                             clusters: [{name: a, cluster: {server: 'https://127.0.0.1:7443'}}], users: [{name: a, user: {}}]}";
        let check = |port, expected: bool| {
            let mut machine = FakeHost::ready();
            machine.file(ADMIN_KUBECONFIG, ADMIN);
            let installed = Settings::new(Listener::Loopback(7443));
            let (prepared, _) = Testbed::new(machine)
                .run(async |context| prepare(context, &installed, port, None).await.is_ok());
            assert_eq!(prepared, expected, "{port:?}");
        };
        check(Some(7443), true);
        check(Some(8443), false);
        check(None, false);
    }
}
