//! Compares where the cluster has this host's node with where the host is.
//!
//! A *twin* is another machine that runs as the same node, because one of the two is a clone. Both kubelets then run the node's Pods, and
//! the Node has their addresses in turn. A twin is seen only while the cluster has its address, and its kubelet can be reached.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use cluster::api::address_moves::AddressMoves;
use cluster::artifacts::layout::KUBELET_KUBECONFIG;
use cluster::kube::{Client, Connection, served_certificate};
use cluster::ports::KUBELET_PORT;
use host::{Diagnostic, Observe};
use kubeadm::Context;
use kubeadm::certs::kubelet_serving_certificate;
use kubeadm::config::load::own_addresses;
use kubeadm::observed::node_address::{etcd_addresses, kubelet_addresses};
use kubeadm::observed::this_node;
use pki::Certificate;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::addresses::NodeAddresses;
use super::checks::no_api_server;
use super::error::ReaddressError;
use super::objects::ReportedAddresses;
use super::plan::responding_client;
use crate::node::NodeError;

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(2);

/// What `doctor` needs to tell a host that has moved, or was renamed, from a clone.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Whereabouts {
    /// Whether the Node has an address of this host.
    pub is_confirmed: bool,
    /// The address of a twin.
    pub twin: Option<IpAddr>,
    /// The address that Flannel has published for this node, if the host does not have it.
    pub lost_by_flannel: Option<IpAddr>,
    /// Why the comparison is incomplete.
    pub failure: Option<String>,
}

impl Whereabouts {
    /// Asks with the kubelet's credentials, which every node has. Without them or without an address, there is nothing to compare.
    pub(crate) async fn observe(host: &dyn Observe, patience: Duration) -> Self {
        Self::compare(host, patience).await.unwrap_or_else(|error| Self {
            failure: Some(Diagnostic::of(&error).one_line()),
            ..Self::default()
        })
    }

    async fn compare(host: &dyn Observe, patience: Duration) -> Result<Self, ReaddressError> {
        let own = own_addresses(&host.network()?);
        let Some(kubeconfig) = host.read_lossy(KUBELET_KUBECONFIG.as_ref())?.filter(|_| !own.is_empty())
        else {
            return Ok(Self::default());
        };
        let ask = async {
            let client = Client::from_kubeconfig(&kubeconfig, &Connection::default())
                .await
                .map_err(NodeError::Connect)?;
            ReportedAddresses::observe(host, &client).await
        };
        let (reported, failure) = match timeout(patience, ask).await {
            Ok(Ok(reported)) => (reported, None),
            // Without a Node, no other machine runs as this node.
            Ok(Err(NodeError::Api { source, .. })) if source.is_not_found() => {
                (ReportedAddresses::default(), None)
            }
            Ok(Err(error)) => (ReportedAddresses::default(), Some(Diagnostic::of(&error).one_line())),
            Err(_) => (ReportedAddresses::default(), Some("the API server is slow".to_owned())),
        };
        let known = [reported.all(), kubelet_addresses(host), etcd_addresses(host)?].concat();
        Ok(Self {
            is_confirmed: reported.of_node.iter().any(|address| own.contains(address)),
            twin: find_twin(host, &known, &own).await?,
            lost_by_flannel: reported.lost_by_flannel(&own),
            failure,
        })
    }
}

/// Fails if this host's node runs at another address, or if that cannot be found out.
pub async fn require_sole_kubelet(context: Context<'_>) -> Result<(), ReaddressError> {
    let found = NodeAddresses::observe(context.host).await?;
    let client =
        responding_client(context, &found, &AddressMoves::default()).await.ok_or_else(no_api_server)?;
    let reported = ReportedAddresses::observe(context.host, &client).await?;
    refuse_twin(context.host, &reported.all(), &found.of_host).await
}

/// Fails if a twin has one of the `known` addresses of this node. `own` are those of this host.
pub(super) async fn refuse_twin(
    host: &dyn Observe,
    known: &[IpAddr],
    own: &[IpAddr],
) -> Result<(), ReaddressError> {
    let Some(address) = find_twin(host, known, own).await? else { return Ok(()) };
    let name = this_node::name_without_server(host);
    let help = "switch the other machine off for good. If it is to stay, disconnect this copy from the network, and reset it";
    Err(ReaddressError::refused(
        format!("node {name} still runs at {address}, so this host is a copy of it"),
        help,
    ))
}

/// The address, of those that this host lacks, at which a kubelet has this node's key or name. The handshakes show no credentials.
async fn find_twin(
    host: &dyn Observe,
    known: &[IpAddr],
    own: &[IpAddr],
) -> Result<Option<IpAddr>, ReaddressError> {
    let is_of_other_host = |address: &IpAddr| !own.contains(address) && !address.is_loopback();
    let candidates: BTreeSet<IpAddr> = known.iter().copied().filter(is_of_other_host).collect();
    let mut handshakes = JoinSet::new();
    for address in candidates {
        handshakes.spawn(async move {
            let served = served_certificate(&address.to_string(), KUBELET_PORT, HANDSHAKE_TIMEOUT).await;
            served.ok().map(|der| (address, der))
        });
    }
    let user = format!("system:node:{}", this_node::name_without_server(host));
    for (address, der) in handshakes.join_all().await.into_iter().flatten() {
        let Ok(served) = Certificate::from_der(&der) else { continue };
        let has_own_key =
            kubelet_serving_certificate(host)?.is_some_and(|mine| mine.public_key() == served.public_key());
        if has_own_key || served.common_name() == user {
            return Ok(Some(address));
        }
    }
    Ok(None)
}
