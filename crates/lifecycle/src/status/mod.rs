//! `status`: an overview of a cluster. It changes nothing, and works even if the cluster is down. `doctor` explains what is
//! wrong.

pub mod history;
mod members;
mod this_host;

use std::cell::Cell;
use std::path::PathBuf;
use std::pin::pin;
use std::time::{Duration, Instant};

use cluster::kube::{Client, Connection};
use host::Diagnostic;
use kubeadm::Context;
use kubeadm::context::lock;
use kubeadm::network::{self, NetworkStatus};
use kubeadm::observed::etcd;
use kubeadm::observed::etcd::status::ClusterStatus;
use kubeadm::situation::{SERVER_TIMEOUT, Situation};
use serde_json::Value;
use tokio::time::timeout;

use crate::backup::{self, Copies};

pub use kubeadm::context::lock::Holder;
pub use members::{Component, Node};
pub use this_host::Certificates;

/// The timeout for lists grows by its own length with so many nodes. A busy API server on two processors has needed a fifth of that.
const NODES_IN_ONE_TIMEOUT: f64 = 500.0;

/// The options of `status`.
#[derive(Clone, Debug)]
pub struct StatusRequest {
    pub kubeconfig: PathBuf,
    /// The timeout for each server. That for lists grows with the number of nodes.
    pub patience: Duration,
}

/// The state of a cluster. A part that could not be read holds the reason.
#[derive(Clone, Debug)]
pub struct Status {
    /// The kubeconfig that was used.
    pub kubeconfig: PathBuf,
    /// The address of the API server that was queried.
    pub server: Option<String>,
    pub cluster: Result<ClusterView, String>,
    /// `None` if this machine has no access to etcd, or etcd was not queried.
    pub etcd: Option<Result<ClusterStatus, String>>,
    /// Why etcd was not queried, although this machine uses it.
    pub etcd_unseen: Option<String>,
    /// Whether the API server has failed by not responding in time.
    pub is_cluster_slow: bool,
    /// Whether etcd has failed by not responding in time.
    pub is_etcd_slow: bool,
    /// What else could not be read, and after a colon why.
    pub unseen: Vec<String>,
    /// This node's certificates.
    pub certificates: Certificates,
    /// The backups of each schedule of this machine, the main one first.
    pub backups: Vec<Copies>,
    /// The command that is changing this machine now.
    pub under_way: Option<Holder>,
    /// The features that are on, and what is unfinished or does not fit.
    pub situation: Situation,
    /// Whether this machine has a control plane.
    pub has_control_plane: bool,
    /// The control-plane components that have no manifest on this machine.
    pub missing: Vec<&'static str>,
    /// `None` if this machine is not a node, or has no known service manager.
    pub kubelet_runs: Option<bool>,
}

/// What the API server knows.
#[derive(Clone, Debug)]
pub struct ClusterView {
    /// The API server's version, such as `v1.37.0`.
    pub version: String,
    pub nodes: Vec<Node>,
    /// The static Pods of all control-plane nodes.
    pub components: Vec<Component>,
    pub network: NetworkStatus,
}

/// Queries the API server, etcd and the certificates concurrently.
pub async fn status(context: Context<'_>, request: &StatusRequest) -> Status {
    let (has_control_plane, missing) = this_host::control_plane(context.host);
    let client = client(context, request).await;
    let server = client.as_ref().ok().map(|client| client.address());
    let (situation, (cluster, is_cluster_slow), ((etcd, etcd_unseen), is_etcd_slow), certificates) = tokio::join!(
        Situation::observe_within(context, request.patience.max(SERVER_TIMEOUT)),
        timed(request.patience, async {
            match client {
                Ok(client) => view_within(request.patience, &client).await,
                Err(reason) => Err(reason),
            }
        }),
        timed(request.patience, async {
            if has_control_plane { etcd_status(context, request.patience).await } else { (None, None) }
        }),
        within(request.patience, async {
            Ok(this_host::certificates(context, request, has_control_plane).await)
        }),
    );
    let mut unseen = Vec::new();
    match &certificates {
        Ok(Certificates { all: Some(_), .. }) => {}
        Ok(_) => unseen.push("the certificates of this node: they cannot be read".into()),
        Err(reason) => unseen.push(format!("the certificates of this node: {reason}")),
    }
    Status {
        kubeconfig: request.kubeconfig.clone(),
        server,
        is_cluster_slow: is_cluster_slow && cluster.is_err(),
        is_etcd_slow: is_etcd_slow && matches!(etcd, Some(Err(_))),
        cluster,
        etcd,
        etcd_unseen,
        unseen,
        certificates: certificates.unwrap_or_default(),
        // `sftp` would hold up the other requests.
        backups: backup::observe(context, request.patience).await,
        under_way: lock::under_way(context.host),
        situation,
        has_control_plane,
        missing,
        kubelet_runs: this_host::kubelet_runs(context.host),
    }
}

