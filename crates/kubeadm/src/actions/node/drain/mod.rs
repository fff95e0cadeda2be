//! Drains and uncordons a node.
//!
//! Pods are evicted, not deleted, so PodDisruptionBudgets are respected. This also works with the kubelet's credentials:
//! the API server lets a node cordon itself and evict its own Pods. Corresponds to `kubectl drain` and `kubectl uncordon`.
//!
//! A drain never deletes a Pod by force. If the kubelet is dead, evicted Pods stay in the cluster as terminating, so no StatefulSet
//! starts a successor beside containers that still run. They leave when the kubelet returns, or when the Node is deleted.

mod aftermath;
mod budgets;
mod cordon;
mod eviction;
mod fate;
pub mod forecast;
pub mod leftovers;
mod local_volumes;
mod places;
mod readiness;
mod rounds;

use std::collections::BTreeMap;
use std::time::Duration;

use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Patience, Poll};
use serde_json::Value;

pub use cordon::{close, closed_for, reopen, reopen_after};
pub use eviction::check_eviction;
pub use fate::Losses;
pub use readiness::is_down;
pub(crate) use readiness::wait_until_ready;
pub use rounds::{DrainState, RemainingPod, RunningDrain};

use self::fate::{Fate, fate};
use crate::actions::error::ChangeError;
use crate::context::event::Notice;
use crate::context::event::node::NodeNotice;
use crate::{Context, Event, Reporter};

/// How long the API server may be unavailable before the first change.
const API_TIMEOUT: Duration = Duration::from_secs(30);

/// The reason of a drain that the `cluster` commands run. If it does not complete, they uncordon the node.
pub const TEMPORARY: &str = "drain";
/// The reason of a node whose drain a `cluster` command has completed. The operation that follows on the host evicts nothing,
/// because it may outlive that command.
pub const DRAINED: &str = "drained";

/// Who has set the options of a drain. Its advice names them as the user has written them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DrainCaller {
    /// The flags of a command on a node.
    Command,
    /// The field `drain` of a cluster file.
    ClusterFile,
}

/// The options of a drain.
#[derive(Clone, Debug)]
pub struct Drain {
    pub node: String,
    /// The reason in the node's annotation, if Kubewright will uncordon the node later. With `None`, only the user
    /// uncordons it.
    pub reason: Option<&'static str>,
    /// What may be lost.
    pub losses: Losses,
    /// How long to wait until the last Pod is gone.
    pub limit: Duration,
}

/// Fails if an eviction would destroy something that is not allowed. Changes nothing.
pub async fn check(client: &Client, wanted: &Drain, reporter: &dyn Reporter) -> Result<(), ChangeError> {
    check_losses(client, wanted, DrainCaller::Command, reporter).await
}

async fn check_losses(
    client: &Client,
    wanted: &Drain,
    caller: DrainCaller,
    reporter: &dyn Reporter,
) -> Result<(), ChangeError> {
    let pods = pods_of(client, &wanted.node, Deadline::after(API_TIMEOUT).told_to(&reporter)).await?;
    let lost = unaccepted_losses(&pods, wanted.losses);
    if lost.is_empty() || is_only_node(client, wanted).await {
        return Ok(());
    }
    let help = match caller {
        DrainCaller::Command => {
            "save what you need, then run the command again with --delete-emptydir-data for emptyDir volumes, \
             and with --delete-unmanaged for Pods without a controller"
        }
        DrainCaller::ClusterFile => {
            "save what you need, then set `drain.deleteEmptydirData` in the cluster file for emptyDir volumes, \
             and `drain.deleteUnmanaged` for Pods without a controller"
        }
    };
    let reason = format!("draining node {} would lose data or Pods: {}", wanted.node, lost.join("; "));
    Err(ChangeError::Refused { reason, help: help.into() })
}

fn unaccepted_losses(pods: &[Value], losses: Losses) -> Vec<String> {
    let describe = |pod: &Value| match fate(pod, losses) {
        Fate::Loses(lost) => lost.iter().map(|loss| format!("{} {loss}", name_of(pod))).collect(),
        Fate::Stays | Fate::Goes => Vec::new(),
    };
    pods.iter().flat_map(describe).collect()
}

