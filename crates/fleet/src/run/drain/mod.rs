//! The drains of a run: their forecast in the plan, the wait before each, the drain itself, and the removal that may follow.

mod forecast;
mod removal;
mod wait_for;

use lifecycle::node::requests::UncordonNode;

use crate::FleetError;
use crate::connection::hosts::Fleet;
use crate::connection::{COMMAND_SILENCE_TIMEOUT, Connection, Site};

impl Fleet<'_> {
    /// Drains a node as soon as `drain.waitFor` allows it. A timeout names the workers that are `down`.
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
        self.drain_now(site, member)
    }

    /// Drains a node. If the drain fails, uncordons the node again.
    fn drain_now(&self, site: Site<'_>, member: &Connection) -> Result<(), FleetError> {
        let (settings, node) = (&self.file.drain, &site.host.name);
        let timeout = settings.timeout.map(|timeout| format!("--timeout={timeout}"));
        let words = ["node", "drain", node, "--temporary"].into_iter();
        let words = words.chain(settings.allowed()).chain(timeout.as_deref());
        // The command may print nothing for as long as the drain timeout of the cluster file.
        let silence_timeout = COMMAND_SILENCE_TIMEOUT + settings.timeout_or_default();
        let drained =
            member.operate_with_timeout(silence_timeout, &words.collect::<Vec<_>>(), &[], site.event);
        let Err(error) = drained else { return Ok(()) };
        let uncordoned = member.query(&UncordonNode { node: node.clone() });
        Err(match error {
            FleetError::Command { host, command, reason, help } if uncordoned.is_err() => {
                FleetError::Command {
                    host,
                    command,
                    reason: format!("{reason}; {node} could not be uncordoned either"),
                    help,
                }
            }
            FleetError::Command { reason, help, .. } => {
                FleetError::Undrained { host: node.clone(), reason, help }
            }
            other => other,
        })
    }
}
