//! The smoke test, whose report is the one verdict on a node. It tries what users need of the node, whether or not anything is
//! known to be wrong with it.
//!
//! Without a Pod it changes nothing. It reads the state of the Node, its DaemonSets and its etcd member, and what the next boot would bring.
//! It connects to the Service `kubernetes`, and asks cluster DNS for that Service's name. With a Pod it also starts one on the node, reaches a
//! new Service by name from that Pod's network namespace, and sends the readiness probes of the DaemonSets.
//!
//! An attempt has two halves. [`targets`] needs the API server, and [`probes`] needs the node. So a `cluster` command can run them on two
//! hosts ([`requests`]), and a worker needs no credentials. A [`FunctionCheck`] says how long attempts are repeated.

mod api_service;
mod cgroup_driver;
mod daemon_sets;
mod dns;
mod function;
mod image_pulls;
pub(crate) mod next_start;
mod obstacles;
pub(crate) mod pod_range;
mod probes;
mod quorum;
mod readiness;
mod report;
pub mod requests;
mod resources;
mod room;
mod targets;
mod trial_pod;
mod unchecked_nodes;

#[cfg(test)]
mod tests;

use std::time::{Duration, Instant};

use cluster::kube::{ApiError, Client};
use host::Observe;

pub use api_service::API_SERVICE_PORT;
pub(crate) use api_service::{delete_api_service, ensure_api_service};
pub use function::Function;
use function::FunctionWeight;
pub use obstacles::{NodeInterruption, NodeObstacle};
pub use report::{FunctionFindings, FunctionOutcome, FunctionReport};
pub use room::NodeRoom;
pub use targets::FunctionTargets;
pub use trial_pod::TrialPod;
pub use unchecked_nodes::{BeforeChange, FormerWorkloads, UNCHECKED_ANNOTATION};

/// The pause between two attempts.
pub const ATTEMPT_INTERVAL: Duration = Duration::from_millis(300);
/// The timeout for a node that is expected to work already.
pub const STEADY_TIMEOUT: Duration = Duration::from_secs(20);
/// The timeout after the control plane was stopped. A kubelet then waits for up to a minute before it watches Pods again, and as long
/// again before it lists them. After several stops in a row, a healthy cluster needs nearly three minutes.
pub const RECOVERY_TIMEOUT: Duration = Duration::from_mins(5);
/// The timeout for a DaemonSet of which nothing earlier is known. Its Pod may have crashed until kube-proxy worked, and the kubelet
/// then delays the fourth restart by 80 seconds.
const BACK_OFF_TIMEOUT: Duration = Duration::from_mins(2);
/// The timeout for a probe that a network policy may deny, unless it has worked before.
const DENIED_TIMEOUT: Duration = Duration::from_secs(5);

/// How much a check tries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FunctionDepth {
    /// Only what changes nothing.
    WithoutPod,
    /// Also a new Pod and a new Service. This needs the rights of an administrator, of the node and of the cluster.
    WithPod,
}

/// A check that has begun.
#[derive(Clone, Copy, Debug)]
pub struct FunctionCheck<'a> {
    start: Instant,
    timeout: Duration,
    /// The time that has gone into waiting for webhooks, and does not count.
    extension: Duration,
    /// The report from before the change; `None` if nothing has changed.
    before: Option<&'a FunctionReport>,
}

impl<'a> FunctionCheck<'a> {
    /// Begins the check of a node as it is. Only failures of Pods, Services and DNS are tried again.
    pub fn as_it_is(timeout: Duration) -> Self {
        Self { start: Instant::now(), timeout, extension: Duration::ZERO, before: None }
    }

    /// Begins the check of a node that may still be recovering from a change. `before` is empty if nothing is known of that time.
    pub fn after_change(timeout: Duration, before: &'a FunctionReport) -> Self {
        Self { start: Instant::now(), timeout, extension: Duration::ZERO, before: Some(before) }
    }

