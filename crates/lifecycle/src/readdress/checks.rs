//! The reasons to refuse a move.

use std::net::{IpAddr, SocketAddr};

use cluster::api::address_moves::AddressMoves;
use cluster::api::ip::Subnet;
use cluster::artifacts::static_pod::Component;
use cluster::kube::{ApiError, Client, ObjectPath};
use host::Observe;
use kubeadm::Context;
use kubeadm::actions::etcd::member_host::{EtcdMemberHost, stored_members};
use kubeadm::certs::NodeCertificates;
use kubeadm::config::stored_config::StoredMaps;
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::this_node;
use serde_json::Value;

use super::addresses::{NodeAddresses, socket_of};
use super::error::ReaddressError;
use super::note::Relocation;
use super::objects::addresses_of;
use super::plan::{moved_client, moved_servers};
use super::whereabouts::refuse_twin;
use crate::endpoint::{self, proxy};

/// The ranges of the cluster: their name, the component and the argument that have them, and their field in `networking`.
const RANGES: [(&str, Component, &str, &str); 2] = [
    ("Pod", Component::KubeControllerManager, "cluster-cidr", "podSubnet"),
    ("Service", Component::KubeApiServer, "service-cluster-ip-range", "serviceSubnet"),
];

/// Checks this node's new address. `client` is for an API server that responds. Returns warnings. Unless the node `is_alone`, the
/// cluster file has been compared with the other nodes.
pub(super) async fn check_address(
    context: Context<'_>,
    relocation: &Relocation,
    found: &NodeAddresses,
    client: Option<&Client>,
    is_alone: bool,
) -> Result<Vec<String>, ReaddressError> {
    let Some(new) = relocation.address else { return Ok(Vec::new()) };
    let (host, former) = (context.host, relocation.former_addresses());
    require_on_host(host, found, new)?;
    if let Some(other) = former.iter().find(|address| address.is_ipv6() != new.is_ipv6()) {
        return Err(other_family(*other, new));
    }
    if EtcdMemberHost::observe_any(host)?.is_some_and(|member| member.service().is_some()) {
        let help = "move this host with the installer that has set up its etcd";
        return Err(ReaddressError::refused(
            "the etcd member of this host is a service, not a static Pod",
            help,
        ));
    }
    if is_alone && !this_node::has_control_plane(host) {
        former.iter().chain([&new]).try_for_each(|address| refuse_api_server(context, *address))?;
    }
    let mut warnings = check_ranges(host, &former, new, client).await?;
    let name = this_node::name_without_server(host);
    let mut others = other_members(host)?;
    match other_nodes(client, &name).await {
        Some(nodes) => others.extend(nodes),
        None if !is_alone => {}
        None => warnings.push(format!(
            "the other nodes cannot be listed from here, so make sure that none of them has {new}"
        )),
    }
    if let Some((other, _)) = others.iter().find(|(_, address)| relocation.moves.successor(*address) == new) {
        let help = "choose another address. To let nodes swap addresses, change these in a cluster file, and run `kubewright cluster apply`";
        return Err(ReaddressError::refused(format!("{new} is the address of {other}"), help));
    }
    refuse_twin(host, &former, &found.of_host).await?;
    Ok(warnings)
}

/// Fails if the node could not come back, because certificates have expired that the move does not reissue.
pub(super) fn require_valid_certificates(
    host: &dyn Observe,
    certificates: &NodeCertificates<'_>,
    moves: &AddressMoves,
) -> Result<(), ReaddressError> {
    let mut expired = Vec::from_iter(certificates.expired_of_kubelet()?);
    let mut help = "see how to renew it: kubewright doctor. Then run the command again";
    if this_node::has_control_plane(host) {
        let present = certificates.addresses()?;
        let is_reissued = |name: &str| {
            present.get(name).into_iter().flatten().any(|address| moves.successor(*address) != *address)
        };
        expired
            .extend(certificates.expired_of_control_plane()?.into_iter().filter(|name| !is_reissued(name)));
        help = "renew them on this node: kubewright certs renew all. Then run the command again";
    }
    if expired.is_empty() {
        return Ok(());
    }
    Err(ReaddressError::refused(
        format!("certificates of this node have expired: {}", expired.join(", ")),
        help,
    ))
}

/// Fails if a worker node knows an API server at its own former or new address.
fn refuse_api_server(context: Context<'_>, address: IpAddr) -> Result<(), ReaddressError> {
    let mut servers = proxy::servers(context)?.into_iter().chain(endpoint::reaches(context));
    if !servers.any(|server| server.parse::<SocketAddr>().is_ok_and(|socket| socket.ip() == address)) {
        return Ok(());
    }
    let help = "check the new address, and name this node's own former one: kubewright node readdress --from ADDRESS. If nodes have taken each other's addresses, \
                change these in a cluster file, and run `kubewright cluster apply`";
    Err(ReaddressError::refused(format!("{address} is the address of an API server"), help))
}

pub(super) fn no_api_server() -> ReaddressError {
    let help =
        "if the API server has moved, first run here: kubewright node readdress NEW --from OLD --other-node";
    ReaddressError::refused("this node does not reach its API server", help)
}

