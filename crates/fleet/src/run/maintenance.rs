//! The patch of one host, over its reboot.

use crate::FleetError;
use crate::connection::Site;
use crate::connection::hosts::Fleet;
use lifecycle::maintenance::patch::{Order, RETURN_TIMEOUT, Stage};
use lifecycle::maintenance::requests::{BeginPatch, ObservePatchStage};
use serde_json::json;
use std::thread;
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_secs(1);

impl Fleet<'_> {
    /// Starts the patch of a host that is drained, and follows it. Ctrl-C does not end the wait.
    pub(crate) fn maintain(&self, site: Site<'_>, order: &Order) -> Result<(), FleetError> {
        let host = site.connection;
        host.query(&BeginPatch(order.clone()))?;
        let (mut seen, mut told) = (Instant::now(), None);
        loop {
            thread::sleep(POLL_INTERVAL);
            let stage = match host.query(&ObservePatchStage) {
                Ok(stage) => Some(stage),
                // The host is rebooting. Each request tries to connect again.
                Err(FleetError::ConnectionLost { .. }) => None,
                Err(error) => return Err(error),
            };
            match stage.as_ref().map(Stage::activity) {
                Some(None) => return Ok(()),
                Some(activity) if told != activity => {
                    told = activity;
                    (site.event)(&json!({ "event": "started", "phase": activity }));
                }
                _ => {}
            }
            if stage.is_some_and(|stage| stage != Stage::Rebooting) {
                seen = Instant::now();
            } else if seen.elapsed() > RETURN_TIMEOUT {
                let reason = format!(
                    "it has not come back from its reboot within {} minutes, and stays cordoned",
                    RETURN_TIMEOUT.as_secs() / 60
                );
                let help = "start it: it then uncordons itself. Run the command again for the other hosts";
                return Err(FleetError::unfit(&host.name, &reason, Some(help.into())));
            }
        }
    }
}
