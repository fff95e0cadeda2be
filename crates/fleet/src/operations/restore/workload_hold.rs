//! Asks a cluster whether a practice restore holds its workloads.

use kubeadm::observed::workload_hold::WorkloadHold;
use lifecycle::addons::requests::ObserveWorkloadHold;

use crate::FleetError;
use crate::connection::hosts::Fleet;
use crate::file::Role;

impl Fleet<'_> {
    /// Returns the hold on the workloads, if there is one, from the first control-plane node that can ask the cluster.
    pub fn observe_workload_hold(&self) -> Result<Option<WorkloadHold>, FleetError> {
        let mut failure = FleetError::unfit("each control-plane host", "it was not reached", None);
        for node in self.file.present(Role::ControlPlane).filter_map(|host| self.connections.get(&host.name))
        {
            match node.query(&ObserveWorkloadHold) {
                Ok(hold) => return Ok(hold),
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }
}
