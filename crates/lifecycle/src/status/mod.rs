//! `status`: how a cluster is, at one look. Changes nothing, and answers also where nothing else does. What is wrong with it, `doctor` says.

mod members;
mod this_host;

use std::path::PathBuf;
use std::time::Duration;

use cluster::kube::{Client, Connection};
use host::Diagnostic;
use kubeadm::Context;
use kubeadm::context::lock;
use kubeadm::network::{self, NetworkStatus};
use kubeadm::observed::etcd;
use kubeadm::observed::etcd::status::ClusterStatus;
use tokio::time::timeout;

use crate::etcd::snapshot::schedule::Backups;

pub use kubeadm::context::lock::Holder;
pub use members::{Component, Node};
pub use this_host::Certificates;

pub use crate::node::unfinished::Operation;
use crate::node::unfinished::unfinished;

/// What is looked at.
#[derive(Clone, Debug)]
pub struct StatusRequest {
    pub kubeconfig: PathBuf,
    /// So long each server may take.
    pub patience: Duration,
}

/// How a cluster is. What could not be seen says why.
#[derive(Clone, Debug)]
pub struct Status {
    /// The file with which the cluster was asked.
    pub kubeconfig: PathBuf,
    /// The API server that was asked.
    pub server: Option<String>,
    pub cluster: Result<ClusterView, String>,
    /// `None`: this machine has no access to etcd, or it was not asked.
    pub etcd: Option<Result<ClusterStatus, String>>,
    /// Why etcd was not asked, though this machine uses it.
    pub etcd_unseen: Option<String>,
    /// Those of this node.
    pub certificates: Certificates,
    /// `None`: this machine saves no snapshots.
    pub backups: Option<Backups>,
    /// What a command is doing to this machine.
    pub under_way: Option<Holder>,
    /// What was begun on this machine and not finished.
    pub unfinished: Vec<Operation>,
    /// Whether this machine has a control plane.
    pub has_control_plane: bool,
    /// Components of its control plane that the kubelet is not told to run.
    pub missing: Vec<&'static str>,
    /// `None`: this machine is no node, or nobody can tell.
    pub kubelet_runs: Option<bool>,
}

/// What the API server knows.
#[derive(Clone, Debug)]
pub struct ClusterView {
    /// Of the API server, `v1.37.0`.
    pub version: String,
    pub nodes: Vec<Node>,
    /// The static Pods of control planes.
    pub components: Vec<Component>,
    pub network: NetworkStatus,
}

/// Looks at everything at once.
pub async fn status(context: Context<'_>, request: &StatusRequest) -> Status {
    let (has_control_plane, missing) = this_host::control_plane(context.host);
    let client = client(context, request).await;
    let server = client.as_ref().ok().map(|client| client.address());
    let (cluster, (etcd, etcd_unseen), certificates) = tokio::join!(
        async {
            match client {
                Ok(client) => within(request.patience, view(&client)).await,
                Err(reason) => Err(reason),
            }
        },
        async { if has_control_plane { etcd_status(context, request.patience).await } else { (None, None) } },
        async {
            let looked =
                timeout(request.patience, this_host::certificates(context, request, has_control_plane));
            looked.await.unwrap_or_default()
        },
    );
    Status {
        kubeconfig: request.kubeconfig.clone(),
        server,
        cluster,
        etcd,
        etcd_unseen,
        certificates,
        backups: this_host::backups(context),
        under_way: lock::under_way(context.host),
        unfinished: unfinished(context),
        has_control_plane,
        missing,
        kubelet_runs: this_host::kubelet_runs(context.host),
    }
}

async fn within<T>(limit: Duration, look: impl Future<Output = Result<T, String>>) -> Result<T, String> {
    timeout(limit, look).await.unwrap_or_else(|_| Err(format!("no response within {} s", limit.as_secs())))
}

/// A client of the cluster that is looked at; no connection is opened yet.
pub(crate) async fn client(context: Context<'_>, request: &StatusRequest) -> Result<Client, String> {
    let path = &request.kubeconfig;
    let text = context.host.read_text(path).map_err(|e| Diagnostic::of(&e).one_line())?;
    let text = text.ok_or_else(|| format!("{} does not exist", path.display()))?;
    let client = Client::from_kubeconfig(&String::from_utf8_lossy(&text), &Connection::default()).await;
    client.map_err(|e| Diagnostic::of(&e).one_line())
}

/// How etcd is, or why it was not asked.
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

async fn view(client: &Client) -> Result<ClusterView, String> {
    let (version, network, members) =
        tokio::join!(client.get_raw("/version"), network::observe(client), members::observe(client));
    let failed = |e: cluster::kube::ApiError| Diagnostic::of(&e).one_line();
    let version = version.map_err(failed)?;
    let (nodes, components) = members.map_err(failed)?;
    Ok(ClusterView {
        version: version["gitVersion"].as_str().unwrap_or_default().to_owned(),
        nodes,
        components,
        network: network.map_err(failed)?,
    })
}
