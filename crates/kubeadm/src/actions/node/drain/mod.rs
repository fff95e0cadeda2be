//! Drains and uncordons a node.
//!
//! Pods are evicted, not deleted, so PodDisruptionBudgets are respected. This also works with the kubelet's credentials:
//! the API server lets a node cordon itself and evict its own Pods. Corresponds to `kubectl drain` and `kubectl uncordon`.
//!
//! A drain never deletes a Pod by force. If the kubelet is dead, evicted Pods stay in the cluster as terminating, so no StatefulSet
//! starts a successor beside containers that still run. They leave when the kubelet returns, or when the Node is deleted.

mod budgets;
mod cordon;
mod eviction;
mod fate;
pub mod forecast;
pub mod leftovers;
mod local_volumes;
mod places;
mod readiness;

use std::collections::BTreeMap;
use std::time::Duration;

use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use serde_json::Value;

pub use cordon::{close, closed_for, reopen};
pub use eviction::check_eviction;
pub use fate::Losses;
pub use readiness::is_down;
pub(crate) use readiness::wait_until_ready;

use self::eviction::{Targets, evict};
use self::fate::{Fate, fate, is_ending};
use crate::actions::error::ChangeError;
use crate::context::event::Notice;
use crate::context::event::node::NodeNotice;
use crate::observed::node_object::is_ready;
use crate::{Context, Event, Reporter};

/// How long the API server may be unavailable before the first change.
const API_TIMEOUT: Duration = Duration::from_secs(30);
/// A drain leaves no Pod behind before this time has passed, because a kubelet that has just started needs it to report.
const KUBELET_REPORT_TIMEOUT: Duration = Duration::from_secs(10);

/// The reason of a drain that the `cluster` commands run. If it fails, they uncordon the node.
pub const TEMPORARY: &str = "drain";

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
    let pods = pods_of(client, &wanted.node, Deadline::after(API_TIMEOUT).told_to(&reporter)).await?;
    let lost = unaccepted_losses(&pods, wanted.losses);
    if lost.is_empty() || is_only_node(client, wanted).await {
        return Ok(());
    }
    Err(ChangeError::Refused {
        reason: format!("draining node {} would lose data or Pods: {}", wanted.node, lost.join("; ")),
            help: "save what you need, then run the command again with --delete-emptydir-data for emptyDir volumes, \
                   and with --delete-unmanaged for Pods without a controller"
                .into(),
    })
}

fn unaccepted_losses(pods: &[Value], losses: Losses) -> Vec<String> {
    let describe = |pod: &Value| match fate(pod, losses) {
        Fate::Loses(lost) => lost.iter().map(|loss| format!("{} {loss}", name_of(pod))).collect(),
        Fate::Stays | Fate::Goes => Vec::new(),
    };
    pods.iter().flat_map(describe).collect()
}

