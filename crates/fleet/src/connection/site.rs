//! The host that a step runs on: its operations, its waits and the reports of its progress.

use std::thread;
use std::time::{Duration, Instant};

use lifecycle::addons::manifests::Obstacle;
use serde_json::json;

use crate::FleetError;
use crate::connection::{Connection, interrupt};
use crate::file::HostSpec;
use serde_json::Value;

const POLL_INTERVAL: Duration = Duration::from_millis(700);
/// Shorter waits are not reported.
const QUIET_TIME: Duration = Duration::from_secs(3);

/// The host that a step runs on.
#[derive(Clone, Copy)]
pub(crate) struct Site<'a> {
    pub(crate) connection: &'a Connection,
    pub(crate) host: &'a HostSpec,
    /// Receives the events of operations, which `docs/reference/events.md` lists.
    pub(crate) event: &'a dyn Fn(&Value),
}

impl Site<'_> {
    pub(crate) fn operate(&self, words: &[&str], input: &[u8]) -> Result<(), FleetError> {
        self.connection.operate(words, input, self.event)
    }

    /// Reports that a part of the step begins.
    pub(crate) fn begin(&self, part: &str) {
        (self.event)(&json!({ "event": "started", "phase": part, "step": part }));
    }

    /// Repeats `attempt` until it meets no obstacle. Returns an obstacle that is lasting, or is left at the timeout.
    /// Ctrl-C ends the wait.
    pub(crate) fn wait(
        &self,
        timeout: Duration,
        mut attempt: impl FnMut() -> Result<Option<Obstacle>, FleetError>,
    ) -> Result<Option<Obstacle>, FleetError> {
        let start = Instant::now();
        while let Some(obstacle) = attempt()? {
            let left = timeout.saturating_sub(start.elapsed());
            if obstacle.is_lasting || left.is_zero() {
                return Ok(Some(obstacle));
            }
            if start.elapsed() > QUIET_TIME {
                (self.event)(
                    &json!({ "event": "waiting", "for": obstacle.object.to_string(), "cause": obstacle.reason, "secondsLeft": left.as_secs() }),
                );
            }
            interrupt::check()?;
            thread::sleep(POLL_INTERVAL);
            self.connection.confirm()?;
        }
        Ok(None)
    }
}
