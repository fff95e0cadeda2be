//! Decides whether the control-plane endpoint follows a control plane that comes back on an empty host. Has no side effects.

use std::net::{IpAddr, SocketAddr};

use cluster::api::endpoint::{join_host_port, parse_host_port};
use cluster::ports::API_SERVER_PORT;
use host::Code;
use lifecycle::agent::facts::HostFacts;
use lifecycle::backup::Inventory;
use lifecycle::etcd::restore_notes::EndpointMove;

use super::{Remains, refused};
use crate::FleetError;
use crate::file::endpoint::is_same_address;
use crate::file::{ClusterFile, HostSpec, Role};

/// Returns how the endpoint changes. Refuses one that is the address or the name of a lost node, because it would lead nowhere.
pub(super) fn decide(
    file: &ClusterFile,
    remains: &Remains,
    backup: &Inventory,
) -> Result<Option<EndpointMove>, FleetError> {
    let Some((founder, facts)) = founder(file, remains) else { return Ok(None) };
    let port = backup.api_server.map_or(API_SERVER_PORT, |server| server.port()).to_string();
    let at_founder =
        |port: &str| founder.address(Some(facts)).map(|it| join_host_port(&it.to_string(), port));
    let stored = backup.documents.first().and_then(|it| it["controlPlaneEndpoint"].as_str());
    let stored = stored.filter(|it| !it.is_empty()).map(String::from);
    let named = file.endpoint_address().or(stored.clone());

    let of_etcd = backup.members.iter().filter(|_| !backup.has_external_etcd);
    let is_lost = |address: IpAddr| {
        of_etcd.clone().chain(&backup.api_server).map(SocketAddr::ip).any(|former| former == address)
            && !facts.has_address(address)
            && !facts.addresses.of_host.contains(&address)
    };
    let resolved = &remains.endpoint_addresses;
    if let Some(Ok((host, named_port))) = named.as_deref().map(parse_host_port)
        && (host.parse().is_ok_and(is_lost) || !resolved.is_empty() && resolved.iter().copied().all(is_lost))
    {
        let own = at_founder(if named_port.is_empty() { &port } else { &named_port });
        let reason = format!(
            "the endpoint {} is the address of a lost control-plane node, and the cluster comes back on {}, which has another",
            named.unwrap_or_default(),
            founder.name
        );
        let other_way = if host.parse::<IpAddr>().is_ok() {
            String::new()
        } else {
            format!("let {host} lead to {}, or ", founder.name)
        };
        let help = format!(
            "{other_way}give the file this line, and run the command again. kube-proxy and the surviving workers then follow:\n  endpoint: \"{}\"",
            own.as_deref().unwrap_or("ADDRESS")
        );
        return Err(refused(Code("cluster.unfit"), reason, help));
    }
    let from = stored.or_else(|| backup.api_server.map(|server| server.to_string()));
    let moved = from.zip(named.or_else(|| at_founder(&port))).filter(|(from, to)| !is_same_address(from, to));
    Ok(moved.map(|(from, to)| EndpointMove { from, to }))
}

/// The host that gets the backup: the one whose `init` was interrupted, or else the first.
fn founder<'a>(file: &'a ClusterFile, remains: &'a Remains) -> Option<(&'a HostSpec, &'a HostFacts)> {
    let hosts =
        file.present(Role::ControlPlane).filter_map(|host| Some((host, &remains.hosts.get(&host.name)?.0)));
    hosts.min_by_key(|(_, facts)| match facts.unfinished.as_deref() {
        Some("init") => 0,
        None => 1,
        Some(_) => 2,
    })
}
