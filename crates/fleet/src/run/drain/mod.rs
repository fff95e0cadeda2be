//! The drains of a run: their forecast in the plan, the wait before each, the drain itself, and the removal that may follow.

mod forecast;
mod removal;
mod wait_for;

use std::thread;
use std::time::{Duration, Instant};

use kubeadm::actions::node::drain::{DrainState, RemainingPod, uncordoned};
use lifecycle::node::requests::{AbandonDrain, DrainNode};
use lifecycle::protocol::Refusal;
use serde_json::json;

use crate::FleetError;
use crate::connection::hosts::Fleet;
use crate::connection::{Connection, Site, interrupt};

/// Rounds follow each other quickly at first, because most Pods leave at once. Later ones wait for a budget or a long shutdown.
const FIRST_ROUND_INTERVAL: Duration = Duration::from_millis(250);
const ROUND_INTERVAL: Duration = Duration::from_secs(1);
/// Most Pods leave within this time, so a shorter wait is not reported.
const QUIET_TIME: Duration = Duration::from_secs(3);
/// An unchanged wait is reported again at this interval, because the text of its first report has no cause.
const REPEAT_INTERVAL: Duration = Duration::from_secs(20);

impl Fleet<'_> {
    /// Drains a node as soon as `drain.waitFor` allows it. A timeout names the workers that are `down`. If the drain fails or is
    /// interrupted, the node is uncordoned again.
    pub(crate) fn drain(
        &self,
        site: Site<'_>,
        member: &Connection,
        down: Vec<String>,
    ) -> Result<(), FleetError> {
        if !self.file.drain.wait_for.words.is_empty() {
            wait_for::wait(&self.file.drain, site, member, down)?;
            // The wait may have taken long enough to lose the locks.
            site.connection.confirm_with(Some(member))?;
        }
        let node = &site.host.name;
        let error = match self.repeat_rounds(site, member) {
            Ok(()) => return Ok(()),
            // The agent uncordons the node when its session ends.
            Err(error) if !member.is_open() => return Err(error),
            Err(error) => error,
        };
        match member.query(&AbandonDrain { node: node.clone() }) {
            Ok(false) => {}
            Ok(true) => site.warn("the node stays cordoned, as it was before the drain"),
            // The node is still out of service, so the run must not continue with the next one.
            Err(failure) => {
                let reason = format!("{error}; it could not be uncordoned either: {failure}");
                return Err(FleetError::unfit(node, &reason, Some(format!("kubectl uncordon {node}"))));
            }
        }
        Err(error)
    }

    /// Asks the member for one round after the other, so that no Pod is evicted once this run has ended.
    fn repeat_rounds(&self, site: Site<'_>, member: &Connection) -> Result<(), FleetError> {
        let (settings, node) = (&self.file.drain, &site.host.name);
        let request = DrainNode {
            node: node.clone(),
            losses: settings.losses(),
            timeout: settings.timeout_or_default(),
        };
        let undrained = |error| match error {
            FleetError::Command { reason, help, .. } if member.is_open() => {
                FleetError::Undrained { host: node.clone(), reason, help }
            }
            other => other,
        };
        let (begin, mut reported, mut reported_at) = (Instant::now(), None, Instant::now());
        loop {
            interrupt::check()?;
            let wait = match member.query(&request).map_err(undrained)? {
                DrainState::Waiting(left) => describe_wait(&left),
                DrainState::Unreachable(cause) => Some(("the API server".into(), cause)),
                DrainState::Uncordoned => {
                    let Refusal { reason, help } = uncordoned(node).into();
                    return Err(FleetError::unfit(node, &reason, help));
                }
                DrainState::Drained(warnings) => {
                    warnings.iter().for_each(|warning| site.warn(warning));
                    return Ok(());
                }
            };
            let is_due = wait != reported || reported_at.elapsed() > REPEAT_INTERVAL;
            if let Some((awaited, cause)) = wait.as_ref().filter(|_| is_due && begin.elapsed() > QUIET_TIME) {
                let left = request.timeout.saturating_sub(begin.elapsed()).as_secs();
                (site.event)(
                    &json!({ "event": "waiting", "for": awaited, "cause": cause, "secondsLeft": left }),
                );
                (reported, reported_at) = (wait, Instant::now());
            }
            thread::sleep((begin.elapsed() / 10).clamp(FIRST_ROUND_INTERVAL, ROUND_INTERVAL));
            member.confirm()?;
        }
    }
}

/// Names a Pod that the drain waits for, and the cause. A refused eviction matters more than a shutdown.
fn describe_wait(left: &[RemainingPod]) -> Option<(String, String)> {
    let pod = left.iter().min_by_key(|pod| pod.is_evicted)?;
    let others = if left.len() > 1 { format!(" and {} more", left.len() - 1) } else { String::new() };
    Some((format!("Pod {}{others}", pod.name), pod.cause.clone()))
}
