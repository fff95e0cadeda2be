//! Compares the hosts with their file, and checks that the resulting plan can work. Changes nothing.

use super::{Convergence, Operator};
use crate::FleetError;
use crate::connection::hosts::{Arrival, Fleet};
use crate::file::ClusterFile;
use crate::observed::FleetState;
use crate::plan::{Action, Initialization, Plan, plan, runtime_warnings};

impl<O: Operator> Convergence<'_, O> {
    /// Returns the first plan that [`Self::apply`] would show, with the file of its stage. The plan only names the later stages.
    pub fn first_plan(&self, file: &ClusterFile) -> Result<(ClusterFile, Plan), O::Error> {
        let (stages, connected) = self.stages(file)?;
        let (stage, then) = stages.iter().next().unwrap_or((file, Vec::new()));
        let arrival = self.connect(stage, connected, &FleetState::default())?;
        let (fleet, mut plan) = match arrival.moves()? {
            Some(moves) => {
                self.warn(moves.warnings());
                (None, moves.plan())
            }
            None => self.compare(arrival).map(|(fleet, _, plan)| (Some(fleet), plan))?,
        };
        plan.precede(then);
        plan.require_way_back(stage)?;
        if let Some(fleet) = fleet {
            fleet.foresee_drains(self.context.host, &mut plan)?;
            plan.verdicts =
                fleet.verdicts(plan.member.as_deref(), plan.situations.keys().map(String::as_str));
        }
        Ok((stage.clone(), plan))
    }

    /// Returns the connections, the state of the hosts, and the plan.
    pub fn compare<'f>(&self, arrival: Arrival<'f>) -> Result<(Fleet<'f>, FleetState, Plan), FleetError> {
        let file = arrival.fleet.file;
        // A running cluster already works with its settings, even if they would be rejected today.
        if !arrival.hosts.values().any(|(found, _)| found.node.is_some()) {
            file.check_new_cluster(self.path)?;
            file.check_pod_range(self.path, 0)?;
        }
        let (fleet, seen) = arrival.complete(|host, command| self.report_wait(host, command))?;
        let plan = plan(file, &seen)?;
        if plan.steps.iter().any(|step| step.action == Action::ConfigureCluster) {
            file.check_new_settings(self.path)?;
        }
        if plan.steps.iter().any(|step| step.action == Action::Patch || step.action.creates_node()) {
            file.check_patched_arguments(self.path, self.context.host)?;
        }
        file.check_changes(self.path, &seen.settings, self.context.host)?;
        let hosts = file.hosts_by_name();
        for node in &seen.nodes {
            let spec = hosts.get(node.name.as_str()).copied();
            if let (Some(spec), Some(own), Ok(running)) =
                (spec, seen.own.get(&node.name), node.version.parse())
            {
                file.check_kubelet_upgrade(self.path, (spec, &running), &own.arguments, self.context.host)?;
            }
        }
        fleet.try_ways(&seen, &plan)?;
        let running = plan.member.as_ref().map(|_| &seen.cluster);
        self.warn(file.size_warnings(running, plan.unlisted.len()));
        self.warn(runtime_warnings(file, &seen));
        self.warn(seen.manifests.warnings());
        self.warn(Initialization::warnings(file, &plan));
        Ok((fleet, seen, plan))
    }
}