/// Cordons the node, evicts its Pods, and waits until their containers have ended. Changes nothing if an eviction would destroy
/// something that is not allowed.
pub async fn perform(context: Context<'_>, client: &Client, wanted: &Drain) -> Result<(), ChangeError> {
    if is_drained_for(client, wanted).await {
        return Ok(());
    }
    let mut drain = RunningDrain::new(context, client.clone(), wanted.clone(), DrainCaller::Command);
    let deadline = Deadline::after(wanted.limit).told_to(&context.reporter);
    let mut patience =
        Patience::with(format!("the drain of node {}", wanted.node), deadline, Poll::patient());
    let mut reported = BTreeMap::new();
    loop {
        let cause = match drain.round(context).await? {
            DrainState::Waiting(left) => {
                let first = left.first().map(|pod| format!("Pod {}: {}", pod.name, pod.cause));
                for RemainingPod { name, cause, is_evicted, .. } in left {
                    let notice = if is_evicted {
                        NodeNotice::Evicting(name.clone())
                    } else {
                        NodeNotice::Blocked { pod: name.clone(), reason: cause }
                    };
                    if reported.insert(name, notice.clone()).as_ref() != Some(&notice) {
                        context.tell(Notice::from(notice).into());
                    }
                }
                first.unwrap_or_default()
            }
            DrainState::Unreachable(cause) => cause,
            DrainState::Uncordoned => return Err(uncordoned(&wanted.node)),
            DrainState::Drained(warnings) => {
                warnings.into_iter().for_each(|warning| context.tell(Event::warning(warning)));
                return Ok(());
            }
        };
        patience.pause(&cause, &cause).await;
    }
}

/// Whether the drain is part of an operation for which a `cluster` command has drained the node. If that is unknown, it is not.
async fn is_drained_for(client: &Client, wanted: &Drain) -> bool {
    wanted.reason.is_some_and(|reason| reason != TEMPORARY) && is_drained(client, &wanted.node).await
}

/// Whether a `cluster` command is known to have drained the node.
pub(crate) async fn is_drained(client: &Client, node: &str) -> bool {
    let Ok(path) = node_path(node) else { return false };
    client.get(&path).await.is_ok_and(|node| closed_for(&node) == Some(DRAINED))
}

/// The error of a drain that has ended as [`DrainState::Uncordoned`].
pub fn uncordoned(node: &str) -> ChangeError {
    ChangeError::Refused {
        reason: format!("somebody has uncordoned node {node}, so its drain has ended"),
        help: "if the node is to be drained after all, run the command again".into(),
    }
}

/// Whether the node returns to service, and is the only one. No Pod can move then, so those that cannot be evicted stay.
/// A worker node may not count the nodes, and is never the only one.
async fn is_only_node(client: &Client, wanted: &Drain) -> bool {
    let Ok(nodes) = ObjectPath::collection("v1", "Node", "") else { return false };
    wanted.reason.is_some() && client.count(&nodes).await.is_ok_and(|count| count == 1)
}

fn node_path(node: &str) -> Result<ObjectPath, ChangeError> {
    let path = ObjectPath::collection("v1", "Node", "").map_err(ApiError::from);
    Ok(path.map_err(ChangeError::api("cannot locate nodes"))?.named(node))
}

/// Lists the Pods of a node. Retries, because the API server itself may be restarting.
async fn pods_of(client: &Client, node: &str, deadline: Deadline<'_>) -> Result<Vec<Value>, ChangeError> {
    let list = async |client: &Client| {
        let path = ObjectPath::collection("v1", "Pod", "")?;
        client.list(&path, Some(&format!("fieldSelector=spec.nodeName={node}"))).await
    };
    let listed = client.persist(deadline, Poll::shared(), ApiError::is_final, list).await;
    listed.map_err(ChangeError::api(format!("cannot list the Pods of node {node}")))
}

/// The namespace and name of a Pod, or of another object.
fn name_of(pod: &Value) -> String {
    let text = |field: &str| pod["metadata"][field].as_str().unwrap_or_default();
    format!("{}/{}", text("namespace"), text("name"))
}

#[cfg(test)]
mod tests;
