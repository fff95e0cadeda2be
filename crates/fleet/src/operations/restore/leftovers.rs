//! What the commands of a restore have left on the hosts, and to the user.

use std::collections::BTreeMap;

use lifecycle::reconcile::Task;
use serde::Deserialize;
use serde_json::Value;

use crate::FleetError;

/// What the user must learn at the end of a restore.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Leftovers {
    /// The directories with the replaced data, by host.
    pub former_data: BTreeMap<String, String>,
    /// What nodes must still do, in this order.
    pub tasks: Vec<Task>,
}

impl Leftovers {
    /// Adds the report of a command on `host`. A host also names tasks of other nodes; those of `handled` nodes are dropped, because
    /// the restore itself rejoins, recalls or removes these nodes.
    pub(super) fn add(&mut self, host: &str, report: &Value, handled: &[&str]) -> Result<(), FleetError> {
        self.former_data.extend(report["oldData"].as_str().map(|place| (host.to_owned(), place.to_owned())));
        for task in tasks_in(host, report)? {
            let is_handled = task.node != host && handled.contains(&task.node.as_str());
            // An unfinished restore is finished, or ends the run.
            if !is_handled && !task.finishes_restore() && !self.tasks.contains(&task) {
                self.tasks.push(task);
            }
        }
        Ok(())
    }
}

/// The tasks in the report of a command on `host`.
pub(super) fn tasks_in(host: &str, report: &Value) -> Result<Vec<Task>, FleetError> {
    let tasks = Option::<Vec<Task>>::deserialize(&report["tasks"]).map(Option::unwrap_or_default);
    tasks.map_err(|e| {
        FleetError::unfit(host, &format!("its list of remaining tasks cannot be read: {e}"), None)
    })
}