/// Cordons the node, evicts its Pods, and waits until they are gone. Changes nothing if an eviction would destroy something
/// that is not allowed.
pub async fn perform(context: Context<'_>, client: &Client, wanted: &Drain) -> Result<(), ChangeError> {
    let reporter = context.reporter;
    let tell = |notice: NodeNotice| reporter.event(&Notice::from(notice).into());
    let asked = || Deadline::after(API_TIMEOUT).told_to(&reporter);
    check(client, wanted, reporter).await?;
    tell(if close(client, &wanted.node, wanted.reason, asked()).await? {
        NodeNotice::Closed(wanted.node.clone())
    } else {
        NodeNotice::ClosedBefore(wanted.node.clone())
    });
    let deadline = Deadline::after(wanted.limit).told_to(&reporter);
    let report_deadline = Deadline::after(KUBELET_REPORT_TIMEOUT.min(wanted.limit / 2));
    let is_stopped_here = readiness::is_stopped_here(context.host, &wanted.node);
    let client = &client.until(deadline);
    let mut poll = Poll::patient();
    let (mut told, mut targets) = (BTreeMap::new(), Targets::default());
    loop {
        let mut left = Vec::new();
        let pods = pods_of(client, &wanted.node, deadline).await?;
        let (going, returned) =
            targets.choose(pods.iter().filter(|pod| fate(pod, wanted.losses) == Fate::Goes));
        for pod in going {
            let name = name_of(pod);
            let refusal = if is_ending(pod) { None } else { evict(client, pod).await? };
            let notice = match &refusal {
                None => NodeNotice::Evicting(name.clone()),
                Some(reason) => NodeNotice::Blocked { pod: name.clone(), reason: reason.clone() },
            };
            if told.insert(name.clone(), refusal.clone()).as_ref() != Some(&refusal) {
                tell(notice);
            }
            left.push(RemainingPod { name, refusal, is_ready: is_ready(pod) });
        }
        let may_give_up = is_stopped_here || report_deadline.passed();
        if left.is_empty()
            || may_give_up && is_waiting_pointless(context, client, wanted, &left, is_stopped_here).await
        {
            for pod in returned {
                let message =
                    format!("{} has come back although the node is cordoned, so it stays", name_of(pod));
                reporter.event(&Event::warning(message));
            }
            for loss in unaccepted_losses(&pods, wanted.losses) {
                reporter.event(&Event::warning(format!("{loss}, so it stays on the node")));
            }
            return Ok(());
        }
        if !poll.pause(deadline).await {
            return Err(stuck(wanted, &left));
        }
    }
}

/// A Pod that has yet to leave the node.
struct RemainingPod {
    name: String,
    /// Why the API server refuses the eviction; `None` if the Pod is evicted.
    refusal: Option<String>,
    is_ready: bool,
}

/// Whether none of the Pods can ever leave. If so, warns of them.
async fn is_waiting_pointless(
    context: Context<'_>,
    client: &Client,
    wanted: &Drain,
    left: &[RemainingPod],
    is_stopped_here: bool,
) -> bool {
    let node = &wanted.node;
    let names = || left.iter().map(|pod| pod.name.as_str()).collect::<Vec<_>>().join(", ");
    // A budget may refuse even the eviction of a Pod that is not ready, which serves nobody. A ready Pod keeps its protection.
    let serves_nobody = |pod: &RemainingPod| pod.refusal.is_none() || !pod.is_ready;
    let message = if left.iter().all(serves_nobody)
        && (is_stopped_here || readiness::is_reported_down(client, node).await)
    {
        format!(
            "the kubelet of {node} does not work, so the drain does not wait for these Pods, whose containers may still run: {}",
            names()
        )
    } else if left.iter().all(|pod| pod.refusal.is_some()) && is_only_node(client, wanted).await {
        format!("the cluster has no other node, so these Pods stay on {node}: {}", names())
    } else {
        return false;
    };
    context.tell(Event::warning(message));
    true
}

/// Whether the node returns to service, and is the only one. No Pod can move then, so those that cannot be evicted stay.
/// A worker node may not count the nodes, and is never the only one.
async fn is_only_node(client: &Client, wanted: &Drain) -> bool {
    let Ok(nodes) = ObjectPath::collection("v1", "Node", "") else { return false };
    wanted.reason.is_some() && client.count(&nodes).await.is_ok_and(|count| count == 1)
}

fn stuck(wanted: &Drain, left: &[RemainingPod]) -> ChangeError {
    let line = |pod: &RemainingPod| {
        format!("{}: {}", pod.name, pod.refusal.as_deref().unwrap_or("evicted, but still running"))
    };
    let lines: Vec<String> = left.iter().map(line).collect();
    ChangeError::Refused {
        reason: format!(
            "timed out while draining node {}; these Pods are still there: {}",
            wanted.node,
            lines.join("; ")
        ),
        help: if wanted.reason == Some(TEMPORARY) {
            "find out what blocks them, and run the command again; if they only need more time, set a longer --timeout".into()
        } else {
            format!(
                "find out what blocks them, and run the command again; to give up: kubectl uncordon {}",
                wanted.node
            )
        },
    }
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
