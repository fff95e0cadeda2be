//! Decides whether a run has succeeded, and which error stands for one that has not.

use std::collections::BTreeSet;

use crate::FleetError;
use crate::file::ClusterFile;
use crate::plan::{Plan, Step};
use crate::run::RunSummary;

/// A run in which steps have failed.
#[derive(Debug)]
pub struct FailedRun {
    /// What has succeeded, and what has failed.
    pub summary: RunSummary,
    /// The error that names the hosts that have failed, or have unfinished steps.
    partly: FleetError,
    /// The number of steps in the plan.
    planned: usize,
}

impl RunSummary {
    /// Returns the steps that were done, if none has failed.
    pub fn conclude(self, file: &ClusterFile, plan: &Plan) -> Result<Vec<Step>, FailedRun> {
        if self.failed.is_empty() {
            return Ok(self.done);
        }
        let unfinished = plan.steps.iter().filter(|step| !self.done.contains(step)).map(|step| &step.host);
        let (failed, off) =
            (self.failed.iter().map(|(host, _)| host), plan.left_out.iter().map(|it| &it.host));
        let left: BTreeSet<&String> = unfinished.chain(failed).chain(off).collect();
        let hosts =
            file.hosts.iter().map(|host| &host.name).filter(|name| left.contains(*name)).cloned().collect();
        Err(FailedRun {
            summary: self,
            partly: FleetError::Partly { hosts, all: file.hosts.len() },
            planned: plan.steps.len(),
        })
    }
}

impl FailedRun {
    /// Where the run stands, if it has ended for a reason of its own.
    pub fn progress(&self) -> Option<String> {
        let (done, planned) = (self.summary.done.len(), self.planned);
        self.error()
            .says_nothing_of_nodes()
            .then(|| format!("{done} of {planned} steps are done; {}", self.partly))
    }

    /// The error of the run. It is a step's own if that failure alone stopped the run, or if another run has taken over the cluster.
    pub fn error(&self) -> &FleetError {
        let RunSummary { failed, is_cut_short, .. } = &self.summary;
        let is_alone = *is_cut_short && failed.len() == 1;
        let is_interrupted = failed.iter().all(|(_, error)| matches!(error, FleetError::Interrupted));
        let is_decisive =
            |error: &&FleetError| is_alone || matches!(error, FleetError::Busy { .. }) || is_interrupted;
        failed.iter().map(|(_, error)| error).find(is_decisive).unwrap_or(&self.partly)
    }
}