/// Returns an answer, and whether it took so long that a timeout may have ended it. Clients have shorter timeouts of their own.
async fn timed<T>(limit: Duration, question: impl Future<Output = T>) -> (T, bool) {
    let begin = Instant::now();
    (question.await, begin.elapsed() >= limit.min(SERVER_TIMEOUT))
}

async fn within<T>(limit: Duration, look: impl Future<Output = Result<T, String>>) -> Result<T, String> {
    timeout(limit, look).await.unwrap_or_else(|_| Err(no_response(limit)))
}

fn no_response(limit: Duration) -> String {
    format!("no response within {} s", limit.as_secs())
}

/// The timeout for reading lists that grow with the cluster, if `patience` is that for a small one.
pub(crate) fn timeout_for_nodes(patience: Duration, nodes: usize) -> Duration {
    patience.mul_f64(1.0 + nodes as f64 / NODES_IN_ONE_TIMEOUT)
}

/// Each page of Nodes extends the timeout. So a large cluster is read whole, and a server that hangs is given up as early as ever.
async fn view_within(patience: Duration, client: &Client) -> Result<ClusterView, String> {
    let (begin, nodes) = (Instant::now(), Cell::new(0));
    let mut viewed = pin!(view(client, || nodes.update(|count| count + 1)));
    loop {
        let limit = timeout_for_nodes(patience, nodes.get());
        let Some(left) = limit.checked_sub(begin.elapsed()) else { return Err(no_response(limit)) };
        if let Ok(view) = timeout(left, &mut viewed).await {
            return view;
        }
    }
}

/// A client for the request's kubeconfig. It opens no connection yet.
pub(crate) async fn client(context: Context<'_>, request: &StatusRequest) -> Result<Client, String> {
    let client = Client::open(context.host, &request.kubeconfig, &Connection::default()).await;
    client.map_err(|e| Diagnostic::of(&e).one_line())
}

/// The status of etcd, or the reason why it was not queried.
async fn etcd_status(
    context: Context<'_>,
    limit: Duration,
) -> (Option<Result<ClusterStatus, String>>, Option<String>) {
    let told = within(limit, async { Ok(etcd::status::status(context).await) }).await;
    match told {
        Ok(Err(e)) if e.is_unasked() => (None, Some(Diagnostic::of(&e).one_line())),
        Ok(told) => (Some(told.map_err(|e| Diagnostic::of(&e).one_line())), None),
        Err(silent) => (Some(Err(silent)), None),
    }
}

async fn view(client: &Client, on_node: impl Fn()) -> Result<ClusterView, String> {
    let mut nodes = Vec::new();
    let mut visit = |object: &Value| {
        on_node();
        nodes.push(Node::from(object));
    };
    let (version, network) =
        tokio::join!(client.get_raw("/version"), network::observe_with(client, &mut visit));
    let failed = |e: cluster::kube::ApiError| Diagnostic::of(&e).one_line();
    let (version, network) = (version.map_err(failed)?, network.map_err(failed)?);
    let components = members::components(client, &nodes).await.map_err(failed)?;
    Ok(ClusterView {
        version: version["gitVersion"].as_str().unwrap_or_default().to_owned(),
        nodes,
        components,
        network,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_timeout_for_lists_grows_with_the_cluster() {
        let seconds = |nodes| timeout_for_nodes(Duration::from_secs(5), nodes).as_secs();
        assert_eq!([0, 10, 3000, 5000].map(seconds), [5, 5, 35, 55]);
    }
}