/// Fails unless a worker node reaches its cluster, and each API server that it is to follow.
pub(super) async fn require_api_servers(
    context: Context<'_>,
    relocation: &Relocation,
    client: Option<&Client>,
) -> Result<(), ReaddressError> {
    let Relocation { moves, address: None, .. } = relocation else {
        return client.map(drop).ok_or_else(no_api_server);
    };
    let mut responds = client.is_some();
    for server in moved_servers(context, moves) {
        responds &= moved_client(context, moves, Some(&server)).await.is_some();
    }
    let reason = format!("this node would not reach its API server after the change from {moves}");
    responds
        .then_some(())
        .ok_or_else(|| ReaddressError::refused(reason, "check the addresses, and move that node first"))
}

/// Fails unless the cluster is at the new addresses of other nodes. A control-plane node would publish a mistyped one.
pub(super) async fn require_other_nodes(
    context: Context<'_>,
    relocation: &Relocation,
    client: Option<&Client>,
) -> Result<(), ReaddressError> {
    let own = client.ok_or_else(|| {
        ReaddressError::refused("no API server of the cluster responds", "find the cause: kubewright doctor")
    })?;
    let nodes = other_nodes(Some(own), "").await.unwrap_or_default();
    for (from, to) in relocation.moves.pairs().filter(|(_, to)| Some(*to) != relocation.address) {
        let is_of_node = nodes.iter().any(|(_, address)| *address == to);
        if !is_of_node && !is_new_endpoint(context, &[(from, to)].into_iter().collect()).await {
            return Err(ReaddressError::refused(
                format!("no node has the address {to}"),
                "check the address, and move that node first",
            ));
        }
    }
    Ok(())
}

/// Whether a move changes the server in this node's kubeconfig to one that responds.
async fn is_new_endpoint(context: Context<'_>, moves: &AddressMoves) -> bool {
    endpoint::reaches(context).is_some_and(|server| moves.concerns(&server))
        && moved_client(context, moves, None).await.is_some()
}

pub(super) fn other_family(former: IpAddr, new: IpAddr) -> ReaddressError {
    let reason = format!("{new} is of another IP family than the node's address {former}");
    ReaddressError::refused(reason, "choose an address of the same family")
}

pub(super) fn require_on_host(
    host: &dyn Observe,
    found: &NodeAddresses,
    new: IpAddr,
) -> Result<(), ReaddressError> {
    if !found.of_host.contains(&new) {
        let own = Vec::from_iter(found.of_host.iter().map(ToString::to_string)).join(", ");
        let help = "give the host the address first, with the network settings of its distribution";
        return Err(ReaddressError::refused(
            format!("this host does not have the address {new}; it has {own}"),
            help,
        ));
    }
    if proxy::address(host).and_then(|it| it.parse::<SocketAddr>().ok()).is_some_and(|it| it.ip() == new) {
        return Err(ReaddressError::refused(
            format!("{new} is the virtual address of the cluster"),
            "choose an address of this host alone",
        ));
    }
    Ok(())
}

async fn check_ranges(
    host: &dyn Observe,
    former: &[IpAddr],
    new: IpAddr,
    client: Option<&Client>,
) -> Result<Vec<String>, ReaddressError> {
    let stored = async { StoredMaps::find(client?).await.ok()?.configuration().ok() };
    let stored = stored.await.and_then(|stored| Some(yaml::parse(&stored.cluster).ok()?.root.to_json()));
    let mut warnings = Vec::new();
    for (name, component, argument, field) in RANGES {
        let manifest = Manifest::read(host, component)?;
        if manifest.is_none() && stored.is_none() {
            warnings.push(format!(
                "the cluster's {name} range cannot be read from here, so make sure that {new} is not in it"
            ));
        }
        let given = manifest.as_ref().and_then(|manifest| manifest.argument(argument));
        let ranges = given.or_else(|| stored.as_ref()?["networking"][field].as_str()).unwrap_or_default();
        let has = |address: &IpAddr| {
            Subnet::parse_list(ranges).unwrap_or_default().iter().any(|range| range.contains(*address))
        };
        let overlap = format!("{new} is in the cluster's {name} range {ranges}");
        if has(&new) && !former.iter().any(has) {
            return Err(ReaddressError::refused(overlap, "choose an address outside of that range"));
        }
        warnings.extend(has(&new).then(|| format!("{overlap}, as the former address was")));
    }
    Ok(warnings)
}

fn other_members(host: &dyn Observe) -> Result<Vec<(String, IpAddr)>, ReaddressError> {
    let Some(own) = EtcdMemberHost::observe(host)? else { return Ok(Vec::new()) };

    let others = stored_members(host, &own.directory).into_iter().filter(|member| member.name != own.name);
    Ok(others
        .filter_map(|member| {
            Some((format!("the etcd member {}", member.title()), socket_of(member.peer_urls.first()?)?.ip()))
        })
        .collect())
}

/// `None` if they cannot be listed, as with the credentials of a kubelet.
async fn other_nodes(client: Option<&Client>, own: &str) -> Option<Vec<(String, IpAddr)>> {
    let addresses = |node: Value| {
        let name = node["metadata"]["name"].as_str().unwrap_or_default().to_owned();
        let addresses = addresses_of(&node).into_iter().filter(|_| name != own);
        addresses.map(|address| (format!("node {name}"), address)).collect::<Vec<_>>()
    };
    let path = ObjectPath::collection("v1", "Node", "").map_err(ApiError::from).ok()?;
    client?.summarize(&path, None, addresses).await.ok()
}
