//! `node remove`: removes a node whose machine is gone from the cluster.
//!
//! With kubeadm, this takes `etcdctl member remove` and `kubectl delete node`. A running node leaves with `reset`
//! instead.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::api::endpoint::local_url;
use cluster::artifacts::etcd_overrides::LIVEZ;
use cluster::artifacts::layout::ADMIN_KUBECONFIG;
use cluster::etcd::{self, Member, Quorum};
use cluster::kube::{ApiError, Client, Connection, Deadline, ObjectPath};
use kubeadm::Context;
use kubeadm::Event;
use kubeadm::actions::etcd::alarm::reliable;
use kubeadm::actions::node::drain::{self, Drain, Losses};
use kubeadm::observed::etcd::access::connect;
use kubeadm::observed::node_object::{internal_addresses, is_control_plane, is_ready};
use kubeadm::observed::this_node;
use kubeadm::reset::MemberError;
use serde_json::Value;

use super::error::NodeError;

/// The timeout for uncordoning, during which the API server may be unreachable.
const UNCORDON_TIMEOUT: Duration = Duration::from_secs(60);

/// The options of `node remove`.
#[derive(Clone, Debug)]
pub struct RemoveRequest {
    pub node: String,
    /// Defaults to `admin.conf`.
    pub kubeconfig: Option<PathBuf>,
    /// The node's kubelet was just stopped, so the cluster may still report the node as Ready.
    pub is_stopped: bool,
}

/// The options for draining a node.
#[derive(Clone, Debug)]
pub struct DrainRequest {
    pub node: String,
    /// Defaults to `admin.conf`.
    pub kubeconfig: Option<PathBuf>,
    /// The losses that the user accepts when Pods are evicted.
    pub losses: Losses,
    /// The timeout for the drain.
    pub limit: Duration,
    /// The next operation on the node will uncordon it.
    pub is_temporary: bool,
}

/// Cordons a node, and evicts the Pods that can run elsewhere.
pub async fn drain_node(context: Context<'_>, request: &DrainRequest) -> Result<(), NodeError> {
    let client = administrator(context, request.kubeconfig.as_deref()).await?;
    let DrainRequest { node, losses, limit, is_temporary, .. } = request;
    let reason = is_temporary.then_some(drain::TEMPORARY);
    let drain = Drain { node: node.clone(), reason, losses: *losses, limit: *limit };
    let done = drain::perform(context, &client, &drain).await;
    done.map_err(|source| NodeError::Change { step: "drain".into(), source })
}

/// Uncordons a node if Kubewright cordoned it.
pub async fn uncordon_node(context: Context<'_>, node: &str) -> Result<(), NodeError> {
    let client = administrator(context, None).await?;
    let done = drain::reopen(&client, node, Deadline::after(UNCORDON_TIMEOUT), context.reporter).await;
    done.map_err(|source| NodeError::Change { step: "uncordon".into(), source })
}

/// What was removed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Removal {
    /// The peer URL of the removed etcd member.
    pub member: Option<String>,
    /// Whether a Node object was deleted.
    pub had_node: bool,
}

/// Removes the node's etcd member, then its Node object. The member goes first, because a dead member still counts
/// toward the quorum.
pub async fn remove_node(context: Context<'_>, request: &RemoveRequest) -> Result<Removal, NodeError> {
    let client = administrator(context, request.kubeconfig.as_deref()).await?;
    let failed = |source| NodeError::Api { context: format!("cannot look up node {}", request.node), source };
    let nodes = ObjectPath::collection("v1", "Node", "").map_err(ApiError::from).map_err(failed)?;
    let path = nodes.clone().named(&request.node);
    let node = client.find(&path).await.map_err(failed)?;
    if node.as_ref().is_some_and(is_ready) && !request.is_stopped {
        return Err(NodeError::Alive {
            node: request.node.clone(),
            sign: "its kubelet still reports to the cluster".into(),
        });
    }
    let addresses = node.as_ref().map(internal_addresses).unwrap_or_default();
    let member = match this_node::has_control_plane(context.host) {
        true => {
            let name = |node: Value| node["metadata"]["name"].as_str().map(str::to_owned);
            let names = client.summarize(&nodes, None, name).await.map_err(failed)?;
            remove_member(context, &request.node, &addresses, &names).await?
        }
        // A worker node cannot remove the etcd member, which would still count toward the quorum.
        false if node.as_ref().is_some_and(is_control_plane) => {
            return Err(NodeError::ControlPlaneFirst { node: request.node.clone() });
        }
        false => None,
    };
    if node.is_none() && member.is_none() {
        return Err(NodeError::Unknown { node: request.node.clone() });
    }
    let failed = |source| NodeError::Api { context: format!("cannot remove node {}", request.node), source };
    let had_node = client.delete(&path).await.map_err(failed)?;
    Ok(Removal { member, had_node })
}

