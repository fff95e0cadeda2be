//! Whether the cluster continues without this host, and which nodes would lose their control plane otherwise.

use std::path::Path;
use std::time::Duration;

use cluster::api::endpoint::local_url;
use cluster::artifacts::layout::{ADMIN_KUBECONFIG, KUBELET_KUBECONFIG};
use cluster::etcd::snapshot;
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use jiff::Timestamp;
use serde_json::{Value, json};
use tokio::time::timeout;

use super::ResetError;
use super::cluster_state::{self, ClusterState};
use super::etcd_member::has_other_voters;
use super::facts::EtcdData;
use crate::Context;
use crate::actions::etcd::member_host::database_in;
use crate::observed::api_servers;
use crate::observed::node_object::condition;
use crate::observed::this_node::{self, KUBELET_CLIENT_CERTIFICATE};
use crate::situation::{SERVER_TIMEOUT, administrator, responding_server};

/// When the host of a Node was reset. A node may not delete its own Node.
const RESET_ANNOTATION: &str = "kubewright.dev/reset";
/// How long a database is read again while its member writes to it.
const DATABASE_TIMEOUT: Duration = Duration::from_secs(2);
const LISTING_TIMEOUT: Duration = Duration::from_secs(30);
/// The reset is complete without its mark, so it does not wait long for a cluster that is away.
const MARK_TIMEOUT: Duration = Duration::from_secs(1);

/// What this host is to its cluster.
pub(super) struct Standing {
    node: String,
    /// A client for a control-plane node whose cluster responds.
    client: Option<Client>,
    /// No other control-plane node is known to keep the cluster running.
    pub is_last_control_plane: bool,
}

impl Standing {
    /// Observes the host. With a stacked etcd, its members decide; otherwise, the API servers that respond.
    pub async fn observe(context: Context<'_>, cluster: Option<&ClusterState>, data: &EtcdData) -> Self {
        let host = context.host;
        let node = this_node::name_without_server(host);
        if !this_node::has_control_plane_files(host)
            || data.directory().is_some_and(|it| has_other_voters(host, it))
        {
            return Self { node, client: None, is_last_control_plane: false };
        }
        let client = match cluster {
            Some(cluster) => Some(cluster.client.clone()),
            None => responding_server(host).await,
        };
        // The data of a single member is the only copy, whatever else responds.
        let is_only_member = data.directory().is_some_and(|it| host.exists(&database_in(it)));
        let is_replaced = match &client {
            Some(client) if !is_only_member => has_other_api_server(context, client, &node).await,
            _ => false,
        };
        Self { node, client, is_last_control_plane: !is_replaced }
    }

    /// Fails if the reset would leave other nodes without a control plane, or if that cannot be checked.
    pub async fn require_no_dependents(
        &self,
        context: Context<'_>,
        data: &EtcdData,
    ) -> Result<(), ResetError> {
        if !self.is_last_control_plane {
            return Ok(());
        }
        let mut nodes = match self.listed_nodes().await {
            Some(nodes) => Some(nodes),
            None => stored_nodes(context, data).await,
        };
        // No kubelet has a certificate until the cluster has run.
        if nodes.is_none() && !context.host.exists(Path::new(KUBELET_CLIENT_CERTIFICATE)) {
            return Ok(());
        }
        nodes.iter_mut().for_each(|nodes| nodes.retain(|name| *name != self.node));
        match nodes {
            Some(nodes) if nodes.is_empty() => Ok(()),
            Some(nodes) => Err(ResetError::LastControlPlane { nodes }),
            None => Err(ResetError::NodesUnknown),
        }
    }

    /// The Nodes whose hosts have not been reset; `None` if no API server lists them.
    async fn listed_nodes(&self) -> Option<Vec<String>> {
        let name = |node: Value| (!is_reset(&node)).then_some(node["metadata"]["name"].as_str()?.to_owned());
        let (client, path) = (self.client.as_ref()?, nodes().ok()?);
        timeout(LISTING_TIMEOUT, client.summarize(&path, None, name)).await.ok()?.ok()
    }

    /// Prepares the mark that this host leaves on its Node, while the credentials still exist.
    pub async fn farewell(&self, context: Context<'_>) -> Option<Farewell> {
        if self.is_last_control_plane {
            return None;
        }
        // The kubelet of a control-plane node may use the API server that is about to stop.
        let kubeconfig = if this_node::has_control_plane_files(context.host) {
            ADMIN_KUBECONFIG
        } else {
            KUBELET_KUBECONFIG
        };
        Some(Farewell {
            node: self.node.clone(),
            client: cluster_state::client(context, Path::new(kubeconfig)).await?,
        })
    }
}

/// The means to tell the cluster that a host has left.
pub(super) struct Farewell {
    node: String,
    client: Client,
}

