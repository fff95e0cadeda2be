//! `etcd reconcile`: brings a cluster that a restore has rewound together with its nodes, which went on living.
//!
//! The node wins: its keys, version, endpoint and CAs go into the cluster's objects. Each part compares before it changes
//! anything, so the command can be repeated, and also serves after a restore by hand or on the hosts of an external etcd.
//!
//! The Pod range is the exception: the node takes the one that the cluster gives it.
//!
//! The snapshot's keys only decrypt. On an empty host, the snapshot wins. A snapshot belongs to the cluster whose `kube-system` has its UID.

mod error;
mod flannel_peers;
mod nodes;
mod pod_range;
mod settings;

use std::time::Duration;

use cluster::etcd::snapshot::Contents;
use cluster::kube::{Deadline, Poll};
pub use error::ReconcileError;
use kubeadm::Context;
use kubeadm::actions::cluster::{kubelet_access, workload_hold};
use kubeadm::actions::etcd::member_host::EtcdMemberHost;
use kubeadm::change::Run;
use kubeadm::observed::this_node;
use kubeadm::plan::RunState;
use kubeadm::situation::{Operation, Permit, records};

use crate::etcd::restore::{KeptKeys, open_saved};
pub use crate::etcd::restore_notes::Task;
use crate::{encryption, endpoint, rotation};

/// The command that finishes a restore.
pub const RECONCILE_COMMAND: &str = "kubewright etcd reconcile";
/// How long an API server may take to serve the restored cluster, and a kubelet to register.
const TIMEOUT: Duration = Duration::from_secs(120);

/// Reconciles the cluster with this node. `keys` are needed if etcd has values that the node's own keys do not open.
pub async fn reconcile(context: Context<'_>, keys: Option<&KeptKeys>) -> Result<Vec<Task>, ReconcileError> {
    let host = context.host;
    if !this_node::has_control_plane(host) {
        return register(context).await;
    }
    let run = Run::open(context, records::RESTORE, Permit::take(context, Operation::EtcdReconcile).await?)?;
    let follows_restore = run.earlier.state == RunState::Unfinished;
    let saved = keys.map(|keys| open_saved(context, keys)).transpose()?.unwrap_or_default();
    let member = EtcdMemberHost::observe_any(host)?;
    let before = member.as_ref().and_then(|member| member.former_contents(host));
    let node = nodes::ThisNode::open(context).await?;
    // Rewriting may need webhooks, and so a cluster whose other parts are right.
    let rewritten = encryption::restore::reconcile(context, &run.permit, &saved).await;
    let rest = async {
        if follows_restore {
            workload_hold::release(context, &node.client, TIMEOUT).await?;
        }
        let mut tasks = Vec::from_iter(settings::reconcile(context, &node, follows_restore).await?);
        // The snapshot may be from before the binding, and this node's certificate from after it.
        patiently(async || kubelet_access::grant(&node.client).await).await?;
        let former_endpoint = before.as_ref().filter(|_| follows_restore).and_then(endpoint_in);
        if let Some(address) = endpoint::reconcile(context, former_endpoint.as_deref()).await? {
            context.say(format!("The cluster has the endpoint {address} again."));
        }
        if rotation::reconcile(context).await? {
            tasks.push(
                node.task("a rotation of CAs is in progress", "kubewright certs rotate-ca continue".into()),
            );
        }
        node.register(context).await?;
        tasks.extend(pod_range::follow(context, &node).await?);
        Ok::<_, ReconcileError>(
            [node.tasks_of_others(context, member.as_ref(), before.as_ref()).await?, tasks].concat(),
        )
    };
    let tasks = rest.await;
    rewritten?;
    let tasks = tasks?;
    if follows_restore {
        run.end()?;
    }
    Ok(tasks)
}

/// Gives this node its Node object, its role and a working Pod range again, if it joined after the snapshot.
pub async fn register(context: Context<'_>) -> Result<Vec<Task>, ReconcileError> {
    let _permit = Permit::on_host(context, Operation::EtcdReconcile)?;
    if this_node::has_control_plane(context.host) {
        settings::note_rewind(context)?;
    }
    let node = nodes::ThisNode::open(context).await?;
    node.register(context).await?;
    Ok(Vec::from_iter(pod_range::follow(context, &node).await?))
}

fn endpoint_in(contents: &Contents) -> Option<String> {
    let configuration = yaml::parse(contents.cluster_configuration()?).ok()?;
    configuration.root.at("controlPlaneEndpoint")?.as_str().filter(|it| !it.is_empty()).map(str::to_owned)
}

/// Repeats a request while the API server is starting, or others change the same object.
async fn patiently<T, E>(request: impl AsyncFnMut() -> Result<T, E>) -> Result<T, E> {
    Poll::shared().retry(Deadline::after(TIMEOUT), request).await
}