    /// Returns what another attempt would wait for, or `None` if this report is the result.
    pub fn awaited(&mut self, report: &FunctionReport) -> Option<String> {
        // A drain may have evicted a webhook's only Pod, which can start only after the uncordon. Until then, no Pod may be admitted.
        let has_worked =
            self.before.and_then(|it| it.outcome(&Function::Webhooks)) == Some(&FunctionOutcome::Works);
        if has_worked && matches!(report.outcome(&Function::Webhooks), Some(FunctionOutcome::Fails(_))) {
            self.extension = self.start.elapsed().min(RECOVERY_TIMEOUT.saturating_sub(self.timeout));
        }
        let is_awaited = |(function, outcome): &(&Function, &FunctionOutcome)| {
            self.elapsed() < self.timeout_of(function, outcome)
        };
        report.iter().find(is_awaited).and_then(|(function, outcome)| outcome.sentence(function))
    }

    fn timeout_of(&self, function: &Function, outcome: &FunctionOutcome) -> Duration {
        use FunctionOutcome::{Fails, MayBeDenied, NotTried, Unknown, Works};
        use FunctionWeight::{Informative, Kept, Latent, Required};
        let is_past_unknown = self.before == Some(&FunctionReport::default());
        let timeout =
            match (function.weight(), outcome, self.before.and_then(|it| it.comparable(function, outcome))) {
                (Latent | Informative, ..) | (_, Works | NotTried(_), _) => Duration::ZERO,
                // A Pod that is being rolled out may have to pull its image.
                (Kept, Unknown(_), Some(Works)) => return self.timeout.max(RECOVERY_TIMEOUT),
                (_, _, Some(Works)) => self.timeout,
                // A Pod never starts at the first attempt, and the change may have repaired the node.
                (_, Fails(_), Some(Fails(_))) if *function == Function::PodStart => STEADY_TIMEOUT,
                (Kept, Fails(_), _) if is_past_unknown => match function {
                    Function::DaemonSet(_) => BACK_OFF_TIMEOUT,
                    _ => STEADY_TIMEOUT,
                },
                (Kept, ..) | (Required, _, Some(Fails(_) | MayBeDenied(_))) => Duration::ZERO,
                (Required, Unknown(_), _) if self.before.is_none() => Duration::ZERO,
                (Required, MayBeDenied(_), _) => DENIED_TIMEOUT,
                (Required, _, Some(before)) if before == outcome => Duration::ZERO,
                (Required, ..) => self.timeout,
            };
        timeout.min(self.timeout)
    }

    /// The time until the last attempt.
    pub fn time_left(&self) -> Duration {
        self.timeout.saturating_sub(self.elapsed())
    }

    fn elapsed(&self) -> Duration {
        self.start.elapsed().saturating_sub(self.extension)
    }

    /// Checks this machine, which is the node of this name. `on_wait` receives what each further attempt waits for.
    pub async fn run_here(
        mut self,
        host: &dyn Observe,
        client: &Client,
        node: &str,
        depth: FunctionDepth,
        mut on_wait: impl FnMut(&str),
    ) -> FunctionReport {
        let mut pod: Option<TrialPod> = None;
        let report = loop {
            if depth == FunctionDepth::WithPod && !pod.as_ref().is_some_and(TrialPod::has_image) {
                pod = Some(TrialPod::choose(host).await);
            }
            let report = match FunctionTargets::observe(client, node, pod.as_ref()).await {
                Ok(targets) => probes::send_all(host, &targets).await,
                Err(e) => FunctionReport::unknown(depth, &unasked(&e)),
            };
            let Some(awaited) = self.awaited(&report) else { break report };
            on_wait(&awaited);
            tokio::time::sleep(ATTEMPT_INTERVAL).await;
        };
        if let Some(pod) = pod {
            pod.delete(client).await;
        }
        report
    }
}

fn unasked(error: &ApiError) -> String {
    format!("the API request failed: {}", error.cause())
}
