//! Summaries of the etcd members, for comparison with the hosts of a cluster file.

use crate::protocol::{Agent, Refusal, Request};
use cluster::api::endpoint::parse_host_port;
use kubeadm::Context;
use kubeadm::actions::etcd::member_host::EtcdMemberHost;
use kubeadm::observed::etcd::access::connect;
use kubeadm::observed::stacked_etcd::EtcdAccessError;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// An etcd member of the cluster.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct KnownMember {
    /// Empty until the member has started once.
    pub name: String,
    /// The addresses or DNS names in the member's peer URLs.
    pub peer_hosts: Vec<String>,
    /// Whether the member is alive.
    pub responds: bool,
    /// Whether the member that was asked runs as a service. Such members need no Node.
    pub may_be_service: bool,
}

impl KnownMember {
    /// Whether a peer URL of the member has this address.
    pub fn is_at(&self, address: &IpAddr) -> bool {
        self.peer_hosts.iter().any(|peer| peer.parse::<IpAddr>().is_ok_and(|peer| peer == *address))
    }
}

/// Lists the etcd members. The answer is `None` if the host has no member.
#[derive(Serialize, Deserialize)]
pub struct ListEtcdMembers;

impl Request for ListEtcdMembers {
    type Answer = Option<Vec<KnownMember>>;
    const NAME: &str = "etcdMembers";
    const DOING: &str = "listing the etcd members";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(observe(agent.context).await?)
    }
}

async fn observe(context: Context<'_>) -> Result<Option<Vec<KnownMember>>, EtcdAccessError> {
    let Some(own) = EtcdMemberHost::observe_any(context.host)? else { return Ok(None) };
    let may_be_service = own.service().is_some();
    let client = connect(context).await?;
    let host_of = |url: &String| Some(parse_host_port(url.split_once("://")?.1).ok()?.0);
    let mut known = Vec::new();
    for member in client.members().await? {
        let responds = client.is_alive(&member).await;
        let peer_hosts = member.peer_urls.iter().filter_map(host_of).collect();
        known.push(KnownMember { name: member.name, peer_hosts, responds, may_be_service });
    }
    Ok(Some(known))
}
