//! `cluster plan --offline`: the checks of a plan that need no host.

use std::collections::BTreeMap;
use std::path::Path;

use host::Observe;
use host::diagnostic::Fault;

use crate::FleetError;
use crate::file::{ClusterFile, HostSpec, State};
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
        self.check_distinct_hosts(path)?;
        // A program in `PATH`, or with an absolute path, is no part of the checkout.
        if self
            .drain
            .wait_for
            .words
            .first()
            .is_some_and(|program| program.contains('/') && !program.starts_with('/'))
        {
            self.drain.wait_for.require_program(host)?;
        }
        self.check_completed_documents(path, host)?;
        self.check_patched_arguments(path, host)?;
        self.check_patched_fields(path)?;
        let ManifestChanges { faults, refusals, doubts, curable, .. } = ManifestChanges::observe(self, None)?;
        let faults = [faults, refusals, doubts, curable].concat();
        if faults.is_empty() { Ok(Plan::without_hosts(self)) } else { Err(FleetError::Manifests { faults }) }
    }

    /// Fails if two hosts have the same SSH settings. A plan finds this out from the machines' IDs.
    fn check_distinct_hosts(&self, path: &Path) -> Result<(), FleetError> {
        let (mut names, mut faults) = (BTreeMap::new(), Vec::new());
        for HostSpec { name, ssh, .. } in self.hosts.iter().filter(|host| host.state == State::Present) {
            let address = ssh.address.as_ref().unwrap_or(name);
            if let Some(other) = names.insert((address, ssh.port, &ssh.jump, &ssh.options), name) {
                let message = format!("the hosts {other} and {name} have the same SSH address {address}");
                faults.push(Fault::at(path.display(), message));
            }
        }
        if faults.is_empty() { Ok(()) } else { Err(FleetError::File { path: path.into(), faults }) }
    }
}
