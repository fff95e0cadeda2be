//! `cluster plan --offline`: the checks of a plan that need no host.

use std::path::Path;

use host::Observe;

use crate::FleetError;
use crate::file::ClusterFile;
use crate::observed::manifests::ManifestChanges;
use crate::plan::Plan;

impl ClusterFile {
    /// Checks the file as that of a new cluster, after all that it names was read. Returns a plan that has only notes.
    pub fn check_without_hosts(&self, path: &Path, host: &dyn Observe) -> Result<Plan, FleetError> {
        self.check_new_cluster(path)?;
        // A running cluster has its range already, and gets only a warning.
        if !self.names_cluster() {
            self.check_pod_range(path, 0)?;
        }
        self.check_completed_documents(path, host)?;
        self.check_patched_arguments(path, host)?;
        let ManifestChanges { faults, refusals, doubts, curable, .. } = ManifestChanges::observe(self, None)?;
        let faults = [faults, refusals, doubts, curable].concat();
        if faults.is_empty() { Ok(Plan::without_hosts(self)) } else { Err(FleetError::Manifests { faults }) }
    }
}
