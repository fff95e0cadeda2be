//! A drain as a series of short rounds. No Pod is evicted between two rounds, so a drain ends with whoever repeats them.

use std::time::Duration;

use cluster::kube::{ApiError, Client, Deadline, Poll};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::aftermath::{finalizers, shutdown};
use super::cordon::{self, close, is_closed};
use super::eviction::{Targets, evict, is_transient};
use super::fate::{Fate, fate, has_ended, is_ending};
use super::{
    API_TIMEOUT, DRAINED, Drain, DrainCaller, TEMPORARY, check_losses, is_only_node, name_of, node_path,
    pods_of, readiness, unaccepted_losses,
};
use crate::Context;
use crate::actions::error::ChangeError;
use crate::context::event::Notice;
use crate::context::event::node::NodeNotice;
use crate::observed::node_object::is_ready;

/// The timeout for all requests of one round.
const ROUND_TIMEOUT: Duration = Duration::from_secs(20);
/// A drain leaves no Pod behind before this time has passed, because a kubelet that has just started needs it to report.
const KUBELET_REPORT_TIMEOUT: Duration = Duration::from_secs(10);

/// Where a drain stands after a round.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DrainState {
    /// These Pods have yet to leave the node.
    Waiting(Vec<RemainingPod>),
    /// The API server does not respond, for this reason. The drain waits for it too.
    Unreachable(String),
    /// Somebody has uncordoned the node, which ends the drain.
    Uncordoned,
    /// The node is drained, except for the Pods that these warnings name.
    Drained(Vec<String>),
}

/// A Pod that has yet to leave the node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemainingPod {
    /// The Pod's namespace and name.
    pub name: String,
    /// Why the API server refuses the eviction, or else how long the Pod may take to shut down.
    pub cause: String,
    /// Whether the API server has accepted the eviction.
    pub is_evicted: bool,
    is_ready: bool,
}

/// A drain that is under way.
pub struct RunningDrain {
    client: Client,
    wanted: Drain,
    caller: DrainCaller,
    targets: Targets,
    /// The end of the drain's timeout. `None` until the node is cordoned.
    deadline: Option<Deadline<'static>>,
    is_stopped_here: bool,
}

impl RunningDrain {
    /// Changes nothing before the first round.
    pub fn new(context: Context<'_>, client: Client, wanted: Drain, caller: DrainCaller) -> Self {
        let is_stopped_here = readiness::is_stopped_here(context.host, &wanted.node);
        Self { client, wanted, caller, targets: Targets::default(), deadline: None, is_stopped_here }
    }

    /// Evicts the Pods that may go, and says which are left and why. Fails once the drain's timeout has passed.
    ///
    /// The first round cordons the node, unless an eviction would destroy something that is not allowed.
    pub async fn round(&mut self, context: Context<'_>) -> Result<DrainState, ChangeError> {
        let deadline = match self.deadline {
            Some(deadline) => deadline,
            None => self.cordon(context).await?,
        };
        match self.evict_pods(context, deadline).await {
            Ok(DrainState::Waiting(left)) if deadline.passed() => {
                Err(timed_out(&self.wanted, self.caller, &left))
            }
            Err(ChangeError::Api { source, .. }) if is_transient(&source) && !deadline.passed() => {
                Ok(DrainState::Unreachable(source.cause()))
            }
            state => state,
        }
    }

    /// Uncordons the node, if it is cordoned only for a temporary drain that has not completed. Returns whether it stays cordoned.
    pub async fn abandon(self) -> Result<bool, ChangeError> {
        cordon::reopen_after(&self.client, &self.wanted.node, TEMPORARY).await
    }

