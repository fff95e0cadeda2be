//! What the commands of a restore have left on the hosts, and to the user.

use std::collections::BTreeMap;

use lifecycle::reconcile::Task;
use serde::Deserialize;

/// What a step of a restore has done and left. Most fields come from the report of a command of `etcd`.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct StepReport {
    /// What nodes must still do.
    pub(super) tasks: Vec<Task>,
    /// The directory with the replaced data.
    pub(super) old_data: Option<String>,
    /// The files that the control plane of an empty host needs, and the backup lacks.
    pub(super) missing: Vec<String>,
    /// Whether `init` on an empty host needs `--hardened`.
    pub(super) hardened: bool,
    /// The preflight check that `init` on an empty host must ignore.
    pub(super) ignore: Option<String>,
    /// The lost nodes that the step has removed from the cluster.
    #[serde(skip)]
    pub(super) removed_nodes: Vec<String>,
}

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
    pub(super) fn add(&mut self, host: &str, report: &StepReport, handled: &[&str]) {
        self.former_data.extend(report.old_data.clone().map(|place| (host.to_owned(), place)));
        for task in &report.tasks {
            let is_handled = task.node != host && handled.contains(&task.node.as_str());
            // An unfinished restore is finished, or ends the run.
            if !is_handled && !task.finishes_restore() && !self.tasks.contains(task) {
                self.tasks.push(task.clone());
            }
        }
    }
}