/// Returns a client with administrator rights. Unless a kubeconfig is named, it prefers this node's API server if that
/// is live, because the control-plane endpoint may lead to the lost node.
pub(crate) async fn administrator(context: Context<'_>, named: Option<&Path>) -> Result<Client, NodeError> {
    let path = named.unwrap_or(Path::new(ADMIN_KUBECONFIG));
    if let (None, Some(own)) = (named, this_node::api_server_endpoint(context.host)) {
        let server = local_url(&own);
        let connection = Connection { server: Some(&server), ..Connection::default() };
        let client = Client::open(context.host, path, &connection).await?;
        if client.health(LIVEZ).await.is_ok_and(|(status, _)| status.is_success()) {
            return Ok(client);
        }
    }
    Ok(Client::open(context.host, path, &Connection::default()).await?)
}

/// Removes the node's etcd member, if it has one. Refuses if the remaining members would lose quorum.
async fn remove_member(
    context: Context<'_>,
    node: &str,
    addresses: &[String],
    nodes: &[String],
) -> Result<Option<String>, NodeError> {
    let client = connect(context).await.map_err(MemberError::from)?;
    let members = client.members().await.map_err(MemberError::from)?;
    let Some(lost) = members.iter().find(|member| is_of(member, node, addresses, nodes)) else {
        return Ok(None);
    };
    if client.is_alive(lost).await {
        if lost.name != node && !lost.name.is_empty() {
            context.tell(Event::warning(format!(
                "the etcd member {} still runs at the address of {node}, and stays",
                lost.name
            )));
            return Ok(None);
        }
        let sign = format!("its etcd member responds at {}", lost.client_urls.join(" "));
        return Err(NodeError::Alive { node: node.to_owned(), sign });
    }
    let healthy = reliable(&client, &members).await.map_err(MemberError::from)?;
    if let Quorum::Lost { voters, needed, unhealthy } = etcd::after_removal(&members, lost.id, &healthy) {
        return Err(MemberError::QuorumLost { voters, needed, unhealthy }.into());
    }
    client.remove(lost.id).await.map_err(MemberError::from)?;
    Ok(lost.peer_urls.first().cloned())
}

/// Whether the member belongs to the node. A member that never started has no name, and a service may have any, so
/// these are matched by address.
fn is_of(member: &Member, node: &str, addresses: &[String], nodes: &[String]) -> bool {
    let is_at = |url: &String| {
        let host =
            url.split("://").nth(1).and_then(|rest| rest.rsplit_once(':')).map_or("", |(host, _)| host);
        let bare = host.trim_matches(['[', ']']);
        [host, bare].contains(&node) || addresses.iter().any(|address| address == bare)
    };
    // Another node may have the address now.
    member.name == node || !nodes.contains(&member.name) && member.peer_urls.iter().any(is_at)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_is_known_by_its_name_or_its_address() {
        let member = |name: &str, url: &str| Member {
            name: name.into(),
            peer_urls: vec![url.into()],
            ..Member::default()
        };
        let addresses = ["10.0.0.3".to_owned(), "fd00::3".to_owned()];
        let check = |member: Member, expected: bool| {
            assert_eq!(is_of(&member, "cp3", &addresses, &["cp4".into()]), expected, "{member:?}");
        };
        check(member("cp3", "https://10.0.0.9:2380"), true);
        check(member("", "https://10.0.0.3:2380"), true);
        check(member("", "https://[fd00::3]:2380"), true);
        check(member("etcd3", "https://10.0.0.3:2380"), true);
        check(member("etcd3", "https://cp3:2380"), true);
        check(member("cp2", "https://10.0.0.31:2380"), false);
        check(member("cp4", "https://10.0.0.3:2380"), false);
        assert!(is_of(&member("", "https://[fd00::3]:2380"), "fd00::3", &[], &[]));
    }
}
