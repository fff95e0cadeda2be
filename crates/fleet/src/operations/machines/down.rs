//! `cluster down`: removes machines from their cluster and deletes them.

use host::Code;
use kubeadm::actions::node::drain::forecast::DrainEffect;

use super::file_text::{marked_absent, without};
use super::listed::Listed;
use super::operator::{MachineChange, MachineOperator, MachineOutcome, MachineProposal};
use super::provider::{Machine, includes, names_of};
use super::refusal::refused;
use super::target::ProvidedCluster;
use crate::FleetError;
use crate::file::{ClusterFile, HostSpec, Role, State};
use crate::observed::member;
use crate::operations::apply::Scope;
use crate::plan::{Action, Plan, Step};

/// What `cluster down` is asked for.
pub struct DownRequest<'a> {
    /// The zone whose machines are deleted. An empty string means all machines.
    pub zone: &'a str,
    /// The machines that the user has declared to belong to another cluster.
    pub except: &'a [String],
    /// `--use-existing-control-plane`.
    pub keeps_control_plane: bool,
    /// `--allow-quorum-loss`.
    pub allows_quorum_loss: bool,
}

impl<O: MachineOperator> ProvidedCluster<'_, O> {
    /// Deletes the machines of a zone, or all machines.
    pub fn down(mut self, request: &DownRequest<'_>) -> Result<MachineOutcome<O::Report>, O::Error> {
        let listed = self.list(request.except, true)?;
        let is_meant =
            |machine: &Machine| request.zone.is_empty() || machine.zone.as_deref() == Some(request.zone);
        let (going, staying): (Vec<Machine>, Vec<Machine>) =
            listed.machines.iter().cloned().partition(is_meant);
        if going.is_empty() {
            if staying.is_empty() {
                self.forget(&[])?;
            }
            return Ok(MachineOutcome::NothingToDelete { foreign: listed.foreign });
        }
        check_order(request, &going, &staying)?;
        if !staying.is_empty() || listed.lives_without(&going) {
            return self.remove_nodes(&listed, going);
        }
        if !request.allows_quorum_loss {
            listed.refuse_half(&self.record.path, &going)?;
        }
        self.delete_cluster(&listed, going)
    }

    /// Removes nodes from the cluster and deletes their machines.
    pub(super) fn remove_nodes(
        &mut self,
        listed: &Listed,
        going: Vec<Machine>,
    ) -> Result<MachineOutcome<O::Report>, O::Error> {
        let mut file = self.operator().parse(&self.record.text)?;
        let unlisted = self.check_deletable(listed, &going)?;
        // A machine that the file does not list may still be a node.
        file.hosts.extend(unlisted.iter().map(Machine::host));
        let is_going = |host: &&mut HostSpec| includes(&going, &host.name);
        file.hosts.iter_mut().filter(is_going).for_each(|host| host.state = State::Absent);
        let names: Vec<String> = going.iter().map(|machine| machine.name.clone()).collect();
        // Without a prompt, the plan that follows is early enough.
        if self.operator().prompts() {
            self.show_losses(&file, &names)?;
        }
        self.confirm_deletion(MachineChange::Remove, listed, &going, &unlisted)?;
        let report = self.convergence.apply_confirmed(&file, &Scope::Leaving(names))?;
        self.delete(&[&going])?;
        Ok(MachineOutcome::Removed(report, going))
    }

    fn delete_cluster(
        &mut self,
        listed: &Listed,
        going: Vec<Machine>,
    ) -> Result<MachineOutcome<O::Report>, O::Error> {
        let unlisted = self.check_deletable(listed, &going)?;
        self.confirm_deletion(MachineChange::DeleteCluster, listed, &going, &unlisted)?;
        // Delete the workers first, because they would only log errors without their control plane.
        let (control_planes, workers): (Vec<Machine>, Vec<Machine>) =
            going.iter().cloned().partition(|machine| machine.role == Role::ControlPlane);
        self.delete(&[&workers, &control_planes])?;
        Ok(MachineOutcome::ClusterDeleted(going))
    }

    /// Fails unless the machines belong to the cluster, and the file can be edited. Returns those that the file does not list.
    fn check_deletable(&self, listed: &Listed, going: &[Machine]) -> Result<Vec<Machine>, O::Error> {
        let unlisted = self.unlisted(going)?;
        listed.refuse_doubtful(&self.record.path, going)?;
        marked_absent(&self.record, going)?;
        Ok(unlisted)
    }

    /// Shows what is lost with these nodes. Fails if the file does not accept the loss of their volumes.
    fn show_losses(&self, file: &ClusterFile, leaving: &[String]) -> Result<(), O::Error> {
        let control_planes =
            ClusterFile { hosts: file.present(Role::ControlPlane).cloned().collect(), ..file.clone() };
        let arrival = self.connect(&control_planes)?;
        let mut plan = Plan {
            steps: leaving.iter().map(|name| Step::new(name, Action::Remove)).collect(),
            member: member(file, &arrival.hosts).map(|host| host.name.clone()),
            ..Plan::default()
        };
        plan.drains.deleted_machines = leaving.iter().cloned().collect();
        arrival.fleet.foresee_drains(self.context.host, &mut plan)?;
        plan.drains.require_no_lost_volume(&file.drain)?;
        // A machine that cannot be reached leaves without a drain, so only the whole plan knows what blocks.
        plan.drains.forecast.findings.retain(|finding| finding.effect != DrainEffect::Blocks);
        self.operator().show_losses(&plan.drains);
        Ok(())
    }

    fn confirm_deletion(
        &self,
        change: MachineChange,
        listed: &Listed,
        machines: &[Machine],
        unlisted: &[Machine],
    ) -> Result<(), O::Error> {
        self.operator().confirm_machines(&MachineProposal {
            change,
            machines,
            unlisted,
            foreign: &listed.foreign,
        })
    }

    /// Deletes machines, one group after the other. The file lists them as `absent` until they are gone, so that they are
    /// found again after a killed run.
    fn delete(&mut self, groups: &[&[Machine]]) -> Result<(), FleetError> {
        self.record.reload(self.context)?;
        let all = groups.concat();
        self.record.save(self.context, marked_absent(&self.record, &all)?)?;
        for group in groups.iter().filter(|group| !group.is_empty()) {
            let names: Vec<String> = group.iter().map(|machine| machine.name.clone()).collect();
            self.program().delete(&names)?;
        }
        self.forget(&all)
    }

    fn forget(&mut self, deleted: &[Machine]) -> Result<(), FleetError> {
        self.record.reload(self.context)?;
        self.record.save(self.context, without(&self.record, deleted)?)
    }
}

/// Refuses to delete a control plane that is to stay, or that other machines need.
fn check_order(request: &DownRequest<'_>, going: &[Machine], staying: &[Machine]) -> Result<(), FleetError> {
    let has_control_plane =
        |machines: &[Machine]| machines.iter().any(|machine| machine.role == Role::ControlPlane);
    if has_control_plane(going) && request.keeps_control_plane {
        let reason =
            format!("the control plane is to stay, but these machines include it: {}", names_of(going));
        let help = "name another zone with --zone, or leave out --use-existing-control-plane and KUBE_USE_EXISTING_MASTER";
        return Err(refused(Code("cluster.down-order"), reason, help));
    }
    if !staying.is_empty() && has_control_plane(going) && !has_control_plane(staying) {
        let mut zones: Vec<&str> = staying.iter().filter_map(|machine| machine.zone.as_deref()).collect();
        zones.dedup();
        let reason = format!(
            "zone {} has the control plane, without which the other machines are useless: {}",
            request.zone,
            names_of(staying)
        );
        let help = format!(
            "delete the other zones first: {}; or delete everything: leave out --zone",
            zones.join(", ")
        );
        return Err(refused(Code("cluster.down-order"), reason, help));
    }
    Ok(())
}