    async fn cordon(&mut self, context: Context<'_>) -> Result<Deadline<'static>, ChangeError> {
        let (node, reporter) = (&self.wanted.node, context.reporter);
        check_losses(&self.client, &self.wanted, self.caller, reporter).await?;
        let deadline = Deadline::after(API_TIMEOUT).told_to(&reporter);
        let is_ours = close(&self.client, node, self.wanted.reason, deadline).await?;
        let notice = if is_ours { NodeNotice::Closed } else { NodeNotice::ClosedBefore };
        context.tell(Notice::from(notice(node.clone())).into());
        Ok(*self.deadline.insert(Deadline::after(self.wanted.limit)))
    }

    async fn evict_pods(
        &mut self,
        context: Context<'_>,
        deadline: Deadline<'_>,
    ) -> Result<DrainState, ChangeError> {
        let (Drain { node, losses, limit, .. }, reporter) = (&self.wanted, context.reporter);
        let round_deadline = Deadline::after(ROUND_TIMEOUT).told_to(&reporter);
        let client = &self.client.until(round_deadline);
        let pods = pods_of(client, node, round_deadline).await?;
        // The Node is read after the Pods, so that no Pod is evicted which has come since the node was uncordoned.
        let path = node_path(node)?;
        let read = async |client: &Client| client.get(&path).await;
        let object = client.persist(round_deadline, Poll::shared(), ApiError::is_final, read).await;
        let object = object.map_err(ChangeError::api(format!("cannot read node {node}")))?;
        if !is_closed(&object) {
            return Ok(DrainState::Uncordoned);
        }
        let (going, returned) =
            self.targets.choose(pods.iter().filter(|pod| fate(pod, *losses) == Fate::Goes));
        let (mut left, mut warnings) = (Vec::new(), Vec::new());
        for pod in going {
            let refusal = if is_ending(pod) { None } else { evict(client, pod).await? };
            if has_ended(pod) {
                warnings
                    .extend(finalizers(pod).map(|held| format!("{} has ended, but {held}", name_of(pod))));
            } else {
                let (name, is_evicted) = (name_of(pod), refusal.is_none());
                let cause = refusal.unwrap_or_else(|| shutdown(pod));
                left.push(RemainingPod { name, cause, is_evicted, is_ready: is_ready(pod) });
            }
        }
        if !left.is_empty() {
            let has_had_time =
                limit.saturating_sub(deadline.left()) >= KUBELET_REPORT_TIMEOUT.min(*limit / 2);
            let may_give_up = self.is_stopped_here || has_had_time;
            let reason =
                if may_give_up { self.reason_to_give_up(client, &object, &left).await } else { None };
            let Some(reason) = reason else { return Ok(DrainState::Waiting(left)) };
            warnings.push(reason);
        }
        let has_returned =
            |pod| format!("{} has come back although the node is cordoned, so it stays", name_of(pod));
        warnings.extend(returned.into_iter().map(has_returned));
        let unaccepted = unaccepted_losses(&pods, *losses).into_iter();
        warnings.extend(unaccepted.map(|loss| format!("{loss}, so it stays on the node")));
        if self.caller == DrainCaller::ClusterFile && cordon::closed_for(&object) == Some(TEMPORARY) {
            cordon::change_reason(client, node, DRAINED).await?;
        }
        Ok(DrainState::Drained(warnings))
    }

    /// Why none of the Pods can ever leave, if that is so.
    async fn reason_to_give_up(
        &self,
        client: &Client,
        node: &Value,
        left: &[RemainingPod],
    ) -> Option<String> {
        let name = &self.wanted.node;
        let pods = Vec::from_iter(left.iter().map(|pod| pod.name.as_str())).join(", ");
        // A budget may refuse even the eviction of a Pod that is not ready, which serves nobody. A ready Pod keeps its protection.
        let serves_nobody = |pod: &RemainingPod| pod.is_evicted || !pod.is_ready;
        if left.iter().all(serves_nobody) && (self.is_stopped_here || readiness::is_down(node)) {
            return Some(format!(
                "the kubelet of {name} does not work, so the drain does not wait for these Pods, whose containers may still run: {pods}"
            ));
        }
        (left.iter().all(|pod| !pod.is_evicted) && is_only_node(client, &self.wanted).await)
            .then(|| format!("the cluster has no other node, so these Pods stay on {name}: {pods}"))
    }
}

pub(super) fn timed_out(wanted: &Drain, caller: DrainCaller, left: &[RemainingPod]) -> ChangeError {
    let pods = Vec::from_iter(left.iter().map(|pod| format!("{}: {}", pod.name, pod.cause))).join("; ");
    let further = match caller {
        DrainCaller::ClusterFile => {
            "if they only need more time, set a longer `drain.timeout` in the cluster file".into()
        }
        DrainCaller::Command if wanted.reason == Some(TEMPORARY) => {
            "if they only need more time, set a longer --timeout".into()
        }
        DrainCaller::Command => {
            format!("to give up, uncordon the node if it is still cordoned: kubectl uncordon {}", wanted.node)
        }
    };
    ChangeError::Refused {
        reason: format!("timed out while draining node {}; these Pods are still there: {pods}", wanted.node),
        help: format!("find out what blocks them, and run the command again; {further}"),
    }
}