impl Farewell {
    /// Marks the Node, after its kubelet has stopped. Without the mark, the Node counts until somebody deletes it.
    pub async fn send(self, context: Context<'_>) {
        let Ok(path) = nodes().map(|nodes| nodes.named(&self.node)) else { return };
        let mark =
            json!({ "metadata": { "annotations": { RESET_ANNOTATION: context.clock.now().to_string() } } });
        let _ = timeout(MARK_TIMEOUT, self.client.patch_strategic(&path, &mark)).await;
    }
}

fn nodes() -> Result<ObjectPath, ApiError> {
    Ok(ObjectPath::collection("v1", "Node", "")?)
}

/// Whether the Node's host was reset, and no kubelet has reported since.
fn is_reset(node: &Value) -> bool {
    let time = |value: &Value| value.as_str()?.parse::<Timestamp>().ok();
    let reported = condition(node, "Ready").and_then(|it| time(&it["lastHeartbeatTime"]));
    time(&node["metadata"]["annotations"][RESET_ANNOTATION]).is_some_and(|reset| Some(reset) >= reported)
}

async fn has_other_api_server(context: Context<'_>, client: &Client, node: &str) -> bool {
    let Ok(Ok(servers)) = timeout(LISTING_TIMEOUT, api_servers::observe(context.host, client)).await else {
        return false;
    };
    let own = this_node::api_server_endpoint(context.host);
    let others = servers.iter().filter(|server| server.name != node && server.address != own);
    for url in others.filter_map(|server| server.address.as_ref().map(local_url)) {
        if let Some(client) = administrator(context.host, Some(&url)).await
            && matches!(timeout(SERVER_TIMEOUT, client.health("/livez/ping")).await, Ok(Ok(_)))
        {
            return true;
        }
    }
    false
}

/// The Nodes in the data of this host's etcd member; `None` if they cannot be read there.
async fn stored_nodes(context: Context<'_>, data: &EtcdData) -> Option<Vec<String>> {
    let database = match data.directory().map(database_in) {
        Some(database) if context.host.exists(&database) => database,
        // The data is lost already, or was never there.
        Some(_) => return Some(Vec::new()),
        None => return None,
    };
    let read = async || {
        context.host.failed_reads().ignore_for_hint(|| snapshot::contents_of(context.host, &database))
    };
    let contents = Poll::local().retry(Deadline::after(DATABASE_TIMEOUT), read).await.ok()?;
    Some(contents.nodes().into_iter().map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use host::Explain;
    use host::diagnostic::ExitStatus;

    use super::*;
    use crate::testbed::Testbed;
    use crate::testbed::api::{ClusterObjects, node};
    use crate::testbed::fake_host::FakeHost;

    /// Checks a host with an API server and an external etcd. Without `nodes`, no API server responds.
    fn check(nodes: Option<Vec<Value>>, has_run: bool) -> Result<(), ResetError> {
        let mut machine = FakeHost::ready();
        machine.file("/etc/kubernetes/manifests/kube-apiserver.yaml", "spec: {}");
        if has_run {
            machine.file(KUBELET_CLIENT_CERTIFICATE, "");
        }
        let own = node(&this_node::name_without_server(&machine), "127.0.0.1");
        let api = nodes
            .map(|nodes| ClusterObjects { nodes: [vec![own], nodes].concat(), ..Default::default() }.serve());
        if let Some(api) = &api {
            machine.file(ADMIN_KUBECONFIG, api.kubeconfig(""));
        }
        let check = async |context: Context<'_>| {
            let standing = Standing::observe(context, None, &EtcdData::External).await;
            standing.require_no_dependents(context, &EtcdData::External).await
        };
        Testbed::new(machine).run(check).0
    }

    fn worker(reported: &str) -> Value {
        let mut worker = node("w1", "127.0.0.2");
        worker["status"]["conditions"][0]["lastHeartbeatTime"] = reported.into();
        worker["metadata"]["annotations"] = json!({ RESET_ANNOTATION: "2027-01-01T12:00:00.5Z" });
        worker
    }

    #[test]
    fn the_last_control_plane_node_stays_while_it_has_other_nodes() {
        let refusal = check(Some(vec![node("w1", "127.0.0.2")]), true).unwrap_err();
        assert!(refusal.to_string().ends_with("w1"), "{refusal}");
        assert_eq!(refusal.exit_status(), ExitStatus::Unsafe);
        check(Some(Vec::new()), true).unwrap();
    }

    #[test]
    fn a_node_that_was_reset_counts_only_if_it_has_joined_again() {
        check(Some(vec![worker("2027-01-01T12:00:00Z")]), true).unwrap();
        check(Some(vec![worker("2027-01-01T12:00:01Z")]), true).unwrap_err();
    }

    #[test]
    fn unknown_nodes_count_unless_the_cluster_has_never_run() {
        assert!(matches!(check(None, true), Err(ResetError::NodesUnknown)));
        check(None, false).unwrap();
    }
}
